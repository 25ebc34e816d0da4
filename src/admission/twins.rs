//! `--twins`: replicas copy kept votes directly from each other, at startup and every few seconds.
//!
//! A replica requests the files that have changed since its last request. The response is a [`ChangesHeader`] on
//! one line, followed by the files.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_cluster::kept::KeptVotes;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;
use tokio::time::Instant;

use super::KEPT_VOTES_PATH;
use super::admit::{AdmissionGuard, MAX_SHARED_PAGE_BYTES};
use super::replicas::{ReplicaClient, ReplicaError, resolve_replica_addresses};
use super::server::ServerIdentity;
use super::vote_import::SharedVotes;
use super::vote_store::VoteFolder;

/// The path of the changed files: `?reader=RUN&run=RUN&after=CHANGE`.
pub(super) const CHANGES_PATH: &str = "/heard/changes";
/// Shorter than the time for which a replica accepts requests after SIGTERM.
const COPY_INTERVAL: Duration = Duration::from_secs(2);
/// The time limit of one round. The next round copies the rest.
const COPY_TIMEOUT: Duration = Duration::from_secs(10);
/// A response ends after the file that reaches this size.
const PAGE_BYTES: usize = 4 << 20;

/// A position in the changes of a replica's folder.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct ChangeCursor {
    /// Identifies the process, because each process numbers its changes from 1.
    run: u64,
    change: u64,
}

/// The first line of a response.
#[derive(Serialize, Deserialize)]
struct ChangesHeader {
    /// The last change in the response.
    cursor: ChangeCursor,
    /// The digests of the images that have a dissent.
    dissents: BTreeSet<Digest>,
}

/// The response to a request for [`CHANGES_PATH`]. `instance_id` identifies this process. A file that cannot be read is
/// offered again in the next response.
pub(super) fn encode_vote_changes(folder: &VoteFolder, instance_id: u64, query: &str) -> Vec<u8> {
    let query_number =
        |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.parse::<u64>().ok());
    let is_same_run = query_number("run=") == Some(instance_id);
    let change = if is_same_run { query_number("after=").unwrap_or(0) } else { 0 };
    let mut header =
        ChangesHeader { cursor: ChangeCursor { run: instance_id, change }, dissents: BTreeSet::new() };

    // The DNS name of the replicas also has the address of the reader.
    let is_own_request = query_number("reader=") == Some(instance_id);
    let changes = if is_own_request { Vec::new() } else { folder.list_changes_after(change) };

    let mut page_bytes = Vec::new();
    for (image, summary) in changes {
        header.cursor.change = summary.last_change;
        let read = folder.peek_votes(&image).inspect_err(|_| folder.mark_as_changed(&image));
        let Ok(Some(kept)) = read else { continue };

        if summary.has_dissent {
            header.dissents.insert(kept.about.digest);
        }
        page_bytes.extend(kept.to_bytes().unwrap_or_default());
        if page_bytes.len() >= PAGE_BYTES {
            break;
        }
    }

    // Serializing numbers and digests cannot fail.
    [serde_json::to_vec(&header).unwrap_or_default(), b"\n".to_vec(), page_bytes].concat()
}

/// Copies the votes of the other replicas.
pub(super) struct ReplicaSync {
    /// The DNS name and port of the replicas.
    service_address: String,
    guard: Arc<AdmissionGuard>,
    identity: Arc<ServerIdentity>,
    client: ReplicaClient,
    /// Identifies this process.
    instance_id: u64,
    /// The replicas of the last round. A terminating Pod leaves the DNS name, but stays here while it answers.
    replicas: BTreeMap<SocketAddr, ReplicaProgress>,
}

/// The progress of the copy from one replica.
#[derive(Clone, Copy, Default)]
struct ReplicaProgress {
    cursor: ChangeCursor,
    /// For a replica of an older version: whether all of its pages were copied once.
    has_all_pages: bool,
    /// Whether the replica answered in the last round.
    has_answered: bool,
    /// The number of images that the last round copied.
    copied_images: usize,
}

impl ReplicaSync {
    pub(super) fn new(
        service_address: &str,
        guard: Arc<AdmissionGuard>,
        identity: Arc<ServerIdentity>,
        instance_id: u64,
    ) -> Result<Self, Error> {
        let client = ReplicaClient::new(identity.current_key())?;
        Ok(Self {
            service_address: service_address.to_owned(),
            guard,
            identity,
            client,
            instance_id,
            replicas: BTreeMap::new(),
        })
    }

    /// The addresses of the replicas that are ready.
    pub(super) async fn resolve_addresses(&self) -> BTreeSet<SocketAddr> {
        resolve_replica_addresses(&self.service_address, Instant::now() + COPY_INTERVAL).await
    }

    /// Copies new votes until the future is dropped.
    pub(super) async fn copy_votes_forever(mut self) {
        loop {
            tokio::time::sleep(COPY_INTERVAL).await;
            if let Err(error) = self.copy_votes().await {
                self.guard.votes.report_storage_error(error);
            }
        }
    }

