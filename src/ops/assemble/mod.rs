//! `assemble`: puts the per-architecture images of a release together into one index.

pub(crate) mod omitted_platforms;
pub(crate) mod options;
pub(crate) mod platform_tags;
mod request;
pub(crate) mod source_options;
pub(super) mod sources;

use futures_util::future::join_all;
use quorate_clients::registry;
use quorate_clients::registry::Registry;
use quorate_clients::registry::tag_writer::{self, CandidateTag};
use quorate_image::handover::ImageSource;
use quorate_image::release::{AssemblyRefusal, ImageFaultCode, SourceImage};
use quorate_image::{ImageLocation, ImageStore, release};
use quorate_report::assemble::{AssembleOutcome, AssembledIndex};
use quorate_storage::layout::ImageLayout;
use quorate_storage::{images, layers};
use quorate_types::error::Error;
use quorate_types::oci::annotation;
use quorate_types::oci::{ImageIndex, Reference, Tag, TagOrDigest, media_type};
use quorate_types::text::to_printable_line;

use self::platform_tags::{check_platform_tags, describe_dropped_platforms, describe_unread_target};
pub(crate) use self::request::{AssembleRequest, IndexType};
use self::sources::{AssembleInputs, MAX_SOURCE_IMAGES, read_sources};
use super::attachments::attach_index_artifacts;
use super::early_stop::{RefusalOrError, join_in_order};

/// The maximum number of candidate tags.
const MAX_CANDIDATE_TAGS: usize = 100;

/// Assembles the index.
///
/// # Errors
/// When the sources could not be read or the index not be written.
pub(crate) async fn assemble_index(
    registry: &Registry,
    request: AssembleRequest,
) -> Result<AssembleOutcome, Error> {
    if request.sources.len() > MAX_SOURCE_IMAGES {
        return Err(Error::invalid_request(format!(
            "{} sources were given, but at most {MAX_SOURCE_IMAGES} are allowed",
            request.sources.len()
        ))
        .hint("a release has one image for each platform"));
    }
    if request.tags.len() > MAX_CANDIDATE_TAGS {
        return Err(Error::invalid_request(format!(
            "{} tags were given, but at most {MAX_CANDIDATE_TAGS} are allowed",
            request.tags.len()
        ))
        .hint("one candidate tag is enough to attest and promote an index"));
    }

    match build_and_write_index(registry, request).await {
        Ok(assembled) => Ok(AssembleOutcome::Assembled(assembled)),
        Err(RefusalOrError::Refused(refusal)) => Ok(AssembleOutcome::Refused(refusal)),
        Err(RefusalOrError::Failed(error)) => Err(error),
    }
}

/// Fills the download cache of `registry` with the manifests and configurations of the sources, as far as it can.
pub(crate) async fn read_sources_early(registry: &Registry, sources: &[ImageSource]) {
    if sources.len() <= MAX_SOURCE_IMAGES {
        let _ = read_sources(registry, sources).await;
    }
}

async fn build_and_write_index(
    registry: &Registry,
    request: AssembleRequest,
) -> Result<AssembledIndex, RefusalOrError> {
    let AssembleInputs { mut images, artifacts, recompressed } =
        read_sources(registry, &request.sources).await?;
    if let Some(platforms) = &request.expected.platforms {
        release::choose_missing_variants(&mut images, &(&platforms.required | &platforms.optional));
    }

    let (mut index, sources) =
        release::assemble_release_index(&images, &request.expected, &request.annotations)?;
    let mut warnings = Box::pin(check_platform_tags(registry, &request, &images)).await?;
    warnings.extend(Box::pin(describe_dropped_platforms(registry, &request, &images)).await);
    warnings.extend(request.annotations.list_edited_keys().into_iter().map(describe_removed_login));
    if request.check_content {
        join_in_order(images.iter().map(|image| check_layer_content(registry, image))).await?;
    }

    if request.index_type == Some(IndexType::Docker) {
        index = index.to_docker_manifest_list().map_err(|error| {
            Error::invalid_request("the index cannot be written with Docker's media type")
                .caused_by(error)
                .hint("leave out the annotations and `--commit-time`, or write an OCI index")
        })?;
    }

    let (at_destination, to_copy): (Vec<&SourceImage>, Vec<&SourceImage>) =
        images.iter().partition(|image| image.place.store() == request.store);
    if !request.dry_run {
        let to_copy: Vec<_> = to_copy.iter().map(|image| (image.place.store(), &image.manifest)).collect();
        images::copy_images(registry, &to_copy, &request.store).await?;
    }

    // A job that waits for the tag of the index finds the attachments, too.
    let attachments = Box::pin(attach_index_artifacts(
        registry,
        &artifacts,
        &index.manifests,
        &request.store,
        request.dry_run,
    ))
    .await;

    let mut assembled = AssembledIndex {
        tags: request.tags.iter().map(|tag| tag.tag().clone()).collect(),
        store: request.store.clone(),
        index,
        sources,
        left_out: artifacts.iter().map(|(_, artifact)| artifact.digest).chain(recompressed.clone()).collect(),
        dry_run: request.dry_run,
        recompressed,
        attachments,
        new_versions: Vec::new(),
        warnings,
        guessed_variant: images.iter().find_map(SourceImage::describe_guessed_variant),
    };

    if request.dry_run {
        preview_version_tags(registry, &mut assembled, &request.tags).await;
    } else {
        assembled.warnings.extend(store_by_digest(registry, &at_destination, &request).await);
        write_index_with_fallback(registry, &mut assembled, &request).await?;
    }
    Ok(assembled)
}

