//! `--vote-store`: keeps the votes and trusted roots of all replicas in the Kubernetes API.
//!
//! Requests are answered from the replica's own folder, so they never wait for the API. One task keeps the folder and
//! the store equal:
//!
//! - It watches the store, and adds the votes of each entry to the folder. A deleted entry changes nothing there.
//! - It writes each entry that lacks votes of the folder. A write names the resource version that was just imported,
//!   so it cannot overwrite the votes of another replica.
//! - It deletes the entries that exceed the limits. One entry has all votes on an image, so a dissent leaves only
//!   together with the votes that it blocks.
//!
//! Votes prove themselves, but the times and tags in an entry do not. So replicas sign their entries, and take only
//! verified dissents from other entries.

mod client;
mod entry;
mod retention;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use tokio::sync::watch;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, sleep_until};

use super::Webhook;
use super::server::ReplicaKey;
use super::tuf_archive::TufArchive;
use super::vote_import::{SharedVotes, import_foreign_dissent, import_votes, reduce_votes};
use super::vote_store::{self, Folder, has_news, hash_reference};
use crate::clock;
use crate::cluster::Cluster;
use crate::cluster::kept::Kept;
use crate::error::Error;
use crate::kubernetes::{ApiError, Watch, WatchEvent};
use crate::oci::{Digest, Reference};
pub(super) use client::ApiStore;
use client::{StoreError, limit_time};
use entry::{CacheEntry, MAX_DATA_BYTES, TRUSTED_ROOTS, name_image_entry, parse_image_key};
use retention::{EntryWeight, StoreLimits, select_retained};

/// The most images in the store. Their size has the same limit as the folder of a replica.
const MAX_IMAGES: usize = 10_000;
/// An image without a dissent is dropped if it is not used for this long, or for `stale` if that is longer.
const DROP_UNUSED_AFTER: SignedDuration = SignedDuration::from_hours(30 * 24);
/// The entries in one page of a list. Even the largest objects then fit into a response.
const PAGE_ENTRIES: usize = 40;
/// The most writes in one round. Events of the watch are handled between rounds.
const WRITES_PER_ROUND: usize = 20;
/// The shortest pause between two rounds of writes.
const ROUND_INTERVAL: Duration = Duration::from_millis(200);
/// The longest pause between two rounds of writes. Expired entries and a new certificate are noticed after this.
const IDLE_INTERVAL: Duration = Duration::from_secs(10);
/// The pause after a failed request.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// How often the first list is tried before the webhook starts without it. A new account gets its rights late.
const STARTUP_ATTEMPTS: usize = 3;

/// An image's entry, as this replica last saw it.
struct StoredImage {
    resource_version: String,
    weight: EntryWeight,
    /// If the import has failed, it is tried again, and the entry is not replaced before it works.
    is_imported: bool,
}

/// A step that brings the store closer to the folder.
enum StoreTask {
    /// Import the entry with this key again, and write the votes that it lacks.
    SyncImage(Digest, Option<Reference>),
    DeleteImage(Digest),
    SyncRoots,
}

/// Keeps the folder of a replica and the store equal.
pub(super) struct StoreSync {
    store: ApiStore,
    webhook: Arc<Webhook>,
    /// The TUF repositories that this replica has loaded.
    roots: watch::Receiver<TufArchive>,
    /// Whether the store is known to have `roots`.
    has_stored_roots: bool,
    /// The key with which the entries in `stored` were checked.
    key: Arc<ReplicaKey>,
    stored: HashMap<Digest, StoredImage>,
    /// For each image, the latest change of its file that the store does not need.
    synced_changes: HashMap<Digest, u64>,
    /// The resource version from which the watch continues. `None` if the entries must be listed first.
    version: Option<String>,
}

impl StoreSync {
    pub(super) fn new(store: ApiStore, webhook: Arc<Webhook>, roots: watch::Receiver<TufArchive>) -> Self {
        let key = store.identity.current();
        let (stored, synced_changes) = (HashMap::new(), HashMap::new());
        Self { store, webhook, roots, has_stored_roots: false, key, stored, synced_changes, version: None }
    }

    fn folder(&self) -> &Folder {
        &self.webhook.guard.votes.folder
    }

    /// Imports all entries before the first request, and returns the number of images.
    pub(super) async fn import_at_startup(&mut self) -> Result<usize, Error> {
        let mut result = self.import_all().await;
        for _ in 1..STARTUP_ATTEMPTS {
            if result.is_ok() {
                break;
            }
            sleep(RETRY_INTERVAL).await;
            result = self.import_all().await;
        }
        self.webhook.metrics.kept.store_is_current.set(result.is_ok().into());
        result.map(|_| self.stored.len()).map_err(StoreError::explain)
    }

