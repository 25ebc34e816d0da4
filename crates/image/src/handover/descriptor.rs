//! JSON files that name images: OCI descriptors (`docker buildx imagetools create --file`), and the
//! `--metadata-file` of buildx or `quorate assemble`. `buildx bake` writes metadata for each target.

use quorate_types::oci::descriptor::{DESCRIPTOR_SHAPE, RawDescriptor};
use quorate_types::oci::json::JsonShape;
use quorate_types::oci::{Descriptor, Digest, Repository, json};
use serde::Deserialize;
use serde_json::Value;

use super::{HandoverFileError, ImageSource, StatedImageProperties, parse_image_name};

const BUILDX_METADATA_SHAPE: JsonShape = JsonShape::Open(&[
    ("containerimage.digest", JsonShape::Any),
    ("containerimage.descriptor", DESCRIPTOR_SHAPE),
]);
/// How many targets a message names.
const MAX_LISTED_TARGETS: usize = 10;

#[derive(Deserialize)]
#[serde(expecting = "a metadata file of buildx")]
struct RawBuildxMetadata {
    #[serde(rename = "containerimage.digest")]
    digest: Option<Digest>,
    #[serde(rename = "containerimage.descriptor")]
    descriptor: Option<RawDescriptor>,
}

/// The keys by which a metadata file names its image.
const IMAGE_KEYS: [&str; 2] = ["containerimage.digest", "containerimage.descriptor"];

/// The reason for a metadata file without a digest.
pub(super) const NOT_PUSHED_MESSAGE: &str = "it names no image, because the build pushed none: set `push: true` in \
                                     docker/build-push-action, or `--push` for buildx";

/// Whether `value` is buildx metadata of a build that pushed no image.
pub(super) fn is_metadata_without_image(value: &Value) -> bool {
    let Some(fields) = value.as_object() else { return false };
    let is_buildx_key = |key: &String| {
        ["buildx.build.", "cache.manifest", "containerimage.", "image.name"]
            .iter()
            .any(|prefix| key.starts_with(prefix))
    };

    !fields.is_empty()
        && fields.keys().all(is_buildx_key)
        && !IMAGE_KEYS.iter().any(|key| fields.contains_key(*key))
}

/// The images of `repository` that a file names. A file of `buildx bake` can name several.
///
/// # Errors
/// As [`parse_image_source`], and when none of several targets is an image of the repository.
pub fn parse_image_sources(
    bytes: &[u8],
    repository: &Repository,
) -> Result<Vec<ImageSource>, HandoverFileError> {
    let value = json::parse_strict(bytes, &JsonShape::Any).map_err(HandoverFileError::new)?;

    let is_target = |value: &Value| IMAGE_KEYS.iter().any(|key| value.get(key).is_some());
    let targets: Vec<(&String, &Value)> =
        value.as_object().into_iter().flatten().filter(|(_, value)| is_target(value)).collect();

    if is_target(&value) || targets.is_empty() {
        let mut fields = value.as_object().into_iter().flatten();
        // The fields may be targets of `buildx bake`.
        if fields.any(|(_, target)| is_metadata_without_image(target)) {
            return Err(HandoverFileError::new(NOT_PUSHED_MESSAGE));
        }
        return Ok(vec![parse_image_source(bytes, repository)?]);
    }

    // A single target needs no matching name: its digest is looked up in the repository.
    let image_names = |target: &Value| target["image.name"].as_str().map(str::to_owned);
    let is_only_target = targets.len() == 1;
    let sources = targets
        .iter()
        .filter(|(_, target)| {
            is_only_target
                || image_names(target).is_some_and(|names| has_name_in_repository(&names, repository))
        })
        .map(|(name, target)| {
            parse_buildx_metadata((*target).clone(), repository)
                .map_err(|error| HandoverFileError::new(format!("the target `{name}`: {error}")))
        })
        .collect::<Result<Vec<_>, _>>()?;

    if sources.is_empty() {
        let listed = targets.iter().map(|(name, target)| {
            format!("`{name}` is `{}`", image_names(target).unwrap_or_else(|| "without a name".to_owned()))
        });
        let listed = listed.take(MAX_LISTED_TARGETS).collect::<Vec<_>>().join(", ");
        return Err(HandoverFileError::new(format!(
            "none of its targets is an image of `{repository}`: {listed}"
        )));
    }

    Ok(sources)
}

/// Whether one of the comma-separated names is in `repository`. Names without a host belong to Docker Hub.
fn has_name_in_repository(names: &str, repository: &Repository) -> bool {
    names.split(',').map(str::trim).filter_map(parse_image_name).any(|named| named == *repository)
}

