//! The HTTP handlers of the admission webhook, and the code that it shares with nodes.
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod admit;
pub mod certificate;
mod cluster_rules;
pub mod containerd;
pub mod install;
mod kept_proofs;
mod log_source;
pub mod metrics;
mod namespace_share;
mod phase;
pub mod policies;
mod refresh;
mod reload;
mod requester;
mod retention;
mod reviews;
pub mod rules;
pub mod rules_loader;
pub mod serve;
pub mod server;
mod shared_read;
pub mod syslog;
mod trusted_roots;
mod tuf_archive;
pub mod twins;
mod unwritten_dissents;
mod used_images;
mod vote_cache;
pub mod vote_folder;
mod vote_import;
pub mod vote_store;
mod votes_to_keep;

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, RwLock};
use std::time::{Duration, Instant};

use admit::AdmissionGuard;
use bytes::Bytes;
use hyper::{Method, StatusCode};
use metrics::WebhookMetrics;
use namespace_share::{ByNamespace, NamespaceShare};
use phase::AdmissionPhase;
use quorate_clients::kubernetes::KubernetesClient;
use quorate_cluster::provider;
use quorate_cluster::review::DecidedImage;
use quorate_report::webhook::{describe_reload_failure, describe_root_failure};
use quorate_system::files;
use quorate_system::sync::{lock_for_reading, lock_for_writing};
use quorate_types::error::Error;
use requester::{Caller, Requester};
use serde_json::Value;
use server::{ServerRequest, ServerResponse};
use twins::responses::{answer_replica, is_replica_request};

/// The path for requests of Gatekeeper.
const GATEKEEPER_PATH: &str = "/gatekeeper/validate";
/// The time limit of the API server, if the request has no `timeout`.
const API_SERVER_TIMEOUT_SECONDS: u64 = 10;
/// The time limit of Gatekeeper, which sends no `timeout`.
const GATEKEEPER_TIMEOUT_SECONDS: u64 = 3;
/// Answer this much before the API server's timeout, which it rounds up.
const DEADLINE_MARGIN: Duration = Duration::from_millis(1_250);
/// The source of the webhook's Events.
const EVENT_SOURCE: &str = "quorate-webhook";

/// The cluster of a webhook with `--vote-store`.
#[derive(Clone)]
struct ClusterAccess {
    client: Arc<KubernetesClient>,
    /// The namespace of the webhook.
    namespace: String,
    /// Selects the namespaces that the webhook checks.
    namespace_selector: Option<String>,
}

/// Receives a log entry for each validated object that uses images.
pub type ReviewLogger = Box<dyn Fn(&Value) + Send + Sync>;

/// The admission webhook.
pub struct AdmissionWebhook {
    guard: Arc<AdmissionGuard>,
    /// The Prometheus metrics.
    pub metrics: WebhookMetrics,
    is_ready: AtomicBool,
    /// Why the changed settings cannot be loaded.
    settings_problem: RwLock<Option<String>>,
    /// Why the trusted roots of a project cannot be loaded, by its name.
    project_problems: RwLock<BTreeMap<String, String>>,
    log_review: ReviewLogger,
    /// Identifies this process to other replicas.
    instance_id: u64,
    /// Whether the mode `enforce` only warns about objects that create Pods.
    refuses_only_pods: bool,
    cluster: OnceLock<ClusterAccess>,
    shares: ByNamespace<NamespaceShare>,
}

impl AdmissionWebhook {
    /// With `refuses_only_pods`, objects that create Pods only get warnings.
    pub fn new(guard: Arc<AdmissionGuard>, log_review: ReviewLogger, refuses_only_pods: bool) -> Arc<Self> {
        Arc::new(Self {
            guard,
            metrics: WebhookMetrics::default(),
            is_ready: AtomicBool::new(true),
            settings_problem: RwLock::default(),
            project_problems: RwLock::default(),
            log_review,
            instance_id: RandomState::new().hash_one(std::process::id()),
            refuses_only_pods,
            cluster: OnceLock::new(),
            shares: ByNamespace::default(),
        })
    }

    /// Makes the readiness probe fail before a shutdown.
    pub fn mark_not_ready(&self) {
        self.is_ready.store(false, Ordering::Relaxed);
    }

    /// Sets why the changed settings cannot be loaded. Validation responses have this warning until `None`
    /// clears it.
    pub fn set_settings_problem(&self, problem: Option<String>) {
        self.metrics
            .set_rules_current(problem.is_none() && lock_for_reading(&self.project_problems).is_empty());
        *lock_for_writing(&self.settings_problem) = problem;
    }

    /// Sets the failures of trusted roots. Only the objects with an image of a project get its warning.
    fn set_root_problems(&self, problems: &BTreeMap<Option<String>, Error>) {
        let describe = |(project, error): (&Option<String>, &Error)| {
            Some((project.clone()?, describe_root_failure(error)))
        };
        let by_project: BTreeMap<_, _> = problems.iter().filter_map(describe).collect();

        let rules = self.guard.cluster_rules();
        let projects = rules.generations().filter_map(|generation| generation.rules.project_name());
        self.metrics.set_projects_current(projects.map(|name| (name, !by_project.contains_key(name))));

        *lock_for_writing(&self.project_problems) = by_project;
        self.set_settings_problem(problems.get(&None).map(describe_reload_failure));
    }

