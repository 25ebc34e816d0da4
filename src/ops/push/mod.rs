//! `push`: sends the image of a build to registries, without a daemon.

mod destination;
mod form;
mod request;

use destination::{ImageToPush, PushDestination};
use form::choose_compressed_form;
use quorate_clients::registry::Registry;
use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_image::release::{AssemblyRefusal, ImageFaultCode};
use quorate_report::push::{PushOutcome, PushTargetReport, PushedImage};
use quorate_storage::outgoing_image::{OutgoingImage, PrepareOptions, not_compressible_error};
use quorate_types::error::Error;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{ImageConfig, NixSystem, Repository, Tag};
pub(crate) use request::{PlatformTagSuffix, PushRequest};

use super::early_stop::RefusalOrError;

/// Sends the image to every target, also after one has failed.
///
/// # Errors
/// When there is no image, or a tag is not for candidates.
pub(crate) async fn push_image(registry: &Registry, request: &PushRequest) -> Result<PushOutcome, Error> {
    match prepare_and_send_image(registry, request).await {
        Ok(pushed) => Ok(PushOutcome::Pushed(Box::new(pushed))),
        Err(RefusalOrError::Refused(refusal)) => Ok(PushOutcome::Refused(refusal)),
        Err(RefusalOrError::Failed(error)) => Err(error),
    }
}

async fn prepare_and_send_image(
    registry: &Registry,
    request: &PushRequest,
) -> Result<PushedImage, RefusalOrError> {
    let outgoing = OutgoingImage::from_build_output(
        registry,
        &request.source,
        &PrepareOptions { gzip: false, ..request.how.clone() },
    )
    .await?;
    let must_compress = request.how.gzip || request.zstd;
    if must_compress && !outgoing.made {
        return Err(not_compressible_error(&request.source).into());
    }

    let config = outgoing.config.clone();
    let system = resolve_image_system(&config, request.system)?;

    let mut destinations = Vec::new();
    for (repository, tags) in &request.targets {
        let rules = request.policy.as_ref().map_or_default(|policy| policy.rules_for_repository(repository));
        let mut candidates = Vec::new();
        for tag in tags {
            let tag = add_platform_suffix(tag, request.suffix, system, &config)?;
            if let Some(broken) = &request.broken_policy {
                broken.check_tag(repository, &tag)?;
            }
            candidates.push(CandidateTag::new(tag, rules.clone())?);
        }
        destinations.push(PushDestination::new(repository, candidates));
    }

    let image = if outgoing.made && (request.usual || must_compress) {
        choose_compressed_form(registry, request, outgoing, if request.dry_run { &[] } else { &destinations })
            .await?
    } else {
        ImageToPush::Built(outgoing)
    };

    let mut targets: Vec<PushTargetReport> = Vec::new();
    for destination in &destinations {
        let mount_sources: Vec<Repository> = targets
            .iter()
            .filter(|target| target.sent.is_ok())
            .map(|target| target.repository.clone())
            .collect();
        let sent = if request.dry_run {
            Ok(Vec::new())
        } else {
            destination.send_image(registry, &image, &mount_sources).await
        };

        let tags = destination.tags.iter().map(|tag| tag.tag().clone()).collect();
        let (sent, new_versions) = match sent {
            Ok(new_versions) => (Ok(()), new_versions),
            Err(error) => (Err(error), Vec::new()),
        };
        targets.push(PushTargetReport {
            repository: destination.repository.clone(),
            tags,
            sent,
            new_versions,
        });
    }

    let manifest = image.manifest().clone();
    Ok(PushedImage { manifest, config, system, targets, dry_run: request.dry_run })
}

/// The system of the image. `stated` decides if the configuration matches several systems.
fn resolve_image_system(
    config: &ImageConfig,
    stated: Option<NixSystem>,
) -> Result<Option<NixSystem>, AssemblyRefusal> {
    match stated {
        Some(system) if config.matches_platform(&system.platform()) => Ok(Some(system)),
        Some(system) => Err(AssemblyRefusal {
            fault: ImageFaultCode::PlatformMismatch,
            detail: format!(
                "the image is for {}, and `--platform` is {}",
                config.platform,
                system.platform()
            ),
        }),
        None => Ok(config.system()),
    }
}

/// The tag with its suffix, unless it ends in that already.
fn add_platform_suffix(
    tag: &Tag,
    suffix: Option<PlatformTagSuffix>,
    system: Option<NixSystem>,
    config: &ImageConfig,
) -> Result<Tag, RefusalOrError> {
    let system_in_tag = NixSystem::from_tag_suffix(tag.as_str());
    if let Some(in_tag) = system_in_tag
        && !system.map_or_else(|| config.matches_platform(&in_tag.platform()), |system| system == in_tag)
    {
        let detail =
            format!("the tag `{tag}` is for {}, and the image for {}", in_tag.platform(), config.platform);
        return Err(AssemblyRefusal { fault: ImageFaultCode::SuffixMismatch, detail }.into());
    }

    let Some(suffix) = suffix else { return Ok(tag.clone()) };
    if system_in_tag.is_some() {
        return Ok(tag.clone());
    }
    let Some(system) = system else {
        let platform = &config.platform;
        let detail = match NixSystem::for_platform(platform) {
            Some(_) => {
                format!("the image states no variant of `{}`; add `--platform`", platform.architecture())
            }
            None => format!("the image states the platform `{platform}`, which is not supported"),
        };
        return Err(AssemblyRefusal { fault: ImageFaultCode::PlatformUnknown, detail }.into());
    };

    let suffix_text = match suffix {
        PlatformTagSuffix::Architecture => system.tag_suffix(),
        PlatformTagSuffix::System => system.as_str(),
    };
    let suffixed_tag = format!("{tag}-{suffix_text}").parse().map_err(|error: ReferenceError| {
        Error::invalid_request(format!("`{tag}` and its suffix make no tag")).caused_by(error)
    })?;
    Ok(suffixed_tag)
}
