//! Reads from the mirror of a registry, for clusters whose nodes do so.
//!
//! Like containerd, a client asks the origin if the mirror fails or lacks an object. A cache also returns 404 while it cannot
//! reach its origin, so an object is only absent if both answer so.
//!
//! Once a mirror has used five seconds for an image, admission and nodes ask the origin too, and the read of the mirror
//! continues. If the mirror has an outage, and the origin does not supply the image either, the mirror gets a second
//! attempt.
//!
//! If neither supplies the image, and one is down or refuses the login, that is an outage (invariant 20).

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Instant;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Either, FusedFuture as _, select};
use quorate_cluster::ClusterSettings;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use tokio::time::{sleep_until, timeout};

use super::silence::{SILENT_AFTER, late_answer_error};
use crate::registry::Registry;
use crate::registry::error::RegistryError;

/// `Ok(None)` if the object is absent.
type ReadResult<T> = Result<Option<T>, Error>;
/// Reads an object with the given client.
type ReadObject<'a, T> = dyn Fn(Registry) -> BoxFuture<'a, ReadResult<T>> + Sync + 'a;

/// Of a mirror and its origin, one lacks an object, and the other one fails.
#[derive(Debug, thiserror::Error)]
#[error("{lacking_host} does not have the requested content, and {failing_host} fails")]
struct OneSidedAbsence {
    lacking_host: String,
    failing_host: String,
    source: Error,
}

/// The first attempt of a mirror that has not supplied an object, and what was known before it.
struct MirrorMiss {
    /// `None` if the mirror lacks the object.
    mirror_failure: Option<Error>,
    was_mirror_silent: bool,
    was_origin_silent: bool,
}

impl Registry {
    /// A client that reads from the mirrors in a cluster file. With `None`, it reads from the registries themselves.
    pub fn with_mirrors(&self, cluster: Option<&ClusterSettings>) -> Self {
        Self { mirrors: cluster.map(ClusterSettings::mirrors), ..self.clone() }
    }

    /// A client for one image for which a Pod waits. Once the mirror has used five seconds for the image, the origin is asked
    /// too, and the read of the mirror continues.
    pub fn with_mirror_time_limit(&self) -> Self {
        Self { first_mirror_read: Some(Arc::default()), ..self.clone() }
    }

    /// The repository that this client reads instead of `repository`, if its registry has a mirror.
    pub fn find_mirror(&self, repository: &Repository) -> Option<Repository> {
        self.mirrors.as_ref()?.find_mirror(repository)
    }

    /// When the registry of `repository` or its mirror last returned any status, for any repository.
    pub fn last_answer_time(&self, repository: &Repository) -> Option<Instant> {
        let of_mirror = self.find_last_answer_of_host(&self.locate_reads(repository));
        of_mirror.max(self.find_last_answer_of_host(repository))
    }

    /// Reads an object of `repository` in its mirror, or else at its origin. `read` must not read another repository.
    pub async fn read_mirror_or_origin<
        T: Send,
        E: Into<Error>,
        F: Future<Output = Result<Option<T>, E>> + Send,
    >(
        &self,
        repository: &Repository,
        read: impl Fn(Self) -> F + Send + Sync,
    ) -> Result<Option<T>, Error> {
        Ok(self.find_supplier(repository, read).await?.map(|(_, object)| object))
    }

    /// Like [`Self::read_mirror_or_origin`], and also returns the client for further reads of the same image.
    pub async fn find_supplier<T: Send, E: Into<Error>, F: Future<Output = Result<Option<T>, E>> + Send>(
        &self,
        repository: &Repository,
        read: impl Fn(Self) -> F + Send + Sync,
    ) -> Result<Option<(Self, T)>, Error> {
        let read = |client| read(client).map(|result| result.map_err(Into::into)).boxed();
        match self.find_mirror(repository) {
            Some(mirror) => self.try_within_time_limit(&mirror, repository, &read).boxed().await,
            None => Ok(read(self.clone()).await?.map(|object| (self.clone(), object))),
        }
    }