    /// Handles a request of the API server, Gatekeeper or another replica.
    pub async fn handle_admission_request(self: Arc<Self>, request: ServerRequest) -> ServerResponse {
        if is_replica_request(&request) {
            return answer_replica(self.guard.votes.folder.clone(), self.instance_id, request).await;
        }

        let phase = match (request.method, request.path.as_str()) {
            (Method::POST, "/validate") => AdmissionPhase::Validate,
            (Method::POST, "/mutate") => AdmissionPhase::Mutate,
            (Method::POST, GATEKEEPER_PATH) => {
                return self.handle_gatekeeper_request(request.body, &request.query).await;
            }
            (Method::POST, _) => {
                return ServerResponse::text(
                    StatusCode::NOT_FOUND,
                    "unknown path; the paths are `/validate`, `/mutate` and `/gatekeeper/validate`",
                );
            }
            _ => {
                return ServerResponse::text(
                    StatusCode::METHOD_NOT_ALLOWED,
                    "the admission webhook only accepts POST requests",
                );
            }
        };

        let time_limit = response_time_limit(&request.query, API_SERVER_TIMEOUT_SECONDS);
        self.answer_review(phase, request.body, time_limit).await
    }

    /// Handles a request of Gatekeeper, whose constraints decide whether to refuse an object.
    async fn handle_gatekeeper_request(&self, body: Bytes, query: &str) -> ServerResponse {
        let started = Instant::now();
        let path = "gatekeeper";
        let request = match provider::ProviderRequest::parse(&body) {
            Ok(request) => request,
            Err(error) => {
                self.metrics.count_review(path, "", "malformed", started.elapsed());
                return ServerResponse::text(StatusCode::BAD_REQUEST, error.to_string());
            }
        };
        drop(body);

        let time_limit = response_time_limit(query, GATEKEEPER_TIMEOUT_SECONDS);
        let requester = Requester::new(Caller::Gatekeeper, "", time_limit);
        let decisions = self.guard.decide_images(&request.images, requester).await.decisions;
        // Gatekeeper does not state what it checks, and it may write these digests into a Pod.
        self.guard.record_pod_start(&decisions, "").await;

        self.count_review(path, "", &decisions, started.elapsed());
        ServerResponse::json(&request.to_response_json(&decisions))
    }

    fn count_review(
        &self,
        path: &'static str,
        kind: &str,
        decisions: &[DecidedImage<'_>],
        duration: Duration,
    ) {
        self.metrics.count_review(path, kind, most_severe_label(decisions), duration);

        let from_kept_votes: u64 =
            decisions.iter().map(|decided| u64::from(decided.decision.uses_kept_votes)).sum();
        self.metrics.kept_votes.decisions.inc_by(from_kept_votes);
    }

    /// Handles probes and requests for metrics.
    pub fn handle_status_request(&self, request: &ServerRequest) -> ServerResponse {
        let ready = self.is_ready.load(Ordering::Relaxed);
        match (&request.method, request.path.as_str()) {
            (&Method::GET, "/healthz") => ServerResponse::text(StatusCode::OK, "ok"),
            (&Method::GET, "/readyz") if self.guard.votes.is_behind_other_replicas() => {
                ServerResponse::text(StatusCode::SERVICE_UNAVAILABLE, "reading the kept votes")
            }
            (&Method::GET, "/readyz") if ready => ServerResponse::text(StatusCode::OK, "ok"),
            (&Method::GET, "/readyz") => {
                ServerResponse::text(StatusCode::SERVICE_UNAVAILABLE, "shutting down")
            }
            (&Method::GET, "/metrics") => {
                self.metrics.kept_votes.update_gauges(&self.guard);
                let body = self.metrics.to_openmetrics_text().into_bytes();
                ServerResponse { status: StatusCode::OK, media_type: metrics::OPENMETRICS_MEDIA_TYPE, body }
            }
            _ => ServerResponse::text(
                StatusCode::NOT_FOUND,
                "unknown path; the paths are `/healthz`, `/readyz` and `/metrics`",
            ),
        }
    }
}

/// Reads a file that an option names.
fn read_option_file(path: &Path) -> Result<Vec<u8>, Error> {
    files::read_file(path)
        .map_err(|error| Error::invalid_request(format!("cannot read `{}`", path.display())).caused_by(error))
}

/// The name of the most severe answer.
fn most_severe_label(decisions: &[DecidedImage<'_>]) -> &'static str {
    let most_severe = decisions.iter().max_by_key(|decided| decided.decision.answer.severity());
    most_severe.map_or("met", |decided| decided.decision.answer.as_str())
}

/// The time available for a response. The caller's limit is in the query (`timeout=10s`), or is
/// `default_seconds`.
fn response_time_limit(query: &str, default_seconds: u64) -> Duration {
    let stated = query.split('&').find_map(|pair| pair.strip_prefix("timeout="));
    let seconds = stated.and_then(|text| text.strip_suffix('s')?.parse::<u64>().ok());
    let caller_limit = Duration::from_secs(seconds.unwrap_or(default_seconds).min(30));
    caller_limit.saturating_sub(DEADLINE_MARGIN).max(Duration::from_millis(250))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_comes_before_the_caller_gives_up() {
        let milliseconds = |query| response_time_limit(query, API_SERVER_TIMEOUT_SECONDS).as_millis();
        assert_eq!(milliseconds("timeout=10s"), 8_750);
        assert_eq!(milliseconds("a=b&timeout=2s"), 750);
        assert_eq!(milliseconds("timeout=1s"), 250);
        assert_eq!((milliseconds(""), milliseconds("timeout=99999s")), (8_750, 28_750));
        assert_eq!(milliseconds("timeout=soon"), 8_750);
    }
}
