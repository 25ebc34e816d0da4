//! The released names of renamed items of `admission`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use quorate_cluster::Workload;
use quorate_cluster::review::DecidedImage;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference};

use crate::AdmissionWebhook;
use crate::admit::AdmissionGuard;
use crate::certificate::{CertificateFolder, IssuedCertificate};
use crate::metrics::WebhookMetrics;
use crate::rules::AdmissionRules;
use crate::server::{HttpServer, ServerIdentity, ServerRequest, ServerResponse};
use crate::vote_store::VoteFolder;

#[doc(hidden)]
impl AdmissionGuard {
    /// The released name of [`Self::take_storage_error`].
    pub fn trouble(&self) -> Option<Error> {
        self.take_storage_error()
    }

    /// The released name of [`Self::replace_rules`].
    pub fn replace(&self, rules: AdmissionRules) {
        self.replace_rules(rules);
    }

    /// The released name of [`Self::reset_registry_state`].
    pub fn renew(&self) {
        self.reset_registry_state();
    }

    /// The released name of [`Self::decide_workload`].
    pub async fn answers<'a>(
        self: &Arc<Self>,
        workload: &'a Workload,
        namespace: &str,
        time_limit: Duration,
    ) -> (Arc<AdmissionRules>, Vec<DecidedImage<'a>>) {
        self.decide_workload(workload, namespace, time_limit).await
    }
}

#[doc(hidden)]
impl CertificateFolder {
    /// The released name of [`Self::file_path`].
    pub fn file(&self, name: &str) -> PathBuf {
        self.file_path(name)
    }

    /// The released name of [`Self::issue_certificate`].
    pub fn issue(&self, server_name: &str) -> Result<IssuedCertificate, Error> {
        self.issue_certificate(server_name)
    }
}

#[doc(hidden)]
impl WebhookMetrics {
    /// The released name of [`Self::count_review`].
    pub fn count(&self, path: &'static str, kind: &str, answer: &str, duration: Duration) {
        self.count_review(path, kind, answer, duration);
    }

    /// The released name of [`Self::set_certificate_expiry`].
    pub fn certificate_ends(&self, unix_time: i64) {
        self.set_certificate_expiry(unix_time);
    }

    /// The released name of [`Self::set_rules_current`].
    pub fn rules_are_current(&self, are_current: bool) {
        self.set_rules_current(are_current);
    }

    /// The released name of [`Self::to_openmetrics_text`].
    pub fn text(&self) -> String {
        self.to_openmetrics_text()
    }
}

#[doc(hidden)]
impl AdmissionWebhook {
    /// The released name of [`Self::mark_not_ready`].
    pub fn retire(&self) {
        self.mark_not_ready();
    }

    /// The released name of [`Self::set_settings_problem`].
    pub fn troubled_by(&self, problem: Option<String>) {
        self.set_settings_problem(problem);
    }

    /// The released name of [`Self::handle_admission_request`].
    pub async fn admission(self: Arc<Self>, request: ServerRequest) -> ServerResponse {
        self.handle_admission_request(request).await
    }

    /// The released name of [`Self::handle_status_request`].
    pub fn status(&self, request: &ServerRequest) -> ServerResponse {
        self.handle_status_request(request)
    }
}

#[doc(hidden)]
impl ServerIdentity {
    /// The released name of [`Self::replace_certificate`].
    pub fn replace(&self, certificate: &[u8], key: &[u8]) -> Result<(), Error> {
        self.replace_certificate(certificate, key)
    }
}

#[doc(hidden)]
impl HttpServer {
    /// The released name of [`Self::local_address`].
    pub fn address(&self) -> std::io::Result<SocketAddr> {
        self.local_address()
    }
}

#[doc(hidden)]
impl VoteFolder {
    /// The released name of [`Self::find_tag_digest`].
    pub fn named(&self, tag: &Reference) -> Option<(Digest, Timestamp)> {
        self.find_tag_digest(tag)
    }
}
