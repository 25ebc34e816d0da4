//! Protects the image of one platform, under a tag such as `git-5f1c2d9-amd64`, from an index without that platform.

use quorate_clients::registry::Registry;
use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_image::place::{ImageSelector, LayoutReference};
use quorate_image::release::SourceImage;
use quorate_image::{ImageLocation, ImageStore};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::{NixSystem, Platform, Tag};

use super::AssembleRequest;
use super::sources::read_sources;
use crate::ops::early_stop::RefusalOrError;

/// The cause of a refusal: the index would replace the image of a platform that it lacks.
#[derive(Debug, thiserror::Error)]
#[error("`{tag}` points to the image for {platform}, and the index has no image for this platform")]
pub(crate) struct PlatformImageReplaced {
    pub(crate) tag: Tag,
    platform: Platform,
}

/// The start of a tag, and the platform at its end under any of its names: `git-5f1c2d9-amd64`, `1.4.2_x86_64` or `amd64`.
pub(crate) fn split_platform_tag(tag: &Tag) -> Option<(&str, Platform)> {
    let tag = tag.as_str();
    let splits =
        tag.match_indices(['-', '_', '.']).filter_map(|(at, _)| tag.get(..at).zip(tag.get(at + 1..)));
    [("", tag)].into_iter().chain(splits).find_map(|(start, ending)| {
        NixSystem::from_any_name(ending).ok().map(|system| (start, system.platform()))
    })
}

/// Fails if a tag of the request points to the image of its platform, and `images` have none for that platform.
pub(super) async fn check_platform_tags(
    registry: &Registry,
    request: &AssembleRequest,
    images: &[SourceImage],
) -> Result<(), Error> {
    for tag in request.tags.iter().map(CandidateTag::tag) {
        let Some((_, platform)) = split_platform_tag(tag) else { continue };
        if has_platform(images, &platform) {
            continue;
        }

        // A tag such as `without-arm64` may be meant as it is.
        if has_platform(&read_tagged_images(registry, &request.store, tag).await?, &platform) {
            return Err(Error::refusal(
                "nothing was written: the index would replace the image of a platform",
            )
            .caused_by(PlatformImageReplaced { tag: tag.clone(), platform })
            .hint("give the index a tag without a platform at its end"));
        }
    }
    Ok(())
}

fn has_platform(images: &[SourceImage], platform: &Platform) -> bool {
    images.iter().any(|image| image.platform() == platform)
}

/// The images under a tag. Empty if the tag is absent, or if `assemble` would not accept it as a source.
async fn read_tagged_images(
    registry: &Registry,
    store: &ImageStore,
    tag: &Tag,
) -> Result<Vec<SourceImage>, Error> {
    let location = match store {
        ImageStore::Repository(repository) => ImageLocation::Registry(repository.at_tag(tag.clone())),
        ImageStore::Layout(path) if files::is_absent(&path.join("index.json")) => return Ok(Vec::new()),
        ImageStore::Layout(path) => ImageLocation::Layout(LayoutReference {
            path: path.clone(),
            entry: ImageSelector::Named(tag.clone()),
        }),
    };

    match read_sources(registry, &[location.into()]).await {
        Ok(inputs) => Ok(inputs.images),
        Err(RefusalOrError::Refused(_)) => Ok(Vec::new()),
        Err(RefusalOrError::Failed(error)) if error.is_not_found() => Ok(Vec::new()),
        Err(RefusalOrError::Failed(error)) => Err(error),
    }
}
