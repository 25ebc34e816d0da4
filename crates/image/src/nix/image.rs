//! Reads the image JSON of nix2container (`types/types.go` there), and creates the image configuration from
//! it.
//!
//! `nix build` produces one file that describes the layers. nix2container creates the configuration only when
//! it pushes the image. A builder that never pushes needs the same bytes, so this code follows Go's
//! `json.Marshal` of the image-spec's `NixImage`.

use std::collections::BTreeMap;

use quorate_types::oci::json::{JsonError, JsonShape};
use quorate_types::oci::manifest::ManifestError;
use quorate_types::oci::{Digest, ImageConfig, json, media_type};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::layer::{NixLayerError, RawStorePath, StorePath};

/// All keys must be known, because an unknown one could belong to the configuration.
const IMAGE_SHAPE: JsonShape = JsonShape::Closed(&[
    ("version", JsonShape::Any),
    ("image-config", JsonShape::Any),
    ("layers", JsonShape::List(&LAYER_SHAPE)),
    ("arch", JsonShape::Any),
    ("created", JsonShape::Any),
]);
const LAYER_SHAPE: JsonShape = JsonShape::Open(&[
    ("digest", JsonShape::Any),
    ("size", JsonShape::Any),
    ("diff_ids", JsonShape::Any),
    ("paths", JsonShape::Any),
    ("mediatype", JsonShape::Any),
    ("layer-path", JsonShape::Any),
    ("History", JsonShape::Any),
]);

/// Why an image JSON of nix2container cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NixImageError {
    /// The file is not strict JSON, or has an unknown key.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// A field is missing or has the wrong type.
    #[error("not an image of nix2container: {0}")]
    Malformed(String),
    /// The version of the image JSON is not supported.
    #[error("the image JSON has version {0}, not 1")]
    Version(u64),
    /// A layer lacks its entry in the history, so the configuration cannot be derived.
    #[error("a layer has no `History`, which nix2container writes since November 2024")]
    NoHistory,
    /// The image has no layers.
    #[error("the image has no layers")]
    Empty,
    /// The source of a layer is unknown.
    #[error("the layer {0} has neither `paths` nor a `layer-path`")]
    Layer(Digest),
    /// An uncompressed layer must have equal `digest` and `diff_ids`.
    #[error("the layer {0} is not compressed, but its diff_id is {1}")]
    DiffId(Digest, Digest),
    /// The store paths of a layer cannot be used.
    #[error(transparent)]
    Paths(#[from] NixLayerError),
    /// The resulting image configuration is invalid.
    #[error(transparent)]
    Config(#[from] ManifestError),
}

/// An image that an image JSON describes.
#[derive(Debug, Clone)]
pub struct NixImage {
    /// The image configuration that nix2container creates.
    pub config: ImageConfig,
    /// The configuration, byte for byte.
    pub config_bytes: Vec<u8>,
    /// The layers, base first.
    pub layers: Vec<NixLayer>,
}

/// A layer of an image JSON.
#[derive(Debug, Clone)]
pub struct NixLayer {
    /// The digest that the layer must have.
    pub digest: Digest,
    /// The size that the layer must have, if the image JSON states it.
    pub size: Option<u64>,
    /// The media type (image-spec, `layer.md`).
    pub media_type: String,
    /// The source of the layer's content.
    pub content: NixLayerSource,
}

/// The source of a layer's content.
#[derive(Debug, Clone)]
pub enum NixLayerSource {
    /// The path of a file with the layer.
    File(String),
    /// The store paths to archive.
    Paths(Vec<StorePath>),
}

/// The fields of the image JSON.
#[derive(Deserialize)]
#[serde(expecting = "an object with `version`, `image-config`, `layers` and `arch`")]
struct RawNixImage {
    version: u64,
    #[serde(rename = "image-config")]
    config: GoImageConfig,
    layers: Vec<RawNixLayer>,
    arch: String,
    #[serde(default)]
    created: Option<String>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object that describes a layer")]
struct RawNixLayer {
    digest: Option<Digest>,
    #[serde(default)]
    size: u64,
    diff_ids: Digest,
    paths: Option<Vec<Value>>,
    #[serde(default)]
    mediatype: String,
    #[serde(rename = "layer-path", default)]
    layer_path: String,
    #[serde(rename = "History")]
    history: Option<GoHistory>,
}

/// Go omits fields with zero values.
fn is_zero<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// `ImageConfig` in `config.go` of the image-spec, with the same order of fields.
#[allow(clippy::zero_sized_map_values, reason = "Go writes these sets as maps to `{}`")]
#[derive(Serialize, Deserialize, Default, PartialEq)]
#[serde(rename_all = "PascalCase", deny_unknown_fields, default, expecting = "an image config object")]
struct GoImageConfig {
    #[serde(skip_serializing_if = "is_zero")]
    user: String,
    #[serde(skip_serializing_if = "is_zero")]
    exposed_ports: BTreeMap<String, EmptyObject>,
    #[serde(skip_serializing_if = "is_zero")]
    env: Vec<String>,
    #[serde(skip_serializing_if = "is_zero")]
    entrypoint: Vec<String>,
    #[serde(skip_serializing_if = "is_zero")]
    cmd: Vec<String>,
    #[serde(skip_serializing_if = "is_zero")]
    volumes: BTreeMap<String, EmptyObject>,
    #[serde(skip_serializing_if = "is_zero")]
    working_dir: String,
    #[serde(skip_serializing_if = "is_zero")]
    labels: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "is_zero")]
    stop_signal: String,
    #[serde(skip_serializing_if = "is_zero")]
    args_escaped: bool,
}

