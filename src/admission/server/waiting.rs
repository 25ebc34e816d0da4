//! Clients that have not sent a complete request. When they use too much memory or too many connections, the
//! client that waits longest is dropped.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::Notify;

/// Clients without a complete request, oldest first.
pub(super) struct Waiting {
    queue: Mutex<Queue>,
    /// The most bytes of all incomplete requests together.
    max_bytes: usize,
}

#[derive(Default)]
struct Queue {
    next: u64,
    clients: BTreeMap<u64, Client>,
    bytes: usize,
}

struct Client {
    bytes: usize,
    dropped: Arc<Notify>,
}

/// A client's place in the queue. Dropping it removes the client.
pub(super) struct QueuePlace {
    waiting: Arc<Waiting>,
    number: u64,
    since: Instant,
}

impl Waiting {
    pub(super) fn new(max_bytes: usize) -> Arc<Self> {
        Arc::new(Self { queue: Mutex::default(), max_bytes })
    }

    /// Adds a client to the queue. `dropped` is notified if the client is dropped.
    pub(super) fn enter(self: &Arc<Self>, dropped: &Arc<Notify>) -> QueuePlace {
        let mut queue = self.queue();
        let number = queue.next;
        queue.next += 1;
        queue.clients.insert(number, Client { bytes: 0, dropped: dropped.clone() });
        QueuePlace { waiting: self.clone(), number, since: Instant::now() }
    }

    /// Drops the client that waits longest.
    pub(super) fn drop_oldest(&self) {
        self.queue().drop_oldest(0);
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Queue {
    /// Drops the oldest client that has sent at least `bytes` bytes.
    fn drop_oldest(&mut self, bytes: usize) {
        let oldest = self.clients.iter().find(|(_, client)| client.bytes >= bytes).map(|(number, _)| *number);
        if let Some(client) = oldest.and_then(|number| self.clients.remove(&number)) {
            self.bytes -= client.bytes;
            client.dropped.notify_one();
        }
    }
}

impl QueuePlace {
    /// Counts bytes that the client has sent. If all clients together have sent too many, the oldest are
    /// dropped.
    pub(super) fn add(&self, bytes: usize) {
        let mut queue = self.waiting.queue();
        if let Some(client) = queue.clients.get_mut(&self.number) {
            client.bytes += bytes;
            queue.bytes += bytes;
        }
        while queue.bytes > self.waiting.max_bytes {
            queue.drop_oldest(1);
        }
    }

    pub(super) fn waited(&self) -> Duration {
        self.since.elapsed()
    }
}

impl Drop for QueuePlace {
    fn drop(&mut self) {
        let mut queue = self.waiting.queue();
        if let Some(client) = queue.clients.remove(&self.number) {
            queue.bytes -= client.bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn is_dropped(client: &Notify) -> bool {
        client.notified().now_or_never().is_some()
    }

    #[test]
    fn the_client_that_waits_longest_is_dropped() {
        let waiting = Waiting::new(10);
        let clients = [(); 4].map(|()| Arc::new(Notify::new()));
        let [first, second, third, fourth] = clients.each_ref().map(|client| waiting.enter(client));
        let dropped = || clients.each_ref().map(|client| is_dropped(client));
        second.add(6);
        third.add(4);
        assert_eq!(dropped(), [false; 4]);
        // The first client has sent nothing, and stays.
        fourth.add(1);
        assert_eq!(dropped(), [false, true, false, false]);
        // Complete requests do not count.
        drop((second, third));
        fourth.add(9);
        assert_eq!(dropped(), [false; 4]);
        waiting.drop_oldest();
        assert_eq!(dropped(), [true, false, false, false]);
        drop(first);
        fourth.add(1);
        assert_eq!(dropped(), [false, false, false, true]);
    }
}