    /// Asks the origin too when the time of the mirror for the whole image has ended.
    async fn try_within_time_limit<T: Send>(
        &self,
        mirror: &Repository,
        origin: &Repository,
        read: &ReadObject<'_, T>,
    ) -> Result<Option<(Self, T)>, Error> {
        let in_turn = self.try_mirror_and_origin(mirror, origin, read).boxed();
        // For the first read, the limit of its first attempt is the limit of the image.
        let first_read = self.first_mirror_read.as_ref().and_then(|start| {
            let is_first = start.set(tokio::time::Instant::now()).is_ok();
            start.get().copied().filter(|_| !is_first)
        });
        let Some(first_read) = first_read else { return in_turn.await };

        let at_origin = async {
            sleep_until(first_read + SILENT_AFTER).await;
            let direct = self.with_mirrors(None);
            let object = self.read_unless_silent(origin, read(direct.clone())).await.ok()??;
            Some((direct, object))
        };
        read_with_shortcut(in_turn, at_origin.boxed()).await
    }

    /// The mirror gets one quick attempt, and then the origin. If neither supplies the object, each registry with an outage
    /// gets retries and more time. These second attempts overlap, so that the pauses of one do not delay the other.
    async fn try_mirror_and_origin<T: Send>(
        &self,
        mirror: &Repository,
        origin: &Repository,
        read: &ReadObject<'_, T>,
    ) -> Result<Option<(Self, T)>, Error> {
        // Without a limit on silence, an origin behind a firewall would use up the time of the mirror.
        let watcher = self.with_silent_registries(&self.silent.clone().unwrap_or_default());
        let was_mirror_silent = watcher.find_silence(mirror).is_some();
        let was_origin_silent = watcher.find_silence(origin).is_some();

        let mut first_attempt = read(Self { skips_retries: !was_origin_silent, ..self.clone() }).fuse();
        let in_mirror = if was_origin_silent {
            (&mut first_attempt).await
        } else {
            let attempt = timeout(SILENT_AFTER, &mut first_attempt);
            let attempt = attempt.map(|result| result.unwrap_or_else(|_| Err(late_answer_error(mirror))));
            watcher.read_unless_silent(mirror, attempt.boxed()).await
        };
        let mirror_failure = match in_mirror {
            Ok(Some(object)) => return Ok(Some((self.clone(), object))),
            other => other.err(),
        };

        let miss = MirrorMiss { mirror_failure, was_mirror_silent, was_origin_silent };
        let further_attempts = self.try_origin_and_repeat(&watcher, mirror, origin, read, miss).boxed();
        if self.first_mirror_read.is_none() || was_mirror_silent || first_attempt.is_terminated() {
            return further_attempts.await;
        }

        // Behind a firewall, a Pod has no time for a second attempt of a slow mirror.
        let late_answer = first_attempt.map(|result| Some((self.clone(), result.ok()??)));
        read_with_shortcut(further_attempts, late_answer.boxed()).await
    }

    /// The steps after the first attempt of the mirror. `watcher` records silent registries.
    async fn try_origin_and_repeat<T: Send>(
        &self,
        watcher: &Self,
        mirror: &Repository,
        origin: &Repository,
        read: &ReadObject<'_, T>,
        MirrorMiss { mirror_failure, was_mirror_silent, was_origin_silent }: MirrorMiss,
    ) -> Result<Option<(Self, T)>, Error> {
        let is_origin_silent = || watcher.find_silence(origin).is_some();
        let may_repeat_mirror = !was_origin_silent && mirror_failure.as_ref().is_some_and(Error::is_outage);
        let is_mirror_waiting = may_repeat_mirror && !was_mirror_silent;

        let direct = self.with_mirrors(None);
        let replace_mirror = |object| {
            if let Some(failure) = &mirror_failure {
                self.note_failed_mirror(mirror, origin, failure);
            }
            Ok(Some((direct.clone(), object)))
        };
        let client = if is_mirror_waiting {
            Self { skips_retries: true, ..direct.with_request_limit(SILENT_AFTER) }
        } else {
            direct.clone()
        };
        let origin_failure = match watcher.read_unless_silent(origin, read(client)).await {
            Ok(Some(object)) => return replace_mirror(object),
            other => other.err(),
        };

        // If both are silent, the origin may be behind a firewall, so only the mirror can come back.
        let in_mirror = if is_mirror_waiting || (may_repeat_mirror && is_origin_silent()) {
            read(self.clone())
        } else {
            keep_first_answer(mirror_failure.clone())
        };
        let may_repeat_origin = !is_origin_silent() && origin_failure.as_ref().is_some_and(Error::is_outage);
        let at_origin = if is_mirror_waiting && may_repeat_origin {
            watcher.read_unless_silent(origin, read(direct.clone())).boxed()
        } else {
            keep_first_answer(origin_failure)
        };

        match read_until_found(in_mirror, at_origin).await {
            (Ok(Some(object)), _) => Ok(Some((self.clone(), object))),
            (_, Ok(Some(object))) => replace_mirror(object),
            (in_mirror, at_origin) => {
                combine_failures(mirror, in_mirror.err(), origin, at_origin.err()).map_or(Ok(None), Err)
            }
        }
    }

