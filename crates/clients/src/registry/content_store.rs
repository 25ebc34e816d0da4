//! Manifests and blobs by their digests, so that they are downloaded once. Docker Hub limits downloads of manifests, but not
//! HEAD requests (<https://docs.docker.com/docker-hub/usage/pulls/>).
//!
//! The store only shows which content a digest has. It never shows that a repository still has this content, or that a tag
//! still points to it. [`stored_content`](super::stored_content) asks the registry for that.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use quorate_system::recently_used::RecentlyUsed;
use quorate_system::sync::lock;
use quorate_types::oci::Digest;

use super::manifest_folder::ManifestFolder;

/// Content whose digest was verified. Clones share it.
#[derive(Clone)]
pub struct ContentStore {
    recent: Arc<Mutex<RecentlyUsed<Digest, Arc<[u8]>>>>,
    /// The manifests of earlier runs.
    folder: Option<Arc<ManifestFolder>>,
}

impl ContentStore {
    /// A store that may forget an entry after `generation_bytes` of other entries were used.
    pub(super) fn new(generation_bytes: usize, folder: Option<PathBuf>) -> Self {
        Self {
            recent: Arc::new(Mutex::new(RecentlyUsed::new(generation_bytes))),
            folder: folder.map(|path| Arc::new(ManifestFolder::new(path))),
        }
    }

    /// A store for the manifests of a service that runs for a long time.
    pub fn for_service() -> Self {
        Self::new(2 << 20, None)
    }

    /// Adds content that does not come from a registry.
    pub fn insert(&self, bytes: &[u8]) {
        self.insert_verified(Digest::of(bytes), bytes);
    }

    pub(super) fn insert_verified(&self, digest: Digest, bytes: &[u8]) -> Arc<[u8]> {
        let shared: Arc<[u8]> = bytes.into();
        lock(&self.recent).insert(digest, shared.clone(), bytes.len());
        shared
    }

    /// Keeps a manifest for this run, and in the folder for later runs.
    pub(super) async fn insert_manifest(&self, digest: Digest, bytes: &[u8]) {
        let bytes = self.insert_verified(digest, bytes);
        if let Some(folder) = self.folder.clone() {
            // All reads of a run share one task, which a write to the disk would hold up.
            let _ = tokio::task::spawn_blocking(move || folder.write(digest, &bytes)).await;
        }
    }

    pub(super) fn find(&self, digest: Digest) -> Option<Arc<[u8]>> {
        let in_memory = lock(&self.recent).get(digest);
        in_memory.or_else(|| Some(self.insert_verified(digest, &self.folder.as_ref()?.read(digest)?)))
    }
}
