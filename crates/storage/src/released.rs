//! The released names of methods that have another name today. Rust requires them in the crate of their type.

use std::fs::File;
use std::io;

use quorate_clients::registry::{RawManifest, Registry};
use quorate_image::place::ImageSelector;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, ImageConfig, NixSystem, Repository, Tag};

use crate::build_output::BuildOutput;
use crate::layout::ImageLayout;
use crate::outgoing_image::{OutgoingImage, PrepareOptions};

#[doc(hidden)]
impl BuildOutput {
    /// The released name of [`Self::read_config`].
    pub async fn config(
        &self,
        registry: &Registry,
        system: Option<NixSystem>,
    ) -> Result<Option<ImageConfig>, Error> {
        self.read_config(registry, system).await
    }

    /// The released name of [`Self::unknown_format_error`].
    pub fn unknown(&self) -> Error {
        self.unknown_format_error()
    }
}

#[doc(hidden)]
impl ImageLayout {
    /// The released name of [`Self::find_image`].
    pub fn find(&self, entry: &ImageSelector) -> Result<Option<Descriptor>, Error> {
        self.find_image(entry)
    }

    /// The released name of [`Self::read_manifest`].
    pub fn manifest(&self, digest: Digest) -> Result<Option<RawManifest>, Error> {
        self.read_manifest(digest)
    }

    /// The released name of [`Self::read_blob`].
    pub fn content(&self, digest: Digest, limit: u64) -> Result<Option<Vec<u8>>, Error> {
        self.read_blob(digest, limit)
    }

    /// The released name of [`Self::open_blob`].
    pub fn reader(&self, digest: Digest) -> Result<Option<File>, Error> {
        self.open_blob(digest)
    }

    /// The released name of [`Self::has_blob`].
    pub fn has(&self, descriptor: &Descriptor) -> bool {
        self.has_blob(descriptor)
    }

    /// The released name of [`Self::copy_file_to_blob`].
    pub fn adopt(&self, content: File, digest: Digest) -> io::Result<()> {
        self.copy_file_to_blob(content, digest)
    }

    /// The released name of [`Self::add_to_index`].
    pub fn list(&self, image: &Descriptor, name: Option<&Tag>) -> Result<(), Error> {
        self.add_to_index(image, name)
    }
}

#[doc(hidden)]
impl OutgoingImage {
    /// The released name of [`Self::from_build_output`].
    pub async fn of(
        registry: &Registry,
        source: &BuildOutput,
        options: &PrepareOptions,
    ) -> Result<Self, Error> {
        Self::from_build_output(registry, source, options).await
    }

    /// The released name of [`Self::compress_with_gzip`].
    pub async fn compressed(self, early_upload: Option<(&Registry, &Repository)>) -> Result<Self, Error> {
        self.compress_with_gzip(early_upload).await
    }

    /// The released name of [`Self::match_first_release_blobs`].
    pub async fn as_first_compressed(
        self,
        registry: &Registry,
        repository: &Repository,
    ) -> Result<Self, Error> {
        self.match_first_release_blobs(registry, repository).await
    }
}
