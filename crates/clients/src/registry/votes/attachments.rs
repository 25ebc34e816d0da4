//! Requests for the attachments of other tools: referrers, and cosign's tags.

use std::collections::BTreeSet;

use futures_util::future::try_join;
use quorate_types::oci::{Descriptor, Digest, Manifest, Repository, Tag};

use crate::registry::Registry;
use crate::registry::distribution::referrers::Referrers;
use crate::registry::distribution::tag_requests::{SeenTag, TagPutError, TagPutRequest};
use crate::registry::error::RegistryError;
use crate::registry::tag_writer::AttachmentTag;

impl Registry {
    /// Lists the referrers of `subject` from the referrers API and from the referrers tag, each once. A registry with
    /// the API can have the tag from the time before its upgrade.
    pub async fn list_all_referrers(
        &self,
        repository: &Repository,
        subject: Digest,
    ) -> Result<Vec<Descriptor>, RegistryError> {
        let (listed, mut tagged) = try_join(
            self.fetch_referrers(repository, subject),
            self.list_tagged_referrers(repository, subject),
        )
        .await?;

        let mut referrers = match listed {
            Referrers::Listed(listed) => listed,
            Referrers::Unsupported => Vec::new(),
        };
        referrers.append(&mut tagged);

        let mut seen = BTreeSet::new();
        referrers.retain(|entry| seen.insert(entry.digest));
        Ok(referrers)
    }

    /// Lists the referrers of `subject` from the referrers tag.
    pub async fn list_tagged_referrers(
        &self,
        repository: &Repository,
        subject: Digest,
    ) -> Result<Vec<Descriptor>, RegistryError> {
        treat_denied_as_absent(self.fetch_referrers_tag(repository, subject).await)
    }

    /// Fetches the manifest under one of cosign's tags, without checks of its type.
    pub async fn fetch_cosign_tag(
        &self,
        repository: &Repository,
        tag: &Tag,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        treat_denied_as_absent(self.fetch_tagged_artifact(&repository.at_tag(tag.clone())).await)
    }

    /// Creates one of cosign's tags, unless it exists. Returns the digest that the tag names afterwards.
    pub async fn create_cosign_tag(
        &self,
        repository: &Repository,
        tag: AttachmentTag<'_>,
        manifest: &Manifest,
    ) -> Result<Digest, RegistryError> {
        let tag = tag.tag();
        if let Some(existing) = self.fetch_current_digest(&repository.at_tag(tag.clone())).await? {
            return Ok(existing);
        }

        let write = TagPutRequest {
            repository,
            tag,
            seen: SeenTag::Absent,
            media_type: &manifest.media_type,
            bytes: manifest.bytes(),
        };
        match self.put_tag(write).await {
            Ok(()) => Ok(manifest.digest()),
            Err(TagPutError::Changed { current: Some(existing), .. }) => Ok(existing),
            Err(error) => Err(error.into_failure()),
        }
    }
}

/// Takes a denied read of a tag as an absent tag: Artifactory returns 403 for absent tags with some logins
/// (<https://github.com/sigstore/cosign/issues/2973>). Callers also read the image or its referrers, so a wrong login
/// is still reported.
fn treat_denied_as_absent<T: Default>(read: Result<T, RegistryError>) -> Result<T, RegistryError> {
    match read {
        Err(RegistryError::Denied { .. }) => Ok(T::default()),
        read => read,
    }
}
