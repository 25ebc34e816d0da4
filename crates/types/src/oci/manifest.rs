//! Image manifests and configurations (image-spec, `manifest.md` and `config.md`).

use std::collections::BTreeMap;

use oci_spec::image::{Config, ImageConfiguration};
use serde::{Deserialize, Serialize};

use super::descriptor::{self, DescriptorError, RawDescriptor};
use super::json::{self, JsonError, JsonShape};
use super::platform::{NixSystem, PlatformError};
use super::{Descriptor, Digest, Platform, media_type};

const MANIFEST_SHAPE: JsonShape = JsonShape::Closed(&[
    ("schemaVersion", JsonShape::Any),
    ("mediaType", JsonShape::Any),
    ("artifactType", JsonShape::Any),
    ("config", descriptor::DESCRIPTOR_SHAPE),
    ("layers", JsonShape::List(&descriptor::DESCRIPTOR_SHAPE)),
    ("subject", descriptor::DESCRIPTOR_SHAPE),
    ("annotations", JsonShape::Any),
]);

// Docker writes further keys into configurations. They are not needed here.
const CONFIG_SHAPE: JsonShape = JsonShape::Open(&[
    ("architecture", JsonShape::Any),
    ("os", JsonShape::Any),
    ("os.version", JsonShape::Any),
    ("os.features", JsonShape::Any),
    ("variant", JsonShape::Any),
    ("created", JsonShape::Any),
    ("author", JsonShape::Any),
    ("config", JsonShape::Any),
    ("rootfs", JsonShape::Open(&[("type", JsonShape::Any), ("diff_ids", JsonShape::Any)])),
    ("history", JsonShape::Any),
]);

/// The manifest of an image or artifact, with its original bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    bytes: Vec<u8>,
    digest: Digest,
    /// The media type in the manifest. If the manifest has none, the OCI type is used.
    pub media_type: String,
    /// The type of the artifact. An image has none.
    pub artifact_type: Option<String>,
    /// The descriptor of the configuration.
    pub config: Descriptor,
    /// The descriptors of the layers, base first.
    pub layers: Vec<Descriptor>,
    /// The manifest that this artifact is attached to.
    pub subject: Option<Descriptor>,
    /// The annotations of the manifest itself.
    pub annotations: BTreeMap<String, String>,
}

/// The fields of an image configuration that quorate needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageConfig {
    /// The digest of the configuration's bytes.
    pub digest: Digest,
    /// The platform that the configuration states.
    pub platform: Platform,
    /// Whether the configuration states the variant. nix2container does not write it.
    pub has_variant: bool,
    /// The digests of the uncompressed layers, base first.
    pub diff_ids: Vec<Digest>,
    /// The labels of the image.
    pub labels: BTreeMap<String, String>,
}

