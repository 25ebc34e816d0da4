//! When a client takes a manifest or blob from its [`ContentStore`] instead of downloading it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use quorate_system::recently_used::RecentlyUsed;
use quorate_system::sync::lock;
use quorate_types::oci::{Digest, Reference, Repository, TagOrDigest, media_type};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

use super::Registry;
use super::content_store::ContentStore;
use super::distribution::manifest::FetchedManifest;
use super::distribution::presence::{HeadAnswer, ReferenceOrigin};
use super::error::RegistryError;
use super::snapshot::RegistrySnapshot;
use super::tag_writer::is_attachment_tag;
use super::transport::request::HttpCaches;

/// After this many bytes of other content were used, a run may download content again. It is enough for the most votes that
/// an image of two platforms can have.
const RUN_GENERATION_BYTES: usize = 6 << 20;
/// The same for the records of [`SeenContent`].
const SEEN_GENERATION_BYTES: usize = 1 << 20;
/// After this time, a read no longer waits for another read of the same content, which may hang.
const OWN_DOWNLOAD_STARTS_AFTER: Duration = Duration::from_secs(10);

/// The store of a client, and the condition for its use.
#[derive(Clone)]
pub(super) struct StoredContent {
    store: ContentStore,
    confirmation: Confirmation,
}

/// When the registry must confirm that it has stored content.
#[derive(Clone)]
enum Confirmation {
    /// A HEAD request precedes each use of a manifest. So a service notices moved tags and deletions.
    EachUse,
    /// A repository must have returned the content in this run. Tags, lists and missing objects are read again, because a
    /// run that waits or writes must see their changes.
    OncePerRepository(SeenContent),
    /// Each question is asked once, also about tags and lists.
    Snapshot(Arc<RegistrySnapshot>),
}

/// What the repositories have returned or accepted, by the hash of its address.
#[derive(Clone)]
struct SeenContent {
    sightings: Arc<Mutex<RecentlyUsed<Digest, Sighting>>>,
    running_downloads: Arc<Mutex<BTreeMap<Digest, Weak<AsyncMutex<()>>>>>,
}

#[derive(Clone)]
struct Sighting {
    digest: Digest,
    content_type: Option<String>,
}

impl SeenContent {
    fn find(&self, address: &str) -> Option<Sighting> {
        lock(&self.sightings).get(Digest::of(address.as_bytes()))
    }

    fn record(&self, address: &str, sighting: Sighting) {
        let size = sighting.content_type.as_ref().map_or(0, String::len);
        lock(&self.sightings).insert(Digest::of(address.as_bytes()), sighting, size);
    }
}

impl Registry {
    /// A client for a service. It downloads no manifest that `store` has, and adds the other ones to it.
    pub fn with_manifest_store(&self, store: &ContentStore) -> Self {
        self.with_stored_content(store.clone(), Confirmation::EachUse)
    }

    /// A client that downloads each manifest and blob once. Clients that are derived from it share the downloads.
    pub fn with_download_cache(&self) -> Self {
        if self.seen_content().is_some() {
            return self.clone();
        }

        let seen = SeenContent {
            sightings: Arc::new(Mutex::new(RecentlyUsed::new(SEEN_GENERATION_BYTES))),
            running_downloads: Arc::default(),
        };
        let store = ContentStore::new(RUN_GENERATION_BYTES, None);
        self.with_stored_content(store, Confirmation::OncePerRepository(seen))
    }

    /// A client that asks each question once, and keeps manifests in `folder`. It waits for a short rate limit, and leaves
    /// the reserved pulls unused. Clients that are derived from it share the answers.
    pub fn with_snapshot(&self, folder: Option<PathBuf>) -> Self {
        // A manifest that was dropped from memory is read from the folder again.
        let generation_bytes = if folder.is_some() { RUN_GENERATION_BYTES / 3 } else { RUN_GENERATION_BYTES };
        let store = ContentStore::new(generation_bytes, folder);
        let snapshot = Arc::new(RegistrySnapshot::new(store.clone()));
        self.with_stored_content(store, Confirmation::Snapshot(snapshot))
    }

    fn with_stored_content(&self, store: ContentStore, confirmation: Confirmation) -> Self {
        Self { stored: Some(StoredContent { store, confirmation }), ..self.clone() }
    }

