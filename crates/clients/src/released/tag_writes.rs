//! The released functions that write a tag without the permissions of [`crate::registry::tag_writer`]. `clippy.toml` keeps
//! the program from calling them.

use std::sync::Arc;

use quorate_system::interrupt::Interrupt;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Manifest, Repository, Tag};
use quorate_verify::policy::{Approval, Candidate};

use crate::registry::tag_writer::{TagRollback, write_approved_tag};
use crate::registry::{RawManifest, Registry, RegistryError};

/// Moves `tag` from `before` to the approved image.
///
/// An approval only covers the votes. If the policy has release logs, the caller must check them.
pub async fn write_approved(
    registry: &Registry,
    approval: &Approval,
    tag: &Tag,
    before: Option<Digest>,
    image: &Candidate,
    interrupt: &Interrupt,
) -> Result<(), Error> {
    write_approved_tag(registry, approval, tag, before, image, interrupt).await
}

#[doc(hidden)]
impl Registry {
    /// [`Self::push_attachment`] for any tag.
    pub async fn push_tagged_artifact(
        &self,
        repository: &Repository,
        tag: &Tag,
        manifest: &Manifest,
        parts: Vec<Vec<u8>>,
    ) -> Result<(), RegistryError> {
        self.push_under_any_tag(repository, tag, manifest, parts).await
    }

    /// The earlier name of [`Self::push_tagged_artifact`].
    pub async fn keep_as(
        &self,
        repository: &Repository,
        tag: &Tag,
        manifest: &Manifest,
        parts: Vec<Vec<u8>>,
    ) -> Result<(), RegistryError> {
        self.push_under_any_tag(repository, tag, manifest, parts).await
    }
}

#[doc(hidden)]
impl TagRollback {
    /// [`Self::for_approval`] for any image.
    pub fn new(repository: &Repository, tag: &Tag, previous: Arc<RawManifest>, written: Digest) -> Self {
        Self::without_approval(repository, tag, previous, written)
    }
}
