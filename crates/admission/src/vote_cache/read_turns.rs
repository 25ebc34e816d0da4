//! The turns in which the images of one registry are read.
//!
//! The author of a Pod can make up any number of new names, and some may hang. So kept names have their own queues, and
//! turns that no new name can take.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::oci::image_name::ImageName;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::outage_rule::{NameKind, RegistryReads};
use crate::namespace_share::ByNamespace;
use crate::requester::DOWN_AFTER_FOR_GATEKEEPER;

/// Images that are read from one registry at the same time, without the follow-up reads.
pub(super) const MAX_CONCURRENT_READS: usize = 8;
/// The share of new names in [`MAX_CONCURRENT_READS`].
const MAX_NEW_READS: usize = 6;
/// The share of one queue. A namespace has a queue for each kind of name.
const MAX_READS_PER_QUEUE: usize = 2;
/// No read starts in the background while this many of its kind run. Requests need the other turns.
const MAX_BACKGROUND_READS: usize = 3;

pub(super) struct ReadTurns {
    all: Arc<Semaphore>,
    for_new_names: Arc<Semaphore>,
    kept_queues: ByNamespace<Semaphore>,
    new_queues: ByNamespace<Semaphore>,
    times: Arc<Mutex<ReadTimes>>,
}

#[derive(Default)]
struct ReadTimes {
    /// By the number of their turn.
    running: BTreeMap<u64, RunningRead>,
    last_number: u64,
    /// The end and the duration of the last read that took at least [`DOWN_AFTER_FOR_GATEKEEPER`], and so may have delayed
    /// an image whose votes are kept.
    last_slow_read: Option<(Instant, Duration)>,
    /// The end of the last read in which a registry has failed, and that may have delayed an image whose votes are kept.
    last_failed_read: Option<Instant>,
}

/// The queue from which a read has its turn.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TurnSource {
    /// The limits that all requests for a kind of name share.
    SharedLimits,
    /// No request waits for a turn of this queue.
    FollowUpQueue,
}

struct RunningRead {
    name: Option<ImageName>,
    kind: NameKind,
    source: TurnSource,
    /// Since when the read has only waited for registries. `None` while it waits for memory.
    start: Option<Instant>,
}

impl RunningRead {
    /// Whether the read has a turn that requests for this kind of name wait for.
    fn delays(&self, kind: NameKind) -> bool {
        self.kind == kind && self.source == TurnSource::SharedLimits
    }
}

/// Permission to read an image. Dropping it lets the next read begin.
pub(super) struct ReadTurn {
    number: u64,
    times: Arc<Mutex<ReadTimes>>,
    _permits: Vec<OwnedSemaphorePermit>,
}

impl ReadTurn {
    /// Records that a registry has failed during this read, even if another one has supplied the image.
    pub(super) fn record_access_failure(&self) {
        let mut times = lock(&self.times);
        if times.running.get(&self.number).is_some_and(|read| read.delays(NameKind::Kept)) {
            times.last_failed_read = Some(clock::monotonic_now());
        }
    }

    pub(super) fn set_name(&self, name: &ImageName) {
        self.update(|read| read.name = Some(name.clone()));
    }

    /// Waits in a queue of the webhook. That time shows nothing about the registry, so the read begins again afterwards.
    pub(super) async fn pause_during<T>(&self, wait: impl Future<Output = T>) -> T {
        self.update(|read| read.start = None);
        let result = wait.await;
        self.update(|read| read.start = Some(clock::monotonic_now()));
        result
    }

    fn update(&self, change: impl FnOnce(&mut RunningRead)) {
        if let Some(read) = lock(&self.times).running.get_mut(&self.number) {
            change(read);
        }
    }
}

impl Drop for ReadTurn {
    fn drop(&mut self) {
        let mut times = lock(&self.times);
        let read = times.running.remove(&self.number).filter(|read| read.delays(NameKind::Kept));

        let duration = read.and_then(|read| read.start).map(clock::age_of);
        if let Some(duration) = duration.filter(|duration| *duration >= DOWN_AFTER_FOR_GATEKEEPER) {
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

        let mut permits = Vec::new();
        for semaphore in queue.into_iter().chain(self.list_shared_limits(kind)) {
            // No semaphore is ever closed.
            permits.extend(semaphore.acquire_owned().await.ok());
        }
        self.begin_turn(&mut lock(&self.times), kind, TurnSource::SharedLimits, permits)
    }

    /// Registers a follow-up read, which has got its turn from its own queue.
    pub(super) fn begin_follow_up(&self) -> ReadTurn {
        self.begin_turn(&mut lock(&self.times), NameKind::Kept, TurnSource::FollowUpQueue, Vec::new())
    }

    /// A turn for a read for which no request waits. Such a read never queues.
    pub(super) fn try_background_turn(&self, kind: NameKind) -> Option<ReadTurn> {
        let mut times = lock(&self.times);
        if times.running.values().filter(|read| read.delays(kind)).count() >= MAX_BACKGROUND_READS {
            return None;
        }

        let permits = self.list_shared_limits(kind).map(|semaphore| semaphore.try_acquire_owned().ok());
        let permits = permits.collect::<Option<_>>()?;
        Some(self.begin_turn(&mut times, kind, TurnSource::SharedLimits, permits))
    }

    fn list_shared_limits(&self, kind: NameKind) -> impl Iterator<Item = Arc<Semaphore>> + use<> {
        (kind == NameKind::New).then(|| self.for_new_names.clone()).into_iter().chain([self.all.clone()])
    }

    fn begin_turn(
        &self,
        times: &mut ReadTimes,
        kind: NameKind,
        source: TurnSource,
        permits: Vec<OwnedSemaphorePermit>,
    ) -> ReadTurn {
        times.last_number += 1;
        let read = RunningRead { name: None, kind, source, start: Some(clock::monotonic_now()) };
        times.running.insert(times.last_number, read);
        ReadTurn { number: times.last_number, times: self.times.clone(), _permits: permits }
    }

    /// Since when a read of `name` has waited for registries. `None` if none does.
    pub(super) fn find_read_start(&self, name: &ImageName) -> Option<Instant> {
        let times = lock(&self.times);
        times
            .running
            .values()
            .filter(|read| read.name.as_ref() == Some(name))
            .filter_map(|read| read.start)
            .min()
    }

    /// The reads for a request that has waited `since` this time. `last_answer` is the time of the registry's last status.
    pub(super) fn measure_reads(&self, since: Instant, last_answer: Option<Instant>) -> RegistryReads {
        let times = lock(&self.times);
        let find_longest = |is_relevant: &dyn Fn(&RunningRead) -> bool| {
            times
                .running
                .values()
                .filter(|read| is_relevant(read))
                .filter_map(|read| read.start)
                .min()
                .map(clock::age_of)
        };
        let find_unanswered = |kind| find_longest(&|read| read.kind == kind && read.start > last_answer);
        let ended = times.last_slow_read.filter(|(end, _)| *end >= since).map(|(_, duration)| duration);

        RegistryReads {
            unanswered_kept: find_unanswered(NameKind::Kept),
            unanswered_new: find_unanswered(NameKind::New),
            longest_kept: find_longest(&|read| read.delays(NameKind::Kept)).max(ended),
            has_kept_failed: times.last_failed_read >= Some(since),
        }
    }
}
