//! The state of one registry: its queue of reads, and whether it is down. A registry that hangs delays no other.

use std::collections::{HashMap, VecDeque};
use std::error::Error as _;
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
/// An outage ends if no read and no probe has failed for this long.
const OUTAGE_FORGOTTEN_AFTER: Duration = Duration::from_secs(60);
/// The most repositories that an outage lists. A rule with a wildcard allows any number of names.
const MAX_FAILED_REPOSITORIES: usize = 256;

pub(super) struct RegistryState {
    permits: Semaphore,
    namespace_permits: Mutex<HashMap<String, Weak<Semaphore>>>,
    /// Held while an image is read that exceeds its share of the memory.
    pub(super) large_read: tokio::sync::Mutex<()>,
    read_times: Mutex<ReadTimes>,
    outage: Mutex<Option<Outage>>,
}

#[derive(Default)]
struct ReadTimes {
    /// When each read in progress got its turn.
    starts: Vec<Instant>,
    last_duration: Option<Duration>,
}

/// Failures that make a request wait: no connection, no answer, status 429 or 5xx.
struct Outage {
    cause: Arc<Error>,
    last_failure: Instant,
    /// Until a read succeeds, the outage also applies to repositories that have not failed.
    is_total: bool,
    /// One image of each repository whose last read has failed. The first is probed next.
    failed: VecDeque<ImageName>,
}

impl Outage {
    fn has_failed(&self, repository: &Repository) -> bool {
        self.failed.iter().any(|name| name.reference.repository == *repository)
    }
}

impl Default for RegistryState {
    fn default() -> Self {
        Self {
            permits: Semaphore::new(MAX_CONCURRENT_READS),
            namespace_permits: Mutex::default(),
            large_read: tokio::sync::Mutex::default(),
            read_times: Mutex::default(),
            outage: Mutex::default(),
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

        let start = Instant::now();
        lock(&self.read_times).starts.push(start);
        let result = read.await;

        let mut times = lock(&self.read_times);
        times.starts.retain(|other| *other != start);
        times.last_duration = Some(start.elapsed());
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

    /// Why a repository is down, if it is.
    pub(super) fn find_outage(&self, repository: &Repository) -> Option<Arc<Error>> {
        let outage = self.lock_outage();
        let outage = outage.as_ref().filter(|outage| outage.is_total || outage.has_failed(repository))?;
        Some(outage.cause.clone())
    }

    /// The image to read next, to find the end of an outage. The failed repositories take turns.
    pub(super) fn select_probe(&self) -> Option<ImageName> {
        let mut outage = self.lock_outage();
        let failed = &mut outage.as_mut()?.failed;
        let name = failed.pop_front()?;
        failed.push_back(name.clone());
        Some(name)
    }

    /// Records the end of a read. Status 401, 403 and 404 are quick answers, so the next request asks again.
    pub(super) fn record_result(&self, name: &ImageName, error: Option<&Arc<Error>>) {
        match error {
            Some(error) if makes_requests_wait(error) => {
                // A deeper cause is about another registry, such as the origin of a mirror.
                let is_own_failure = error.source().is_some_and(<dyn std::error::Error>::is::<RegistryError>);
                self.record_failure(name, error, is_own_failure);
            }
            _ => self.record_answer(&name.reference.repository),
        }
    }

    /// Records that a request has `waited` for a read in vain, and returns its error.
    pub(super) fn record_timeout(&self, name: &ImageName, waited: Duration) -> Arc<Error> {
        let slowest = {
            let times = lock(&self.read_times);
            times.starts.iter().map(Instant::elapsed).chain(times.last_duration).max()
        };
        let is_slow = slowest.is_some_and(|duration| duration >= REGISTRY_SLOW_AFTER.min(waited / 2));
        if !is_slow && self.find_outage(&name.reference.repository).is_none() {
            // No outage: a flood of requests must not bring back an old approval.
            return Arc::new(Error::undecided(
                "too many images are being read; the next request may succeed",
            ));
        }

        let message =
            "its registry has not answered in time; reading goes on, and the next request may succeed";
        let error = Arc::new(Error::outage(message));
        self.record_failure(name, &error, true);
        error
    }

    fn record_failure(&self, name: &ImageName, cause: &Arc<Error>, is_own_failure: bool) {
        let last_failure = clock::monotonic_now();
        let mut outage = self.lock_outage();
        let outage = outage.get_or_insert_with(|| Outage {
            cause: cause.clone(),
            last_failure,
            is_total: false,
            failed: VecDeque::new(),
        });

        // One broken repository must not take the others down again and again.
        let is_new = !outage.has_failed(&name.reference.repository);
        outage.is_total = is_own_failure && (outage.is_total || is_new);
        outage.cause = cause.clone();
        outage.last_failure = last_failure;
        if is_new && outage.failed.len() < MAX_FAILED_REPOSITORIES {
            outage.failed.push_back(name.clone());
        }
    }

    fn record_answer(&self, repository: &Repository) {
        self.lock_outage().take_if(|outage| {
            outage.is_total = false;
            outage.failed.retain(|name| name.reference.repository != *repository);
            outage.failed.is_empty()
        });
    }

    fn lock_outage(&self) -> MutexGuard<'_, Option<Outage>> {
        let mut outage = lock(&self.outage);
        outage.take_if(|outage| clock::age_of(outage.last_failure) >= OUTAGE_FORGOTTEN_AFTER);
        outage
    }
}

/// Whether kept votes may replace a read that ended with `error`: the registry is down, or it refuses the request.
///
/// Bad content is no such failure, because anyone with push access can cause it to hide a dissent.
pub(in crate::admission) fn is_access_failure(error: &Error) -> bool {
    error.is_outage() || error.find_cause().is_some_and(|cause: &RegistryError| !cause.is_bad_content())
}

fn makes_requests_wait(error: &Error) -> bool {
    use RegistryError::{Server, Throttled, Timeout, Unreachable};
    matches!(error.find_cause(), Some(Unreachable { .. } | Timeout { .. } | Throttled { .. } | Server { .. }))
}
