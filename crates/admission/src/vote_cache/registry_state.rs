//! The state of one registry: its turns for reads, and its outages. A registry that hangs delays no other.
//!
//! A failed read only concerns its repository, unless the registry has returned no status since that read began. Then
//! the whole registry is down, until it returns any status. The failure of a new name does not even concern its repository,
//! because the author of a Pod can search for a name that fails.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use quorate_clients::registry::RegistryError;
use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::oci::image_name::ImageName;

use super::follow_up_queue::FollowUpQueue;
use super::outage_rule::{NameKind, OutageScope, WaitFacts, WaitVerdict, judge_wait};
use super::read_turns::ReadTurns;

/// The failure of a repository is forgotten if no read and no probe has repeated it for this long.
const OUTAGE_FORGOTTEN_AFTER: Duration = Duration::from_secs(60);
/// The most failed repositories that are remembered. A rule with a wildcard allows any number of names.
const MAX_FAILED_REPOSITORIES: usize = 256;

#[derive(Default)]
pub(super) struct RegistryState {
    pub(super) turns: ReadTurns,
    pub(super) follow_ups: Mutex<FollowUpQueue>,
    /// Held for the project's image that exceeds its share of the memory.
    pub(super) large_read: tokio::sync::Mutex<()>,
    /// The repositories whose last read has failed. The first is probed next.
    failures: Mutex<VecDeque<RepositoryFailure>>,
}

/// A request whose time has ended before its read.
pub(super) struct UnansweredWait<'a> {
    pub(super) name: &'a ImageName,
    pub(super) kind: NameKind,
    pub(super) mirror: Option<Repository>,
    /// When the request began to wait.
    pub(super) since: Instant,
    /// When the read of this name began, perhaps for an earlier request. `None` if it waits for a turn.
    pub(super) read_start: Option<Instant>,
    pub(super) down_after: Duration,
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

impl RegistryState {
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
    pub(super) fn record_result(
        &self,
        name: &ImageName,
        kind: NameKind,
        error: Option<&Arc<Error>>,
        has_answered: bool,
    ) {
        match error.filter(|error| makes_requests_wait(error)) {
            Some(_) if kind == NameKind::New && has_answered => {
                self.lock_failures().retain(|failure| failure.name != *name);
            }
            Some(error) => self.record_failure(name, error, !has_answered),
            None => self.forget_failure(&name.reference.repository),
        }
    }

    pub(super) fn forget_failure(&self, repository: &Repository) {
        self.lock_failures().retain(|failure| failure.name.reference.repository != *repository);
    }

    /// Records that a request has waited for a read in vain, and returns its error. Kept votes may replace an outage.
    pub(super) fn record_timeout(
        &self,
        wait: &UnansweredWait<'_>,
        last_answer: Option<Instant>,
    ) -> Arc<Error> {
        let UnansweredWait { name, kind, since, read_start, down_after, .. } = *wait;
        let repository = &name.reference.repository;
        let verdict = judge_wait(WaitFacts {
            kind,
            down_after,
            waited: clock::age_of(since),
            own_read: read_start.map(clock::age_of),
            has_known_outage: self.find_outage(repository, || last_answer).is_some(),
            reads: self.turns.measure_reads(since, last_answer),
        });

        let problem = match &wait.mirror {
            Some(mirror) => format!("`{repository}` and its mirror `{mirror}` could not be read in time"),
            None => "its registry has not answered in time".to_owned(),
        };
        let message = format!("{problem}; reading goes on, and the next request may succeed");

        match verdict {
            WaitVerdict::Queued => too_many_reads_error(),
            WaitVerdict::Reading => Arc::new(Error::undecided(message)),
            WaitVerdict::Outage(scope) => {
                let error = Arc::new(Error::outage(message));
                if scope != OutageScope::Request {
                    self.record_failure(name, &error, scope == OutageScope::Registry);
                }
                error
            }
        }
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

pub(super) fn too_many_reads_error() -> Arc<Error> {
    Arc::new(Error::undecided("too many images are being read; the next request may succeed"))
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
