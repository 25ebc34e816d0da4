//! Removes tags, and keeps their manifests.

use quorate_types::limits::MAX_MANIFEST_BYTES;
use quorate_types::oci::{Digest, Repository, Tag};
use tokio::sync::OnceCell;

use super::deletion::RemovalFailure;
use super::tag_requests::TagPutError;
use super::untag_probe::SafeTagRemoval;
use crate::registry::Registry;
use crate::registry::error::{ErrorResponse, RegistryError};
use crate::registry::transport::request::HttpCaches;

/// The result of removing a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UntagResult {
    /// The tag was removed. Its manifest still exists.
    Done,
    /// The tag did not exist.
    Absent,
    /// The tag names another manifest, and was not removed.
    Elsewhere(Digest),
    /// The registry cannot remove only a tag, or does not allow it. The tag and its manifest stay.
    Cannot(ErrorResponse),
}

/// Removes tags of one repository. One probe serves all of them.
pub struct TagRemover<'a> {
    registry: &'a Registry,
    repository: &'a Repository,
    probe: OnceCell<Result<SafeTagRemoval, ErrorResponse>>,
}

impl<'a> TagRemover<'a> {
    pub fn new(registry: &'a Registry, repository: &'a Repository) -> Self {
        Self { registry, repository, probe: OnceCell::new() }
    }

    pub(in crate::registry) fn repository(&self) -> &Repository {
        self.repository
    }

    /// Removes a tag if it names `digest`, and if the manifest is known to stay.
    pub(in crate::registry) async fn untag(
        &self,
        tag: &Tag,
        digest: Digest,
    ) -> Result<UntagResult, RegistryError> {
        let Self { registry, repository, .. } = *self;
        let probe = async || match Box::pin(registry.probe_tag_removal(repository)).await {
            Ok(proof) => Ok(Ok(proof)),
            Err(failure) => failure.into_reply().map(Err),
        };
        match self.probe.get_or_try_init(probe).await? {
            Ok(proof) => match Box::pin(registry.remove_tag(proof, tag, digest)).await {
                Ok(result) => Ok(result),
                Err(failure) => failure.into_reply().map(UntagResult::Cannot),
            },
            Err(reply) => Ok(UntagResult::Cannot(reply.clone())),
        }
    }
}

impl Registry {
    async fn remove_tag(
        &self,
        proof: &SafeTagRemoval,
        tag: &Tag,
        digest: Digest,
    ) -> Result<UntagResult, RemovalFailure> {
        let repository = proof.repository();
        let reference = repository.at_tag(tag.clone());
        let manifest =
            match self.fetch_manifest_up_to(&reference, MAX_MANIFEST_BYTES, HttpCaches::Bypass).await? {
                None => return Ok(UntagResult::Absent),
                Some(moved) if moved.digest != digest => return Ok(UntagResult::Elsewhere(moved.digest)),
                Some(tagged) => tagged.into_manifest()?,
            };

        // The manifest of the probe was also pushed by digest.
        self.retain_manifest(repository, &manifest.media_type, &manifest.bytes).await?;
        match self.delete_tag(repository, tag, digest).await {
            Err(TagPutError::Changed { current: Some(moved), .. }) => {
                return Ok(UntagResult::Elsewhere(moved));
            }
            deleted => deleted.map_err(TagPutError::into_failure)?,
        }

        if self.has_manifest(&reference).await? {
            return Err(RemovalFailure::after_success("it ignores deletions"));
        }
        Ok(UntagResult::Done)
    }
}
