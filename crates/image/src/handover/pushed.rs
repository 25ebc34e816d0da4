//! The output of a build that pushes its image: the metadata file of buildx, or the `--iidfile` of buildah,
//! podman and docker.

use quorate_types::oci::json::JsonShape;
use quorate_types::oci::{Digest, Repository, json};
use serde::Deserialize;

use super::descriptor::{NOT_PUSHED_MESSAGE, is_metadata_without_image};
use super::{HandoverFileError, parse_image_name};

/// An image that the build tool has pushed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PushedImageId {
    /// The digest of the image config.
    Config(Digest),
    /// The digest of the manifest or index, and the repositories that it was pushed to.
    Manifest(Digest, Vec<Repository>),
}

#[derive(Deserialize)]
#[serde(expecting = "an image ID, or a metadata file of buildx")]
struct RawPushMetadata {
    #[serde(rename = "containerimage.config.digest")]
    config: Option<Digest>,
    #[serde(rename = "containerimage.digest")]
    digest: Option<Digest>,
    #[serde(rename = "image.name", default)]
    names: String,
}

impl PushedImageId {
    /// Parses a metadata file or an image ID.
    ///
    /// # Errors
    /// When the file has neither format, or names no image.
    pub fn parse(text: &str) -> Result<Self, HandoverFileError> {
        if let Ok(id) = text.trim().parse() {
            return Ok(Self::Config(id));
        }

        let value = json::parse_strict(text.as_bytes(), &JsonShape::Any).map_err(HandoverFileError::new)?;
        if is_metadata_without_image(&value) && value.get("containerimage.config.digest").is_none() {
            return Err(HandoverFileError::new(NOT_PUSHED_MESSAGE));
        }

        let RawPushMetadata { config, digest, names } =
            serde_path_to_error::deserialize(value).map_err(HandoverFileError::new)?;
        if let Some(config) = config {
            return Ok(Self::Config(config));
        }

        let digest = digest.ok_or_else(|| {
            HandoverFileError::new(
                "it has neither `containerimage.config.digest` nor `containerimage.digest`",
            )
        })?;
        let names = names.split(',').map(str::trim).filter_map(parse_image_name).collect();
        Ok(Self::Manifest(digest, names))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_config_digest_or_the_pushed_manifest_is_found() {
        let (one, other) = (Digest::of(b"1"), Digest::of(b"2"));
        let parse = |text: String| PushedImageId::parse(&text);
        assert_eq!(parse(format!("{one}\n")), Ok(PushedImageId::Config(one)));
        let whole = format!(
            r#"{{"buildx.build.ref":"b/b0/1","containerimage.config.digest":"{one}","containerimage.digest":"{other}"}}"#
        );
        assert_eq!(parse(whole), Ok(PushedImageId::Config(one)));
        let index =
            format!(r#"{{"containerimage.digest":"{other}","image.name":"acme/app:1,ghcr.io/acme/app"}}"#);
        let names = ["docker.io/acme/app", "ghcr.io/acme/app"].map(|name| name.parse().unwrap()).to_vec();
        assert_eq!(parse(index), Ok(PushedImageId::Manifest(other, names)));
        for bad in ["", "{}", "sha256:1", r#"{"containerimage.config.digest":"sha256:1"}"#] {
            assert!(parse(bad.to_owned()).is_err(), "{bad}");
        }
    }
}
