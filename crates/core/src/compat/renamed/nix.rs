//! The released names of renamed items of `nix`.

use crate::nix::archive::{ArchiveError, ArchiveReader, ArchiveSelection, ArchivedImage};
use crate::nix::layer::LayerEntries;
use crate::nix::nar::NarHasher;

pub(crate) mod archive {
    pub use crate::nix::archive::{ArchiveSelection as Wanted, ArchivedImage as Archived};
}

pub(crate) mod base32 {
    pub use crate::nix::base32::{decode_nix_base32 as decode, encode_nix_base32 as encode};
}

pub(crate) mod header {
    pub use crate::nix::header::{
        FilePermissions as Rights, LayerEntryKind as Kind, encode_tar_header as header,
    };
}

pub(crate) mod image {
    pub use crate::nix::image::{
        NixImage as Image, NixImageError as ImageError, NixLayer as Layer, NixLayerSource as LayerContent,
        derive_image_config as config, parse_nix_image as image,
    };
}

pub(crate) mod layer {
    pub use crate::nix::layer::{LayerEntries as Entries, NixLayerError as LayerError};
}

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

impl LayerEntries {
    /// The released name of [`Self::write_each`].
    pub fn write<E>(
        &self,
        write: &mut impl FnMut(&[u8], Option<(&[u8], u64)>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.write_each(write)
    }
}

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
