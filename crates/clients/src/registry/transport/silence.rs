//! Registries that return no HTTP status, such as an origin behind a firewall.
//!
//! A check can often do without a mirror, its origin, or a repository in `names`. So the webhook waits for such a registry
//! once. Further reads fail at once, with an outage, until the registry returns any status.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::future::{BoxFuture, Either, join_all, select};
use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository};
use tokio::time::{sleep, timeout};

use crate::registry::Registry;
use crate::registry::error::RegistryError;

/// A registry that returns no status for this long is silent. An API server only waits twice as long.
pub const SILENT_AFTER: Duration = Duration::from_secs(5);
/// A silence ends if no probe has confirmed it for this long.
const SILENCE_FORGOTTEN_AFTER: Duration = Duration::from_secs(60);
/// A read that has had no status for this long gets a probe beside it.
const FIRST_PROBE_AFTER: Duration = Duration::from_millis(500);
/// The pause between further probes beside a read. Two pauses are shorter than [`SILENT_AFTER`].
const NEXT_PROBE_AFTER: Duration = Duration::from_secs(2);
/// The most repositories of one registry that are probed. A rule with a wildcard allows any number of names.
const MAX_PROBED_REPOSITORIES: usize = 16;

/// The silent registries, by their hosts. Clones share them.
#[derive(Clone, Default)]
pub struct SilentRegistries(Arc<Mutex<HashMap<String, Silence>>>);

struct Silence {
    confirmed_at: Instant,
    /// Only the text: a read that was skipped must not count as a further timeout.
    cause: String,
    /// The repositories whose reads have failed. Probes take them in turn, because perhaps only one of them hangs.
    unread: VecDeque<Repository>,
}

impl Silence {
    fn add_unread(&mut self, repository: &Repository) {
        if !self.unread.contains(repository) {
            self.unread.truncate(MAX_PROBED_REPOSITORIES - 1);
            self.unread.push_back(repository.clone());
        }
    }
}

impl SilentRegistries {
    fn record(&self, repository: &Repository, cause: &Error) {
        let mut hosts = lock(&self.0);
        let unread = hosts.remove(repository.host()).map_or_default(|earlier| earlier.unread);

        let mut silence =
            Silence { confirmed_at: clock::monotonic_now(), cause: cause.to_string_with_causes(), unread };
        silence.add_unread(repository);
        hosts.insert(repository.host().to_owned(), silence);
    }

    /// The next repository of each registry.
    fn select_probes(&self) -> Vec<Repository> {
        let select_next = |silence: &mut Silence| {
            let next = silence.unread.pop_front()?;
            silence.unread.push_back(next.clone());
            Some(next)
        };
        lock(&self.0).values_mut().filter_map(select_next).collect()
    }
}

impl Registry {
    /// A client that records silent registries in `silent`, and skips them where a check can do without them.
    pub fn with_silent_registries(&self, silent: &SilentRegistries) -> Self {
        Self { silent: Some(silent.clone()), ..self.clone() }
    }

    /// Runs `read`, which only reads `repository`, unless its registry is silent. A client without
    /// [`SilentRegistries`] always waits for the result.
    pub async fn read_unless_silent<T>(
        &self,
        repository: &Repository,
        mut read: BoxFuture<'_, Result<T, Error>>,
    ) -> Result<T, Error> {
        let Some(silent) = &self.silent else { return read.await };
        if let Some(outage) = self.find_silence(repository) {
            return Err(outage);
        }

        // A read that begins just before its deadline shows nothing about the registry.
        let has_enough_time = self.time_left() >= SILENT_AFTER / 2;
        let start = clock::monotonic_now();
        let result = match timeout(SILENT_AFTER, &mut read).await {
            Ok(result) => result,
            Err(_) if self.has_answered_since(repository, start) => read.await,
            Err(_) => Err(late_answer_error(repository)),
        };

        if let Err(error) = &result
            && has_enough_time
            && self.shows_silence(repository, start, error)
        {
            silent.record(repository, error);
        }
        result
    }

    /// Sends a request to each silent registry.
    pub async fn probe_silent_registries(&self) {
        let Some(silent) = &self.silent else { return };
        let direct = self.with_mirrors(None);
        join_all(silent.select_probes().into_iter().map(|repository| direct.probe(silent, repository))).await;
    }

    /// Runs a read of a name that the author of a Pod has chosen, and probes its registry and mirror while it waits. So a
    /// name that hangs does not make a working registry look silent.
    pub async fn read_beside_probes<T>(&self, repository: &Repository, read: BoxFuture<'_, T>) -> T {
        let direct = Self { skips_retries: true, ..self.with_mirrors(None) };
        let mirror = self.find_mirror(repository);
        let probes = mirror.iter().chain([repository]).map(|repository| direct.probe_forever(repository));

        match select(read, Box::pin(join_all(probes))).await {
            Either::Left((result, _)) => result,
            Either::Right((_, read)) => read.await,
        }
    }

    async fn probe_forever(&self, repository: &Repository) {
        let mut pause = FIRST_PROBE_AFTER;
        loop {
            let start = clock::monotonic_now();
            sleep(pause).await;
            if !self.has_answered_since(repository, start) && self.find_silence(repository).is_none() {
                let _ = self.request_any_status(repository).await;
            }
            pause = NEXT_PROBE_AFTER;
        }
    }

    /// Any status shows that a registry answers, so the manifest need not exist.
    async fn request_any_status(&self, repository: &Repository) -> Result<(), Error> {
        self.send_manifest_head(&repository.at_digest(Digest::of(b""))).await?;
        Ok(())
    }

    async fn probe(&self, silent: &SilentRegistries, repository: Repository) {
        let start = clock::monotonic_now();
        match self.request_any_status(&repository).await {
            Err(error) if self.shows_silence(&repository, start, &error) => {
                silent.record(&repository, &error);
            }
            _ => drop(lock(&silent.0).remove(repository.host())),
        }
    }

    /// The outage of `repository`, if its registry is known to be silent. Later probes then include this repository.
    pub(super) fn find_silence(&self, repository: &Repository) -> Option<Error> {
        let host = repository.host();
        let mut hosts = lock(&self.silent.as_ref()?.0);
        let silence = hosts.get_mut(host)?;

        if clock::age_of(silence.confirmed_at) >= SILENCE_FORGOTTEN_AFTER
            || self.has_answered_since(repository, silence.confirmed_at)
        {
            hosts.remove(host);
            return None;
        }

        silence.add_unread(repository);
        Some(Error::outage(silence.cause.clone()))
    }

    /// Whether a read that began at `start`, and ended with `error`, has waited for a status in vain.
    fn shows_silence(&self, repository: &Repository, start: Instant, error: &Error) -> bool {
        let has_waited = match error.find_cause() {
            Some(RegistryError::Timeout { .. } | RegistryError::Unreachable { attempts: 2.., .. }) => true,
            Some(_) => false,
            None => error.is_outage(),
        };
        has_waited && !self.has_answered_since(repository, start)
    }

    fn has_answered_since(&self, repository: &Repository, time: Instant) -> bool {
        self.find_last_answer_of_host(repository) >= Some(time)
    }

    pub(super) fn find_last_answer_of_host(&self, repository: &Repository) -> Option<Instant> {
        *lock(&self.host_for(repository).ok()?.lasting.last_answer)
    }
}

/// The error of a read that was given up after [`SILENT_AFTER`].
pub(super) fn late_answer_error(repository: &Repository) -> Error {
    let host = repository.host();
    Error::outage(format!("{host} has not answered within {} s", SILENT_AFTER.as_secs()))
        .hint(format!("check the connection to {host}"))
}
