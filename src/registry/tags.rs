//! Lists and removes tags (distribution-spec, "Listing Tags", "Deleting Tags").

use std::collections::BTreeSet;
use std::fmt::Display;

use futures_util::future::{try_join, try_join_all};
use reqwest::{Method, StatusCode};
use serde::Deserialize;

use crate::limits::{MAX_LISTED_TAGS, MAX_MANIFEST_BYTES};
use crate::oci::{Digest, Repository, Tag};

use super::Registry;
use super::error::{Error, Reply};
use super::host::Access;
use super::pages::Pages;
use super::referrers::Referrers;
use super::transport::{Call, Follow, reply};

/// The number of tags to request in one page.
const PAGE_SIZE: usize = 1000;
/// The most pages of a tag list. Some registries return 100 tags in a page, whatever number is requested.
const MAX_PAGES: usize = 1000;

/// The result of removing a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Untagged {
    /// The tag was removed. Its manifest still exists.
    Done,
    /// The tag did not exist.
    Absent,
    /// The tag names another manifest, and was not removed.
    Elsewhere(Digest),
    /// The registry does not support removing tags. Nothing was changed.
    Cannot(Reply),
}

/// A page of tags. Some registries return `null` for an empty list.
#[derive(Deserialize)]
struct Page {
    tags: Option<Vec<String>>,
}

impl Registry {
    /// Lists the tags of a repository. `Ok(None)` only if the registry returns 404 for the repository.
    ///
    /// # Errors
    /// [`Error::TooMany`] after 1,000 pages or 100,000 tags.
    pub async fn tags(&self, repository: &Repository) -> Result<Option<BTreeSet<Tag>>, Error> {
        let host = self.host(repository)?;
        let path = repository.path();
        let what = format!("tags of {repository}");
        let first = Call {
            accept: Some("application/json"),
            limit: MAX_MANIFEST_BYTES,
            follow: Follow::SameOrigin,
            fresh: true,
            ..host.call(Method::GET, path, &format!("tags/list?n={PAGE_SIZE}"), Access::Pull)?
        };
        let mut pages = Pages::new(first, what.clone()).at_most(MAX_PAGES);
        let mut listed = BTreeSet::new();
        while let Some(call) = pages.next()? {
            let asked = call.asked(&host);
            let answer = self.send(&host, call).await?;
            match answer.status {
                StatusCode::OK => {}
                StatusCode::NOT_FOUND if pages.is_first() => return Ok(None),
                _ => return Err(self.refusal(&host, path, asked, &answer).await),
            }
            pages.turn(&answer, &asked)?;
            let malformed = |why: String| Error::Malformed { asked: asked.clone(), why };
            let page: Page = serde_json::from_slice(&answer.body)
                .map_err(|error| malformed(format!("not a list of tags: {error}")))?;
            let before = listed.len();
            // Names that are not valid tags are skipped, because they cannot be requested.
            listed.extend(page.tags.into_iter().flatten().filter_map(|tag| tag.parse::<Tag>().ok()));
            if listed.len() > MAX_LISTED_TAGS {
                return Err(Error::TooMany { what, limit: MAX_LISTED_TAGS });
            }
            // Some registries link to a next page after the last one. It is empty, or repeats the first.
            if listed.len() == before {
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
    /// [`Error::Malformed`] when the tag still exists afterwards, or when a deleted manifest cannot be pushed
    /// again.
    pub(super) async fn untag(
        &self,
        repository: &Repository,
        tag: &Tag,
        digest: Digest,
    ) -> Result<Untagged, Error> {
        let host = self.host(repository)?;
        let path = repository.path();
        host.announce(path, Access::Delete);
        match self.remove(repository, tag, digest, Access::Delete).await {
            // Quay's token service does not know `delete`. There, push access is enough to remove a tag.
            Err(Error::Refused { asked, .. }) if !asked.url.contains(&format!("/v2/{path}/")) => {
                host.withdraw_delete(path);
                self.remove(repository, tag, digest, Access::Push).await
            }
            done => done,
        }
    }

    async fn remove(
        &self,
        repository: &Repository,
        tag: &Tag,
        digest: Digest,
        access: Access,
    ) -> Result<Untagged, Error> {
        let host = self.host(repository)?;
        let path = repository.path();
        let reference = repository.at_tag(tag.clone());
        let held = match self.fetch_manifest(&reference, MAX_MANIFEST_BYTES, true).await? {
            None => return Ok(Untagged::Absent),
            Some(now) if now.digest != digest => return Ok(Untagged::Elsewhere(now.digest)),
            Some(held) => held.into_manifest()?,
        };
        // Gitea stores a copy of the manifest for each name, and deletes it with the name. Pushing it by
        // digest makes sure that one copy stays.
        let (_, attached) = try_join(
            self.push_manifest(repository, &held.media_type, &held.bytes),
            self.attached(repository, digest),
        )
        .await?;
        let call = host.call(Method::DELETE, path, &format!("manifests/{tag}"), access)?;
        let asked = call.asked(&host);
        let answer = self.send(&host, call).await?;
        match answer.status.as_u16() {
            200 | 202 | 204 => {}
            // distribution 2.8 returns 400 or 405, others 404 or 501.
            400 | 404 | 405 | 501 => return Ok(Untagged::Cannot(reply(&host, &answer))),
            _ => return Err(self.refusal(&host, path, asked, &answer).await),
        }
        let malformed = |why: String| Error::Malformed { asked: asked.clone(), why };
        if self.has(&reference).await? {
            return Err(malformed(
                "the registry reported that the tag is removed, but it still exists".to_owned(),
            ));
        }
        let by_digest = repository.at_digest(digest);
        if self.has(&by_digest).await? {
            return Ok(Untagged::Done);
        }
        let lost = |why: &dyn Display| {
            malformed(format!(
                "the registry removed the manifest with its tag, and does not accept it again: {why}"
            ))
        };
        self.push_manifest(repository, &held.media_type, &held.bytes).await.map_err(|error| lost(&error))?;
        let again =
            attached.iter().map(|(media_type, bytes)| self.push_manifest(repository, media_type, bytes));
        try_join_all(again).await.map_err(|error| lost(&error))?;
        if self.has(&by_digest).await? { Ok(Untagged::Done) } else { Err(lost(&"it is still missing")) }
    }

    /// The manifests that refer to a subject. A registry that deletes the subject may delete them too.
    async fn attached(
        &self,
        repository: &Repository,
        subject: Digest,
    ) -> Result<Vec<(String, Vec<u8>)>, Error> {
        let Referrers::Listed(listed) = self.referrers(repository, subject).await? else {
            return Ok(Vec::new());
        };
        let read = try_join_all(listed.into_iter().map(async |entry| {
            let found =
                self.fetch_manifest(&repository.at_digest(entry.digest), MAX_MANIFEST_BYTES, false).await?;
            Ok::<_, Error>(found.map(|found| (found.content_type.unwrap_or(entry.media_type), found.bytes)))
        }));
        Ok(read.await?.into_iter().flatten().collect())
    }
}
