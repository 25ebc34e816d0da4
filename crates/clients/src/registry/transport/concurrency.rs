//! How many requests run at a time.
//!
//! Nix makes images of a hundred small layers. Their transfers mostly wait for round trips, so many run at a time. More
//! large transfers would only share the bandwidth. After a rate limit, fewer requests run at a time for a while.

use std::time::{Duration, Instant};

use quorate_system::sync::lock;
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};

use crate::registry::Registry;

/// The most blobs that a caller should have in progress. Most of them wait for a turn.
pub const MAX_BLOBS_IN_PROGRESS: usize = 128;

/// A request of which `n` may run at a time takes one `n`-th of these shares.
const ALL_SHARES: u32 = 384;

/// The most HEAD requests and downloads of layers at a time over HTTP/2, where they share one connection. Runtimes mount
/// at most 128 layers.
const MAX_HTTP2_READS: u32 = 128;
/// The most HEAD requests and downloads of layers at a time over HTTP/1.1, where each needs a connection.
const MAX_HTTP1_READS: u32 = 16;
const MAX_THROTTLED_READS: u32 = 8;

/// A blob is large from this size on.
const LARGE_BLOB_BYTES: u64 = 4 << 20;
const MAX_SMALL_TRANSFERS: u32 = 24;
const MAX_LARGE_TRANSFERS: u32 = 4;
const MAX_THROTTLED_TRANSFERS: u32 = 2;

/// How long a rate limit slows requests. Without an end, it would slow a service until its next start.
const THROTTLE_DURATION: Duration = Duration::from_mins(10);

/// Permission to run a request. Dropping it lets the next request begin.
#[must_use]
pub struct RequestTurn<'a> {
    _shares: Option<SemaphorePermit<'a>>,
}

/// Requests of one kind that wait for their turn, in the order of their arrival.
pub(in crate::registry) struct RequestQueue {
    /// Locked by the next request. The others learn of a rate limit before they ask for their shares.
    next_request: Mutex<()>,
    shares: Semaphore,
    last_rate_limit: std::sync::Mutex<Option<Instant>>,
    max_throttled: u32,
}

impl RequestQueue {
    pub(super) fn for_reads() -> Self {
        Self::new(MAX_THROTTLED_READS)
    }

    pub(in crate::registry) fn for_transfers() -> Self {
        Self::new(MAX_THROTTLED_TRANSFERS)
    }

    fn new(max_throttled: u32) -> Self {
        let shares = Semaphore::new(ALL_SHARES as usize);
        Self {
            next_request: Mutex::default(),
            shares,
            last_rate_limit: std::sync::Mutex::default(),
            max_throttled,
        }
    }

    /// Lets fewer requests run at a time, because the registry has reported a rate limit.
    pub(super) fn throttle(&self) {
        *lock(&self.last_rate_limit) = Some(Instant::now());
    }

    fn is_throttled_at(&self, now: Instant) -> bool {
        lock(&self.last_rate_limit).is_some_and(|time| now.duration_since(time) < THROTTLE_DURATION)
    }

    /// Waits until a HEAD request or the download of a layer may begin.
    pub(super) async fn wait_for_read_turn(&self, uses_http2: bool) -> RequestTurn<'_> {
        self.wait_for_turn(if uses_http2 { MAX_HTTP2_READS } else { MAX_HTTP1_READS }).await
    }

    /// Waits for the turn of a request of which `max_concurrent` may run at a time.
    async fn wait_for_turn(&self, max_concurrent: u32) -> RequestTurn<'_> {
        let _next_request = self.next_request.lock().await;
        let is_throttled = self.is_throttled_at(Instant::now());
        let max_concurrent = if is_throttled { self.max_throttled } else { max_concurrent };

        // The semaphore is never closed.
        RequestTurn { _shares: self.shares.acquire_many(ALL_SHARES / max_concurrent).await.ok() }
    }
}

impl Registry {
    /// Waits until a blob of `size` bytes may be uploaded or copied. A mount has the size 0.
    pub async fn wait_for_transfer_turn(&self, size: u64) -> RequestTurn<'_> {
        let max_concurrent = if size < LARGE_BLOB_BYTES { MAX_SMALL_TRANSFERS } else { MAX_LARGE_TRANSFERS };
        self.shared.transfers.wait_for_turn(max_concurrent).await
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::registry::RegistryClientOptions;

    /// The turns that are given without waiting.
    fn take_free_turns(registry: &Registry, size: u64) -> Vec<RequestTurn<'_>> {
        std::iter::from_fn(|| registry.wait_for_transfer_turn(size).now_or_never()).collect()
    }

    #[test]
    fn a_large_transfer_replaces_six_small_ones() {
        let registry = Registry::new(RegistryClientOptions::default()).unwrap();
        assert_eq!(take_free_turns(&registry, LARGE_BLOB_BYTES - 1).len(), 24);
        let mut large = take_free_turns(&registry, LARGE_BLOB_BYTES);
        assert_eq!(large.len(), 4);
        large.truncate(3);
        assert_eq!(take_free_turns(&registry, 0).len(), 6);
    }

    #[test]
    fn a_rate_limit_slows_requests_that_wait_already() {
        let registry = Registry::new(RegistryClientOptions::default()).unwrap();
        let running = take_free_turns(&registry, 0);
        let mut waiting: Vec<_> = (0..8).map(|_| Box::pin(registry.wait_for_transfer_turn(0))).collect();
        assert!(waiting.iter_mut().all(|turn| turn.now_or_never().is_none()));
        registry.shared.transfers.throttle();
        drop(running);
        let started: Vec<_> = waiting.iter_mut().filter_map(FutureExt::now_or_never).collect();
        // The first one has asked for its shares before the rate limit.
        assert_eq!(started.len(), 2);
    }

    #[test]
    fn a_rate_limit_stops_slowing_requests_after_a_while() {
        let queue = RequestQueue::for_reads();
        let before = Instant::now();
        assert!(!queue.is_throttled_at(before));
        queue.throttle();
        assert!(queue.is_throttled_at(before + THROTTLE_DURATION / 2));
        assert!(!queue.is_throttled_at(Instant::now() + THROTTLE_DURATION));
    }
}
