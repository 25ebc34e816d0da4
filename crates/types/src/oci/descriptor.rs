//! Content descriptors (image-spec, `descriptor.md`).

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};

use super::json::JsonShape;
use super::platform::PlatformError;
use super::{Digest, Platform};

/// The known keys of a descriptor's `platform`.
pub(super) const PLATFORM_SHAPE: JsonShape = JsonShape::Closed(&[
    ("architecture", JsonShape::Any),
    ("os", JsonShape::Any),
    ("os.version", JsonShape::Any),
    ("os.features", JsonShape::Any),
    ("variant", JsonShape::Any),
    ("features", JsonShape::Any),
]);

/// The known keys of a descriptor.
pub const DESCRIPTOR_SHAPE: JsonShape = JsonShape::Closed(&[
    ("mediaType", JsonShape::Any),
    ("digest", JsonShape::Any),
    ("size", JsonShape::Any),
    ("urls", JsonShape::Any),
    ("annotations", JsonShape::Any),
    ("data", JsonShape::Any),
    ("artifactType", JsonShape::Any),
    ("platform", PLATFORM_SHAPE),
]);

/// A descriptor: the media type, size and digest of some content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Descriptor {
    /// The media type of the content.
    pub media_type: String,
    /// The digest of the content.
    pub digest: Digest,
    /// The length of the content in bytes.
    pub size: u64,
    /// The platform. Only children of an index have one.
    pub platform: Option<Platform>,
    /// The artifact type. Only entries of a referrers list have one.
    pub artifact_type: Option<String>,
    /// Annotations, sorted by key.
    pub annotations: BTreeMap<String, String>,
    /// The inlined content, if any. It matches `size` and `digest`.
    pub data: Option<Vec<u8>>,
    /// Whether `urls` names other servers for the content.
    pub has_urls: bool,
}

/// Why a descriptor is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DescriptorError {
    /// A field is missing or has the wrong type.
    #[error("malformed descriptor: {0}")]
    Malformed(String),
    /// The platform is invalid.
    #[error(transparent)]
    Platform(#[from] PlatformError),
    /// The inlined content does not match `size` and `digest`.
    #[error("the inlined `data` of {0} does not match its digest and size")]
    Data(Digest),
}

/// The JSON of a descriptor. The keys have the order of the specification.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a descriptor object")]
pub struct RawDescriptor {
    pub media_type: String,
    pub digest: Digest,
    pub size: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub urls: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub artifact_type: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub platform: Option<RawPlatform>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<String>,
}

/// The JSON of a descriptor's platform.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(expecting = "a platform object")]
pub struct RawPlatform {
    #[serde(default)]
    pub architecture: String,
    #[serde(default)]
    pub os: String,
    #[serde(default, rename = "os.version", skip_serializing_if = "Option::is_none")]
    pub os_version: Option<String>,
    #[serde(default, rename = "os.features", skip_serializing_if = "Vec::is_empty")]
    pub os_features: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variant: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub features: Vec<String>,
}

impl From<&Platform> for RawPlatform {
    fn from(platform: &Platform) -> Self {
        Self {
            architecture: platform.architecture().to_owned(),
            os: platform.os().to_owned(),
            os_version: None,
            os_features: Vec::new(),
            variant: platform.variant().map(str::to_owned),
            features: Vec::new(),
        }
    }
}

impl RawPlatform {
    /// The platform; `None` if a part is empty, as tools write it for an artifact that is listed in an index.
    fn to_platform(&self) -> Result<Option<Platform>, PlatformError> {
        if self.os.is_empty() || self.architecture.is_empty() {
            return Ok(None);
        }
        Platform::new(&self.os, &self.architecture, self.variant.as_deref()).map(Some)
    }
}

impl TryFrom<RawDescriptor> for Descriptor {
    type Error = DescriptorError;

    fn try_from(raw: RawDescriptor) -> Result<Self, DescriptorError> {
        let data = raw.data.map(|text| decode_inline_data(&text, raw.digest, raw.size)).transpose()?;
        let platform = raw.platform.map(|platform| platform.to_platform()).transpose()?.flatten();

        Ok(Self {
            media_type: raw.media_type,
            digest: raw.digest,
            size: raw.size,
            platform,
            artifact_type: raw.artifact_type,
            annotations: raw.annotations,
            data,
            has_urls: raw.urls.is_some_and(|urls| !urls.is_empty()),
        })
    }
}

/// Decodes the `data` of a descriptor, and checks it against the descriptor's digest and size.
fn decode_inline_data(text: &str, digest: Digest, size: u64) -> Result<Vec<u8>, DescriptorError> {
    let data = STANDARD.decode(text).map_err(|_| DescriptorError::Data(digest))?;
    if data.len() as u64 != size || Digest::of(&data) != digest {
        return Err(DescriptorError::Data(digest));
    }

    Ok(data)
}

impl From<&Descriptor> for RawDescriptor {
    fn from(descriptor: &Descriptor) -> Self {
        Self {
            media_type: descriptor.media_type.clone(),
            digest: descriptor.digest,
            size: descriptor.size,
            urls: None,
            artifact_type: descriptor.artifact_type.clone(),
            platform: descriptor.platform.as_ref().map(RawPlatform::from),
            annotations: descriptor.annotations.clone(),
            data: descriptor.data.as_ref().map(|data| STANDARD.encode(data)),
        }
    }
}

impl Descriptor {
    /// Whether an entry of an index states a platform that an image can run on. BuildKit's attestations state `unknown/unknown`.
    pub fn has_real_platform(&self) -> bool {
        self.platform
            .as_ref()
            .is_some_and(|platform| (platform.os(), platform.architecture()) != ("unknown", "unknown"))
    }

    /// Describes `bytes`, without a platform, annotations or inlined data.
    pub fn from_content(media_type: &str, bytes: &[u8]) -> Self {
        Self {
            media_type: media_type.to_owned(),
            digest: Digest::of(bytes),
            size: bytes.len() as u64,
            platform: None,
            artifact_type: None,
            annotations: BTreeMap::new(),
            data: None,
            has_urls: false,
        }
    }

    /// Whether `bytes` match the size and digest.
    pub fn matches_content(&self, bytes: &[u8]) -> bool {
        bytes.len() as u64 == self.size && Digest::of(bytes) == self.digest
    }

    /// Only the media type, size and digest, as in a `subject`.
    pub fn to_subject(&self) -> Self {
        Self {
            platform: None,
            artifact_type: None,
            annotations: BTreeMap::new(),
            data: None,
            has_urls: false,
            ..self.clone()
        }
    }
}
