//! The released names of methods that have another name today. Rust requires them in the crate of their type.

use std::collections::BTreeMap;

use quorate_types::oci::layer::ElfMachine;
use quorate_types::oci::{Descriptor, Platform, Repository};

use crate::annotations::Annotations;
use crate::handover::{HandoverFileError, ImageEnvFile, ImageSource};
use crate::nix::archive::{ArchiveError, ArchiveReader, ArchiveSelection, ArchivedImage};
use crate::nix::layer::LayerEntries;
use crate::nix::nar::NarHasher;
use crate::place::{ArchiveFormat, ImageSelector};
use crate::release::{AssemblyRefusal, SourceImage};

#[doc(hidden)]
impl ArchiveReader {
    /// The released name of [`Self::feed`].
    pub fn take(&mut self, bytes: &[u8]) -> Result<(), ArchiveError> {
        self.feed(bytes)
    }

    /// The released name of [`Self::skip_layer_bytes`].
    pub fn pass(&mut self, max_bytes: u64) -> u64 {
        self.skip_layer_bytes(max_bytes)
    }

    /// The released name of [`Self::finish_with_selection`].
    pub fn find(self, selection: &ArchiveSelection) -> Result<ArchivedImage, ArchiveError> {
        self.finish_with_selection(selection)
    }
}

#[doc(hidden)]
impl LayerEntries {
    /// The released name of [`Self::write_each`].
    pub fn write<E>(
        &self,
        write: &mut impl FnMut(&[u8], Option<(&[u8], u64)>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.write_each(write)
    }
}

#[doc(hidden)]
impl NarHasher {
    /// The released name of [`Self::begin_file`].
    pub fn file(&mut self, executable: bool, length: u64) {
        self.begin_file(executable, length);
    }

    /// The released name of [`Self::add_content`].
    pub fn content(&mut self, bytes: &[u8]) {
        self.add_content(bytes);
    }

    /// The released name of [`Self::add_symlink`].
    pub fn symlink(&mut self, target: &[u8]) {
        self.add_symlink(target);
    }

    /// The released name of [`Self::begin_directory`].
    pub fn directory(&mut self) {
        self.begin_directory();
    }

    /// The released name of [`Self::begin_entry`].
    pub fn entry(&mut self, name: &[u8]) {
        self.begin_entry(name);
    }

    /// The released name of [`Self::end_directory`].
    pub fn end(&mut self) {
        self.end_directory();
    }
}

#[doc(hidden)]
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

#[doc(hidden)]
impl ImageSelector {
    /// The released name of [`Self::selects`].
    pub fn means(&self, listed: &Descriptor) -> bool {
        self.selects(listed)
    }
}

#[doc(hidden)]
impl ImageEnvFile {
    /// The released name of [`Self::to_image_source`].
    pub fn source(&self, repository: &Repository) -> Result<ImageSource, HandoverFileError> {
        self.to_image_source(repository)
    }
}

#[doc(hidden)]
impl ArchiveFormat {
    /// The released name of [`Self::from_scheme_prefix`].
    pub fn named_in(text: &str) -> Option<Self> {
        Self::from_scheme_prefix(text)
    }
}

#[doc(hidden)]
impl SourceImage {
    /// The released name of [`Self::check_has_native_program`].
    pub fn runs(&self, programs: &BTreeMap<ElfMachine, String>) -> Result<(), AssemblyRefusal> {
        self.check_has_native_program(programs)
    }
}
