//! Reads the sources of `assemble`: images, and indexes of images.

use std::collections::BTreeSet;

use quorate_clients::registry::{RawManifest, Registry};
use quorate_image::handover::{ImageSource, StatedImageProperties};
use quorate_image::release::{AssemblyRefusal, IndexEntries, SourceImage};
use quorate_image::{ImageLocation, ImageStore, release};
use quorate_storage::images;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, ImageConfig, Manifest, media_type};

use crate::ops::early_stop::{RefusalOrError, join_in_order};

/// The maximum number of sources, and of images in a source index.
pub(in crate::ops) const MAX_SOURCE_IMAGES: usize = 64;

/// The hint for a file that names a missing image.
const MISSING_IMAGE_HINT: &str = "check that the build pushes to this repository (`push: true`). With buildah or \
    podman, take the digest from `push --digestfile`: the local digest differs. If the file belongs to another image, keep the \
    files of each image separate: with actions/download-artifact, give each image a `pattern` that matches no other, such as \
    `app.digests-*`";

/// The content of one or more sources.
#[derive(Default)]
pub(in crate::ops) struct AssembleInputs {
    /// The images for the index.
    pub(crate) images: Vec<SourceImage>,
    /// The entries of source indexes that are not images, with their locations.
    pub(crate) artifacts: Vec<(ImageStore, Descriptor)>,
    /// Images that a source also has with gzip layers.
    pub(crate) recompressed: Vec<Digest>,
}

/// An entry of a source index.
struct SourceIndexEntry {
    descriptor: Descriptor,
    /// The platforms that the entries of the surrounding indexes state.
    outer_platforms: Vec<StatedImageProperties>,
}

/// Reads all sources. A refusal names the file that listed its source.
pub(in crate::ops) async fn read_sources(
    registry: &Registry,
    sources: &[ImageSource],
) -> Result<AssembleInputs, RefusalOrError> {
    let reads = sources.iter().map(|source| async move {
        read_source(registry, source).await.map_err(|stop| match (stop, &source.stated.by) {
            (RefusalOrError::Refused(AssemblyRefusal { fault, detail }), Some(by)) => {
                RefusalOrError::Refused(AssemblyRefusal {
                    fault,
                    detail: format!("{detail} (`{by}` names it)"),
                })
            }
            (stop, _) => stop,
        })
    });

    let mut inputs = AssembleInputs::default();
    for content in join_in_order(reads).await? {
        inputs.images.extend(content.images);
        inputs.artifacts.extend(content.artifacts);
        inputs.recompressed.extend(content.recompressed);
    }
    Ok(inputs)
}

async fn read_source(registry: &Registry, source: &ImageSource) -> Result<AssembleInputs, RefusalOrError> {
    let ImageSource { place, stated } = source;
    let raw = images::find_manifest_at(registry, place).await?.ok_or_else(|| match &stated.by {
        None => images::missing_image_error(place)
            .hint("push the image first; images with other names can be given after TARGET"),
        Some(by) => Error::invalid_request(format!("there is no image `{place}`, which `{by}` names"))
            .hint(MISSING_IMAGE_HINT),
    })?;
    release::check_stated_type_and_size(place, stated, &raw.media_type, raw.bytes.len())?;

    if !media_type::is_index(&raw.media_type) {
        let image =
            read_source_image(registry, place, &[stated], release::parse_image_manifest(place, raw.bytes)?)
                .await?;
        return Ok(AssembleInputs { images: vec![image], ..AssembleInputs::default() });
    }

    let (entries, mut artifacts) = flatten_index(registry, place, raw.bytes).await?;
    let read = join_in_order(entries.iter().map(|entry| read_index_entry(registry, source, entry))).await?;
    let mut images = Vec::new();
    for (entry, image) in entries.into_iter().zip(read) {
        match image {
            Some(image) => images.push(image),
            None => artifacts.push(entry.descriptor),
        }
    }
    if images.is_empty() {
        return Err(release::empty_index_refusal(place).into());
    }

    let recompressed = release::remove_non_gzip_duplicates(&mut images);
    let artifacts = artifacts.into_iter().map(|artifact| (place.store(), artifact)).collect();
    Ok(AssembleInputs { images, artifacts, recompressed })
}

