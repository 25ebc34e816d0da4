//! The turns in which the images of one registry are read.
//!
//! The author of a Pod can make up any number of new names, and some may hang. So kept names have their own queues, and
//! turns that no new name can take.

use std::collections::HashSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::oci::Reference;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::outage_rule::RegistryReads;
use crate::namespace_share::ByNamespace;
use crate::requester::DOWN_AFTER_FOR_GATEKEEPER;

/// Images that are read from one registry at the same time.
pub(super) const MAX_CONCURRENT_READS: usize = 8;
/// The share of new names in [`MAX_CONCURRENT_READS`].
const MAX_NEW_READS: usize = 6;
/// The share of one queue. A namespace has a queue for each kind of name.
const MAX_READS_PER_QUEUE: usize = 2;
/// No read starts in the background while this many of its kind run. After an outage, requests need the other turns.
const MAX_BACKGROUND_READS: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum NameKind {
    /// The registry has returned this tag or digest before, and its votes are kept.
    Kept,
    New,
}

pub(super) struct ReadTurns {
    all: Arc<Semaphore>,
    for_new_names: Arc<Semaphore>,
    kept_queues: ByNamespace<Semaphore>,
    new_queues: ByNamespace<Semaphore>,
    /// The queue of the reads whose requests have got kept votes, and the images in it.
    late_queue: Arc<Semaphore>,
    late_images: Mutex<HashSet<Reference>>,
    times: Arc<Mutex<ReadTimes>>,
}

#[derive(Default)]
struct ReadTimes {
    running: Vec<RunningRead>,
    /// The end and the duration of the last read of a kept name that was slow for any caller.
    last_slow_read: Option<(Instant, Duration)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct RunningRead {
    kind: NameKind,
    start: Instant,
}

/// Permission to read an image. Dropping it lets the next read begin.
pub(super) struct ReadTurn {
    read: RunningRead,
    times: Arc<Mutex<ReadTimes>>,
    _permits: Vec<OwnedSemaphorePermit>,
}

impl Drop for ReadTurn {
    fn drop(&mut self) {
        let mut times = lock(&self.times);
        if let Some(position) = times.running.iter().position(|other| *other == self.read) {
            times.running.swap_remove(position);
        }

        let duration = clock::age_of(self.read.start);
        if self.read.kind == NameKind::Kept && duration >= DOWN_AFTER_FOR_GATEKEEPER {
            times.last_slow_read = Some((clock::monotonic_now(), duration));
        }
    }
}

impl Default for ReadTurns {
    fn default() -> Self {
        Self {
            all: Arc::new(Semaphore::new(MAX_CONCURRENT_READS)),
            for_new_names: Arc::new(Semaphore::new(MAX_NEW_READS)),
            kept_queues: ByNamespace::default(),
            new_queues: ByNamespace::default(),
            late_queue: Arc::new(Semaphore::new(MAX_READS_PER_QUEUE)),
            late_images: Mutex::default(),
            times: Arc::default(),
        }
    }
}

impl ReadTurns {
    /// Waits in the queue of a namespace. Dropping the future leaves the queue. Nodes and Gatekeeper name no namespace.
    pub(super) async fn wait_for_turn(&self, namespace: &str, kind: NameKind) -> ReadTurn {
        let queues = if kind == NameKind::Kept { &self.kept_queues } else { &self.new_queues };
        let queue = (!namespace.is_empty())
            .then(|| queues.get_or_create(namespace, || Semaphore::new(MAX_READS_PER_QUEUE)));
        self.wait_in_queue(queue, kind).await
    }

    /// Waits for a turn outside of the namespaces, for an image whose request has got kept votes. `None` if the image waits
    /// there already.
    pub(super) async fn wait_for_late_turn(&self, image: &Reference) -> Option<ReadTurn> {
        if !lock(&self.late_images).insert(image.clone()) {
            return None;
        }

        let turn = self.wait_in_queue(Some(self.late_queue.clone()), NameKind::Kept).await;
        lock(&self.late_images).remove(image);
        Some(turn)
    }

    async fn wait_in_queue(&self, queue: Option<Arc<Semaphore>>, kind: NameKind) -> ReadTurn {
        let mut permits = Vec::new();
        for semaphore in queue.into_iter().chain(self.list_shared_limits(kind)) {
            // No semaphore is ever closed.
            permits.extend(semaphore.acquire_owned().await.ok());
        }
        self.begin_turn(&mut lock(&self.times), kind, permits)
    }

    /// A turn for a read for which no request waits. Such a read never queues, so an outage leaves no backlog.
    pub(super) fn try_background_turn(&self, kind: NameKind) -> Option<ReadTurn> {
        let mut times = lock(&self.times);
        if times.running.iter().filter(|read| read.kind == kind).count() >= MAX_BACKGROUND_READS {
            return None;
        }

        let permits = self.list_shared_limits(kind).map(|semaphore| semaphore.try_acquire_owned().ok());
        let permits = permits.collect::<Option<_>>()?;
        Some(self.begin_turn(&mut times, kind, permits))
    }

    fn list_shared_limits(&self, kind: NameKind) -> impl Iterator<Item = Arc<Semaphore>> + use<> {
        (kind == NameKind::New).then(|| self.for_new_names.clone()).into_iter().chain([self.all.clone()])
    }

    fn begin_turn(
        &self,
        times: &mut ReadTimes,
        kind: NameKind,
        permits: Vec<OwnedSemaphorePermit>,
    ) -> ReadTurn {
        let read = RunningRead { kind, start: clock::monotonic_now() };
        times.running.push(read);
        ReadTurn { read, times: self.times.clone(), _permits: permits }
    }

    /// The reads for a request that has waited `since` this time. `last_answer` is the time of the registry's last status.
    pub(super) fn measure_reads(&self, since: Instant, last_answer: Option<Instant>) -> RegistryReads {
        let times = lock(&self.times);
        let find_longest = |kind: NameKind, begun_after: Option<Instant>| {
            let reads =
                times.running.iter().filter(|read| read.kind == kind && Some(read.start) > begun_after);
            reads.map(|read| clock::age_of(read.start)).max()
        };
        let ended = times.last_slow_read.filter(|(end, _)| *end >= since).map(|(_, duration)| duration);

        RegistryReads {
            unanswered_kept: find_longest(NameKind::Kept, last_answer),
            unanswered_new: find_longest(NameKind::New, last_answer),
            longest_kept: find_longest(NameKind::Kept, None).max(ended),
        }
    }
}
