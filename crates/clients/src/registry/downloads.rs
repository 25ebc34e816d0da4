//! Content that a run has downloaded, so that it is not downloaded again. Docker Hub counts each download of a
//! manifest (<https://docs.docker.com/docker-hub/usage/pulls/>).
//!
//! Only content is kept. Tags, lists of referrers and missing objects are always read from the registry.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use quorate_system::sync::lock;
use quorate_types::limits::MAX_BYTES_IN_MEMORY;
use quorate_types::oci::{Digest, Reference, Repository, TagOrDigest};

use super::Registry;
use super::error::RegistryError;
use super::manifest::FetchedManifest;
use super::tag_writer::is_attachment_tag;

/// Manifests and blobs whose digests were verified.
#[derive(Default)]
pub(super) struct DownloadCache {
    /// Manifests by digest, and by the vote tag that named them last.
    manifests: HashMap<Reference, FetchedManifest>,
    blobs: HashMap<(Repository, Digest), Vec<u8>>,
    bytes: u64,
}

impl DownloadCache {
    /// Counts the bytes of a new entry. Returns `false` if there is no room for it.
    fn try_reserve(&mut self, content: &[u8]) -> bool {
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
    pub fn with_download_cache(&self) -> Self {
        Self { downloads: Some(Arc::new(Mutex::default())), ..self.clone() }
    }

    /// The manifest of a reference, if it was downloaded before. For a vote tag, a HEAD request checks that the tag still
    /// names this manifest.
    pub(super) async fn find_cached_manifest(
        &self,
        reference: &Reference,
        limit: u64,
    ) -> Result<Option<FetchedManifest>, RegistryError> {
        let cached = self.downloads.as_ref().and_then(|cache| lock(cache).manifests.get(reference).cloned());
        let Some(cached) = cached.filter(|cached| cached.bytes.len() as u64 <= limit) else {
            return Ok(None);
        };

        let is_unchanged = match reference.target {
            TagOrDigest::Digest(_) => true,
            TagOrDigest::Tag(_) => self.send_manifest_head(reference).await?.1 == Some(cached.digest),
        };
        Ok(is_unchanged.then_some(cached))
    }

    pub(super) fn cache_manifest(&self, reference: &Reference, fetched: &FetchedManifest) {
        let is_release_tag = matches!(&reference.target, TagOrDigest::Tag(tag) if !is_attachment_tag(tag));
        if is_release_tag {
            return;
        }

        let Some(mut cache) = self.downloads.as_deref().map(lock) else { return };
        if cache.try_reserve(&fetched.bytes) {
            cache.manifests.insert(reference.clone(), fetched.clone());
        }
    }

    /// A blob that was downloaded before.
    pub(super) fn find_cached_blob(&self, repository: &Repository, digest: Digest) -> Option<Vec<u8>> {
        lock(self.downloads.as_ref()?).blobs.get(&(repository.clone(), digest)).cloned()
    }

    pub(super) fn cache_blob(&self, repository: &Repository, digest: Digest, bytes: &[u8]) {
        let Some(mut cache) = self.downloads.as_deref().map(lock) else { return };
        if cache.try_reserve(bytes) {
            cache.blobs.insert((repository.clone(), digest), bytes.to_vec());
        }
    }
}
