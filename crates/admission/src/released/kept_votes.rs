//! The released functions for the answers and kept votes of a cluster.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_cluster::kept::KeptVotes;
use quorate_cluster::{AdmissionDecision, ImagePull};
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use tokio::time::Instant;

use crate::admit::{AdmissionGuard, ImageDecision};
use crate::server::ServerIdentity;
use crate::twins::client::{ReplicaClient, resolve_replica_addresses};
use crate::twins::responses::read_page;
use crate::twins::{MAX_SHARED_PAGE_BYTES, import_shared_votes};
use crate::vote_import::SharedVotes;
use crate::vote_store::{NewVotes, VoteFolder, VoteOrigin};

impl AdmissionGuard {
    /// The first page of the kept votes.
    pub fn heard(&self) -> Vec<u8> {
        read_page(self.vote_folder(), MAX_SHARED_PAGE_BYTES, 0)
    }

    /// Keeps the votes of another replica; returns the number of images.
    pub fn take(&self, heard: &[u8]) -> usize {
        import_shared_votes(
            self,
            KeptVotes::parse_concatenated(heard).map(|kept| SharedVotes { kept, has_dissent: false }),
        )
    }

    /// The answer for an image that a node is about to pull, within `time`; and whether it relies on votes that were
    /// read before the registry went down.
    pub async fn pulled(
        self: &Arc<Self>,
        pulled: &ImagePull,
        time: Duration,
    ) -> ((AdmissionDecision, String), bool) {
        let ImageDecision { decision: answer, reason: why, uses_kept_votes: is_late } =
            self.decide_pull(pulled, false, time).await;
        ((answer, why), is_late)
    }
}

impl VoteFolder {
    /// Adds votes to the stored votes on the same image, and removes the bundles that are `needless`.
    ///
    /// # Errors
    /// When the votes on one image are too large, or the file cannot be written.
    pub fn put(&self, new: KeptVotes, needless: &BTreeSet<Digest>) -> Result<(), Error> {
        let (needless, origin) = (needless.clone(), VoteOrigin::Registry);
        self.add_votes(NewVotes { kept: new, bundles_to_remove: needless, has_dissent: false, origin })
            .map(drop)
    }

    /// The first page of the files, with at most `most` bytes.
    pub fn all(&self, most: usize) -> Vec<u8> {
        read_page(self, most, 0)
    }
}

/// Sends a GET request for `path` to all replicas at `name` (`HOST:PORT`), and returns their answers. Answers
/// that are late, or larger than `max_bytes`, are left out.
///
/// # Errors
/// If the certificate and its key are not usable.
pub async fn ask(
    name: &str,
    path: &str,
    (certificate, key): (&[u8], &[u8]),
    max_bytes: usize,
    timeout: Duration,
) -> Result<Vec<Vec<u8>>, Error> {
    let client = ReplicaClient::new(ServerIdentity::new(certificate, key)?.current_key())?;
    let until = Instant::now() + timeout;
    let addresses = resolve_replica_addresses(name, until).await;
    let answers =
        join_all(addresses.into_iter().map(|address| client.fetch_path(address, path, max_bytes, until)));
    Ok(answers.await.into_iter().flatten().collect())
}
