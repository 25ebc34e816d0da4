//! Applies changed settings, logins and certificates to a running webhook.

use std::convert::Infallible;
use std::path::Path;
use std::time::{Duration, Instant};

use jiff::Timestamp;

use super::certificate::{self, end_of};
use super::rules_loader::RulesLoader;
use super::server::Identity;
use super::{Webhook, read_file};
use crate::error::Error;
use crate::files;
use crate::ops::failed;
use crate::report::webhook as report;
use crate::terminal::Printer;

/// How often the policy, the cluster's file and the certificate are read.
const FILES_INTERVAL: Duration = Duration::from_secs(5);
/// How often logins are reloaded and the features of registries are detected again.
const LOGINS_INTERVAL: Duration = Duration::from_secs(60);

/// The files with the certificate of the server and its key.
#[derive(Clone, Copy)]
pub(crate) struct CertificateFiles<'a> {
    pub(crate) certificate: &'a Path,
    pub(crate) key: &'a Path,
}

/// The certificate of the server with its chain, and its key. Both are PEM.
#[derive(PartialEq, Eq)]
pub(super) struct ServerCertificate {
    pub(super) chain: Vec<u8>,
    pub(super) key: Vec<u8>,
}

impl CertificateFiles<'_> {
    /// Reads both files. cert-manager writes the authority into a third file.
    pub(super) fn read(self) -> Result<ServerCertificate, Error> {
        let (mut chain, key) = (read_file(self.certificate)?, read_file(self.key)?);
        let authority = files::read(&self.certificate.with_file_name("ca.crt")).unwrap_or_default();
        if certificate::is_by(&chain, &authority) && !chain.ends_with(&authority) {
            chain.extend([b"\n", &*authority].concat());
        }
        Ok(ServerCertificate { chain, key })
    }
}

impl ServerCertificate {
    /// When the certificate expires, as Unix time.
    pub(super) fn expiry(&self) -> i64 {
        end_of(&self.chain).map_or(0, Timestamp::as_second)
    }
}

/// Applies changed files to a running webhook.
pub(super) struct Reloader<'a> {
    pub(super) webhook: &'a Webhook,
    pub(super) rules: RulesLoader<'a>,
    pub(super) identity: &'a Identity,
    pub(super) certificate_files: CertificateFiles<'a>,
    /// The certificate that `identity` has.
    pub(super) certificate: ServerCertificate,
    pub(super) printer: Printer,
}

impl Reloader<'_> {
    /// Reloads rules, logins and the certificate until the future is dropped. Prints each new error once.
    pub(super) async fn run(mut self) -> Infallible {
        let mut logins_read_at = Instant::now();
        let [mut of_rules, mut of_votes, mut of_certificate] = [(); 3].map(|()| RepeatedError::default());
        loop {
            tokio::time::sleep(FILES_INTERVAL).await;
            if logins_read_at.elapsed() > LOGINS_INTERVAL {
                self.webhook.guard.renew();
                logins_read_at = Instant::now();
            }
            let rules_error = self.reload_rules().await.err();
            self.webhook.troubled_by(rules_error.as_ref().map(report::trouble));
            let new_errors = [
                of_rules.on_occurrence(1, rules_error),
                self.webhook.guard.trouble().and_then(|error| of_votes.on_occurrence(1, Some(error))),
                // Certificate and key are written separately, so a single mismatch is not reported.
                of_certificate.on_occurrence(2, self.reload_certificate().err()),
            ];
            new_errors.iter().flatten().for_each(|error| self.printer.error(error));
        }
    }

    async fn reload_rules(&mut self) -> Result<(), Error> {
        if let Some(rules) = self.rules.load_changed().await? {
            self.printer.talk(&format!("now using policy {}", rules.policy.digest()));
            self.webhook.guard.replace(rules);
        }
        Ok(())
    }

    fn reload_certificate(&mut self) -> Result<(), Error> {
        let path = self.certificate_files.certificate;
        let unused = |error: Error| {
            Error::request(format!("the new certificate `{}` is not used", path.display()))
                .because(error)
                .hint(
                    "replace the certificate and its key together; until then, the webhook uses the old ones",
                )
        };
        let new = self.certificate_files.read().map_err(unused)?;
        if new != self.certificate {
            self.identity.replace(&new.chain, &new.key).map_err(unused)?;
            self.webhook.metrics.certificate_ends(new.expiry());
            self.certificate = new;
        }
        Ok(())
    }
}

/// Tracks an error across reloads, so that it is printed only once.
#[derive(Default)]
struct RepeatedError {
    message: Option<String>,
    occurrences: usize,
}

impl RepeatedError {
    /// Records the result of a reload. Returns the error when it has occurred exactly `at` times in a row.
    fn on_occurrence(&mut self, at: usize, error: Option<Error>) -> Option<Error> {
        let message = error.as_ref().map(|error| failed(error).1);
        self.occurrences = if message == self.message { self.occurrences.saturating_add(1) } else { 1 };
        self.message = message;
        error.filter(|_| self.occurrences == at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_printed_once_until_it_changes() {
        let mut trouble = RepeatedError::default();
        let mut printed = |at: usize, text: Option<&str>| {
            trouble.on_occurrence(at, text.map(Error::request)).map(|error| error.to_string())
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