    pub(super) fn snapshot(&self) -> Option<&RegistrySnapshot> {
        match &self.stored.as_ref()?.confirmation {
            Confirmation::Snapshot(snapshot) => Some(snapshot),
            Confirmation::EachUse | Confirmation::OncePerRepository(_) => None,
        }
    }

    /// Fetches a manifest that the caller does not hold, so it does not count for the memory limit.
    pub(super) async fn fetch_manifest_uncounted(
        &self,
        reference: &Reference,
        limit: u64,
        caches: HttpCaches,
    ) -> Result<Option<FetchedManifest>, RegistryError> {
        let _turn = match reference.target {
            TagOrDigest::Digest(digest) => {
                Box::pin(self.wait_for_other_download(&reference.repository, digest)).await
            }
            TagOrDigest::Tag(_) => None,
        };

        let mut answer = HeadAnswer::Inconclusive;
        if let Some(StoredContent { store, confirmation }) = &self.stored {
            let confirmed = match confirmation {
                Confirmation::EachUse => {
                    answer = Box::pin(self.ask_before_download(store, reference)).await?;
                    find_confirmed_manifest(store, reference, &answer)
                }
                Confirmation::OncePerRepository(seen) => {
                    Box::pin(self.confirm_by_sighting(seen, reference)).await?
                }
                Confirmation::Snapshot(snapshot) => {
                    return Box::pin(snapshot.fetch_manifest(self, reference, limit)).await;
                }
            };

            if let Some(Sighting { digest, content_type }) = confirmed
                && let Some(bytes) = store.find(digest).filter(|bytes| bytes.len() as u64 <= limit)
            {
                let request_line = self.describe_manifest_request(reference)?;
                return Ok(Some(FetchedManifest {
                    bytes: bytes.to_vec(),
                    digest,
                    content_type,
                    request_line,
                }));
            }
        }
        Box::pin(self.download_after_head(reference, answer, limit, caches)).await
    }

    /// Lets steps that overlap share a download. The caller holds the result until it has stored the content.
    pub(super) async fn wait_for_other_download(
        &self,
        repository: &Repository,
        digest: Digest,
    ) -> Option<OwnedMutexGuard<()>> {
        let turn = {
            let mut running = lock(&self.seen_content()?.running_downloads);
            running.retain(|_, turn| turn.strong_count() > 0);
            let known =
                running.entry(Digest::of(format_blob_address(repository, digest).as_bytes())).or_default();
            let turn = known.upgrade().unwrap_or_default();
            *known = Arc::downgrade(&turn);
            turn
        };
        let limit = OWN_DOWNLOAD_STARTS_AFTER.min(self.time_left());
        tokio::time::timeout(limit, turn.lock_owned()).await.ok()
    }

    /// Sends a HEAD request, if its answer can save the download.
    async fn ask_before_download(
        &self,
        store: &ContentStore,
        reference: &Reference,
    ) -> Result<HeadAnswer, RegistryError> {
        match reference.target {
            TagOrDigest::Digest(digest) if store.find(digest).is_none() => Ok(HeadAnswer::Inconclusive),
            TagOrDigest::Digest(_) => self.ask_by_head(reference, ReferenceOrigin::Named).await,
            // Services look for the tags of votes and candidates. Most are absent, and Docker Hub limits GET requests.
            TagOrDigest::Tag(_) => self.ask_by_head(reference, ReferenceOrigin::Guessed).await,
        }
    }

    /// The manifest that `reference` has returned before. For the tag of a vote, a HEAD request shows the current one.
    async fn confirm_by_sighting(
        &self,
        seen: &SeenContent,
        reference: &Reference,
    ) -> Result<Option<Sighting>, RegistryError> {
        let Some(sighting) = seen.find(&reference.to_string()) else { return Ok(None) };
        if matches!(reference.target, TagOrDigest::Digest(_)) {
            return Ok(Some(sighting));
        }

        Ok(match self.send_manifest_head(reference).await? {
            (_, Some(digest)) if digest == sighting.digest => Some(sighting),
            (response, Some(digest)) => {
                response.content_type().map(|kind| Sighting { digest, content_type: Some(kind) })
            }
            (_, None) => None,
        })
    }

    /// Keeps a manifest that this client is about to write. It is only used once the registry states its digest.
    pub(super) fn keep_own_manifest(&self, bytes: &[u8]) {
        if let Some(stored) = self.stored.as_ref().filter(|_| self.seen_content().is_some()) {
            stored.store.insert(bytes);
        }
    }