    /// Watches and writes the store until `end`. Then it writes the remaining votes.
    pub(super) async fn run(mut self, end: impl Future<Output = ()>) {
        let follow = async {
            loop {
                if let Err(error) = self.follow_watch().await {
                    // An old resource version is normal. Other refusals may mean that the objects are gone.
                    let status = error.status();
                    self.version.take_if(|_| status.is_some());
                    if status != Some(410) {
                        self.report(error);
                    }
                    sleep(RETRY_INTERVAL).await;
                }
                sleep(ROUND_INTERVAL).await;
            }
        };
        tokio::select! {
            () = follow => {}
            () = end => {}
        }
        while self.write_round().await.is_ok_and(|tasks| tasks > 0) {}
    }

    fn report(&self, error: StoreError) {
        self.webhook.metrics.kept.store_is_current.set(0);
        self.webhook.guard.votes.report_trouble(error.explain());
    }

    /// Handles the events of one watch, with rounds of writes between them.
    async fn follow_watch(&mut self) -> Result<(), StoreError> {
        let mut watch = self.start_watch().await?;
        let folder = self.webhook.guard.votes.folder.clone();
        let (mut earliest_round, mut next_round) = (Instant::now(), Instant::now());
        // After a change of the certificate, entries by the old authority must be signed again.
        while Arc::ptr_eq(&self.key, &self.store.identity.current()) {
            tokio::select! {
                event = watch.next_event() => {
                    let Some(event) = event? else { break };
                    self.apply_event(event);
                    next_round = earliest_round;
                }
                () = folder.changed.notified() => next_round = earliest_round,
                () = sleep_until(next_round) => {
                    let round = self.write_round().await;
                    earliest_round = Instant::now() + if round.is_ok() { ROUND_INTERVAL } else { RETRY_INTERVAL };
                    next_round = if matches!(round, Ok(0)) { Instant::now() + IDLE_INTERVAL } else { earliest_round };
                    match round {
                        Ok(_) => drop(self.webhook.metrics.kept.store_is_current.set(1)),
                        Err(error) => self.report(error),
                    }
                }
            }
        }
        Ok(())
    }

    async fn start_watch(&mut self) -> Result<Watch, StoreError> {
        let key = self.store.identity.current();
        if !Arc::ptr_eq(&self.key, &key) {
            (self.key, self.version) = (key, None);
            self.stored.clear();
        }
        let version = match self.version.clone() {
            Some(version) => version,
            None => self.import_all().await?,
        };
        limit_time(self.store.client.watch(&self.store.entries, &version)).await
    }

    /// Lists and imports all entries, and returns the resource version of the list.
    async fn import_all(&mut self) -> Result<String, StoreError> {
        let (mut listed, mut next) = (HashSet::new(), None);
        let version = loop {
            let request =
                self.store.client.list_page::<CacheEntry>(&self.store.entries, PAGE_ENTRIES, next.as_deref());
            let page = limit_time(request).await?;
            for entry in page.items {
                listed.extend(parse_image_key(&entry.metadata.name));
                self.apply_change(&entry);
            }
            next = page.next;
            if next.is_none() {
                break page.resource_version;
            }
        };
        self.stored.retain(|key, _| listed.contains(key));
        self.synced_changes.retain(|key, _| listed.contains(key));
        self.has_stored_roots = false;
        self.version = Some(version.clone());
        Ok(version)
    }

    fn apply_event(&mut self, event: WatchEvent<CacheEntry>) {
        let entry = match event {
            WatchEvent::Bookmark(version) => {
                self.version = Some(version);
                return;
            }
            WatchEvent::Changed(entry) => {
                self.apply_change(&entry);
                entry
            }
            WatchEvent::Deleted(entry) => {
                if let Some(key) = parse_image_key(&entry.metadata.name) {
                    self.forget_entry(key);
                }
                entry
            }
        };
        self.has_stored_roots &= entry.metadata.name != TRUSTED_ROOTS;
        self.version = Some(entry.metadata.resource_version);
    }

    fn forget_entry(&mut self, key: Digest) {
        self.stored.remove(&key);
        self.synced_changes.remove(&key);
    }

    /// Imports an entry, unless this version of it is known.
    fn apply_change(&mut self, entry: &CacheEntry) {
        let Some(key) = parse_image_key(&entry.metadata.name) else { return };
        if self.stored.get(&key).is_none_or(|known| known.resource_version != entry.metadata.resource_version)
        {
            // The next round of writes repeats a failed import, and reports its error.
            let _ = self.import_entry(key, entry);
        }
    }

