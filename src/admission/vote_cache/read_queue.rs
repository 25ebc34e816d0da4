//! Limits the reads of images. Each registry has its own queue, so a registry that hangs delays no other.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Weak};

use tokio::sync::Semaphore;

use crate::sync::lock;

/// Images that are read from one registry at the same time.
pub(super) const MAX_CONCURRENT_READS: usize = 8;
/// The share of one namespace in [`MAX_CONCURRENT_READS`].
const MAX_READS_PER_NAMESPACE: usize = 2;

/// The reads of one registry.
pub(super) struct ReadQueue {
    permits: Semaphore,
    namespace_permits: Mutex<HashMap<String, Weak<Semaphore>>>,
    slow_reads: AtomicUsize,
    /// Held while an image is read that exceeds its share of the memory.
    pub(super) large_read: tokio::sync::Mutex<()>,
}

impl Default for ReadQueue {
    fn default() -> Self {
        Self {
            permits: Semaphore::new(MAX_CONCURRENT_READS),
            namespace_permits: Mutex::default(),
            slow_reads: AtomicUsize::default(),
            large_read: tokio::sync::Mutex::default(),
        }
    }
}

impl ReadQueue {
    /// Waits until another image may be read. Nodes and Gatekeeper name no namespace.
    pub(super) async fn wait_for_turn(&self, namespace: &str) -> impl Sized {
        // Neither semaphore is ever closed.
        let namespace_permit = match namespace {
            "" => None,
            _ => self.permits_of_namespace(namespace).acquire_owned().await.ok(),
        };
        (namespace_permit, self.permits.acquire().await)
    }

    fn permits_of_namespace(&self, namespace: &str) -> Arc<Semaphore> {
        let mut by_namespace = lock(&self.namespace_permits);
        if let Some(permits) = by_namespace.get(namespace).and_then(Weak::upgrade) {
            return permits;
        }

        let permits = Arc::new(Semaphore::new(MAX_READS_PER_NAMESPACE));
        by_namespace.retain(|_, permits| permits.strong_count() > 0);
        by_namespace.insert(namespace.to_owned(), Arc::downgrade(&permits));
        permits
    }

    /// Counts a slow read until the result is dropped.
    pub(super) fn count_slow_read(&self) -> impl Sized {
        self.slow_reads.fetch_add(1, Ordering::Relaxed);
        SlowRead(&self.slow_reads)
    }

    pub(super) fn has_slow_read(&self) -> bool {
        self.slow_reads.load(Ordering::Relaxed) > 0
    }
}

struct SlowRead<'a>(&'a AtomicUsize);

impl Drop for SlowRead<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
