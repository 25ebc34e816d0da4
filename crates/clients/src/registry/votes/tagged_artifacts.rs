//! Artifacts with their own tags: offline bundles, proofs and release logs. The tags are
//! derived from a digest.

use futures_util::future::try_join_all;
use quorate_types::error::Error;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{Digest, Manifest, Reference, Repository, Tag};

use crate::http::retry::{RetryAdvice, RetryPolicy};
use crate::registry::Registry;
use crate::registry::distribution::tag_requests::{SeenTag, TagPutError, TagPutRequest, other_writer_error};
use crate::registry::error::RegistryError;
use crate::registry::tag_writer::AttachmentTag;
use crate::registry::transport::host::Access;

/// The result of writing an artifact under its tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use]
pub enum AttachmentWrite {
    Stored,
    /// Another client has changed the tag since the caller read it. It was left alone.
    Conflict,
}

impl Registry {
    /// The offline bundle that is attached to an image, unchanged. `Ok(None)` only if it is known to be absent.
    pub async fn fetch_pack(
        &self,
        repository: &Repository,
        image: Digest,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        self.fetch_tagged_artifact(&repository.at_tag(artifact_tag(image, "pack")?)).await
    }

    /// Attaches an offline bundle to its image, replaces an older one, and reads it back.
    ///
    /// # Errors
    /// [`RegistryError::Malformed`] when the tag names another manifest afterwards.
    pub async fn attach_pack(
        &self,
        repository: &Repository,
        image: Digest,
        pack: &Manifest,
    ) -> Result<Tag, RegistryError> {
        self.replace_artifact(repository, image, "pack", pack).await
    }

    /// The release log proofs that are attached to an image.
    pub async fn fetch_proofs(
        &self,
        repository: &Repository,
        image: Digest,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        self.fetch_tagged_artifact(&repository.at_tag(artifact_tag(image, "proof")?)).await
    }

    /// Changes the release log proofs of an image, and reads them back.
    ///
    /// `merge` gets the attached manifest, and returns the new one, or `None` to keep it. It runs again after a conflict.
    pub async fn update_proofs(
        &self,
        repository: &Repository,
        image: Digest,
        merge: impl Fn(Option<Vec<u8>>) -> Result<Option<Manifest>, Error>,
    ) -> Result<(), Error> {
        let tag = artifact_tag(image, "proof")?;
        let mut backoff = self.new_backoff();
        loop {
            let attached = self.fetch_proofs(repository, image).await?;
            let seen = SeenTag::from_read(attached.as_deref().map(Digest::of));
            let Some(proofs) = merge(attached)? else { return Ok(()) };

            let write = self.push_attachment(
                repository,
                AttachmentTag::new(&tag)?,
                seen,
                &proofs,
                list_inline_parts(&proofs),
            );
            if write.await? == AttachmentWrite::Stored {
                return Ok(self.read_artifact_back(repository, &tag, &proofs).await?);
            }
            if !backoff.wait_for_retry(RetryAdvice::Soon).await {
                return Err(other_writer_error(repository, &tag).into());
            }
        }
    }

    /// Tags the copy of an image in a repository for votes, so that a clean-up of untagged manifests keeps it.
    pub async fn tag_subject_copy(
        &self,
        repository: &Repository,
        image: &Manifest,
    ) -> Result<(), RegistryError> {
        let tag = artifact_tag(image.digest(), "subject")?;
        self.replace_tag(repository, AttachmentTag::new(&tag)?, image).await
    }

    /// The current manifest of a tag, without checks of its type.
    pub async fn fetch_tagged_artifact(
        &self,
        reference: &Reference,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        let Some(fetched) = self.fetch_tag_or_late_write(reference).await? else { return Ok(None) };
        self.count_held_bytes(&fetched.bytes)?;
        Ok(Some(fetched.bytes))
    }

    /// Uploads a manifest and its `parts`, and sets the tag.
    pub async fn push_attachment(
        &self,
        repository: &Repository,
        tag: AttachmentTag<'_>,
        seen: SeenTag,
        manifest: &Manifest,
        parts: Vec<Vec<u8>>,
    ) -> Result<AttachmentWrite, RegistryError> {
        let tag = tag.tag();
        self.push_parts(repository, parts).await?;

        let write = TagPutRequest {
            repository,
            tag,
            seen,
            media_type: &manifest.media_type,
            bytes: manifest.bytes(),
        };
        match self.put_tag(write).await {
            Ok(()) => Ok(AttachmentWrite::Stored),
            Err(TagPutError::Changed { .. }) => Ok(AttachmentWrite::Conflict),
            Err(TagPutError::Failed(error)) => Err(error),
        }
    }

    /// Attaches an artifact to an image, whatever its tag points to, and reads it back.
    pub(crate) async fn replace_artifact(
        &self,
        repository: &Repository,
        image: Digest,
        suffix: &str,
        manifest: &Manifest,
    ) -> Result<Tag, RegistryError> {
        let tag = artifact_tag(image, suffix)?;
        self.replace_tagged_artifact(repository, &tag, manifest).await?;
        Ok(tag)
    }

    pub(super) async fn replace_tagged_artifact(
        &self,
        repository: &Repository,
        tag: &Tag,
        manifest: &Manifest,
    ) -> Result<(), RegistryError> {
        self.push_parts(repository, list_inline_parts(manifest)).await?;
        self.replace_tag(repository, AttachmentTag::new(tag)?, manifest).await?;
        self.read_artifact_back(repository, tag, manifest).await
    }

    /// Registries require all blobs of a manifest, even if their data is inlined.
    async fn push_parts(&self, repository: &Repository, parts: Vec<Vec<u8>>) -> Result<(), RegistryError> {
        self.announce_access(repository, Access::Push)?;

        let parts = parts.into_iter().chain([b"{}".to_vec()]);
        try_join_all(parts.map(|bytes| self.push_blob(repository, bytes))).await?;
        Ok(())
    }

    async fn replace_tag(
        &self,
        repository: &Repository,
        tag: AttachmentTag<'_>,
        manifest: &Manifest,
    ) -> Result<(), RegistryError> {
        let tag = tag.tag();
        let write = TagPutRequest {
            repository,
            tag,
            seen: SeenTag::Unread,
            media_type: &manifest.media_type,
            bytes: manifest.bytes(),
        };
        self.put_tag(write).await.map_err(TagPutError::into_failure)
    }

    async fn read_artifact_back(
        &self,
        repository: &Repository,
        tag: &Tag,
        manifest: &Manifest,
    ) -> Result<(), RegistryError> {
        let reference = repository.at_tag(tag.clone());
        let mut delays = RetryPolicy::REGISTRY.delays();
        loop {
            // A new tag that the registry has confirmed may appear late.
            let current = self.wait_for_tag(&reference, manifest.digest()).await?;
            if current.is_none_or(|current| current == manifest.digest()) {
                return Ok(());
            }

            let delay = delays.next().ok_or_else(|| other_writer_error(repository, tag))?;
            tokio::time::sleep(delay).await;
        }
    }
}

fn list_inline_parts(manifest: &Manifest) -> Vec<Vec<u8>> {
    manifest.layers.iter().filter_map(|part| part.data.clone()).collect()
}

/// `sha256-<hex>.q-<what>`.
fn artifact_tag(image: Digest, suffix: &str) -> Result<Tag, RegistryError> {
    format!("sha256-{}.q-{suffix}", image.to_hex())
        .parse()
        .map_err(|error: ReferenceError| RegistryError::Setup(error.to_string()))
}