/// Why a manifest or image configuration is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ManifestError {
    /// The document is not strict JSON, or a manifest has an unknown key.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// A field is missing or has the wrong type.
    #[error("malformed {what}: {problem}")]
    Malformed {
        /// `manifest` or `configuration`.
        what: &'static str,
        /// The message of the parser.
        problem: String,
    },
    /// `schemaVersion` is not 2.
    #[error("the manifest has schema version {0}, not 2")]
    SchemaVersion(u64),
    /// The `mediaType` is not a manifest type.
    #[error("the manifest states the media type `{0}`")]
    MediaType(String),
    /// A descriptor in the manifest is invalid.
    #[error(transparent)]
    Descriptor(#[from] DescriptorError),
    /// The configuration does not state the platform of the image.
    #[error(
        "it has no `{0}`: set it in the tool that builds the image (`--platform linux/amd64`, `--arch amd64`)"
    )]
    Unstated(&'static str),
    /// The platform in the configuration is invalid.
    #[error(transparent)]
    Platform(#[from] PlatformError),
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an image manifest object")]
struct RawImageManifest {
    schema_version: u64,
    #[serde(default = "default_media_type")]
    media_type: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    artifact_type: Option<String>,
    config: RawDescriptor,
    layers: Vec<RawDescriptor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subject: Option<RawDescriptor>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    annotations: BTreeMap<String, String>,
}

/// The type of a manifest without `mediaType` (image-spec, `manifest.md`). The other fields were checked: an
/// index has different ones.
fn default_media_type() -> String {
    media_type::MANIFEST.to_owned()
}

impl Manifest {
    /// Parses a manifest strictly, and keeps its bytes.
    pub fn parse(bytes: Vec<u8>) -> Result<Self, ManifestError> {
        let value = json::parse_strict(&bytes, &MANIFEST_SHAPE)?;
        let raw: RawImageManifest = serde_json::from_value(value)
            .map_err(|error| ManifestError::Malformed { what: "manifest", problem: error.to_string() })?;

        if raw.schema_version != 2 {
            return Err(ManifestError::SchemaVersion(raw.schema_version));
        }
        if !media_type::is_manifest(&raw.media_type) {
            return Err(ManifestError::MediaType(raw.media_type));
        }

        Ok(Self {
            digest: Digest::of(&bytes),
            bytes,
            media_type: raw.media_type,
            artifact_type: raw.artifact_type,
            config: raw.config.try_into()?,
            layers: raw.layers.into_iter().map(Descriptor::try_from).collect::<Result<_, _>>()?,
            subject: raw.subject.map(Descriptor::try_from).transpose()?,
            annotations: raw.annotations,
        })
    }

    /// Creates the manifest of an image. The same arguments always give the same bytes.
    pub fn new_image(config: Descriptor, layers: Vec<Descriptor>) -> Result<Self, ManifestError> {
        let raw = RawImageManifest {
            schema_version: 2,
            media_type: media_type::MANIFEST.to_owned(),
            artifact_type: None,
            config: RawDescriptor::from(&config),
            layers: layers.iter().map(RawDescriptor::from).collect(),
            subject: None,
            annotations: BTreeMap::new(),
        };
        let bytes = serde_json::to_vec(&raw)
            .map_err(|error| ManifestError::Malformed { what: "manifest", problem: error.to_string() })?;

        Ok(Self {
            digest: Digest::of(&bytes),
            bytes,
            media_type: raw.media_type,
            artifact_type: None,
            config,
            layers,
            subject: None,
            annotations: raw.annotations,
        })
    }

    /// Creates the manifest of an artifact that is attached to `subject`. It has one layer and the empty
    /// configuration.
    pub fn new_referrer(
        artifact_type: &str,
        layer: Descriptor,
        subject: &Descriptor,
        annotations: BTreeMap<String, String>,
    ) -> Result<Self, ManifestError> {
        Self::new_referrer_with_layers(artifact_type, vec![layer], subject, annotations)
    }

    /// Creates the manifest of an artifact with several layers that is attached to `subject`.
    pub fn new_referrer_with_layers(
        artifact_type: &str,
        layers: Vec<Descriptor>,
        subject: &Descriptor,
        annotations: BTreeMap<String, String>,
    ) -> Result<Self, ManifestError> {
        Self::build_artifact(artifact_type, layers, Some(subject.to_subject()), annotations)
    }

    /// Creates the manifest of an artifact that is not attached to another manifest.
    pub fn new_standalone_artifact(
        artifact_type: &str,
        layers: Vec<Descriptor>,
    ) -> Result<Self, ManifestError> {
        Self::build_artifact(artifact_type, layers, None, BTreeMap::new())
    }

    /// Creates the manifest of an artifact that only has annotations, and is not attached to another manifest.
    ///
    /// It has the empty type, because GitLab.com refuses each type that it does not know.
    pub fn new_annotated_artifact(annotations: BTreeMap<String, String>) -> Result<Self, ManifestError> {
        // Some registries refuse a manifest without layers.
        let empty = Descriptor::from_content(media_type::EMPTY, b"{}");
        Self::build_artifact(media_type::EMPTY, vec![empty], None, annotations)
    }

    fn build_artifact(
        artifact_type: &str,
        layers: Vec<Descriptor>,
        subject: Option<Descriptor>,
        annotations: BTreeMap<String, String>,
    ) -> Result<Self, ManifestError> {
        let mut config = Descriptor::from_content(media_type::EMPTY, b"{}");
        config.data = Some(b"{}".to_vec());

        let raw = RawImageManifest {
            schema_version: 2,
            media_type: media_type::MANIFEST.to_owned(),
            artifact_type: Some(artifact_type.to_owned()),
            config: RawDescriptor::from(&config),
            layers: layers.iter().map(RawDescriptor::from).collect(),
            subject: subject.as_ref().map(RawDescriptor::from),
            annotations: annotations.clone(),
        };
        let bytes = serde_json::to_vec(&raw)
            .map_err(|error| ManifestError::Malformed { what: "manifest", problem: error.to_string() })?;

        Ok(Self {
            digest: Digest::of(&bytes),
            bytes,
            media_type: media_type::MANIFEST.to_owned(),
            artifact_type: Some(artifact_type.to_owned()),
            config,
            layers,
            subject,
            annotations,
        })
    }

    /// Whether the media types are those of an image. The type of the configuration is not enough: BuildKit's
    /// attestations and cosign's signatures use it too.
    pub fn is_image(&self) -> bool {
        self.artifact_type.is_none()
            && media_type::is_config(&self.config.media_type)
            && (self.layers.is_empty()
                || self.layers.iter().any(|layer| media_type::is_layer(&layer.media_type)))
    }

    /// The original bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The digest of the bytes.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The descriptor of this manifest, as in a `subject`.
    pub fn descriptor(&self) -> Descriptor {
        Descriptor::from_content(&self.media_type, &self.bytes)
    }
}

impl ImageConfig {
    /// The Nix system that builds such images. `None` for arm without a variant, which could be several
    /// systems.
    pub fn system(&self) -> Option<NixSystem> {
        let is_ambiguous = self.platform.architecture() == "arm" && !self.has_variant;
        if is_ambiguous { None } else { NixSystem::for_platform(&self.platform) }
    }

    /// The maximum size of a configuration: 4 MiB.
    pub const MAX_BYTES: u64 = 4 << 20;

    /// Parses an image configuration strictly.
    pub fn parse(bytes: &[u8]) -> Result<Self, ManifestError> {
        let malformed = |problem: String| ManifestError::Malformed { what: "configuration", problem };
        let value = json::parse_strict(bytes, &CONFIG_SHAPE)?;
        if let Some(field) = ["architecture", "os"].into_iter().find(|field| is_unstated(&value, field)) {
            return Err(ManifestError::Unstated(field));
        }

        let config: ImageConfiguration = serde_json::from_value(value).map_err(|error| {
            malformed(describe_malformed_setting(bytes).unwrap_or_else(|| error.to_string()))
        })?;
        let variant = config.variant().as_deref().filter(|v| !v.is_empty());
        let platform = Platform::new(&config.os().to_string(), &config.architecture().to_string(), variant)?;

        let diff_ids = config
            .rootfs()
            .diff_ids()
            .iter()
            .map(|id| id.parse().map_err(|error: super::digest::DigestError| malformed(error.to_string())))
            .collect::<Result<_, _>>()?;
        let labels = config
            .config()
            .as_ref()
            .and_then(|c| c.labels().as_ref())
            .map_or_default(|labels| labels.iter().map(|(k, v)| (k.clone(), v.clone())).collect());

        Ok(Self { digest: Digest::of(bytes), platform, has_variant: variant.is_some(), diff_ids, labels })
    }

    /// Whether an index may list an image with this configuration under `platform`. If the configuration
    /// states no variant, any variant is allowed.
    pub fn matches_platform(&self, platform: &Platform) -> bool {
        self.platform == *platform
            || (!self.has_variant
                && self.platform.os() == platform.os()
                && self.platform.architecture() == platform.architecture())
    }

    /// The only one of `platforms` that the configuration matches.
    ///
    /// # Errors
    /// Two platforms that the configuration matches, because it states no variant.
    #[doc(hidden)]
    pub fn find_matching_platform<'p>(
        &self,
        platforms: impl IntoIterator<Item = &'p Platform>,
    ) -> Result<Option<&'p Platform>, [&'p Platform; 2]> {
        let mut matching = platforms.into_iter().filter(|platform| self.matches_platform(platform));
        match (matching.next(), matching.next()) {
            (Some(one), Some(other)) => Err([one, other]),
            (only, _) => Ok(only),
        }
    }
}

