//! The memory for the reads of all projects (invariant 28).
//!
//! A read begins with a small share, for which it never waits. If an image needs more, it is read again with the whole limit
//! of `verify`. Only a few of these large reads run at a time.
//!
//! All projects take turns for large reads: one for each registry, and eight in all. So a stalled read delays the other
//! large images in its registry, and stalled reads in eight registries delay all large images (invariant 53).
//!
//! Each project has its own turns for the other reads, so their share shrinks with the number of projects.

use std::sync::Mutex;

use futures_util::future::BoxFuture;
use quorate_clients::registry::Registry;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use tokio::sync::Semaphore;

use super::follow_up_queue::MAX_FOLLOW_UP_READS;
use super::memory::ReadOutcome;
use super::read_turns::{MAX_CONCURRENT_READS, ReadTurn};
use super::{LargeReads, VoteCache};
use crate::rules::AdmissionRules;

/// The reads of one project in one registry, which share the limit of `verify`.
const READS_PER_PROJECT: usize = MAX_CONCURRENT_READS + MAX_FOLLOW_UP_READS;
/// With more projects than this, the share of each read shrinks.
const PROJECTS_WITH_FULL_SHARE: usize = 8;
/// A share has at least 256 KiB, which is enough for a usual release.
const MAX_SHARES: usize = 64;
/// The large reads of all registries.
const MAX_LARGE_READS: usize = 8;

impl Default for LargeReads {
    fn default() -> Self {
        Self { by_host: Mutex::default(), all: Semaphore::new(MAX_LARGE_READS) }
    }
}

/// The number of shares into which the limit of `verify` is divided.
fn count_shares(project_count: usize) -> usize {
    (READS_PER_PROJECT * project_count / PROJECTS_WITH_FULL_SHARE).clamp(READS_PER_PROJECT, MAX_SHARES)
}

impl VoteCache {
    /// Runs `read` with a share of the memory, and again with more if it needs that.
    pub(super) async fn read_within_memory<'a>(
        &self,
        rules: &AdmissionRules,
        repository: &Repository,
        turn: Option<&ReadTurn>,
        new_client: impl Fn() -> Registry,
        read: impl Fn(Registry) -> BoxFuture<'a, Result<ReadOutcome, Error>>,
    ) -> Result<ReadOutcome, Error> {
        let registry = new_client().with_memory_share(count_shares(rules.count_projects()));
        let result = read(registry.clone()).await;
        if matches!(result, Ok(ReadOutcome::Votes(_))) || !registry.is_over_memory_limit() {
            return result;
        }
        drop(registry);

        // In this order, projects take turns in their registry, and a registry that stalls holds only one of the turns.
        let state = self.state_of(rules, repository);
        let host = lock(&self.large_reads.by_host).entry(repository.host().to_owned()).or_default().clone();
        let wait = async {
            (state.large_read.lock().await, host.lock().await, self.large_reads.all.acquire().await)
        };
        let _turns = match turn {
            Some(turn) => turn.pause_during(wait).await,
            None => wait.await,
        };
        read(new_client()).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_projects_get_smaller_shares() {
        assert_eq!([0, 8, 16, 100].map(count_shares), [12, 12, 24, 64]);
    }
}
