//! The task that keeps the folder of a replica and the store equal.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use quorate_clients::kubernetes::{KubernetesError, WatchEvent, WatchStream};
use quorate_cluster::ClusterSettings;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until};

use super::ENTRIES_PER_PAGE;
use super::client::{ApiStoreError, KubernetesVoteStore, with_request_timeout};
use super::entry::{
    MAX_DATA_BYTES, TRUSTED_ROOTS_ENTRY, VoteStoreObject, image_entry_name, parse_image_key, tag_label,
};
use super::import::{EntryImport, import_entry_into};
use crate::AdmissionWebhook;
use crate::admit::AdmissionGuard;
use crate::retention::{RankedEntries, RetentionFacts, RetentionLimits};
use crate::server::ReplicaKey;
use crate::tuf_archive::TufCacheArchive;
use crate::vote_folder::{self, VoteFolder, has_newer_content};
use crate::vote_import::{SharedVotes, reduce_votes_to_size};

/// The most images in the store. Their size has the same limit as the folder of a replica.
const MAX_IMAGES: usize = 10_000;
/// An image without a dissent is dropped if it is not used for this long, or for `stale` if that is longer.
const DROP_UNUSED_AFTER: SignedDuration = SignedDuration::from_hours(30 * 24);
/// The most writes in one round. Events of the watch are handled between rounds.
const WRITES_PER_ROUND: usize = 20;
/// The shortest pause between two rounds of writes.
const ROUND_INTERVAL: Duration = Duration::from_millis(200);
/// The longest pause between two rounds of writes. Expired entries and a new certificate are noticed after this.
const IDLE_INTERVAL: Duration = Duration::from_secs(10);
/// The pause after a failed request.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// How often the first list is tried before the webhook decides without it. A new account gets its rights late.
const STARTUP_ATTEMPTS: usize = 3;

/// An image's entry, as this replica last saw it.
struct StoredImageEntry {
    resource_version: String,
    retention: RetentionFacts,
    /// If the import has failed, it is tried again, and the entry is not replaced before it works.
    is_imported: bool,
}

/// A step that brings the store closer to the folder.
enum VoteStoreTask {
    /// Import the entry with this key again, and write the votes that it lacks.
    SyncImage(Digest),
    DeleteImage(Digest),
    SyncRoots,
}

/// Keeps the folder of a replica and the store equal.
pub(crate) struct VoteStoreSync {
    store: Arc<KubernetesVoteStore>,
    webhook: Arc<AdmissionWebhook>,
    /// The TUF repositories that this replica has loaded.
    roots: watch::Receiver<TufCacheArchive>,
    /// Whether the store is known to have `roots`.
    has_stored_roots: bool,
    /// The key with which the entries in `stored_images` were checked.
    replica_key: Arc<ReplicaKey>,
    stored_images: HashMap<Digest, StoredImageEntry>,
    /// For each image, the latest change of its file that the store does not need.
    synced_changes: HashMap<Digest, u64>,
    /// The resource version from which the watch continues. `None` if the entries must be listed first.
    watch_version: Option<String>,
}

impl VoteStoreSync {
    pub(crate) fn new(
        store: Arc<KubernetesVoteStore>,
        webhook: Arc<AdmissionWebhook>,
        roots: watch::Receiver<TufCacheArchive>,
    ) -> Self {
        let replica_key = store.identity.current_key();
        Self {
            store,
            webhook,
            roots,
            has_stored_roots: false,
            replica_key,
            stored_images: HashMap::new(),
            synced_changes: HashMap::new(),
            watch_version: None,
        }
    }

    fn folder(&self) -> &VoteFolder {
        &self.webhook.guard.votes.folder
    }