    /// Adds the votes of an entry to the folder. Returns them if a replica wrote the entry.
    fn import_entry(&mut self, key: Digest, entry: &CacheEntry) -> Result<Option<SharedVotes>, Error> {
        let content = entry.decode_content().unwrap_or_default();
        let kept = Kept::parse(&content).ok().filter(|kept| hash_reference(&kept.about.image()) == key);
        let (rules, has_dissent) = (self.webhook.guard.rules(), entry.claims_dissent());
        let (authentic, imported) = block_in_place(|| match kept {
            Some(kept) if entry.is_authentic(&self.key) => {
                let votes = SharedVotes { kept, has_dissent };
                (Some(votes.clone()), import_votes(self.folder(), &rules, votes))
            }
            Some(kept) if has_dissent => (None, import_foreign_dissent(self.folder(), &rules, &kept)),
            _ => (None, Ok(())),
        });
        let weight = if let Some(votes) = &authentic {
            EntryWeight { has_dissent, used: votes.kept.about.answered, bytes: content.len() }
        } else {
            // A foreign dissent whose import failed is verified, and must not be deleted.
            let used = entry.metadata.creation_timestamp.unwrap_or(Timestamp::UNIX_EPOCH);
            EntryWeight { has_dissent: imported.is_err(), used, bytes: content.len().max(entry.data_bytes()) }
        };
        let resource_version = entry.metadata.resource_version.clone();
        self.stored.insert(key, StoredImage { resource_version, weight, is_imported: imported.is_ok() });
        self.synced_changes.remove(&key);
        imported?;
        if let Some(stored) = &authentic
            && let Some((own, change)) = self.read_own_votes(&stored.kept.about.image())?
            && !has_more_than(&own, stored)
        {
            self.synced_changes.insert(key, change);
        }
        Ok(authentic)
    }

    /// The votes on an image in the folder, and the number of a change that they include.
    fn read_own_votes(&self, image: &Reference) -> Result<Option<(SharedVotes, u64)>, Error> {
        let Some(summary) = self.folder().summary(image) else { return Ok(None) };
        let kept = self.folder().peek_votes(image)?;
        Ok(kept.map(|kept| (SharedVotes { kept, has_dissent: summary.has_dissent }, summary.change)))
    }

    /// Runs the most important tasks, and returns their number. One failed entry does not hold up the others.
    async fn write_round(&mut self) -> Result<usize, StoreError> {
        let tasks = self.plan_tasks();
        let mut result = Ok(tasks.len());
        for task in tasks {
            let done = match task {
                StoreTask::SyncImage(key, image) => self.sync_image(key, image.as_ref()).await,
                StoreTask::DeleteImage(key) => self.delete_image(key).await,
                StoreTask::SyncRoots => self.sync_roots().await,
            };
            match done {
                Ok(()) => {}
                Err(error @ (StoreError::Timeout | StoreError::Api(ApiError::Unreachable(_)))) => {
                    return Err(error);
                }
                Err(error) => result = Err(error),
            }
        }
        result
    }

    fn plan_tasks(&mut self) -> Vec<StoreTask> {
        let own: HashMap<_, _> =
            self.folder().list_changes_after(0).into_iter().map(|file| (file.1.key, file)).collect();
        self.synced_changes.retain(|key, _| own.contains_key(key));
        let mut weights: HashMap<_, _> =
            self.stored.iter().map(|(key, stored)| (*key, stored.weight)).collect();
        for (key, (_, file)) in &own {
            let weight =
                EntryWeight { has_dissent: file.has_dissent, used: file.answered, bytes: file.bytes };
            weights.entry(*key).and_modify(|stored| *stored = stored.merged_with(weight)).or_insert(weight);
        }
        let retained = select_retained(&weights, self.limits());

        let is_imported = |key: &Digest| self.stored.get(key).is_none_or(|stored| stored.is_imported);
        let is_synced = |key: &Digest| {
            own.get(key).is_none_or(|(_, file)| self.synced_changes.get(key) == Some(&file.change))
        };
        let syncs = retained.iter().filter(|key| !is_imported(key) || !is_synced(key));
        let syncs = syncs.map(|key| StoreTask::SyncImage(*key, own.get(key).map(|(image, _)| image.clone())));
        let is_retained: HashSet<&Digest> = retained.iter().collect();
        let deletions = self
            .stored
            .keys()
            .filter(|key| !is_retained.contains(key))
            .map(|key| StoreTask::DeleteImage(*key));
        let roots_are_due = !self.has_stored_roots || self.roots.has_changed().unwrap_or(false);
        let roots = roots_are_due.then_some(StoreTask::SyncRoots);
        syncs.take(WRITES_PER_ROUND).chain(deletions.take(WRITES_PER_ROUND)).chain(roots).collect()
    }