    /// Copies the new votes of all replicas once, and returns the number of images.
    pub(super) async fn copy_votes(&mut self) -> Result<usize, Error> {
        let key = self.identity.current_key();
        if !Arc::ptr_eq(&key, &self.client.replica_key) {
            self.client = ReplicaClient::new(key)?;
        }

        let listed = self.resolve_addresses().await;
        let mut replicas = std::mem::take(&mut self.replicas);
        replicas.retain(|address, twin| twin.has_answered || listed.contains(address));
        for address in listed {
            replicas.entry(address).or_default();
        }

        let deadline = Instant::now() + COPY_TIMEOUT;
        join_all(replicas.iter_mut().map(|(address, twin)| self.copy_from_replica(*address, twin, deadline)))
            .await;

        self.replicas = replicas;
        Ok(self.replicas.values().map(|twin| twin.copied_images).sum())
    }

    async fn copy_from_replica(
        &self,
        address: SocketAddr,
        progress: &mut ReplicaProgress,
        deadline: Instant,
    ) {
        progress.copied_images = 0;
        let result = match self.copy_changes(address, progress, deadline).await {
            Err(ReplicaError::UnknownPath) => self.copy_pages(address, progress, deadline).await,
            result => result,
        };
        progress.has_answered = result.is_ok() || progress.copied_images > 0;
    }

    async fn copy_changes(
        &self,
        address: SocketAddr,
        progress: &mut ReplicaProgress,
        deadline: Instant,
    ) -> Result<(), ReplicaError> {
        loop {
            let ChangeCursor { run, change } = progress.cursor;
            let path = format!("{CHANGES_PATH}?reader={}&run={run}&after={change}", self.instance_id);
            let mut header = self.client.fetch_path(address, &path, MAX_SHARED_PAGE_BYTES, deadline).await?;

            let end = header.iter().position(|byte| *byte == b'\n').ok_or(ReplicaError::NoAnswer)?;
            let files = header.split_off(end + 1);
            let ChangesHeader { cursor, dissents } =
                serde_json::from_slice(&header).map_err(|_| ReplicaError::NoAnswer)?;

            let is_last = files.len() < PAGE_BYTES;
            progress.copied_images += self.import_files(files, dissents).await;
            progress.cursor = cursor;
            if is_last {
                return Ok(());
            }
        }
    }

    /// Copies from a replica of an older version: all pages once, and then the page with the most recent images.
    async fn copy_pages(
        &self,
        address: SocketAddr,
        progress: &mut ReplicaProgress,
        deadline: Instant,
    ) -> Result<(), ReplicaError> {
        let mut previous = Digest::of(b"");
        let max_pages = if progress.has_all_pages { 1 } else { usize::MAX };
        for page in 0..max_pages {
            let path = format!("{KEPT_VOTES_PATH}?page={page}");
            // A file may have grown since its page was planned.
            let files = self.client.fetch_path(address, &path, 2 * MAX_SHARED_PAGE_BYTES, deadline).await?;

            // The oldest version returns its only page again and again.
            let digest = Digest::of(&files);
            if files.is_empty() || digest == previous {
                break;
            }

            previous = digest;
            progress.copied_images += self.import_files(files, BTreeSet::new()).await;
        }

        progress.has_all_pages = true;
        Ok(())
    }

    async fn import_files(&self, files: Vec<u8>, dissents: BTreeSet<Digest>) -> usize {
        let guard = self.guard.clone();
        let import = move || {
            let share =
                |kept: KeptVotes| SharedVotes { has_dissent: dissents.contains(&kept.about.digest), kept };
            guard.import_shared_votes(KeptVotes::parse_concatenated(&files).map(share))
        };
        spawn_blocking(import).await.unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use quorate_cluster::kept::KeptVotesHeader;
    use quorate_types::oci::media_type::INDEX;
    use quorate_types::oci::pack::ImageParts;

    use super::*;

    #[test]
    fn a_file_that_could_not_be_read_is_offered_again() {
        let temporary = tempfile::tempdir().unwrap();
        let folder = VoteFolder::open(temporary.path()).unwrap();
        let parts = ImageParts::from_root(INDEX, b"index".to_vec());
        let about = KeptVotesHeader {
            repository: "ghcr.io/acme/app".parse().unwrap(),
            digest: parts.digest(),
            answered: jiff::Timestamp::UNIX_EPOCH,
            tags: [].into(),
        };
        folder.put(KeptVotes { about, parts }, &BTreeSet::new()).unwrap();
        let mut cursor = 0;
        let mut count_next_files = || {
            let response = encode_vote_changes(&folder, 1, &format!("reader=2&run=1&after={cursor}"));
            let (header, files) =
                response.split_at(response.iter().position(|byte| *byte == b'\n').unwrap() + 1);
            cursor = serde_json::from_slice::<ChangesHeader>(header).unwrap().cursor.change;
            KeptVotes::parse_concatenated(files).count()
        };

        let mut paths = fs::read_dir(temporary.path()).unwrap().map(|entry| entry.unwrap().path());
        let file = paths.find(|path| fs::metadata(path).unwrap().len() > 0).unwrap();
        let content = fs::read(&file).unwrap();
        fs::remove_file(&file).unwrap();
        fs::create_dir(&file).unwrap();
        assert_eq!(count_next_files(), 0);

        fs::remove_dir(&file).unwrap();
        fs::write(&file, content).unwrap();
        assert_eq!([count_next_files(), count_next_files()], [1, 0]);
    }
}
