//! Removes tags (distribution-spec, "Deleting Tags").

use std::fmt::Display;

use futures_util::future::{try_join, try_join_all};
use quorate_types::limits::MAX_MANIFEST_BYTES;
use quorate_types::oci::{Digest, Repository, Tag};
use reqwest::Method;

use super::Registry;
use super::error::{ErrorResponse, RegistryError};
use super::host::Access;
use super::referrers::Referrers;
use super::transport::parse_error_response;

/// The result of removing a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UntagResult {
    /// The tag was removed. Its manifest still exists.
    Done,
    /// The tag did not exist.
    Absent,
    /// The tag names another manifest, and was not removed.
    Elsewhere(Digest),
    /// The registry does not support removing tags. Nothing was changed.
    Cannot(ErrorResponse),
}

impl Registry {
    /// Removes a tag if it names `digest`. The manifest stays.
    ///
    /// Manifests are never deleted by digest. Some registries delete the manifest together with its tag. In
    /// that case the manifest and its attached manifests are pushed again.
    ///
    /// # Errors
    /// [`RegistryError::Malformed`] when the tag still exists afterwards, or when a deleted manifest cannot be pushed
    /// again.
    pub(super) async fn untag(
        &self,
        repository: &Repository,
        tag: &Tag,
        digest: Digest,
    ) -> Result<UntagResult, RegistryError> {
        self.with_delete_access(repository, |access| self.untag_with_access(repository, tag, digest, access))
            .await
    }

    /// Sends requests with the access that this registry requires for a deletion.
    pub(super) async fn with_delete_access<T, F: Future<Output = Result<T, RegistryError>>>(
        &self,
        repository: &Repository,
        send: impl Fn(Access) -> F,
    ) -> Result<T, RegistryError> {
        let host = self.host_for(repository)?;
        let path = repository.path();
        host.announce_access(path, Access::Delete);

        match send(Access::Delete).await {
            // Quay's token service does not know `delete`. There, push access is enough to remove a tag.
            Err(RegistryError::Refused { asked: request_line, .. })
                if !request_line.url.contains(&format!("/v2/{path}/")) =>
            {
                host.drop_delete_access(path);
                send(Access::Push).await
            }
            done => done,
        }
    }

    async fn untag_with_access(
        &self,
        repository: &Repository,
        tag: &Tag,
        digest: Digest,
        access: Access,
    ) -> Result<UntagResult, RegistryError> {
        let host = self.host_for(repository)?;
        let path = repository.path();
        let reference = repository.at_tag(tag.clone());
        let manifest = match self.fetch_manifest_up_to(&reference, MAX_MANIFEST_BYTES, true).await? {
            None => return Ok(UntagResult::Absent),
            Some(moved) if moved.digest != digest => return Ok(UntagResult::Elsewhere(moved.digest)),
            Some(tagged) => tagged.into_manifest()?,
        };

        // Gitea stores a copy of the manifest for each name, and deletes it with the name. Pushing it by
        // digest makes sure that one copy stays.
        let (_, attached) = try_join(
            self.push_manifest(repository, &manifest.media_type, &manifest.bytes),
            self.fetch_referrer_manifests(repository, digest),
        )
        .await?;

        let request = host.new_request(Method::DELETE, path, &format!("manifests/{tag}"), access)?;
        let request_line = request.request_line(&host);
        let response = self.send(&host, request).await?;
        match response.status.as_u16() {
            200 | 202 | 204 => {}
            // distribution 2.8 returns 400 or 405, others 404 or 501.
            400 | 404 | 405 | 501 => return Ok(UntagResult::Cannot(parse_error_response(&host, &response))),
            _ => return Err(self.error_for_response(&host, path, request_line, &response).await),
        }

        let malformed = |why: String| RegistryError::Malformed { asked: request_line.clone(), why };
        if self.has_manifest(&reference).await? {
            return Err(malformed(
                "the registry reported that the tag is removed, but it still exists".to_owned(),
            ));
        }

        let by_digest = repository.at_digest(digest);
        if self.has_manifest(&by_digest).await? {
            return Ok(UntagResult::Done);
        }

        let manifest_lost = |why: &dyn Display| {
            malformed(format!(
                "the registry removed the manifest with its tag, and does not accept it again: {why}"
            ))
        };
        self.push_manifest(repository, &manifest.media_type, &manifest.bytes)
            .await
            .map_err(|error| manifest_lost(&error))?;
        let pushes =
            attached.iter().map(|(media_type, bytes)| self.push_manifest(repository, media_type, bytes));
        try_join_all(pushes).await.map_err(|error| manifest_lost(&error))?;

        if self.has_manifest(&by_digest).await? {
            Ok(UntagResult::Done)
        } else {
            Err(manifest_lost(&"it is still missing"))
        }
    }

    /// The manifests that refer to a subject. A registry that deletes the subject may delete them too.
    async fn fetch_referrer_manifests(
        &self,
        repository: &Repository,
        subject: Digest,
    ) -> Result<Vec<(String, Vec<u8>)>, RegistryError> {
        let Referrers::Listed(listed) = self.fetch_referrers(repository, subject).await? else {
            return Ok(Vec::new());
        };

        let read = try_join_all(listed.into_iter().map(async |entry| {
            let found = self
                .fetch_manifest_up_to(&repository.at_digest(entry.digest), MAX_MANIFEST_BYTES, false)
                .await?;
            Ok::<_, RegistryError>(
                found.map(|found| (found.content_type.unwrap_or(entry.media_type), found.bytes)),
            )
        }));
        Ok(read.await?.into_iter().flatten().collect())
    }
}
