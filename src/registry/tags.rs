//! Lists and removes tags (distribution-spec, "Listing Tags", "Deleting Tags").

use std::collections::BTreeSet;
use std::fmt::Display;

use futures_util::future::{try_join, try_join_all};
use quorate_types::limits::{MAX_LISTED_TAGS, MAX_MANIFEST_BYTES};
use quorate_types::oci::{Digest, Repository, Tag};
use reqwest::{Method, StatusCode};
use serde::Deserialize;

use super::Registry;
use super::error::{ErrorResponse, RegistryError};
use super::host::Access;
use super::pages::Pagination;
use super::referrers::Referrers;
use super::transport::{FollowRedirects, RegistryRequest, parse_error_response};

/// The number of tags to request in one page.
const TAGS_PER_PAGE: usize = 1000;
/// The most pages of a tag list. Some registries return 100 tags in a page, whatever number is requested.
const MAX_TAG_PAGES: usize = 1000;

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

/// A page of tags. Some registries return `null` for an empty list.
#[derive(Deserialize)]
#[serde(expecting = "an object with `tags`")]
struct RawTagPage {
    tags: Option<Vec<String>>,
}

impl Registry {
    /// Lists the tags of a repository. `Ok(None)` only if the registry returns 404 for the repository.
    ///
    /// # Errors
    /// [`RegistryError::TooMany`] after 1,000 pages or 100,000 tags.
    pub async fn list_tags(&self, repository: &Repository) -> Result<Option<BTreeSet<Tag>>, RegistryError> {
        let host = self.host_for(repository)?;
        let path = repository.path();
        let list_name = format!("tags of {repository}");
        let first_request = RegistryRequest {
            accept: Some("application/json"),
            max_response_bytes: MAX_MANIFEST_BYTES,
            redirects: FollowRedirects::SameList,
            bypass_caches: true,
            ..host.new_request(Method::GET, path, &format!("tags/list?n={TAGS_PER_PAGE}"), Access::Pull)?
        };

        let mut pages = Pagination::new(first_request, list_name.clone()).with_max_pages(MAX_TAG_PAGES);
        let mut listed = BTreeSet::new();
        while let Some(request) = pages.next_request()? {
            let request_line = request.request_line(&host);
            let response = self.send(&host, request).await?;
            match response.status {
                StatusCode::OK => {}
                StatusCode::NOT_FOUND if pages.is_first_page() => return Ok(None),
                _ => return Err(self.error_for_response(&host, path, request_line, &response).await),
            }

            pages.follow_next_link(&response, &request_line)?;
            let malformed = |why: String| RegistryError::Malformed { asked: request_line.clone(), why };
            let page: RawTagPage = serde_json::from_slice(&response.body)
                .map_err(|error| malformed(format!("not a list of tags: {error}")))?;

            let count_before = listed.len();
            // Names that are not valid tags are skipped, because they cannot be requested.
            listed.extend(page.tags.into_iter().flatten().filter_map(|tag| tag.parse::<Tag>().ok()));
            if listed.len() > MAX_LISTED_TAGS {
                return Err(RegistryError::TooMany { what: list_name, limit: MAX_LISTED_TAGS });
            }

            // Some registries link to a next page after the last one. It is empty, or repeats the first.
            if listed.len() == count_before {
                break;
            }
        }

        Ok(Some(listed))
    }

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
