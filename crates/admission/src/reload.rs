//! Applies changed settings, logins and certificates to a running webhook.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::{Duration, Instant};

use quorate_cluster::event::{EventReason, EventTarget};
use quorate_cluster::install::CERTIFICATE_SECRET_NAME;
use quorate_judge::answer::answer_from_error;
use quorate_report::webhook as report;
use quorate_system::clock;
use quorate_terminal::Printer;
use quorate_types::error::Error;

use super::certificate::{ServerCertificate, ServerCertificateFiles, describe_near_expiry};
use super::rules_loader::{AdmissionRulesLoader, LoadedRules};
use super::server::ServerIdentity;
use super::{AdmissionWebhook, EVENT_SOURCE};

/// How often the policy, the cluster's file and the certificate are read.
const FILE_RELOAD_INTERVAL: Duration = Duration::from_secs(5);
/// How often logins are reloaded and the features of registries are detected again.
const LOGIN_RELOAD_INTERVAL: Duration = Duration::from_secs(60);
/// How often the near expiry of the certificate is announced. Kubernetes deletes an Event after an hour.
const EXPIRY_WARNING_INTERVAL: Duration = Duration::from_mins(30);

/// Applies changed files to a running webhook.
pub(super) struct WebhookReloader<'a> {
    pub(super) webhook: &'a AdmissionWebhook,
    pub(super) rules_loader: AdmissionRulesLoader<'a>,
    pub(super) identity: &'a ServerIdentity,
    pub(super) certificate_files: ServerCertificateFiles<'a>,
    /// The certificate that `identity` has.
    pub(super) certificate: ServerCertificate,
    pub(super) project_errors: BTreeMap<Option<String>, RepeatedErrorFilter>,
    pub(super) printer: Printer,
}