/// Finds the version tags that a real run would create.
async fn preview_version_tags(registry: &Registry, assembled: &mut AssembledIndex, tags: &[CandidateTag]) {
    let ImageStore::Repository(repository) = &assembled.store else { return };
    match tag_writer::fetch_unused_version_tags(registry, repository, tags, assembled.index.digest()).await {
        Ok(versions) => assembled.new_versions = versions,
        Err(error) => assembled.warnings.push(describe_unread_target(&error)),
    }
}

fn describe_removed_login(key: &str) -> String {
    format!(
        "a login is removed from the annotation `{}`, because each reader of the index would see it",
        to_printable_line(key)
    )
}

/// Stores the images that the target already has by digest, so that they outlast their tags. Returns a warning for each
/// failure.
async fn store_by_digest(
    registry: &Registry,
    images: &[&SourceImage],
    request: &AssembleRequest,
) -> Vec<String> {
    let ImageStore::Repository(repository) = &request.store else { return Vec::new() };
    // Such images usually have no tag. A promotion stores them in any case (invariant 31).
    let is_digest = |source: &ImageSource| {
        matches!(source.place, ImageLocation::Registry(Reference { target: TagOrDigest::Digest(_), .. }))
    };
    if request.sources.iter().all(is_digest) && !registry.drops_untagged_manifests(repository) {
        return Vec::new();
    }

    let pushes = images.iter().map(|SourceImage { manifest, .. }| async move {
        let error =
            registry.retain_manifest(repository, &manifest.media_type, manifest.bytes()).await.err()?;
        Some(format!(
            "{} could not be stored by digest, so some registries delete it with its tag: {error}; run the \
             same command again",
            manifest.digest()
        ))
    });
    join_all(pushes).await.into_iter().flatten().collect()
}

/// Writes the index. Some registries accept Docker manifests only in a Docker manifest list, which then replaces it.
async fn write_index_with_fallback(
    registry: &Registry,
    assembled: &mut AssembledIndex,
    request: &AssembleRequest,
) -> Result<(), Error> {
    let has_only_docker_manifests =
        assembled.index.manifests.iter().all(|child| child.media_type == media_type::DOCKER_MANIFEST);
    assembled.new_versions = match write_index_and_tags(registry, assembled, &request.tags).await {
        Err(error)
            if request.index_type.is_none()
                && has_only_docker_manifests
                && is_refused_by_registry(&error) =>
        {
            // The ready workflows always pass a time, and a manifest list cannot contain it.
            let mut annotations = assembled.index.annotations.clone();
            if annotations.remove(annotation::CREATED).is_some() {
                assembled
                    .warnings
                    .push("a Docker manifest list has no creation time, so the time is left out".to_owned());
            }

            let list = ImageIndex::assemble(assembled.index.manifests.clone(), annotations)
                .and_then(|index| index.to_docker_manifest_list());
            assembled.index = list.map_err(|why| {
                error.hint(format!("the images have Docker's media types, and the index may need one: {why}"))
            })?;
            write_index_and_tags(registry, assembled, &request.tags).await?
        }
        written => written?,
    };
    Ok(())
}

/// Whether the registry refused the request.
fn is_refused_by_registry(error: &Error) -> bool {
    matches!(error.find_cause(), Some(registry::RegistryError::Refused { .. }))
}

/// Checks the layers of an image against its configuration and platform.
async fn check_layer_content(registry: &Registry, image: &SourceImage) -> Result<(), RefusalOrError> {
    let store = image.place.store();
    let read =
        layers::check_layers(registry, &store, &image.manifest, &image.config, layers::LayerCheckDepth::Read)
            .await?;
    let programs = read.into_result().map_err(|unbound| AssemblyRefusal {
        fault: ImageFaultCode::Content,
        detail: format!("`{}`: {}: {}", image.place, unbound.reason, unbound.detail),
    })?;
    Ok(image.check_has_native_program(&programs)?)
}

/// Writes the index under all tags, or by digest if there are none. Returns the new version tags.
async fn write_index_and_tags(
    registry: &Registry,
    assembled: &AssembledIndex,
    tags: &[CandidateTag],
) -> Result<Vec<Tag>, Error> {
    let repository = match &assembled.store {
        ImageStore::Repository(repository) => repository,
        ImageStore::Layout(path) => {
            let layout = ImageLayout::create(path)?;
            layout.write_blob(assembled.index.bytes())?;
            if tags.is_empty() {
                layout.add_to_index(&assembled.index.descriptor(), None)?;
            }
            tags.iter()
                .try_for_each(|tag| layout.add_to_index(&assembled.index.descriptor(), Some(tag.tag())))?;
            return Ok(Vec::new());
        }
    };

    let media_type = &assembled.index.media_type;
    let bytes = assembled.index.bytes();
    if tags.is_empty() {
        registry.push_manifest(repository, media_type, bytes).await?;
    }
    let tag_writer::CandidateTagWrites { results: written, new_versions } =
        tag_writer::write_candidate_tags(registry, repository, tags, media_type, bytes).await;

    let join_tags = |is_written: bool| {
        let tags = tags.iter().zip(&written).filter(|(_, written)| written.is_ok() == is_written);
        tags.map(|(tag, _)| tag.tag().as_str()).collect::<Vec<_>>().join(", ")
    };
    let written_tags = join_tags(true);
    let failed_tags = join_tags(false);
    match written.into_iter().find_map(Result::err) {
        None => Ok(new_versions),
        Some(error) if written_tags.is_empty() => Err(error),
        Some(error) => Err(Error::undecided(format!(
            "{} is named {written_tags}; whether it is named {failed_tags} is not known",
            assembled.digest_reference()
        ))
        .caused_by(error)
        .hint("run the same command again: the same images give the same index")),
    }
}
