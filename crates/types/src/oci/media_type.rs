//! Media types that `quorate` writes or reads, and the detection of missing ones.
//!
//! `oci-spec` has its media types only as an enum, whose texts cannot be the values of constants. So a test compares them.

use serde::Deserialize;
use serde::de::IgnoredAny;

/// OCI image index (image-spec, `image-index.md`).
pub const INDEX: &str = "application/vnd.oci.image.index.v1+json";
/// OCI image manifest (image-spec, `manifest.md`).
pub const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
/// OCI image configuration (image-spec, `config.md`).
pub const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
/// The media type of the empty descriptor (image-spec, "Guidance for an Empty Descriptor").
pub const EMPTY: &str = "application/vnd.oci.empty.v1+json";
/// An uncompressed layer (image-spec, `layer.md`).
pub const LAYER: &str = "application/vnd.oci.image.layer.v1.tar";
/// A layer compressed with gzip (image-spec, `layer.md`).
pub const LAYER_GZIP: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
/// A layer compressed with zstd (image-spec, `layer.md`).
pub const LAYER_ZSTD: &str = "application/vnd.oci.image.layer.v1.tar+zstd";
/// Docker manifest list, schema 2.
pub const DOCKER_INDEX: &str = "application/vnd.docker.distribution.manifest.list.v2+json";
/// Docker image manifest, schema 2.
pub const DOCKER_MANIFEST: &str = "application/vnd.docker.distribution.manifest.v2+json";
/// Docker image configuration.
pub const DOCKER_CONFIG: &str = "application/vnd.docker.container.image.v1+json";
/// Sigstore bundle, version 0.3.
pub const BUNDLE: &str = "application/vnd.dev.sigstore.bundle.v0.3+json";
/// An offline bundle: an image and its votes in one manifest.
pub const PACK: &str = "application/vnd.quorate.pack.v1+json";

/// A release log.
pub const LOG: &str = "application/vnd.quorate.log.v1";
/// Entries of a release log, as a bundle of C2SP `tlog-tiles`.
pub const LOG_ENTRIES: &str = "application/vnd.quorate.log.entries.v1";
/// A checkpoint of a release log.
pub const LOG_CHECKPOINT: &str = "application/vnd.quorate.log.checkpoint.v1";
/// The proof that a release is in a release log (C2SP `tlog-proof`).
pub const LOG_PROOF: &str = "application/vnd.quorate.log.proof.v1";
/// The record of a single release.
pub const LOG_RECORD: &str = "application/vnd.quorate.log.record.v1";

/// Whether `media_type` is that of an index (OCI, or Docker's manifest list).
pub fn is_index(media_type: &str) -> bool {
    media_type == INDEX || media_type == DOCKER_INDEX
}

/// Whether `media_type` is that of an image manifest (OCI or Docker).
pub fn is_manifest(media_type: &str) -> bool {
    media_type == MANIFEST || media_type == DOCKER_MANIFEST
}

/// Whether `media_type` is that of an image configuration (OCI or Docker).
pub fn is_config(media_type: &str) -> bool {
    media_type == CONFIG || media_type == DOCKER_CONFIG
}

/// Whether `media_type` is that of a layer (OCI or Docker), with any compression.
pub fn is_layer(media_type: &str) -> bool {
    let prefixes = ["application/vnd.oci.image.layer.", "application/vnd.docker.image.rootfs."];
    let suffixes = [".tar", ".tar+gzip", ".tar+zstd", ".tar.gzip", ".tar.zstd"];
    prefixes.iter().any(|start| media_type.starts_with(start))
        && suffixes.iter().any(|end| media_type.ends_with(end))
}

/// Why the type of a document without `mediaType` cannot be detected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MediaTypeError {
    /// The document is not JSON, or its `mediaType` is not a string.
    #[error("it is neither a manifest nor an index: {0}")]
    Malformed(String),
    /// The document has neither the fields of a manifest nor those of an index.
    #[error(
        "it has no `mediaType`, and is neither an index (`manifests`) nor a manifest (`config`, `layers`)"
    )]
    Neither,
    /// The document has fields of both a manifest and an index.
    #[error("it has no `mediaType`, and could be read as an index and as a manifest")]
    Both,
}

/// The media type of a manifest or index, from its own bytes. `mediaType` is optional there (image-spec,
/// `manifest.md` and `image-index.md`). If it is missing, the other fields decide.
///
/// The media type that a registry returns is not used, because a registry could then choose how a document is
/// read.
///
/// # Errors
/// If the fields do not identify the type.
pub fn detect_media_type(bytes: &[u8]) -> Result<String, MediaTypeError> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase", expecting = "a manifest or index object")]
    struct MediaTypeFields {
        media_type: Option<String>,
        manifests: Option<IgnoredAny>,
        config: Option<IgnoredAny>,
        layers: Option<IgnoredAny>,
    }

    let document: MediaTypeFields =
        serde_json::from_slice(bytes).map_err(|error| MediaTypeError::Malformed(error.to_string()))?;
    if let Some(stated) = document.media_type {
        return Ok(stated);
    }

    match (document.manifests.is_some(), document.config.is_some(), document.layers.is_some()) {
        (true, false, false) => Ok(INDEX.to_owned()),
        (false, true, true) => Ok(MANIFEST.to_owned()),
        (true, _, _) => Err(MediaTypeError::Both),
        (false, _, _) => Err(MediaTypeError::Neither),
    }
}

#[cfg(test)]
mod tests {
    use oci_spec::image::{MediaType, ToDockerV2S2 as _};

    use super::*;

    #[test]
    fn the_names_are_those_of_oci_spec() {
        for (theirs, name, docker_name) in [
            (MediaType::ImageIndex, INDEX, Some(DOCKER_INDEX)),
            (MediaType::ImageManifest, MANIFEST, Some(DOCKER_MANIFEST)),
            (MediaType::ImageConfig, CONFIG, Some(DOCKER_CONFIG)),
            (MediaType::EmptyJSON, EMPTY, None),
            (MediaType::ImageLayer, LAYER, None),
            (MediaType::ImageLayerGzip, LAYER_GZIP, None),
            (MediaType::ImageLayerZstd, LAYER_ZSTD, None),
        ] {
            assert_eq!(theirs.as_ref(), name);
            assert!(docker_name.is_none_or(|name| theirs.to_docker_v2s2() == Ok(name)), "{name}");
        }
    }

    #[test]
    fn the_type_follows_from_the_fields_of_a_document() {
        for (document, expected) in [
            (r#"{"mediaType":"a/b","manifests":[],"config":{}}"#, Ok("a/b")),
            (r#"{"schemaVersion":2,"manifests":[]}"#, Ok(INDEX)),
            (r#"{"schemaVersion":2,"config":{},"layers":[]}"#, Ok(MANIFEST)),
            (r#"{"manifests":[],"config":{},"layers":[]}"#, Err(MediaTypeError::Both)),
            (r#"{"manifests":[],"layers":[]}"#, Err(MediaTypeError::Both)),
            (r#"{"config":{}}"#, Err(MediaTypeError::Neither)),
            (r#"{"schemaVersion":1,"fsLayers":[]}"#, Err(MediaTypeError::Neither)),
            ("{}", Err(MediaTypeError::Neither)),
        ] {
            assert_eq!(detect_media_type(document.as_bytes()), expected.map(str::to_owned), "{document}");
        }
        for bad in ["", "7", r#"{"mediaType":7}"#, r#"{"manifests":[],"manifests":[]}"#] {
            assert!(matches!(detect_media_type(bad.as_bytes()), Err(MediaTypeError::Malformed(_))), "{bad}");
        }
    }
}
