//! The queues in which requests to one registry wait for each other.
//!
//! All requests of a command share them. In the webhook, each read has its own, because the wait for another project's request
//! would look like an outage of the registry (invariant 20).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use quorate_types::oci::{Repository, Tag};
use tokio::sync::{Mutex as AsyncMutex, Semaphore, SemaphorePermit};

use super::concurrency::RequestQueue;

const MIB: u64 = 1024 * 1024;

pub(in crate::registry) struct HostQueues {
    /// Locked by the first request, until it is known whether the registry requires authentication.
    pub(super) first_request: AsyncMutex<()>,
    /// Locked during a token request, so that concurrent requests share one token.
    pub(super) token_request: AsyncMutex<()>,
    /// The HEAD requests, and the downloads of layers.
    pub(super) reads: RequestQueue,
    /// The last list of tags that checked a 404. It is locked during the request, so that concurrent checks share it.
    pub(in crate::registry) checked_tags: AsyncMutex<Option<CheckedTagList>>,
    /// The memory for large response bodies that are being received. One permit is 1 MiB.
    body_memory: Semaphore,
    body_permits: u32,
}

impl HostQueues {
    /// The queues of a client that may hold `max_bytes` bytes. Half as much may be on its way.
    pub(super) fn for_memory_limit(max_bytes: u64) -> Arc<Self> {
        let body_permits = u32::try_from(max_bytes / 2 / MIB).unwrap_or_default().max(1);
        Arc::new(Self {
            first_request: AsyncMutex::default(),
            token_request: AsyncMutex::default(),
            reads: RequestQueue::for_reads(),
            checked_tags: AsyncMutex::default(),
            body_memory: Semaphore::new(body_permits as usize),
            body_permits,
        })
    }

    /// Waits for the memory of a body of up to `limit` bytes. It takes all at once, or two bodies could wait for each other.
    pub(super) async fn wait_for_body_memory(&self, limit: u64) -> Option<SemaphorePermit<'_>> {
        let permits = u32::try_from(limit.div_ceil(MIB)).unwrap_or(u32::MAX).clamp(1, self.body_permits);
        // The semaphore is never closed.
        self.body_memory.acquire_many(permits).await.ok()
    }
}

/// A list of tags that was read to check a 404.
pub(in crate::registry) struct CheckedTagList {
    pub(in crate::registry) repository: Repository,
    pub(in crate::registry) requested_at: Instant,
    pub(in crate::registry) tags: BTreeSet<Tag>,
}