    /// Imports all entries, and returns the number of images.
    pub(crate) async fn import_at_startup(&mut self) -> Result<usize, Error> {
        let mut result = self.import_all_entries().await;
        for _ in 1..STARTUP_ATTEMPTS {
            if result.is_ok() {
                break;
            }
            sleep(RETRY_INTERVAL).await;
            result = self.import_all_entries().await;
        }

        self.webhook.metrics.kept_votes.store_is_current.set(result.is_ok().into());
        result.map(|_| self.stored_images.len()).map_err(ApiStoreError::into_log_error)
    }

    /// Watches and writes the store until `shutdown`. Then it writes the remaining votes.
    pub(crate) async fn run(mut self, shutdown: impl Future<Output = ()>) {
        let follow = async {
            loop {
                if let Err(error) = self.follow_watch().await {
                    // An old resource version is normal. Other refusals may mean that the objects are gone.
                    let status = error.status();
                    if status.is_some() {
                        self.watch_version = None;
                    }
                    if status != Some(410) {
                        self.report_error(error);
                    }
                    sleep(RETRY_INTERVAL).await;
                }
                sleep(ROUND_INTERVAL).await;
            }
        };

        tokio::select! {
            () = follow => {}
            () = shutdown => {}
        }

        while self.run_write_round().await.is_ok_and(|tasks| tasks > 0) {}
    }

    fn report_error(&self, error: ApiStoreError) {
        self.webhook.metrics.kept_votes.store_is_current.set(0);
        self.webhook.guard.votes.report_storage_error(error.into_log_error());
    }

    /// Handles the events of one watch, with rounds of writes between them.
    async fn follow_watch(&mut self) -> Result<(), ApiStoreError> {
        let mut watch = self.start_watch().await?;
        let folder = self.webhook.guard.votes.folder.clone();
        let mut earliest_round = Instant::now();
        let mut next_round = Instant::now();

        // After a change of the certificate, entries by the old authority must be signed again.
        while Arc::ptr_eq(&self.replica_key, &self.store.identity.current_key()) {
            tokio::select! {
                event = watch.next_event() => {
                    let Some(event) = event? else { break };
                    self.apply_event(event).await;
                    next_round = earliest_round;
                }
                () = folder.changed.notified() => next_round = earliest_round,
                () = sleep_until(next_round) => {
                    let round = self.run_write_round().await;
                    earliest_round = Instant::now() + if round.is_ok() { ROUND_INTERVAL } else { RETRY_INTERVAL };
                    next_round = if matches!(round, Ok(0)) { Instant::now() + IDLE_INTERVAL } else { earliest_round };
                    match round {
                        Ok(_) => drop(self.webhook.metrics.kept_votes.store_is_current.set(1)),
                        Err(error) => self.report_error(error),
                    }
                }
            }
        }

        Ok(())
    }

    async fn start_watch(&mut self) -> Result<WatchStream, ApiStoreError> {
        let key = self.store.identity.current_key();
        if !Arc::ptr_eq(&self.replica_key, &key) {
            self.replica_key = key;
            self.watch_version = None;
            self.stored_images.clear();
        }

        let version = match self.watch_version.clone() {
            Some(version) => version,
            None => self.import_all_entries().await?,
        };
        with_request_timeout(self.store.client.watch(&self.store.entries, &version)).await
    }

    /// Lists and imports all entries, and returns the resource version of the list.
    async fn import_all_entries(&mut self) -> Result<String, ApiStoreError> {
        let mut listed = HashSet::new();
        let mut continue_token = None;
        let version = loop {
            let request = self.store.client.list_page::<VoteStoreObject>(
                &self.store.entries,
                ENTRIES_PER_PAGE,
                continue_token.as_deref(),
            );
            let page = with_request_timeout(request).await?;

            for entry in page.items {
                listed.extend(parse_image_key(&entry.metadata.name));
                self.apply_change(&entry).await;
            }

            continue_token = page.continue_token;
            if continue_token.is_none() {
                break page.resource_version;
            }
        };

        self.stored_images.retain(|key, _| listed.contains(key));
        self.synced_changes.retain(|key, _| listed.contains(key));
        self.has_stored_roots = false;
        self.watch_version = Some(version.clone());
        Ok(version)
    }