    pub(super) async fn store_manifest(&self, reference: &Reference, fetched: &FetchedManifest) {
        let Some(StoredContent { store, confirmation }) = &self.stored else { return };
        let FetchedManifest { bytes, digest, content_type, .. } = fetched;

        match confirmation {
            // A later use takes the media type from the document, so the registry must have stated the same type.
            Confirmation::EachUse if fetched.clone().into_manifest().is_err() => return,
            Confirmation::EachUse | Confirmation::Snapshot(_) => {}
            Confirmation::OncePerRepository(seen) => {
                if matches!(&reference.target, TagOrDigest::Tag(tag) if !is_attachment_tag(tag)) {
                    return;
                }
                let sighting = Sighting { digest: *digest, content_type: content_type.clone() };
                seen.record(&reference.to_string(), sighting);
            }
        }
        store.insert_manifest(*digest, bytes).await;
    }

    /// Remembers a push by digest, if this client has a [download cache](Self::with_download_cache).
    pub(super) fn record_upload(&self, repository: &Repository, digest: Digest) {
        if let Some(seen) = self.seen_content() {
            seen.record(
                &format_upload_address(&repository.at_digest(digest)),
                Sighting { digest, content_type: None },
            );
        }
    }

    pub(super) fn has_uploaded(&self, manifest: &Reference) -> bool {
        self.seen_content().is_some_and(|seen| seen.find(&format_upload_address(manifest)).is_some())
    }

    /// Whether the registry has shown this client that it has the manifest.
    pub(super) fn has_seen_manifest(&self, manifest: &Reference) -> bool {
        self.seen_content().is_some_and(|seen| seen.find(&manifest.to_string()).is_some())
            || self.snapshot().is_some_and(|snapshot| snapshot.has_seen_manifest(manifest))
    }

    fn seen_content(&self) -> Option<&SeenContent> {
        match &self.stored.as_ref()?.confirmation {
            Confirmation::OncePerRepository(seen) => Some(seen),
            Confirmation::EachUse | Confirmation::Snapshot(_) => None,
        }
    }

    /// A blob that `repository` has returned before.
    pub(super) fn find_stored_blob(&self, repository: &Repository, digest: Digest) -> Option<Vec<u8>> {
        let StoredContent { store, confirmation: Confirmation::OncePerRepository(seen) } =
            self.stored.as_ref()?
        else {
            return None;
        };
        seen.find(&format_blob_address(repository, digest))?;
        Some(store.find(digest)?.to_vec())
    }

    pub(super) fn store_blob(&self, repository: &Repository, digest: Digest, bytes: &[u8]) {
        let Some(StoredContent { store, confirmation }) = &self.stored else { return };
        match confirmation {
            // A HEAD request would cost as much as the download of a small blob.
            Confirmation::EachUse => return,
            Confirmation::OncePerRepository(seen) => {
                seen.record(
                    &format_blob_address(repository, digest),
                    Sighting { digest, content_type: None },
                );
            }
            Confirmation::Snapshot(_) => {}
        }
        store.insert_verified(digest, bytes);
    }
}

/// The stored manifest that the registry has under `reference` now.
fn find_confirmed_manifest(
    store: &ContentStore,
    reference: &Reference,
    answer: &HeadAnswer,
) -> Option<Sighting> {
    let digest = match (answer, &reference.target) {
        (HeadAnswer::Found(digest, _), TagOrDigest::Digest(requested)) if requested != digest => return None,
        // A blocked image is not deleted, and its votes stay readable. So a service still finds a new dissent.
        (HeadAnswer::Found(digest, _), _) | (HeadAnswer::Blocked, TagOrDigest::Digest(digest)) => *digest,
        _ => return None,
    };

    let content_type = media_type::detect_media_type(&store.find(digest)?).ok()?;
    Some(Sighting { digest, content_type: Some(content_type) })
}

/// No reference has a space, so a blob is never taken for a manifest.
fn format_blob_address(repository: &Repository, digest: Digest) -> String {
    format!("{repository} {digest}")
}

/// An upload has its own address, because it does not prove that the registry returns the manifest.
fn format_upload_address(manifest: &Reference) -> String {
    format!("PUT {manifest}")
}
