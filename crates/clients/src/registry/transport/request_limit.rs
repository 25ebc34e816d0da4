//! A time limit for each request with its retries, at a registry that a check can do without.
//!
//! A request may first wait for a login, a token or its turn. That time does not count while the registry answers the
//! requests before it. Otherwise, a slow registry would look down, and hide a dissent (invariant 30).

use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use quorate_system::sync::lock;
use tokio::time::timeout;

use super::host::RegistryHost;
use crate::http::retry::{FailedAttempt, RetryAdvice};
use crate::registry::Registry;
use crate::registry::error::RegistryError;

impl Registry {
    /// A client that gives up a request, with its retries, after `limit`.
    pub fn with_request_limit(&self, limit: Duration) -> Self {
        Self { request_limit: Some(limit), ..self.clone() }
    }

    /// Runs an attempt of a request that began at `start`, within the limit if this client has one.
    pub(super) async fn limit_attempt<T>(
        &self,
        host: &RegistryHost,
        start: Instant,
        mut attempt: BoxFuture<'_, Result<T, FailedAttempt<RegistryError>>>,
        timeout_error: impl FnOnce() -> RegistryError,
    ) -> Result<T, FailedAttempt<RegistryError>> {
        let Some(limit) = self.request_limit else { return attempt.await };
        let time_left = || limit.saturating_sub(host.time_without_progress().min(start.elapsed()));
        let give_up = |error| FailedAttempt { error, retry: RetryAdvice::Never };

        loop {
            match timeout(time_left(), &mut attempt).await {
                Ok(Err(FailedAttempt { error, retry: RetryAdvice::After(pause) }))
                    if pause >= time_left() =>
                {
                    return Err(give_up(error));
                }
                Ok(result) => return result,
                Err(_) if time_left().is_zero() => return Err(give_up(timeout_error())),
                Err(_) => {}
            }
        }
    }
}

impl RegistryHost {
    /// Records a step for which other requests may have waited: the search for a login, or a response that needs no retry.
    pub(super) fn record_progress(&self) {
        *lock(&self.run.last_progress) = Instant::now();
    }

    fn time_without_progress(&self) -> Duration {
        // A slow credential helper shows nothing about the registry.
        let is_searching_login = self.run.logins.try_lock().is_err();
        if is_searching_login { Duration::ZERO } else { lock(&self.run.last_progress).elapsed() }
    }
}