/// The first key below `config` that has a wrong type, with its error. dockerTools passes these values on as its user wrote them.
fn describe_malformed_setting(bytes: &[u8]) -> Option<String> {
    let mut document = json::parse_strict(bytes, &CONFIG_SHAPE).ok()?;
    let settings = std::mem::take(document.get_mut("config")?.as_object_mut()?);
    settings.into_iter().find_map(|(key, value)| {
        let error = serde_json::from_value::<Config>([(key.as_str(), value)].into_iter().collect()).err()?;
        Some(format!("`config.{key}`: {error}"))
    })
}

/// Whether a field of an image config is missing, null or empty.
fn is_unstated(config: &serde_json::Value, field: &str) -> bool {
    match config.get(field) {
        Some(serde_json::Value::String(text)) => text.is_empty(),
        found => found.is_none_or(serde_json::Value::is_null),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIG: &str = r#"{"architecture":"arm64","os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb"]}}"#;

    #[test]
    fn an_artifact_manifest_can_be_parsed() {
        let subject = Descriptor::from_content(media_type::MANIFEST, b"subject");
        let mut layer = Descriptor::from_content(media_type::BUNDLE, b"{}");
        layer.data = Some(b"{}".to_vec());
        let manifest = Manifest::new_referrer(media_type::BUNDLE, layer, &subject, BTreeMap::new()).unwrap();
        assert_eq!(Manifest::parse(manifest.bytes().to_vec()).unwrap(), manifest);
        assert_eq!(
            manifest.config.digest.to_hex(),
            "44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a"
        );
    }

    #[test]
    fn ambiguous_manifests_are_refused() {
        let good = Manifest::new_referrer(
            "a/b",
            Descriptor::from_content("x/y", b"l"),
            &Descriptor::from_content(media_type::MANIFEST, b"s"),
            BTreeMap::new(),
        )
        .unwrap();
        let good = String::from_utf8(good.bytes().to_vec()).unwrap();
        for (from, to) in [
            ("\"layers\":[", "\"manifests\":[],\"layers\":["),
            ("\"layers\":[", "\"fsLayers\":[],\"layers\":["),
            ("\"schemaVersion\":2", "\"schemaVersion\":1"),
            ("image.manifest.v1", "image.index.v1"),
            ("\"config\":", "\"Config\":"),
        ] {
            let bad = good.replacen(from, to, 1);
            assert_ne!(bad, good);
            assert!(Manifest::parse(bad.clone().into_bytes()).is_err(), "{bad}");
        }
        let unstated = good.replacen(&format!("\"mediaType\":\"{}\",", media_type::MANIFEST), "", 1);
        assert_ne!(unstated, good);
        let read = Manifest::parse(unstated.clone().into_bytes()).unwrap();
        assert_eq!((read.media_type.as_str(), read.bytes()), (media_type::MANIFEST, unstated.as_bytes()));
        let two = unstated.replacen("\"layers\":[", "\"manifests\":[],\"layers\":[", 1);
        assert!(Manifest::parse(two.into_bytes()).is_err());
    }

    #[test]
    fn a_configuration_without_variant_fits_all_variants() {
        let arm = |variant: &str| {
            ImageConfig::parse(CONFIG.replace("\"arm64\"", &format!("\"arm\"{variant}")).as_bytes()).unwrap()
        };
        let v6: Platform = "linux/arm/v6".parse().unwrap();
        let v7: Platform = "linux/arm/v7".parse().unwrap();
        assert!(arm("").matches_platform(&v6) && arm("").matches_platform(&v7));
        assert!(
            arm(r#","variant":"v6""#).matches_platform(&v6)
                && !arm(r#","variant":"v6""#).matches_platform(&v7)
        );
        let arm64 = ImageConfig::parse(CONFIG.as_bytes()).unwrap();
        assert!(arm64.matches_platform(&"linux/arm64/v8".parse().unwrap()));
        assert!(!arm64.matches_platform(&"linux/amd64".parse().unwrap()));
        assert!(!arm64.matches_platform(&"windows/arm64".parse().unwrap()));
    }

    #[test]
    fn malformed_configurations_are_refused() {
        assert!(ImageConfig::parse(CONFIG.as_bytes()).is_ok());
        for (from, to) in [
            ("\"os\":\"linux\",", ""),
            ("\"os\":\"linux\"", "\"OS\":\"linux\""),
            ("\"os\":\"linux\"", "\"os\":\"linux\",\"Os\":\"linux\""),
            ("\"os\":\"linux\"", "\"os\":7"),
            ("sha256:", "md5:"),
            ("\"rootfs\"", "\"rootFS\""),
        ] {
            let bad = CONFIG.replacen(from, to, 1);
            assert_ne!(bad, CONFIG);
            assert!(ImageConfig::parse(bad.as_bytes()).is_err(), "{bad}");
        }
        for (from, to, field) in [
            ("\"arm64\"", "\"\"", "architecture"),
            ("\"architecture\":\"arm64\",", "", "architecture"),
            ("\"linux\"", "\"\"", "os"),
            ("\"linux\"", "null", "os"),
        ] {
            let changed = CONFIG.replacen(from, to, 1);
            assert_eq!(
                ImageConfig::parse(changed.as_bytes()),
                Err(ManifestError::Unstated(field)),
                "{changed}"
            );
        }
    }
}
