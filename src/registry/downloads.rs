//! Content that a run has downloaded, so that it is not downloaded again. Some registries count each download of a
//! manifest.
//!
//! Only content is kept. Tags, lists of referrers and missing objects are always read from the registry.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use reqwest::{Method, StatusCode};

use super::Registry;
use super::error::Error;
use super::host::Access;
use super::manifest::{ACCEPT, Fetched, named_digest};
use super::tag_writer::is_of_evidence;
use super::transport::{Call, Follow};
use crate::limits::MAX_BYTES_IN_MEMORY;
use crate::oci::{Digest, Reference, Repository, TagOrDigest};
use crate::sync::lock;

/// Manifests and blobs whose digests were verified.
#[derive(Default)]
pub(super) struct Downloads {
    /// Manifests by digest, and by the vote tag that named them last.
    manifests: HashMap<Reference, Fetched>,
    blobs: HashMap<(Repository, Digest), Vec<u8>>,
    bytes: u64,
}

impl Downloads {
    /// Counts the bytes of a new entry. Returns `false` if there is no room for it.
    fn reserve(&mut self, content: &[u8]) -> bool {
        let total = self.bytes + content.len() as u64;
        let fits = total <= MAX_BYTES_IN_MEMORY;
        if fits {
            self.bytes = total;
        }
        fits
    }
}

impl Registry {
    /// A client that downloads each manifest and blob once. Clients that are derived from it share the downloads.
    pub(crate) fn keeping_downloads(&self) -> Self {
        Self { downloads: Some(Arc::new(Mutex::default())), ..self.clone() }
    }

    /// The manifest of a reference, if it was downloaded before. For a vote tag, a HEAD request checks that the tag still
    /// names this manifest.
    pub(super) async fn downloaded_manifest(
        &self,
        reference: &Reference,
        limit: u64,
    ) -> Result<Option<Fetched>, Error> {
        let known = self.downloads.as_ref().and_then(|kept| lock(kept).manifests.get(reference).cloned());
        let Some(known) = known.filter(|known| known.bytes.len() as u64 <= limit) else { return Ok(None) };
        let TagOrDigest::Tag(tag) = &reference.target else { return Ok(Some(known)) };
        let host = self.host(&reference.repository)?;
        let call =
            host.call(Method::HEAD, reference.repository.path(), &format!("manifests/{tag}"), Access::Pull)?;
        let asked = call.asked(&host);
        let call = Call { accept: Some(ACCEPT), follow: Follow::SameOrigin, fresh: true, ..call };
        let answer = self.send(&host, call).await?;
        let is_unchanged = answer.status == StatusCode::OK
            && named_digest(&answer, &asked).ok().flatten() == Some(known.digest);
        Ok(is_unchanged.then_some(known))
    }

    pub(super) fn keep_manifest(&self, reference: &Reference, fetched: &Fetched) {
        let is_release_tag = matches!(&reference.target, TagOrDigest::Tag(tag) if !is_of_evidence(tag));
        let Some(mut kept) = self.downloads.as_deref().filter(|_| !is_release_tag).map(lock) else { return };
        if kept.reserve(&fetched.bytes) {
            kept.manifests.insert(reference.clone(), fetched.clone());
        }
    }

    /// A blob that was downloaded before.
    pub(super) fn downloaded_blob(&self, repository: &Repository, digest: Digest) -> Option<Vec<u8>> {
        lock(self.downloads.as_ref()?).blobs.get(&(repository.clone(), digest)).cloned()
    }

    pub(super) fn keep_blob(&self, repository: &Repository, digest: Digest, bytes: &[u8]) {
        let Some(mut kept) = self.downloads.as_deref().map(lock) else { return };
        if kept.reserve(bytes) {
            kept.blobs.insert((repository.clone(), digest), bytes.to_vec());
        }
    }
}
