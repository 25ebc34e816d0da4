//! The released names of renamed items of `oci`.

use std::collections::BTreeMap;

use crate::oci::annotations::Annotations;
use crate::oci::digest::Digest;
use crate::oci::handover::{HandoverFileError, ImageEnvFile, ImageSource};
use crate::oci::index::{ImageIndex, IndexError};
use crate::oci::layer::{ElfMachine, ElfMachineScanner};
use crate::oci::manifest::{ImageConfig, Manifest, ManifestError};
use crate::oci::pack::{ImageParts, PackError};
use crate::oci::place::{ArchiveFormat, ImageSelector};
use crate::oci::platform::{NixSystem, PlatformError};
use crate::oci::release::{AssemblyRefusal, SourceImage};
use crate::oci::tar::{TarError, TarReader, Visit};
use crate::oci::{Descriptor, Platform, Repository};

pub(crate) mod choice {
    pub use crate::oci::choice::{
        ImageSelectionError as ChoiceError, ReadDocument as Read, select_image as image,
    };
}

pub(crate) mod difference {
    pub use crate::oci::difference::{
        BuildDifference as Difference, DifferenceCauseCode as Cause, diff_json_fields as fields,
    };
}

pub(crate) mod handover {
    pub use crate::oci::handover::{
        AssemblyPlan as Plan, HandoverFileError as HandoverError, ImageEnvFile as EnvFile,
        ImageSource as Source, PushedImageId as Pushed, StatedImageProperties as Stated,
        parse_digest_file_name as digest_name, parse_env_file as env, parse_image_source as descriptor,
        parse_image_sources as descriptors,
    };
}

pub(crate) mod json {
    pub use crate::oci::json::{JsonShape as Shape, check_shape as check, parse_strict as parse};
}

pub(crate) mod layer {
    pub use crate::oci::layer::{ElfMachine as Machine, ElfMachineScanner as Programs};
}

pub(crate) mod manifest {
    pub use crate::oci::manifest::ImageConfig as Config;
}

pub(crate) mod media_type {
    pub use crate::oci::media_type::{MediaTypeError as Unclear, detect_media_type as of_document};
}

pub(crate) mod root {
    pub use crate::oci::{
        ImageConfig as Config, ImageLocation as Place, ImageStore as Store, NixSystem as System,
        TagOrDigest as Target,
    };
}

pub(crate) mod pack {
    pub use crate::oci::pack::{ImagePart as Part, ImageParts as Parts};
}

pub(crate) mod place {
    pub use crate::oci::place::{
        ArchiveFormat as Archive, ImageLocation as Place, ImageSelector as Entry, ImageStore as Store,
    };
}

pub(crate) mod platform {
    pub use crate::oci::platform::NixSystem as System;
}

pub(crate) mod reference {
    pub use crate::oci::reference::TagOrDigest as Target;
}

pub(crate) mod release {
    pub use crate::oci::release::{
        AssemblyRefusal as Refusal, FlattenedIndex as Flattened, ImageFaultCode as Fault,
        ReleaseRequirements as Expected, RequiredPlatforms as Platforms, SourceImage as Image,
        assemble_release_index as assemble, check_stated_type_and_size as as_stated,
        flatten_index as flatten, missing_part_refusal as absent, parse_image_manifest as manifest,
    };
}

pub(crate) mod tar {
    pub use crate::oci::tar::{
        TarAttributes as Attributes, TarEntry as Entry, TarEntryKind as Kind, TarReader as Reader,
    };
}

impl Annotations {
    /// The released name of [`Self::add_missing`].
    pub fn fill(&mut self, other: Self) {
        self.add_missing(other);
    }

    /// The released name of [`Self::for_descriptor`].
    pub fn descriptor(&self, platform: &Platform) -> BTreeMap<String, String> {
        self.for_descriptor(platform)
    }
}

impl ImageSelector {
    /// The released name of [`Self::selects`].
    pub fn means(&self, listed: &Descriptor) -> bool {
        self.selects(listed)
    }
}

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

impl Digest {
    /// The released name of [`Self::to_hex`].
    pub fn hex(&self) -> String {
        self.to_hex()
    }
}

impl ImageEnvFile {
    /// The released name of [`Self::to_image_source`].
    pub fn source(&self, repository: &Repository) -> Result<ImageSource, HandoverFileError> {
        self.to_image_source(repository)
    }
}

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

impl ElfMachineScanner {
    /// The released name of [`Self::feed`].
    pub fn take(&mut self, bytes: &[u8]) -> Result<(), TarError> {
        self.feed(bytes)
    }
}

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

impl ImageConfig {
    /// The released name of [`Self::matches_platform`].
    pub fn fits(&self, platform: &Platform) -> bool {
        self.matches_platform(platform)
    }
}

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

impl ArchiveFormat {
    /// The released name of [`Self::from_scheme_prefix`].
    pub fn named_in(text: &str) -> Option<Self> {
        Self::from_scheme_prefix(text)
    }
}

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

impl crate::oci::platform::Platform {
    /// The released name of [`Self::from_any_name`].
    pub fn called(text: &str) -> Result<Self, PlatformError> {
        Self::from_any_name(text)
    }
}

impl SourceImage {
    /// The released name of [`Self::check_has_native_program`].
    pub fn runs(&self, programs: &BTreeMap<ElfMachine, String>) -> Result<(), AssemblyRefusal> {
        self.check_has_native_program(programs)
    }
}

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
