//! The share of each namespace in the webhook. No limit here applies to all namespaces together, because one of them could
//! use it up.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Weak};

use quorate_system::sync::lock;
use tokio::sync::Semaphore;

/// While the waiting reviews of a namespace have this size, a further one does not wait.
const MAX_WAITING_BYTES: usize = 16 << 20;
/// What an image adds to the size of its review. So about 4,000 images of a namespace can wait.
const BYTES_PER_IMAGE: usize = 4 << 10;
/// The lists of Pods that the reviews of a namespace read at the same time.
const MAX_POD_LISTS: usize = 2;

/// A value for each namespace, as long as it is in use.
pub(crate) struct ByNamespace<T>(Mutex<HashMap<String, Weak<T>>>);

impl<T> Default for ByNamespace<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> ByNamespace<T> {
    pub(crate) fn get_or_create(&self, namespace: &str, create: impl FnOnce() -> T) -> Arc<T> {
        let mut values = lock(&self.0);
        if let Some(value) = values.get(namespace).and_then(Weak::upgrade) {
            return value;
        }

        let value = Arc::new(create());
        values.retain(|_, value| value.strong_count() > 0);
        values.insert(namespace.to_owned(), Arc::downgrade(&value));
        value
    }
}

/// What the reviews of one namespace use at the moment.
pub(crate) struct NamespaceShare {
    waiting_bytes: AtomicUsize,
    pub(crate) pod_lists: Semaphore,
}

impl Default for NamespaceShare {
    fn default() -> Self {
        Self { waiting_bytes: AtomicUsize::new(0), pod_lists: Semaphore::new(MAX_POD_LISTS) }
    }
}

/// The place of a review among the waiting reviews of its namespace. Dropping it frees the place.
pub(crate) struct QueuePlace<'a> {
    share: &'a NamespaceShare,
    bytes: usize,
}

impl NamespaceShare {
    /// `None` if the queue is full. A review of any size fits into an empty queue.
    pub(crate) fn reserve_place(&self, review_bytes: usize, image_count: usize) -> Option<QueuePlace<'_>> {
        let bytes = review_bytes + image_count * BYTES_PER_IMAGE;
        let add = |waiting: usize| (waiting < MAX_WAITING_BYTES).then_some(waiting + bytes);
        self.waiting_bytes.try_update(Ordering::Relaxed, Ordering::Relaxed, add).ok()?;
        Some(QueuePlace { share: self, bytes })
    }
}

impl Drop for QueuePlace<'_> {
    fn drop(&mut self) {
        self.share.waiting_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_queue_only_stops_its_own_namespace() {
        let shares = ByNamespace::default();
        let [team, same, shop] =
            ["team", "team", "shop"].map(|name| shares.get_or_create(name, NamespaceShare::default));

        let mut places: Vec<_> = std::iter::from_fn(|| team.reserve_place(0, 1_024)).take(100).collect();
        assert_eq!(places.len(), 4);
        assert!(same.reserve_place(0, 1).is_none());
        assert!(shop.reserve_place(MAX_WAITING_BYTES, 1_000).is_some());

        places.pop();
        assert!(same.reserve_place(0, 1).is_some());
    }
}
