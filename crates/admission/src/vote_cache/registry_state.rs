//! The state of one registry: its queue of reads, and its outages. A registry that hangs delays no other.
//!
//! A failed read only concerns its repository, unless the registry has returned no status since that read began. Then
//! the whole registry is down, until it returns any status.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::{Duration, Instant};

use quorate_clients::registry::RegistryError;
use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::oci::image_name::ImageName;
use tokio::sync::Semaphore;

/// Images that are read from one registry at the same time.
pub(super) const MAX_CONCURRENT_READS: usize = 8;
/// The share of one namespace in [`MAX_CONCURRENT_READS`].
const MAX_READS_PER_NAMESPACE: usize = 2;
/// If a read takes this long, the registry is the cause of a queue, and not the number of requests.
const REGISTRY_SLOW_AFTER: Duration = Duration::from_secs(3);
/// The failure of a repository is forgotten if no read and no probe has repeated it for this long.
const OUTAGE_FORGOTTEN_AFTER: Duration = Duration::from_secs(60);
/// The most failed repositories that are remembered. A rule with a wildcard allows any number of names.
const MAX_FAILED_REPOSITORIES: usize = 256;

pub(super) struct RegistryState {
    permits: Semaphore,
    namespace_permits: Mutex<HashMap<String, Weak<Semaphore>>>,
    /// Held while an image is read that exceeds its share of the memory.
    pub(super) large_read: tokio::sync::Mutex<()>,
    read_times: Mutex<ReadTimes>,
    /// The repositories whose last read has failed. The first is probed next.
    failures: Mutex<VecDeque<RepositoryFailure>>,
}

#[derive(Default)]
struct ReadTimes {
    /// When each read in progress got its turn.
    starts: Vec<Instant>,
    last_duration: Option<Duration>,
}

/// A failure that makes requests wait: no connection, no answer, status 429 or 5xx.
struct RepositoryFailure {
    /// The image that probes read.
    name: ImageName,
    cause: Arc<Error>,
    time: Instant,
    /// Whether the registry returned no status during the read.
    is_silent: bool,
    /// The time of the first such read. Later ones do not count against the registry, so that one repository that hangs
    /// cannot take the others down again and again.
    first_silence: Option<Instant>,
}

/// Why a repository cannot be read at the moment.
pub(super) struct Outage {
    pub(super) cause: Arc<Error>,
    /// Whether the registry returns no status at all, so that a request would wait in vain.
    pub(super) is_silent: bool,
}

impl Default for RegistryState {
    fn default() -> Self {
        Self {
            permits: Semaphore::new(MAX_CONCURRENT_READS),
            namespace_permits: Mutex::default(),
            large_read: tokio::sync::Mutex::default(),
            read_times: Mutex::default(),
            failures: Mutex::default(),
        }
    }
}