/// Lists the manifests of an index and of the indexes inside it: first those that may be images, then the artifacts.
async fn flatten_index(
    registry: &Registry,
    place: &ImageLocation,
    bytes: Vec<u8>,
) -> Result<(Vec<SourceIndexEntry>, Vec<Descriptor>), RefusalOrError> {
    let mut manifests = Vec::new();
    let mut all_artifacts = Vec::new();
    // The indexes at one depth, each with the platforms of the entries that lead to it.
    let mut level = vec![(bytes, Vec::new())];
    let mut read_indexes = BTreeSet::new();

    while !level.is_empty() {
        let mut nested = Vec::new();
        for (bytes, outer_platforms) in level {
            let depth = outer_platforms.len();
            let IndexEntries { images, indexes, artifacts } =
                release::classify_index_entries(place, bytes, depth)?;
            let to_entry =
                |descriptor| SourceIndexEntry { descriptor, outer_platforms: outer_platforms.clone() };
            manifests.extend(images.into_iter().map(to_entry));
            nested
                .extend(indexes.into_iter().filter(|index| read_indexes.insert(index.digest)).map(to_entry));
            all_artifacts.extend(artifacts);
        }

        for (number, what) in [(manifests.len(), "images"), (read_indexes.len(), "indexes")] {
            if number > MAX_SOURCE_IMAGES {
                let message = format!(
                    "`{place}` is an index of {number} {what}, and at most {MAX_SOURCE_IMAGES} are read"
                );
                return Err(Error::invalid_request(message).hint("name the images that you mean").into());
            }
        }

        level = join_in_order(nested.into_iter().map(
            |SourceIndexEntry { descriptor, mut outer_platforms }| async move {
                let raw = read_listed_manifest(registry, place, &descriptor).await?;
                outer_platforms.push(release::inherit_platform(&descriptor));
                Ok((raw.bytes, outer_platforms))
            },
        ))
        .await?;
    }

    Ok((manifests, all_artifacts))
}

/// Reads an entry of a source index; `None` if it is an artifact.
async fn read_index_entry(
    registry: &Registry,
    source: &ImageSource,
    entry: &SourceIndexEntry,
) -> Result<Option<SourceImage>, RefusalOrError> {
    let place = &source.place;
    let child = &entry.descriptor;
    let raw = read_listed_manifest(registry, place, child).await?;
    if release::is_artifact_entry(child, &raw.bytes) {
        return Ok(None);
    }

    // Errors name the child instead of the index.
    let manifest = release::parse_image_manifest(&place.at_digest(child.digest), raw.bytes)?;
    let listed = StatedImageProperties::from(child);
    let stated: Vec<&StatedImageProperties> =
        [&source.stated].into_iter().chain(&entry.outer_platforms).chain([&listed]).collect();
    Ok(Some(read_source_image(registry, place, &stated, manifest).await?))
}

/// Reads a manifest or index that the index at `place` lists, and compares it with its descriptor.
async fn read_listed_manifest(
    registry: &Registry,
    place: &ImageLocation,
    listed: &Descriptor,
) -> Result<RawManifest, RefusalOrError> {
    let raw = images::fetch_stored_manifest(registry, &place.store(), listed.digest).await?;
    let raw = raw.ok_or_else(|| release::missing_part_refusal(place, listed.digest))?;
    release::check_stated_type_and_size(
        place,
        &StatedImageProperties::from(listed),
        &raw.media_type,
        raw.bytes.len(),
    )?;
    Ok(raw)
}

/// Reads an image whose manifest was fetched from `place`.
async fn read_source_image(
    registry: &Registry,
    place: &ImageLocation,
    stated: &[&StatedImageProperties],
    manifest: Manifest,
) -> Result<SourceImage, RefusalOrError> {
    let config =
        images::fetch_stored_blob(registry, &place.store(), &manifest.config, ImageConfig::MAX_BYTES).await?;
    Ok(SourceImage::new(place, stated, manifest, config.as_deref())?)
}
