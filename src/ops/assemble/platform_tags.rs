//! Finds images of platforms that a tag would lose, if an index without these platforms replaces them.

use quorate_clients::registry::Registry;
use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_image::place::{ImageSelector, LayoutReference};
use quorate_image::release::SourceImage;
use quorate_image::{ImageLocation, ImageStore};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::{NixSystem, Platform, Tag};

use super::request::AssembleRequest;
use super::sources::read_sources;
use crate::ops::early_stop::RefusalOrError;

const WORD_SEPARATORS: [char; 3] = ['-', '_', '.'];
/// Names of platforms that only tags have, such as those of Docker's official images.
const TAG_NAMES: [(&str, &str); 6] = [
    ("arm64v8", "arm64"),
    ("arm32v7", "armv7"),
    ("arm32v6", "armv6"),
    ("armhf", "armv7"),
    ("i386", "386"),
    ("x64", "amd64"),
];

/// The cause of a refusal: the index would replace the image of a platform that it lacks.
#[derive(Debug, thiserror::Error)]
#[error("`{tag}` points to the image for {platform}, and the index has no image for this platform")]
pub(crate) struct PlatformImageReplaced {
    pub(crate) tag: Tag,
    platform: Platform,
}

/// A platform that a tag names.
pub(crate) struct PlatformInTag {
    platform: Platform,
    /// The tag without that name.
    pub(crate) rest: String,
}

/// The platforms in a tag, under any of their names: `git-5f1c2d9-amd64`, `1.4.2_x86_64` or `arm64v8-slim`.
pub(crate) fn list_platforms_in_tag(tag: &Tag) -> Vec<PlatformInTag> {
    let tag = tag.as_str();
    let separators: Vec<usize> = tag.match_indices(WORD_SEPARATORS).map(|(at, _)| at).collect();

    let find_platform_at = |start: usize| {
        // The longest name comes first, because `x86_64-linux` begins with `x86_64`.
        let mut ends = separators.iter().copied().chain([tag.len()]).rev();
        ends.find_map(|end| {
            let platform = parse_platform_name(tag.get(start..end)?)?;
            let rest = [tag.get(..start.saturating_sub(1))?, tag.get(end..)?].concat();
            Some(PlatformInTag { platform, rest: rest.trim_start_matches(WORD_SEPARATORS).to_owned() })
        })
    };
    [0].into_iter().chain(separators.iter().map(|at| at + 1)).filter_map(find_platform_at).collect()
}

fn parse_platform_name(name: &str) -> Option<Platform> {
    let usual_name = TAG_NAMES.iter().find(|(in_tag, _)| *in_tag == name).map_or(name, |(_, usual)| usual);
    NixSystem::from_any_name(usual_name).ok().map(|system| system.platform())
}

/// Fails if a tag of the request points to the image of its platform, and `images` have none for that platform. Returns warnings.
pub(super) async fn check_platform_tags(
    registry: &Registry,
    request: &AssembleRequest,
    images: &[SourceImage],
) -> Result<Vec<String>, Error> {
    let mut warnings = Vec::new();
    for tag in request.tags.iter().map(CandidateTag::tag) {
        let mut missing: Vec<Platform> =
            list_platforms_in_tag(tag).into_iter().map(|named| named.platform).collect();
        missing.retain(|platform| !has_platform(images, platform));
        if missing.is_empty() {
            continue;
        }

        let tagged = match read_tagged_images(registry, &request.store, tag).await {
            Err(error) if request.dry_run => {
                warnings.push(describe_unread_target(&error));
                continue;
            }
            read => read?,
        };
        // A tag such as `without-arm64` may be meant as it is.
        if let Some(platform) = missing.into_iter().find(|platform| has_platform(&tagged, platform)) {
            return Err(Error::refusal(
                "nothing was written: the index would replace the image of a platform",
            )
            .caused_by(PlatformImageReplaced { tag: tag.clone(), platform })
            .hint("give the index a tag without the name of a platform"));
        }
    }
    Ok(warnings)
}

/// A note for a request that looks like `imagetools create --append`: one image of the target's repository replaces the images
/// of other platforms. Other requests do not pay for reading the tag.
pub(super) async fn describe_dropped_platforms(
    registry: &Registry,
    request: &AssembleRequest,
    images: &[SourceImage],
) -> Option<String> {
    let ([image], None) = (images, &request.expected.platforms) else { return None };
    let tag = request.tags.first().filter(|_| image.place.store() == request.store)?.tag();

    let tagged = read_tagged_images(registry, &request.store, tag).await.ok()?;
    let dropped: Vec<String> = (tagged.iter().filter(|old| old.platform() != image.platform()))
        .map(|old| format!("{} ({}@{})", old.platform(), request.store, old.manifest.digest()))
        .collect();
    (!dropped.is_empty()).then(|| {
        format!(
            "the new index under `{tag}` lacks {}. `assemble` does not append: name the images of all platforms",
            dropped.join(", ")
        )
    })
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

/// A dry run needs no access to the target, so an error there is a warning.
pub(super) fn describe_unread_target(error: &Error) -> String {
    format!("a real run may fail: {}", error.to_string_with_causes())
}