/// The image of `repository` that the file names.
///
/// The annotations of a descriptor are kept for the index. The annotations in a metadata file are dropped,
/// because they include the build time.
///
/// # Errors
/// When the file is neither a complete descriptor (`mediaType`, `digest`, `size`) nor a metadata file.
pub fn parse_image_source(bytes: &[u8], repository: &Repository) -> Result<ImageSource, HandoverFileError> {
    let value = json::parse_strict(bytes, &JsonShape::Any).map_err(HandoverFileError::new)?;
    if IMAGE_KEYS.iter().any(|key| value.get(key).is_some()) {
        return parse_buildx_metadata(value, repository);
    }
    if is_metadata_without_image(&value) || value.as_object().is_some_and(serde_json::Map::is_empty) {
        return Err(HandoverFileError::new(NOT_PUSHED_MESSAGE));
    }

    json::check_shape(&value, &DESCRIPTOR_SHAPE).map_err(HandoverFileError::new)?;
    let raw: RawDescriptor = serde_json::from_value(value).map_err(|error| {
        HandoverFileError::new(format!("neither a descriptor nor a metadata file: {error}"))
    })?;
    let descriptor = parse_local_descriptor(raw)?;

    let stated = StatedImageProperties {
        annotations: descriptor.annotations.clone(),
        ..StatedImageProperties::from(&descriptor)
    };
    Ok(ImageSource::in_repository(repository, descriptor.digest, stated))
}

fn parse_buildx_metadata(value: Value, repository: &Repository) -> Result<ImageSource, HandoverFileError> {
    // If buildx only loads an image into Docker, the digest of the image is the digest of its config.
    let config = value.get("containerimage.config.digest");
    if config.is_some() && config == value.get("containerimage.digest") {
        return Err(HandoverFileError::new(NOT_PUSHED_MESSAGE));
    }

    json::check_shape(&value, &BUILDX_METADATA_SHAPE).map_err(HandoverFileError::new)?;
    let RawBuildxMetadata { digest, descriptor } =
        serde_path_to_error::deserialize(value).map_err(HandoverFileError::new)?;
    let descriptor = descriptor.map(parse_local_descriptor).transpose()?;

    match (digest, descriptor) {
        (Some(digest), Some(descriptor)) if digest != descriptor.digest => Err(HandoverFileError::new(
            format!("`containerimage.digest` is {digest}, and the descriptor names {}", descriptor.digest),
        )),
        (_, Some(descriptor)) => Ok(ImageSource::in_repository(
            repository,
            descriptor.digest,
            StatedImageProperties::from(&descriptor),
        )),
        (Some(digest), None) => {
            Ok(ImageSource::in_repository(repository, digest, StatedImageProperties::default()))
        }
        (None, None) => Err(HandoverFileError::new("it names no digest")),
    }
}

