//! The released names of methods that have another name today. Rust requires them in the crate of their type.

use std::collections::BTreeMap;
use std::error::Error as StdError;

use crate::error::Error;
use crate::glob::Glob;
use crate::oci::digest::Digest;
use crate::oci::index::{ImageIndex, IndexError};
use crate::oci::layer::{ElfMachine, ElfMachineScanner};
use crate::oci::manifest::{ImageConfig, Manifest, ManifestError};
use crate::oci::pack::{ImageParts, PackError};
use crate::oci::platform::{NixSystem, PlatformError};
use crate::oci::tar::{TarError, TarReader, Visit};
use crate::oci::{Descriptor, Platform};
use crate::reason::Reason;

#[doc(hidden)]
impl Error {
    /// The released name of [`Self::refusal`].
    pub fn no(message: impl Into<String>) -> Self {
        Self::refusal(message)
    }

    /// The released name of [`Self::invalid_request`].
    pub fn request(message: impl Into<String>) -> Self {
        Self::invalid_request(message)
    }

    /// The released name of [`Self::caused_by`].
    #[must_use]
    pub fn because(self, source: impl Into<Box<dyn StdError + Send + Sync>>) -> Self {
        self.caused_by(source)
    }

    /// A released name of [`Clone::clone`].
    #[must_use]
    pub fn duplicate(&self) -> Self {
        self.clone()
    }

    /// A released name of [`Clone::clone`].
    #[must_use]
    pub fn repeated(&self) -> Self {
        self.clone()
    }

    /// The released name of [`Self::hint_text`].
    pub fn next(&self) -> Option<&str> {
        self.hint_text()
    }
}

#[doc(hidden)]
impl Glob {
    /// The released name of [`Self::is_superset_of`].
    pub fn covers(&self, other: &Self) -> bool {
        self.is_superset_of(other)
    }

    /// The released name of [`Self::overlaps`].
    pub fn meets(&self, other: &Self) -> bool {
        self.overlaps(other)
    }
}

#[doc(hidden)]
impl crate::oci::descriptor::Descriptor {
    /// The released name of [`Self::from_content`].
    pub fn of(media_type: &str, bytes: &[u8]) -> Self {
        Self::from_content(media_type, bytes)
    }

    /// The released name of [`Self::matches_content`].
    pub fn names(&self, bytes: &[u8]) -> bool {
        self.matches_content(bytes)
    }

    /// The released name of [`Self::to_subject`].
    pub fn bare(&self) -> Self {
        self.to_subject()
    }
}

#[doc(hidden)]
impl Digest {
    /// The released name of [`Self::to_hex`].
    pub fn hex(&self) -> String {
        self.to_hex()
    }
}

#[doc(hidden)]
impl ImageIndex {
    /// The released name of [`Self::child_for_platform`].
    pub fn child(&self, platform: &Platform) -> Result<&Descriptor, IndexError> {
        self.child_for_platform(platform)
    }

    /// The released name of [`Self::to_docker_manifest_list`].
    pub fn to_docker(&self) -> Result<Self, IndexError> {
        self.to_docker_manifest_list()
    }
}

#[doc(hidden)]
impl ElfMachineScanner {
    /// The released name of [`Self::feed`].
    pub fn take(&mut self, bytes: &[u8]) -> Result<(), TarError> {
        self.feed(bytes)
    }
}

#[doc(hidden)]
impl Manifest {
    /// The released name of [`Self::new_image`].
    pub fn image(config: Descriptor, layers: Vec<Descriptor>) -> Result<Self, ManifestError> {
        Self::new_image(config, layers)
    }

    /// The released name of [`Self::new_referrer`].
    pub fn artifact(
        artifact_type: &str,
        layer: Descriptor,
        subject: &Descriptor,
        annotations: BTreeMap<String, String>,
    ) -> Result<Self, ManifestError> {
        Self::new_referrer(artifact_type, layer, subject, annotations)
    }

    /// The released name of [`Self::new_referrer_with_layers`].
    pub fn artifact_of(
        artifact_type: &str,
        layers: Vec<Descriptor>,
        subject: &Descriptor,
        annotations: BTreeMap<String, String>,
    ) -> Result<Self, ManifestError> {
        Self::new_referrer_with_layers(artifact_type, layers, subject, annotations)
    }

    /// The released name of [`Self::new_standalone_artifact`].
    pub fn alone(artifact_type: &str, layers: Vec<Descriptor>) -> Result<Self, ManifestError> {
        Self::new_standalone_artifact(artifact_type, layers)
    }
}

#[doc(hidden)]
impl ImageConfig {
    /// The released name of [`Self::matches_platform`].
    pub fn fits(&self, platform: &Platform) -> bool {
        self.matches_platform(platform)
    }
}

#[doc(hidden)]
impl ImageParts {
    /// The released name of [`Self::from_root`].
    pub fn of(media_type: &str, bytes: Vec<u8>) -> Self {
        Self::from_root(media_type, bytes)
    }

    /// The released name of [`Self::child_bytes`].
    pub fn child(&self, digest: crate::oci::Digest) -> Option<&[u8]> {
        self.child_bytes(digest)
    }

    /// The released name of [`Self::to_offline_bundle`].
    pub fn pack(&self) -> Result<crate::oci::Manifest, PackError> {
        self.to_offline_bundle()
    }

    /// The released name of [`Self::from_offline_bundle`].
    pub fn unpack(bytes: Vec<u8>) -> Result<Self, PackError> {
        Self::from_offline_bundle(bytes)
    }
}

#[doc(hidden)]
impl NixSystem {
    /// The released name of [`Self::from_any_name`].
    pub fn called(text: &str) -> Result<Self, PlatformError> {
        Self::from_any_name(text)
    }

    /// The released name of [`Self::tag_suffix`].
    pub fn suffix(&self) -> &'static str {
        self.tag_suffix()
    }

    /// The released name of [`Self::elf_machine`].
    pub fn machine(self) -> ElfMachine {
        self.elf_machine()
    }

    /// The released name of [`Self::is_named_in_attribute`].
    pub fn named_in(attribute: &str) -> bool {
        Self::is_named_in_attribute(attribute)
    }
}

#[doc(hidden)]
impl crate::oci::platform::Platform {
    /// The released name of [`Self::from_any_name`].
    pub fn called(text: &str) -> Result<Self, PlatformError> {
        Self::from_any_name(text)
    }
}

#[doc(hidden)]
impl<V: Visit> TarReader<V> {
    /// The released name of [`Self::feed`].
    pub fn take(&mut self, bytes: &[u8]) -> Result<(), TarError> {
        self.feed(bytes)
    }

    /// The released name of [`Self::skip_content`].
    pub fn pass(&mut self, max_bytes: u64) -> u64 {
        self.skip_content(max_bytes)
    }
}

#[doc(hidden)]
impl Reason {
    /// The released name of [`Self::only_skips_tag`].
    pub fn is_no_failure(self) -> bool {
        self.only_skips_tag()
    }
}