/// An empty object.
#[derive(Serialize, Deserialize, Default, PartialEq)]
#[serde(deny_unknown_fields, expecting = "an empty object")]
struct EmptyObject {}

/// `GoHistory` in `config.go` of the image-spec, with the same order of fields.
#[derive(Serialize, Deserialize, Default, PartialEq)]
#[serde(deny_unknown_fields, default, expecting = "an object that describes a history entry")]
struct GoHistory {
    #[serde(skip_serializing_if = "Option::is_none")]
    created: Option<String>,
    #[serde(skip_serializing_if = "is_zero")]
    created_by: String,
    #[serde(skip_serializing_if = "is_zero")]
    author: String,
    #[serde(skip_serializing_if = "is_zero")]
    comment: String,
    #[serde(skip_serializing_if = "is_zero")]
    empty_layer: bool,
}

/// `NixImage` in `config.go` of the image-spec, with the same order of fields.
#[derive(Serialize)]
struct GoImage {
    #[serde(skip_serializing_if = "Option::is_none")]
    created: Option<String>,
    architecture: String,
    os: &'static str,
    config: GoImageConfig,
    rootfs: GoRootFs,
    history: Vec<GoHistory>,
}

#[derive(Serialize)]
struct GoRootFs {
    #[serde(rename = "type")]
    kind: &'static str,
    diff_ids: Vec<Digest>,
}

/// The image configuration that nix2container creates from an image JSON.
///
/// # Errors
/// See [`NixImageError`]. Parts that do not belong to the configuration, such as the paths of layers, are not
/// checked.
pub fn derive_image_config(bytes: &[u8]) -> Result<ImageConfig, NixImageError> {
    Ok(ImageConfig::parse(serialize_config(parse_raw_image(bytes)?)?.as_bytes())?)
}

/// The complete image, ready to be pushed.
///
/// # Errors
/// See [`NixImageError`].
pub fn parse_nix_image(bytes: &[u8]) -> Result<NixImage, NixImageError> {
    let mut raw = parse_raw_image(bytes)?;
    let layers = raw.layers.iter_mut().map(take_layer).collect::<Result<_, _>>()?;
    let config_bytes = serialize_config(raw)?.into_bytes();
    Ok(NixImage { config: ImageConfig::parse(&config_bytes)?, config_bytes, layers })
}

fn parse_raw_image(bytes: &[u8]) -> Result<RawNixImage, NixImageError> {
    let raw: RawNixImage =
        serde_json::from_value(json::parse_strict(bytes, &IMAGE_SHAPE)?).map_err(malformed_image_error)?;

    if raw.version != 1 {
        return Err(NixImageError::Version(raw.version));
    }
    if raw.layers.is_empty() {
        return Err(NixImageError::Empty);
    }

    Ok(raw)
}

#[allow(clippy::needless_pass_by_value, reason = "as `map_err` passes it")]
fn malformed_image_error(error: serde_json::Error) -> NixImageError {
    NixImageError::Malformed(error.to_string())
}

fn take_layer(raw: &mut RawNixLayer) -> Result<NixLayer, NixImageError> {
    let digest = raw.digest.unwrap_or(raw.diff_ids);
    let media_type = std::mem::take(&mut raw.mediatype);
    if !media_type.starts_with(media_type::LAYER) {
        return Err(NixImageError::Malformed(format!(
            "the layer {digest} has the media type `{media_type}`"
        )));
    }
    if media_type == media_type::LAYER && digest != raw.diff_ids {
        return Err(NixImageError::DiffId(digest, raw.diff_ids));
    }

    let content = match (raw.layer_path.as_str(), raw.paths.take()) {
        ("", Some(paths)) if media_type == media_type::LAYER => {
            NixLayerSource::Paths(paths.into_iter().map(parse_store_path).collect::<Result<_, _>>()?)
        }
        ("", _) => return Err(NixImageError::Layer(digest)),
        (file, _) => NixLayerSource::File(file.to_owned()),
    };

    // Go writes a missing size as zero. No layer is empty.
    let size = (raw.size > 0).then_some(raw.size);
    Ok(NixLayer { digest, size, media_type, content })
}

