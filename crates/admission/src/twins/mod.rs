//! `--twins`: replicas copy kept votes directly from each other, at startup and every few seconds. The cache
//! does not depend on this module, and a cluster with `--vote-store` does not need it.
//!
//! A replica requests the files that have changed since its last request. The response is a `ChangesHeader` on
//! one line, followed by the files.

pub(crate) mod client;
pub(crate) mod responses;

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

use self::client::{NoAnswer, ReplicaClient, resolve_replica_addresses};
use super::admit::AdmissionGuard;
use super::server::ServerIdentity;
use super::vote_import::{SharedVotes, import_replica_votes};

/// The size limit of a page of cached votes for another replica, in bytes.
const MAX_SHARED_PAGE_BYTES: usize = 32 << 20;
/// The path of the changed files: `?reader=RUN&run=RUN&after=CHANGE`.
const CHANGES_PATH: &str = "/heard/changes";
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
        let result = self.copy_changes(address, progress, deadline).await;
        progress.has_answered = result.is_ok() || progress.copied_images > 0;
    }

    async fn copy_changes(
        &self,
        address: SocketAddr,
        progress: &mut ReplicaProgress,
        deadline: Instant,
    ) -> Result<(), NoAnswer> {
        loop {
            let ChangeCursor { run, change } = progress.cursor;
            let path = format!("{CHANGES_PATH}?reader={}&run={run}&after={change}", self.instance_id);
            let mut header = self.client.fetch_path(address, &path, MAX_SHARED_PAGE_BYTES, deadline).await?;

            let end = header.iter().position(|byte| *byte == b'\n').ok_or(NoAnswer)?;
            let files = header.split_off(end + 1);
            let ChangesHeader { cursor, dissents } = serde_json::from_slice(&header).map_err(|_| NoAnswer)?;

            let is_last = files.len() < PAGE_BYTES;
            progress.copied_images += self.import_files(files, dissents).await;
            progress.cursor = cursor;
            if is_last {
                return Ok(());
            }
        }
    }

    async fn import_files(&self, files: Vec<u8>, dissents: BTreeSet<Digest>) -> usize {
        let guard = self.guard.clone();
        let import = move || {
            let share =
                |kept: KeptVotes| SharedVotes { has_dissent: dissents.contains(&kept.header.digest), kept };
            import_shared_votes(&guard, KeptVotes::parse_concatenated(&files).map(share))
        };
        spawn_blocking(import).await.unwrap_or_default()
    }
}

/// Keeps the votes of another replica, and returns the number of images for which that worked.
pub(crate) fn import_shared_votes(
    guard: &AdmissionGuard,
    images: impl Iterator<Item = SharedVotes>,
) -> usize {
    let rules = guard.cluster_rules();

    let mut imported = 0;
    for votes in images {
        match import_replica_votes(guard.vote_folder(), rules.rules_for(&votes.kept.header.repository), votes)
        {
            Ok(()) => imported += 1,
            Err(error) => guard.votes.report_storage_error(error),
        }
    }
    imported
}
