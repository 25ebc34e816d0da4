//! The memory that the reads of a client may use (invariant 28).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{Semaphore, SemaphorePermit};

use super::RegistryError;

/// A request in progress takes several times the memory of a small vote. So one vote is read at a time for this much of the limit.
const BYTES_FOR_VOTE_READ: u64 = 64 << 10;
/// The votes of a usual release are read in one round trip, also with a small share of the memory.
const MIN_VOTE_READS: usize = 32;

/// Counts the bytes that were returned to the caller, who may hold all of them.
pub(super) struct MemoryBudget {
    held_bytes: AtomicU64,
    max_bytes: u64,
    vote_reads: Arc<Semaphore>,
    /// The budget that includes this one.
    whole: Option<Arc<Self>>,
}

impl MemoryBudget {
    pub(super) fn with_limit(max_bytes: u64) -> Arc<Self> {
        let vote_reads =
            usize::try_from(max_bytes / BYTES_FOR_VOTE_READ).unwrap_or_default().max(MIN_VOTE_READS);
        let vote_reads = Arc::new(Semaphore::new(vote_reads));
        Arc::new(Self { held_bytes: AtomicU64::default(), max_bytes, vote_reads, whole: None })
    }

    /// A budget that uses up this one, and also counts its own bytes.
    pub(super) fn with_own_count(self: &Arc<Self>) -> Arc<Self> {
        Arc::new(Self {
            held_bytes: AtomicU64::default(),
            max_bytes: self.max_bytes,
            vote_reads: self.vote_reads.clone(),
            whole: Some(self.clone()),
        })
    }

    pub(super) fn max_bytes(&self) -> u64 {
        self.max_bytes
    }

    pub(super) fn held_bytes(&self) -> u64 {
        self.held_bytes.load(Ordering::Relaxed)
    }

    pub(super) fn is_exceeded(&self) -> bool {
        self.held_bytes() > self.max_bytes
    }

    pub(super) fn add(&self, length: u64) -> Result<(), RegistryError> {
        if let Some(whole) = &self.whole {
            whole.add(length)?;
        }

        if self.held_bytes.fetch_add(length, Ordering::Relaxed) + length > self.max_bytes {
            // Not `TooLarge`: a caller may skip a single object that is too large.
            let what = "bytes of manifests and attestations in this run".to_owned();
            let limit = usize::try_from(self.max_bytes).unwrap_or(usize::MAX);
            return Err(RegistryError::TooMany { what, limit });
        }
        Ok(())
    }

    /// Waits until a further vote may be read. Dropping the result ends its turn.
    pub(super) async fn wait_for_vote_turn(&self) -> Option<SemaphorePermit<'_>> {
        // The semaphore is never closed.
        self.vote_reads.acquire().await.ok()
    }
}
