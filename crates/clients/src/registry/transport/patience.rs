//! The waiting rule: a command that writes waits for a busy or late registry within its time limit, and prints why. A
//! [snapshot](crate::registry::snapshot) waits for a short rate limit. Other clients only make a few quick retries.

use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_types::limits::MAX_MANIFEST_BYTES;
use quorate_types::oci::{Digest, Reference};

use super::host::RegistryHost;
use super::request::{HttpCaches, RegistryRequest};
use super::write_record::WriteRecord;
use crate::http::retry::{self, Backoff, RetryAdvice, RetryPolicy};
use crate::registry::Registry;
use crate::registry::distribution::manifest::FetchedManifest;
use crate::registry::error::{ErrorResponse, RegistryError};

/// How long a snapshot waits for a rate limit. Limits on bursts usually last up to a minute.
const MAX_SNAPSHOT_WAIT: Duration = Duration::from_secs(70);

impl Registry {
    /// A client for a command that writes. It prints the reason for each wait as a [note](Self::with_notes).
    pub fn with_patience(self) -> Self {
        Self { is_patient: true, ..self }
    }

    /// A client that makes fewer attempts, so that even a short request learns that a registry fails.
    pub fn with_quick_retries(self) -> Self {
        Self { gives_up_early: true, ..self }
    }

    pub(super) fn retry_policy(&self) -> RetryPolicy {
        if self.skips_retries {
            return RetryPolicy::ONE_ATTEMPT;
        }
        if self.gives_up_early {
            return RetryPolicy::QUICK_REGISTRY;
        }
        self.max_wait().map_or(RetryPolicy::REGISTRY, RetryPolicy::patient_registry)
    }

    /// Whether to repeat a request that has had no answer. The webhook and nodes [record the silence](super::silence)
    /// instead, and use their kept votes.
    pub(super) fn advise_on_missing_answer(&self) -> RetryAdvice {
        if self.silent.is_some() { RetryAdvice::Never } else { RetryAdvice::Soon }
    }

    /// How long an attempt waits for its response. The repeats of an unanswered request leave some time of the run,
    /// because a check may go on without the answer, as with `unreachable = "pass"`.
    pub(super) fn time_for_attempt(&self, request: &RegistryRequest) -> Duration {
        let limit = self.http.request_timeout();
        if request.was_unanswered.load(Ordering::Relaxed) { limit.min(self.time_left() / 3) } else { limit }
    }

    /// How long this client waits for a busy registry. `None` if it only makes quick retries.
    fn max_wait(&self) -> Option<Duration> {
        let time_left = self.time_left().min(self.request_limit.unwrap_or(Duration::MAX));
        if self.snapshot().is_some() {
            Some(time_left.min(MAX_SNAPSHOT_WAIT))
        } else {
            self.is_patient.then_some(time_left)
        }
    }

    /// The pauses between the attempts of a write that takes several requests.
    pub(in crate::registry) fn new_backoff(&self) -> Backoff {
        Backoff::new(self.retry_policy(), self.http.deadline())
    }

    /// Prints that the command waits, unless the required `pause` is too long for that.
    pub(super) fn announce_busy_registry(&self, host: &RegistryHost, error: &RegistryError, pause: Duration) {
        if let Some(limit) = self.max_wait().filter(|limit| pause < *limit) {
            self.announce_wait(&format!("{} asks for a pause ({})", host.name, error.reason()), limit);
        }
    }

    pub(super) fn announce_wait(&self, reason: &str, limit: Duration) {
        if let Some(notes) = self.claim_note(reason) {
            notes.print(&format!("{reason}; trying again for up to {} s", limit.as_secs()));
        }
    }

    /// Lets the next command on this machine wait for an image, if the registry returns it late.
    pub fn record_new_image(&self, reference: &Reference, digest: Digest) {
        if self.is_patient {
            let repository = &reference.repository;
            WriteRecord::for_image(reference).try_store(digest);
            WriteRecord::for_repository(repository.host(), repository.path()).try_store(digest);
        }
    }

    /// Fetches a manifest. A 404 is final, unless this machine has just written the manifest and has not seen it since.
    pub(in crate::registry) async fn fetch_manifest_or_wait(
        &self,
        reference: &Reference,
    ) -> Result<Option<FetchedManifest>, RegistryError> {
        let mut found = self.fetch_manifest_up_to(reference, MAX_MANIFEST_BYTES, HttpCaches::Allow).await?;
        if !self.is_patient {
            return Ok(found);
        }

        let record = WriteRecord::for_image(reference);
        for (attempts, delay) in (1..).zip(retry::polling_delays()) {
            if found.is_some() {
                record.remove();
                break;
            }
            let Some(validity) = record.time_left() else { break };
            if !self.http.deadline().allows_pause(delay * 2) {
                return Err(self.late_manifest_error(reference, attempts)?);
            }

            let reason = format!("the registry has confirmed `{reference}`, but does not return it yet");
            self.announce_wait(&reason, validity.min(self.time_left()));
            tokio::time::sleep(delay).await;
            self.host_for(&reference.repository)?.record_pause();
            found = Box::pin(self.fetch_manifest_up_to(reference, MAX_MANIFEST_BYTES, HttpCaches::Bypass))
                .await?;
        }
        Ok(found)
    }

    fn late_manifest_error(
        &self,
        reference: &Reference,
        attempts: u32,
    ) -> Result<RegistryError, RegistryError> {
        let reply = ErrorResponse::without_codes(404, "the new manifest is not visible yet");
        Ok(RegistryError::Server {
            request_line: self.describe_manifest_request(reference)?,
            reply,
            attempts,
        })
    }
}