    async fn apply_event(&mut self, event: WatchEvent<VoteStoreObject>) {
        let entry = match event {
            WatchEvent::Bookmark(version) => {
                self.watch_version = Some(version);
                return;
            }
            WatchEvent::Changed(entry) => {
                self.apply_change(&entry).await;
                entry
            }
            WatchEvent::Deleted(entry) => {
                if let Some(key) = parse_image_key(&entry.metadata.name) {
                    self.forget_entry(key);
                }
                entry
            }
        };

        if entry.metadata.name == TRUSTED_ROOTS_ENTRY {
            self.has_stored_roots = false;
        }
        self.watch_version = Some(entry.metadata.resource_version);
    }

    fn forget_entry(&mut self, key: Digest) {
        self.stored_images.remove(&key);
        self.synced_changes.remove(&key);
    }

    /// Imports an entry, unless this version of it is known.
    async fn apply_change(&mut self, entry: &VoteStoreObject) {
        let Some(key) = parse_image_key(&entry.metadata.name) else { return };

        let known = self.stored_images.get(&key);
        if known.is_none_or(|known| known.resource_version != entry.metadata.resource_version) {
            // The next round of writes repeats a failed import, and reports its error.
            let _ = self.import_entry(key, entry).await;
        }
    }

    /// Adds the votes of an entry to the folder. Returns them if a replica wrote the entry.
    async fn import_entry(
        &mut self,
        key: Digest,
        entry: &VoteStoreObject,
    ) -> Result<Option<SharedVotes>, Error> {
        let copy = entry.clone();
        let import = self.run_blocking(move |guard, replica_key| {
            let rules = guard.cluster_rules();
            import_entry_into(
                guard.vote_folder(),
                |repository| rules.rules_for(repository),
                &copy,
                replica_key,
            )
        });
        let EntryImport { authentic, content_bytes, result: imported } =
            import.await.unwrap_or_else(EntryImport::from_error);

        let retention = if let Some(votes) = &authentic {
            RetentionFacts {
                has_dissent: votes.has_dissent,
                last_used: votes.kept.header.answered,
                bytes: content_bytes,
                is_foreign: false,
            }
        } else {
            // A foreign dissent whose import failed is verified, and must not be deleted.
            let last_used = entry.metadata.creation_timestamp.unwrap_or(Timestamp::UNIX_EPOCH);
            RetentionFacts {
                has_dissent: imported.is_err(),
                last_used,
                bytes: content_bytes.max(entry.data_bytes()),
                is_foreign: imported.is_ok(),
            }
        };

        let resource_version = entry.metadata.resource_version.clone();
        self.stored_images
            .insert(key, StoredImageEntry { resource_version, retention, is_imported: imported.is_ok() });
        self.synced_changes.remove(&key);
        imported?;

        if let Some(stored) = &authentic
            && let Some((own, change)) = self.read_own_votes(key)?
            && !has_more_than_stored(&own, stored)
        {
            self.synced_changes.insert(key, change);
        }

        Ok(authentic)
    }

    /// The votes on an image in the folder, and the number of a change that they include.
    fn read_own_votes(&self, key: Digest) -> Result<Option<(SharedVotes, u64)>, Error> {
        let Some(summary) = self.folder().file_summary_by_key(key) else { return Ok(None) };
        let kept = self.folder().read_votes_by_key(key)?;
        Ok(kept.map(|kept| (SharedVotes { kept, has_dissent: summary.has_dissent }, summary.last_change)))
    }

    /// Runs the most important tasks, and returns their number. One failed entry does not hold up the others.
    async fn run_write_round(&mut self) -> Result<usize, ApiStoreError> {
        let tasks = self.plan_tasks();

        let mut result = Ok(tasks.len());
        for task in tasks {
            let done = match task {
                VoteStoreTask::SyncImage(key) => self.sync_image(key).await,
                VoteStoreTask::DeleteImage(key) => self.delete_image(key).await,
                VoteStoreTask::SyncRoots => self.sync_roots().await,
            };
            match done {
                Ok(()) => {}
                Err(
                    error @ (ApiStoreError::Timeout | ApiStoreError::Api(KubernetesError::Unreachable(_))),
                ) => {
                    return Err(error);
                }
                Err(error) => result = Err(error),
            }
        }

        result
    }