impl RegistryState {
    /// Runs `read` when it has its turn. Nodes, Gatekeeper and background reads name no namespace.
    pub(super) async fn run_in_turn<T>(&self, namespace: &str, read: impl Future<Output = T>) -> T {
        // Neither semaphore is ever closed.
        let _namespace_permit = match namespace {
            "" => None,
            _ => self.permits_of_namespace(namespace).acquire_owned().await.ok(),
        };
        let _permit = self.permits.acquire().await;

        let start = clock::monotonic_now();
        lock(&self.read_times).starts.push(start);
        let result = read.await;

        let mut times = lock(&self.read_times);
        times.starts.retain(|other| *other != start);
        times.last_duration = Some(clock::age_of(start));
        result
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

    /// The outage of a repository, if it has one. `find_last_answer` returns when the registry last returned a status.
    pub(super) fn find_outage(
        &self,
        repository: &Repository,
        find_last_answer: impl FnOnce() -> Option<Instant>,
    ) -> Option<Outage> {
        let failures = self.lock_failures();
        if failures.is_empty() {
            return None;
        }

        let last_answer = find_last_answer();
        let is_own = |failure: &&RepositoryFailure| failure.name.reference.repository == *repository;
        let own_failure = failures.iter().find(is_own);

        let own_silence = own_failure.filter(|own| own.is_silent && Some(own.time) > last_answer);
        let silence = own_silence.or_else(|| failures.iter().find(|other| other.first_silence > last_answer));
        let failure = silence.or(own_failure.filter(|own| !own.is_silent))?;
        Some(Outage { cause: failure.cause.clone(), is_silent: silence.is_some() })
    }

    /// The image to read next, to find the end of an outage. The failed repositories take turns.
    pub(super) fn select_probe(&self) -> Option<ImageName> {
        let mut failures = self.lock_failures();
        let failure = failures.pop_front()?;
        let name = failure.name.clone();
        failures.push_back(failure);
        Some(name)
    }

    /// Records the end of a read, and whether the registry `has_answered` any request meanwhile. Status 401, 403 and 404
    /// are quick answers, so the next request asks again.
    pub(super) fn record_result(&self, name: &ImageName, error: Option<&Arc<Error>>, has_answered: bool) {
        match error.filter(|error| makes_requests_wait(error)) {
            Some(error) => self.record_failure(name, error, !has_answered),
            None => self.forget_failure(&name.reference.repository),
        }
    }

    pub(super) fn forget_failure(&self, repository: &Repository) {
        self.lock_failures().retain(|failure| failure.name.reference.repository != *repository);
    }

    /// Records that a request has `waited` for a read in vain, and returns its error.
    pub(super) fn record_timeout(
        &self,
        name: &ImageName,
        mirror: Option<&Repository>,
        waited: Duration,
        last_answer: Option<Instant>,
    ) -> Arc<Error> {
        let slow_after = REGISTRY_SLOW_AFTER.min(waited / 2);
        let (is_slow, is_silent) = {
            let times = lock(&self.read_times);
            let slow_starts = times.starts.iter().filter(|start| clock::age_of(**start) >= slow_after);
            let last_slow_start = slow_starts.max().copied();

            // A read that waits to repeat a request after status 429 or 5xx is slow, but has had an answer.
            let was_slow = times.last_duration.is_some_and(|duration| duration >= slow_after);
            (was_slow || last_slow_start.is_some(), last_slow_start > last_answer)
        };
        if !is_slow && self.find_outage(&name.reference.repository, || last_answer).is_none() {
            // No outage: a flood of requests must not bring back an old approval.
            return Arc::new(Error::undecided(
                "too many images are being read; the next request may succeed",
            ));
        }

        let problem = match mirror {
            Some(mirror) => {
                format!("`{}` and its mirror `{mirror}` could not be read in time", name.reference.repository)
            }
            None => "its registry has not answered in time".to_owned(),
        };
        let message = format!("{problem}; reading goes on, and the next request may succeed");
        let error = Arc::new(Error::outage(message));
        self.record_failure(name, &error, is_silent);
        error
    }

    fn record_failure(&self, name: &ImageName, cause: &Arc<Error>, is_silent: bool) {
        let time = clock::monotonic_now();
        let mut failures = self.lock_failures();
        let earlier =
            failures.iter().position(|other| other.name.reference.repository == name.reference.repository);
        let earlier = earlier.and_then(|position| failures.remove(position));
        let first_silence = earlier.and_then(|earlier| earlier.first_silence).or(is_silent.then_some(time));

        if failures.len() >= MAX_FAILED_REPOSITORIES {
            failures.pop_front();
        }
        let name = name.clone();
        failures.push_back(RepositoryFailure { name, cause: cause.clone(), time, is_silent, first_silence });
    }

    fn lock_failures(&self) -> MutexGuard<'_, VecDeque<RepositoryFailure>> {
        let mut failures = lock(&self.failures);
        let now = clock::monotonic_now();
        failures.retain(|failure| now.saturating_duration_since(failure.time) < OUTAGE_FORGOTTEN_AFTER);
        failures
    }
}

/// Whether kept votes may replace a read that ended with `error`: the registry is down, or it refuses the request.
///
/// Bad or blocked content is no such failure, because anyone with push access can cause it to hide a dissent.
pub(crate) fn is_access_failure(error: &Error) -> bool {
    error.is_outage()
        || error.find_cause().is_some_and(|cause: &RegistryError| !cause.is_bad_or_blocked_content())
}

fn makes_requests_wait(error: &Error) -> bool {
    use RegistryError::{Server, Throttled, Timeout, Unreachable};
    matches!(error.find_cause(), Some(Unreachable { .. } | Timeout { .. } | Throttled { .. } | Server { .. }))
}
