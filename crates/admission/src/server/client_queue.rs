//! Clients that have not sent a complete request. When they use too much memory or too many connections, the
//! client that waits longest is dropped.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use quorate_system::sync::lock;
use tokio::sync::Notify;

/// Clients without a complete request, oldest first.
pub(super) struct WaitingClients {
    queue: Mutex<ClientQueue>,
    /// The most bytes of all incomplete requests together.
    max_bytes: usize,
}

#[derive(Default)]
struct ClientQueue {
    next_number: u64,
    clients: BTreeMap<u64, QueuedClient>,
    total_bytes: usize,
}

struct QueuedClient {
    bytes: usize,
    evicted: Arc<Notify>,
}

/// A client's place in the queue. Dropping it removes the client.
pub(super) struct QueueTicket {
    waiting: Arc<WaitingClients>,
    number: u64,
    enqueued_at: Instant,
}

impl WaitingClients {
    pub(super) fn new(max_bytes: usize) -> Arc<Self> {
        Arc::new(Self { queue: Mutex::default(), max_bytes })
    }

    /// Adds a client to the queue. `evicted` is notified if the client is dropped.
    pub(super) fn enqueue(self: &Arc<Self>, evicted: &Arc<Notify>) -> QueueTicket {
        let mut queue = self.lock_queue();
        let number = queue.next_number;
        queue.next_number += 1;
        queue.clients.insert(number, QueuedClient { bytes: 0, evicted: evicted.clone() });
        QueueTicket { waiting: self.clone(), number, enqueued_at: Instant::now() }
    }

    /// Drops the client that waits longest.
    pub(super) fn evict_oldest(&self) {
        self.lock_queue().evict_oldest(0);
    }

    fn lock_queue(&self) -> MutexGuard<'_, ClientQueue> {
        lock(&self.queue)
    }
}

impl ClientQueue {
    /// Drops the oldest client that has sent at least `min_bytes` bytes.
    fn evict_oldest(&mut self, min_bytes: usize) {
        let oldest =
            self.clients.iter().find(|(_, client)| client.bytes >= min_bytes).map(|(number, _)| *number);
        if let Some(client) = oldest.and_then(|number| self.clients.remove(&number)) {
            self.total_bytes -= client.bytes;
            client.evicted.notify_one();
        }
    }
}

impl QueueTicket {
    /// Counts bytes that the client has sent. If all clients together have sent too many, the oldest are
    /// dropped.
    pub(super) fn add_received_bytes(&self, bytes: usize) {
        let mut queue = self.waiting.lock_queue();
        if let Some(client) = queue.clients.get_mut(&self.number) {
            client.bytes += bytes;
            queue.total_bytes += bytes;
        }

        while queue.total_bytes > self.waiting.max_bytes {
            queue.evict_oldest(1);
        }
    }

    pub(super) fn time_in_queue(&self) -> Duration {
        self.enqueued_at.elapsed()
    }
}

impl Drop for QueueTicket {
    fn drop(&mut self) {
        let mut queue = self.waiting.lock_queue();
        if let Some(client) = queue.clients.remove(&self.number) {
            queue.total_bytes -= client.bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn is_evicted(client: &Notify) -> bool {
        client.notified().now_or_never().is_some()
    }

    #[test]
    fn the_client_that_waits_longest_is_dropped() {
        let waiting = WaitingClients::new(10);
        let clients = [(); 4].map(|()| Arc::new(Notify::new()));
        let [first, second, third, fourth] = clients.each_ref().map(|client| waiting.enqueue(client));
        let dropped = || clients.each_ref().map(|client| is_evicted(client));
        second.add_received_bytes(6);
        third.add_received_bytes(4);
        assert_eq!(dropped(), [false; 4]);
        // The first client has sent nothing, and stays.
        fourth.add_received_bytes(1);
        assert_eq!(dropped(), [false, true, false, false]);
        // Complete requests do not count.
        drop((second, third));
        fourth.add_received_bytes(9);
        assert_eq!(dropped(), [false; 4]);
        waiting.evict_oldest();
        assert_eq!(dropped(), [true, false, false, false]);
        drop(first);
        fourth.add_received_bytes(1);
        assert_eq!(dropped(), [false, false, false, true]);
    }
}