    /// Ranks the images of the folder and the store together. This runs in each round, so it copies as little as possible.
    fn rank_entries(&self) -> RankedEntries {
        let mut entries = self.folder().list_retention_facts();
        entries.sort_unstable_by_key(|(key, _)| *key);

        let mut only_stored = Vec::new();
        for (key, stored) in &self.stored_images {
            let position = entries.binary_search_by_key(key, |(key, _)| *key).ok();
            match position.and_then(|position| entries.get_mut(position)) {
                Some((_, own)) => *own = own.merged_with(stored.retention),
                None => only_stored.push((*key, stored.retention)),
            }
        }
        entries.append(&mut only_stored);

        RankedEntries::new(entries, self.retention_limits())
    }

    fn plan_tasks(&mut self) -> Vec<VoteStoreTask> {
        let folder = &self.webhook.guard.votes.folder;
        self.synced_changes.retain(|key, _| folder.file_summary_by_key(*key).is_some());
        let ranked = self.rank_entries();

        let is_imported = |key: &Digest| self.stored_images.get(key).is_none_or(|stored| stored.is_imported);
        let is_synced = |key: &Digest| {
            let file = folder.file_summary_by_key(*key);
            file.is_none_or(|file| self.synced_changes.get(key) == Some(&file.last_change))
        };
        let syncs = ranked.retained_keys().filter(|key| !is_imported(key) || !is_synced(key));
        let syncs = syncs.map(VoteStoreTask::SyncImage);

        let deletions = ranked.dropped_keys().filter(|key| self.stored_images.contains_key(key));
        let deletions = deletions.map(VoteStoreTask::DeleteImage);

        let mut tasks: Vec<_> =
            syncs.take(WRITES_PER_ROUND).chain(deletions.take(WRITES_PER_ROUND)).collect();
        if !self.has_stored_roots || self.roots.has_changed().unwrap_or(false) {
            tasks.push(VoteStoreTask::SyncRoots);
        }
        tasks
    }

    fn retention_limits(&self) -> RetentionLimits {
        let stale = self.webhook.guard.rules().cluster.as_ref().map(ClusterSettings::stale_period);
        let unused = DROP_UNUSED_AFTER.max(stale.unwrap_or_default());
        let used_since = clock::now().checked_sub(unused).unwrap_or(Timestamp::MIN);
        RetentionLimits { max_images: MAX_IMAGES, max_bytes: vote_folder::MAX_FOLDER_BYTES, used_since }
    }

    /// Imports the current entry of an image, and replaces it if the folder has more.
    async fn sync_image(&mut self, key: Digest) -> Result<(), ApiStoreError> {
        let current = self.store.fetch_entry(&image_entry_name(key)).await?;
        self.forget_entry(key);
        let stored = match &current {
            Some(entry) => self.import_entry(key, entry).await?,
            None => None,
        };

        let Some((own, change)) = self.read_own_votes(key)? else {
            if let Some(file) = self.folder().file_summary_by_key(key) {
                self.synced_changes.insert(key, file.last_change);
            }
            return Ok(());
        };

        let outgoing =
            self.run_blocking(move |guard, replica_key| encode_votes(guard, replica_key, key, own)).await??;
        if let Some((entry, own)) = outgoing
            && stored.is_none_or(|stored| has_more_than_stored(&own, &stored))
        {
            // After a conflict, the next round imports the votes of the other replica first.
            let Some(written) = self.store.write_entry(entry, current.as_ref()).await? else { return Ok(()) };
            self.import_entry(key, &written).await?;
        }

        self.synced_changes.insert(key, change);
        Ok(())
    }