impl WebhookReloader<'_> {
    /// Reloads rules, logins and the certificate until the future is dropped. Prints each new error once.
    pub(super) async fn run(mut self) -> Infallible {
        let mut logins_read_at = Instant::now();
        let mut rules_errors = RepeatedErrorFilter::default();
        let mut vote_errors = RepeatedErrorFilter::default();
        let mut certificate_errors = RepeatedErrorFilter::default();
        let mut warned_at: Option<Instant> = None;

        loop {
            if warned_at.is_none_or(|time| time.elapsed() > EXPIRY_WARNING_INTERVAL)
                && let Some(warning) = describe_near_expiry(&self.certificate.chain)
            {
                self.announce_expiry(&warning);
                warned_at = Some(Instant::now());
            }
            tokio::time::sleep(FILE_RELOAD_INTERVAL).await;

            if logins_read_at.elapsed() > LOGIN_RELOAD_INTERVAL {
                self.webhook.guard.reset_registry_state();
                logins_read_at = Instant::now();
            }

            let rules_error = match self.reload_rules().await {
                Ok(mut problems) => {
                    self.webhook.set_root_problems(&problems);
                    let of_only_policy = problems.remove(&None);
                    self.print_new_problems(&problems);
                    of_only_policy
                }
                Err(error) => {
                    self.webhook.set_settings_problem(Some(report::describe_reload_failure(&error)));
                    Some(error)
                }
            };

            let new_errors = [
                rules_errors.pass_on_nth_occurrence(1, rules_error),
                // `None` does not show that storage works again, so it must not reset the filter.
                self.webhook
                    .guard
                    .take_storage_error()
                    .and_then(|error| vote_errors.pass_on_nth_occurrence(1, Some(error))),
                // Certificate and key are written separately, so a single mismatch is not reported.
                certificate_errors.pass_on_nth_occurrence(2, self.reload_certificate().err()),
            ];
            for error in new_errors.iter().flatten() {
                self.printer.print_error(error);
            }
        }
    }

    /// Writes the warning to the log, and as an Event of the Secret with the certificate.
    fn announce_expiry(&self, warning: &str) {
        let printer = self.printer;
        printer.print_error(&Error::undecided(warning));
        let Some(cluster) = self.webhook.cluster.get().cloned() else { return };

        let name = CERTIFICATE_SECRET_NAME;
        let secret =
            EventTarget { api_version: "v1", kind: "Secret", namespace: &cluster.namespace, name, uid: "" };
        let event = secret.to_event(EventReason::CertificateExpires, name, warning, clock::now());
        tokio::spawn(async move {
            if let Err(error) = cluster.client.write_event(&event, EVENT_SOURCE).await {
                printer.print_error(
                    &Error::undecided("cannot write the Event about the certificate").caused_by(error),
                );
            }
        });
    }

    /// Returns the failures of trusted roots, by project.
    async fn reload_rules(&mut self) -> Result<BTreeMap<Option<String>, Error>, Error> {
        let LoadedRules { rules, has_changed, problems } = self.rules_loader.reload_rules().await?;
        if has_changed {
            self.webhook.guard.replace_project_rules(&rules);
            self.printer
                .print_message(&format!("now using policy {}", self.webhook.guard.cluster_rules().digest));
        }
        Ok(problems)
    }

    /// Prints the failure of each project's trusted roots, unless the last reload had the same one.
    pub(super) fn print_new_problems(&mut self, problems: &BTreeMap<Option<String>, Error>) {
        self.project_errors.retain(|project, _| problems.contains_key(project));
        for (project, error) in problems {
            let filter = self.project_errors.entry(project.clone()).or_default();
            if let Some(error) = filter.pass_on_nth_occurrence(1, Some(error.clone())) {
                self.printer.print_error(&error);
            }
        }
    }

    fn reload_certificate(&mut self) -> Result<(), Error> {
        let path = self.certificate_files.certificate;
        let not_used_error = |error: Error| {
            Error::invalid_request(format!("the new certificate `{}` is not used", path.display()))
                .caused_by(error)
                .hint(
                    "replace the certificate and its key together; until then, the webhook uses the old ones",
                )
        };

        let new = self.certificate_files.read().map_err(not_used_error)?;
        if new != self.certificate {
            self.identity.replace_certificate(&new.chain, &new.key).map_err(not_used_error)?;
            self.webhook.metrics.set_certificate_expiry(new.expiry_unix_time());
            self.certificate = new;
        }
        Ok(())
    }
}

/// Tracks an error across reloads, so that it is printed only once.
#[derive(Default)]
pub(super) struct RepeatedErrorFilter {
    message: Option<String>,
    occurrences: usize,
}

impl RepeatedErrorFilter {
    /// Records the result of a reload. Returns the error when it has occurred exactly `nth` times in a row.
    fn pass_on_nth_occurrence(&mut self, nth: usize, error: Option<Error>) -> Option<Error> {
        let message = error.as_ref().map(|error| answer_from_error(error).1);
        self.occurrences = if message == self.message { self.occurrences.saturating_add(1) } else { 1 };
        self.message = message;

        if self.occurrences == nth { error } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_printed_once_until_it_changes() {
        let mut filter = RepeatedErrorFilter::default();
        let mut printed = |nth: usize, text: Option<&str>| {
            filter
                .pass_on_nth_occurrence(nth, text.map(Error::invalid_request))
                .map(|error| error.to_string())
        };
        assert_eq!(printed(1, Some("a")).as_deref(), Some("a"));
        assert_eq!(printed(1, Some("a")), None);
        assert_eq!(printed(1, Some("b")).as_deref(), Some("b"));
        assert_eq!(printed(1, None), None);
        assert_eq!(printed(1, Some("b")).as_deref(), Some("b"));
        // An error that is gone at the next reload is not printed.
        assert_eq!((printed(2, Some("c")), printed(2, None), printed(2, Some("c"))), (None, None, None));
        assert_eq!((printed(2, Some("c")).as_deref(), printed(2, Some("c"))), (Some("c"), None));
    }
}