fn parse_local_descriptor(raw: RawDescriptor) -> Result<Descriptor, HandoverFileError> {
    let descriptor = Descriptor::try_from(raw).map_err(HandoverFileError::new)?;
    if descriptor.has_urls {
        return Err(HandoverFileError::new("the descriptor has `urls`: the image must be in the repository"));
    }
    Ok(descriptor)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEX: &str = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

    fn parse_source(text: &str) -> Result<ImageSource, HandoverFileError> {
        parse_image_source(text.replace("HEX", HEX).as_bytes(), &"r.example/app".parse().unwrap())
    }

    const DESCRIPTOR: &str = r#"{"mediaType":"application/vnd.oci.image.manifest.v1+json","digest":"sha256:HEX","size":7,"platform":{"os":"linux","architecture":"arm64"},"annotations":{"a":"b"}}"#;

    #[test]
    fn a_descriptor_is_parsed_completely() {
        let source = parse_source(DESCRIPTOR).unwrap();
        assert_eq!(source.place.to_string(), format!("r.example/app@sha256:{HEX}"));
        assert_eq!(source.stated.platform, Some("linux/arm64".parse().unwrap()));
        assert_eq!(source.stated.size, Some(7));
        assert_eq!(source.stated.annotations.len(), 1);
        for (from, to) in [
            ("\"size\":7,", ""),
            ("\"mediaType\"", "\"MediaType\""),
            ("sha256:", "sha1:"),
            ("\"size\":7", "\"size\":7,\"size\":7"),
            ("\"size\":7", "\"size\":7,\"urls\":[\"https://x.example\"]"),
            ("\"size\":7", "\"size\":7,\"data\":\"YQ==\""),
            ("\"size\":7", "\"size\":7,\"extra\":1"),
        ] {
            let bad = DESCRIPTOR.replacen(from, to, 1);
            assert_ne!(bad, DESCRIPTOR);
            assert!(parse_source(&bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_metadata_file_of_buildx_names_its_image() {
        let source = parse_source(&format!(
            r#"{{"buildx.build.ref":"x","containerimage.digest":"sha256:HEX","image.name":"r.example/app","containerimage.descriptor":{DESCRIPTOR}}}"#
        ))
        .unwrap();
        assert_eq!(source.stated.size, Some(7));
        assert!(source.stated.annotations.is_empty());
        let bare = parse_source(r#"{"containerimage.digest":"sha256:HEX"}"#).unwrap();
        assert_eq!((bare.place, bare.stated), (source.place, StatedImageProperties::default()));
        let other = HEX.replace('0', "1");
        assert!(
            parse_source(&format!(
                r#"{{"containerimage.digest":"sha256:{other}","containerimage.descriptor":{DESCRIPTOR}}}"#
            ))
            .is_err()
        );
        for bad in ["{}", "[]", "", r#"{"containerimage.digest":7}"#, r#"{"containerimage.digest":null}"#] {
            assert!(parse_source(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_build_that_pushed_nothing_has_its_own_error() {
        let repository = "r.example/app".parse().unwrap();
        let provenance = r#""buildx.build.provenance":{"buildType":"https://mobyproject.org/buildkit@v1"}"#;
        let built = format!(r#"{{{provenance},"buildx.build.ref":"builder-1/builder-10/abcd"}}"#);
        let loaded = r#"{"buildx.build.ref":"a/b/c","containerimage.config.digest":"sha256:1"}"#.to_owned();
        let warnings = r#""buildx.build.warnings":[{"vertex":"x"}]"#;
        let bake = format!(r#"{{"app":{built},"web":{built},{warnings}}}"#);
        let cached = r#"{"buildx.build.ref":"a/b/c","cache.manifest":"{}"}"#.to_owned();
        let in_docker = format!(
            r#"{{"containerimage.config.digest":"sha256:{HEX}","containerimage.digest":"sha256:{HEX}"}}"#
        );
        for text in [built, loaded, bake, cached, in_docker, "{}".to_owned()] {
            let error = parse_image_sources(text.as_bytes(), &repository).unwrap_err().to_string();
            assert!(error.contains("push: true"), "{text}: {error}");
        }
        for other in [r#"{"digest":"sha256:1"}"#, r#"{"name":{"size":1}}"#, "[]", "7"] {
            let error = parse_image_sources(other.as_bytes(), &repository).unwrap_err().to_string();
            assert!(!error.contains("push: true"), "{other}: {error}");
        }
    }

    #[test]
    fn a_metadata_file_of_bake_names_the_images_of_the_repository() {
        let count_sources = |text: &str| {
            let sources =
                parse_image_sources(text.replace("HEX", HEX).as_bytes(), &"r.example/app".parse().unwrap());
            sources.map(|sources| sources.len()).map_err(|error| error.to_string())
        };
        let target = |name: &str| {
            format!(
                r#"{{"buildx.build.ref":"x","containerimage.digest":"sha256:HEX","image.name":"{name}"}}"#
            )
        };
        let warnings = r#""buildx.build.warnings":[{"vertex":"x"}]"#;
        let (app, web) = (target("quay.example/x:1,r.example/app:1"), target("r.example/web:1"));
        assert_eq!(count_sources(&app), Ok(1));
        assert_eq!(count_sources(&format!(r#"{{"app":{app},{warnings}}}"#)), Ok(1));
        assert_eq!(
            count_sources(&format!(r#"{{"a":{app},"b":{},"web":{web}}}"#, target("r.example/app"))),
            Ok(2)
        );
        assert_eq!(count_sources(r#"{"app":{"containerimage.digest":"sha256:HEX"}}"#), Ok(1));
        let none = count_sources(&format!(r#"{{"web":{web},"site":{web}}}"#)).unwrap_err();
        assert!(none.contains("`web` is `r.example/web:1`"), "{none}");
        assert!(
            count_sources(r#"{"app":{"containerimage.digest":"sha256:1"}}"#)
                .unwrap_err()
                .contains("target `app`")
        );
        assert!(count_sources(&format!("{{{warnings}}}")).is_err());
    }
}