    /// Without this note, an expired login for the mirror would stay unknown until the origin fails too.
    fn note_failed_mirror(&self, mirror: &Repository, origin: &Repository, failure: &Error) {
        let topic = format!("the mirror {} has failed, so {} was read instead", mirror.host(), origin.host());
        if let Some(notes) = self.claim_note(&topic) {
            notes.print(&format!("{topic}: {}", failure.to_string_with_causes()));
        }
    }

    /// The repository to which the reads of `repository` go.
    pub(in crate::registry) fn locate_reads<'a>(&self, repository: &'a Repository) -> Cow<'a, Repository> {
        self.find_mirror(repository).map_or(Cow::Borrowed(repository), Cow::Owned)
    }
}

/// The result of a registry that gets no second attempt. Without a `failure`, it lacks the object.
fn keep_first_answer<'a, T: 'a>(failure: Option<Error>) -> BoxFuture<'a, ReadResult<T>> {
    async move { failure.map_or(Ok(None), Err) }.boxed()
}

/// The result of `read`, unless `shortcut` finds the object first.
async fn read_with_shortcut<T>(
    read: BoxFuture<'_, ReadResult<T>>,
    shortcut: BoxFuture<'_, Option<T>>,
) -> ReadResult<T> {
    match select(read, shortcut).await {
        Either::Left((result, _)) => result,
        Either::Right((Some(object), _)) => Ok(Some(object)),
        Either::Right((None, read)) => read.await,
    }
}

/// Runs two reads at the same time. If one finds the object, the other one ends, and its result is `Ok(None)`.
async fn read_until_found<T>(
    first: BoxFuture<'_, ReadResult<T>>,
    second: BoxFuture<'_, ReadResult<T>>,
) -> (ReadResult<T>, ReadResult<T>) {
    match select(first, second).await {
        Either::Left((found @ Ok(Some(_)), _)) => (found, Ok(None)),
        Either::Right((found @ Ok(Some(_)), _)) => (Ok(None), found),
        Either::Left((first, second)) => (first, second.await),
        Either::Right((second, first)) => (first.await, second),
    }
}

/// The error if neither registry has supplied an object. `None` if neither has failed, so that the object is absent.
fn combine_failures(
    mirror: &Repository,
    mirror_failure: Option<Error>,
    origin: &Repository,
    origin_failure: Option<Error>,
) -> Option<Error> {
    let error = Error::undecided(format!("cannot read `{origin}` or its mirror `{mirror}`"));
    let to_absence = |lacking: &Repository, failing: &Repository, source| OneSidedAbsence {
        lacking_host: lacking.host().to_owned(),
        failing_host: failing.host().to_owned(),
        source,
    };

    let error = match (mirror_failure, origin_failure) {
        (None, None) => return None,
        (None, Some(failure)) => error.caused_by(to_absence(mirror, origin, failure)),
        (Some(failure), None) => error.caused_by(to_absence(origin, mirror, failure)),
        (Some(mirror_failure), Some(origin_failure)) => {
            let mut failures = [(origin.host(), origin_failure), (mirror.host(), mirror_failure)];
            failures.sort_by_key(|(_, failure)| rank_severity(failure));
            let [(other_host, other), (host, most_severe)] = failures;
            Error::undecided(format!("{error}: at {other_host}, {other}; {host} fails too"))
                .caused_by(most_severe)
        }
    };

    let cause = error.find_cause::<Error>().cloned();
    Some(cause.iter().fold(error, Error::add_hints_of).or_hint("try again later"))
}

/// Callers judge an error by its cause, so an outage of one registry must not hide a denial, or bad or blocked content.
fn rank_severity(failure: &Error) -> impl Ord + use<> {
    (failure.find_cause().is_some_and(RegistryError::is_bad_or_blocked_content), !failure.is_outage())
}