fn parse_store_path(value: Value) -> Result<StorePath, NixImageError> {
    let raw: RawStorePath = serde_json::from_value(value).map_err(malformed_image_error)?;
    Ok(StorePath::try_from(raw)?)
}

/// The bytes of the image configuration.
fn serialize_config(raw: RawNixImage) -> Result<String, NixImageError> {
    let diff_ids = raw.layers.iter().map(|layer| layer.diff_ids).collect();
    let history: Option<_> = raw.layers.into_iter().map(|layer| layer.history).collect();
    let image = GoImage {
        created: raw.created,
        architecture: raw.arch,
        os: "linux",
        config: raw.config,
        rootfs: GoRootFs { kind: "layers", diff_ids },
        history: history.ok_or(NixImageError::NoHistory)?,
    };
    Ok(escape_like_go(&serde_json::to_string(&image).map_err(malformed_image_error)?))
}

/// Escapes characters that Go escapes, but `serde_json` does not. They only occur in strings.
fn escape_like_go(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for c in json.chars() {
        match c {
            '<' => escaped.push_str("\\u003c"),
            '>' => escaped.push_str("\\u003e"),
            '&' => escaped.push_str("\\u0026"),
            '\u{2028}' => escaped.push_str("\\u2028"),
            '\u{2029}' => escaped.push_str("\\u2029"),
            other => escaped.push(other),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIFF_ID: &str = "sha256:ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb";

    fn image_json(config: &str) -> String {
        format!(
            r#"{{"version":1,"image-config":{config},"layers":[{{"digest":"{DIFF_ID}","size":1,"diff_ids":"{DIFF_ID}","paths":[{{"path":"/nix/store/x"}}],"mediatype":"application/vnd.oci.image.layer.v1.tar","History":{{"created_by":"nix2container"}}}}],"arch":"arm64","created":"0001-01-01T00:00:00Z"}}"#
        )
    }

    #[test]
    fn the_configuration_equals_that_of_go() {
        // The keys have Go's order, maps are sorted, and zero values are omitted.
        let given =
            r#"{"Labels":{"b":"2","a":"<1>"},"Env":["A=x&y\u2028"],"User":"","ExposedPorts":{"80/tcp":{}}}"#;
        assert_eq!(
            serialize_config(parse_raw_image(image_json(given).as_bytes()).unwrap()).unwrap(),
            format!(
                r#"{{"created":"0001-01-01T00:00:00Z","architecture":"arm64","os":"linux","config":{{"ExposedPorts":{{"80/tcp":{{}}}},"Env":["A=x\u0026y\u2028"],"Labels":{{"a":"\u003c1\u003e","b":"2"}}}},"rootfs":{{"type":"layers","diff_ids":["{DIFF_ID}"]}},"history":[{{"created_by":"nix2container"}}]}}"#
            )
        );
        let read = derive_image_config(image_json("{}").as_bytes()).unwrap();
        assert_eq!(read.platform.to_string(), "linux/arm64");
        assert_eq!(read.diff_ids.len(), 1);
    }

    #[test]
    fn unknown_parts_of_the_configuration_are_refused() {
        let good = image_json(r#"{"User":"me"}"#);
        assert!(derive_image_config(good.as_bytes()).is_ok());
        for (from, to) in [
            ("\"version\":1", "\"version\":2"),
            ("\"version\":1,", ""),
            ("\"arch\":", "\"variant\":\"v8\",\"arch\":"),
            ("\"arch\":", "\"Arch\":\"x\",\"arch\":"),
            ("\"arch\":\"arm64\"", "\"arch\":\"\""),
            ("\"User\"", "\"Healthcheck\""),
            ("\"User\"", "\"user\""),
            ("\"User\":\"me\"", "\"User\":\"me\",\"User\":\"me\""),
            ("\"User\":\"me\"", "\"ExposedPorts\":{\"80\":{\"x\":1}}"),
            ("\"History\":{", "\"History\":{\"more\":1,"),
            ("\"diff_ids\":\"sha256:", "\"diff_ids\":\"md5:"),
            ("\"diff_ids\"", "\"diffIDs\""),
        ] {
            let bad = good.replacen(from, to, 1);
            assert_ne!(bad, good, "{from}");
            assert!(derive_image_config(bad.as_bytes()).is_err(), "{from} -> {to}");
        }
        let empty = r#"{"version":1,"image-config":{},"layers":[],"arch":"arm64","created":null}"#;
        assert_eq!(derive_image_config(empty.as_bytes()), Err(NixImageError::Empty));
    }
}