    fn limits(&self) -> StoreLimits {
        let stale = self.webhook.guard.rules().cluster.as_ref().map(Cluster::stale);
        let unused = DROP_UNUSED_AFTER.max(stale.unwrap_or_default());
        let used_since = clock::now().checked_sub(unused).unwrap_or(Timestamp::MIN);
        StoreLimits { images: MAX_IMAGES, bytes: vote_store::MAX_BYTES, used_since }
    }

    /// Imports the current entry of an image, and replaces it if the folder has more.
    async fn sync_image(&mut self, key: Digest, image: Option<&Reference>) -> Result<(), StoreError> {
        let current = self.store.get(&name_image_entry(key)).await?;
        self.forget_entry(key);
        let stored = current.as_ref().map(|entry| self.import_entry(key, entry)).transpose()?.flatten();
        let Some(image) = image else { return Ok(()) };
        let Some((own, change)) = self.read_own_votes(image)? else {
            self.synced_changes.extend(self.folder().summary(image).map(|file| (key, file.change)));
            return Ok(());
        };
        let outgoing = block_in_place(|| self.encode_votes(key, own))?;
        if let Some((entry, _)) =
            outgoing.filter(|(_, own)| stored.is_none_or(|stored| has_more_than(own, &stored)))
        {
            // After a conflict, the next round imports the votes of the other replica first.
            let Some(written) = self.store.write(entry, current.as_ref()).await? else { return Ok(()) };
            self.import_entry(key, &written)?;
        }
        self.synced_changes.insert(key, change);
        Ok(())
    }

    /// The entry for an image, and the votes in it.
    ///
    /// If the votes are too large for one object, only a dissent is shared, in an entry that cannot approve the image.
    fn encode_votes(
        &self,
        key: Digest,
        mut votes: SharedVotes,
    ) -> Result<Option<(CacheEntry, SharedVotes)>, Error> {
        let image = votes.kept.about.image();
        let too_large =
            || Error::undecided(format!("the votes on `{image}` are too large for the Kubernetes API"));
        let encode = |votes: &SharedVotes| {
            let content = votes.kept.to_bytes().map_err(|error| too_large().because(error))?;
            CacheEntry::new(&name_image_entry(key), image.to_string(), &content, votes.has_dissent, &self.key)
        };
        let mut entry = encode(&votes)?;
        if entry.data_bytes() > MAX_DATA_BYTES && votes.has_dissent {
            votes.kept = reduce_votes(&self.webhook.guard.rules(), &votes.kept, MAX_DATA_BYTES / 2);
            entry = encode(&votes)?;
        }
        if entry.data_bytes() > MAX_DATA_BYTES {
            self.webhook.guard.votes.report_trouble(too_large());
            return Ok(None);
        }
        Ok(Some((entry, votes)))
    }

    /// Deletes an entry, unless it has changed since this replica saw it.
    async fn delete_image(&mut self, key: Digest) -> Result<(), StoreError> {
        let Some(stored) = self.stored.get(&key) else { return Ok(()) };
        let name = name_image_entry(key);
        match limit_time(self.store.client.delete(&self.store.entries, &name, &stored.resource_version)).await
        {
            Err(error) if !matches!(error.status(), Some(404 | 409)) => return Err(error),
            // If the entry has changed, the watch returns it again.
            _ => self.forget_entry(key),
        }
        Ok(())
    }

    /// Adds the TUF repositories of this replica to the store.
    async fn sync_roots(&mut self) -> Result<(), StoreError> {
        self.has_stored_roots = false;
        let own = self.roots.borrow_and_update().clone();
        let current = if own.is_empty() { None } else { self.store.get(TRUSTED_ROOTS).await? };
        let stored = self.store.decode_roots(current.as_ref());
        let merged = stored.merged_with(&own);
        self.has_stored_roots = merged == stored || {
            // Serializing strings and numbers cannot fail.
            let content = serde_json::to_vec(&merged).unwrap_or_default();
            let entry =
                CacheEntry::new(TRUSTED_ROOTS, "trusted roots".to_owned(), &content, false, &self.key)?;
            self.store.write(entry, current.as_ref()).await?.is_some()
        };
        Ok(())
    }
}

/// Whether the store would gain anything if `own` replaced `stored`.
fn has_more_than(own: &SharedVotes, stored: &SharedVotes) -> bool {
    has_news(&own.kept, &stored.kept) || (own.has_dissent && !stored.has_dissent)
}
