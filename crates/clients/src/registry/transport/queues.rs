//! The queues in which requests to one registry wait for each other.
//!
//! All requests of a command share them. In the webhook, each read has its own, because the wait for another project's request
//! would look like an outage of the registry (invariant 20).

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use quorate_system::sync::lock;
use tokio::sync::{Mutex as AsyncMutex, Semaphore, SemaphorePermit};

use super::concurrency::RequestQueue;
use super::host::{CheckedTagList, RegistryHost};
use crate::registry::{Registry, RegistryError};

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

/// The queues of one client, by the name of their registry.
#[derive(Default)]
pub(in crate::registry) struct OwnQueues(Mutex<HashMap<String, Arc<HostQueues>>>);

impl Registry {
    /// A client whose requests wait for no request of another client. The caller must limit how many such clients run.
    #[must_use]
    pub fn with_own_queues(&self) -> Self {
        Self { own_queues: Some(Arc::default()), ..self.clone() }
    }

    pub(in crate::registry) fn queues_for(&self, host: &RegistryHost) -> Arc<HostQueues> {
        let Some(own) = &self.own_queues else { return host.shared_queues.clone() };
        let create = || HostQueues::for_memory_limit(self.memory.max_bytes());
        lock(&own.0).entry(host.name.clone()).or_insert_with(create).clone()
    }

    /// Without shared queues, only the limit of each client bounds the memory. So a larger body is not received at all.
    pub(super) fn check_body_fits(&self, length: u64) -> Result<(), RegistryError> {
        if self.own_queues.is_some() && length > self.memory.max_bytes() {
            return self.memory.add(length);
        }
        Ok(())
    }
}