    /// Runs work that blocks its thread.
    ///
    /// `block_in_place` would move the workers of the runtime to ever new threads, and glibc keeps a heap for each thread.
    async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&AdmissionGuard, &ReplicaKey) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let guard = self.webhook.guard.clone();
        let replica_key = self.replica_key.clone();
        let result = spawn_blocking(move || work(&guard, &replica_key)).await;
        result.map_err(|error| Error::undecided("the work on an entry was interrupted").caused_by(error))
    }

    /// Deletes an entry, unless it has changed since this replica saw it.
    async fn delete_image(&mut self, key: Digest) -> Result<(), ApiStoreError> {
        let Some(stored) = self.stored_images.get(&key) else { return Ok(()) };
        let name = image_entry_name(key);

        let request = self.store.client.delete(&self.store.entries, &name, &stored.resource_version);
        match with_request_timeout(request).await {
            Err(error) if !matches!(error.status(), Some(404 | 409)) => return Err(error),
            // If the entry has changed, the watch returns it again.
            _ => self.forget_entry(key),
        }
        Ok(())
    }

    /// Adds the TUF repositories of this replica to the store.
    async fn sync_roots(&mut self) -> Result<(), ApiStoreError> {
        self.has_stored_roots = false;
        let own = self.roots.borrow_and_update().clone();

        let current = if own.is_empty() { None } else { self.store.fetch_entry(TRUSTED_ROOTS_ENTRY).await? };
        let stored = self.store.decode_roots(current.as_ref());
        let merged = stored.merged_with(&own);

        if merged == stored {
            self.has_stored_roots = true;
            return Ok(());
        }

        // Serializing strings and numbers cannot fail.
        let content = serde_json::to_vec(&merged).unwrap_or_default();
        let entry = VoteStoreObject::new(
            TRUSTED_ROOTS_ENTRY,
            "trusted roots".to_owned(),
            &content,
            false,
            &self.replica_key,
        )?;
        self.has_stored_roots = self.store.write_entry(entry, current.as_ref()).await?.is_some();
        Ok(())
    }
}

/// The entry for an image, and the votes in it.
///
/// If the votes are too large for one object, only a dissent is shared, in an entry that cannot approve the image.
fn encode_votes(
    guard: &AdmissionGuard,
    replica_key: &ReplicaKey,
    key: Digest,
    mut votes: SharedVotes,
) -> Result<Option<(VoteStoreObject, SharedVotes)>, Error> {
    let image = votes.kept.header.image();
    let too_large =
        || Error::undecided(format!("the votes on `{image}` are too large for the Kubernetes API"));
    let encode = |votes: &SharedVotes| {
        let content = votes.kept.to_bytes().map_err(|error| too_large().caused_by(error))?;
        VoteStoreObject::new(
            &image_entry_name(key),
            image.to_string(),
            &content,
            votes.has_dissent,
            replica_key,
        )
    };

    let mut entry = encode(&votes)?;
    if entry.data_bytes() > MAX_DATA_BYTES && votes.has_dissent {
        let rules = &guard.generation_for(&image.repository).rules;
        rules.check_can_verify(&image.repository)?;
        votes.kept = reduce_votes_to_size(rules, &votes.kept, MAX_DATA_BYTES / 2);
        entry = encode(&votes)?;
    }

    if entry.data_bytes() > MAX_DATA_BYTES {
        guard.votes.report_storage_error(too_large());
        return Ok(None);
    }

    let tags = votes.kept.header.tags.keys().map(|tag| image.repository.at_tag(tag.clone()));
    entry.metadata.labels = tags.map(|tag| (tag_label(&tag), String::new())).collect();
    Ok(Some((entry, votes)))
}

/// Whether the store would gain anything if `own` replaced `stored`.
fn has_more_than_stored(own: &SharedVotes, stored: &SharedVotes) -> bool {
    has_newer_content(&own.kept, &stored.kept) || (own.has_dissent && !stored.has_dissent)
}
