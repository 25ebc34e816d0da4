//! The Prometheus metrics of the webhook. Images, namespaces and names are not labels, because their number
//! is unbounded.

use std::collections::HashSet;
use std::sync::Mutex;
use std::sync::atomic::AtomicI64;
use std::time::Duration;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use quorate_cluster::namespaces::NamespaceMode;
use quorate_system::sync::lock;

use super::admit::AdmissionGuard;

/// The media type of [`WebhookMetrics::to_openmetrics_text`].
pub const OPENMETRICS_MEDIA_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The kinds that have a label of their own.
const LABELED_KINDS: [&str; 8] = [
    "CronJob",
    "DaemonSet",
    "Deployment",
    "Job",
    "Pod",
    "ReplicaSet",
    "ReplicationController",
    "StatefulSet",
];

/// The histogram buckets in seconds, from a cache hit to the maximum timeout of the API server.
const DURATION_BUCKETS: [f64; 11] = [0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 5.0, 10.0, 30.0];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ReviewLabels {
    path: &'static str,
    kind: &'static str,
    answer: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ModeLabel {
    mode: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ProjectLabel {
    project: String,
}

/// The counters of one server.
pub struct WebhookMetrics {
    registry: Registry,
    reviews: Family<ReviewLabels, Counter>,
    denials: Counter,
    duration: Histogram,
    certificate_expiry: Gauge<i64, AtomicI64>,
    rules_current: Gauge<i64, AtomicI64>,
    project_current: Family<ProjectLabel, Gauge>,
    /// The labels of `project_current`.
    projects: Mutex<HashSet<ProjectLabel>>,
    pub(super) list_is_current: Gauge,
    pub(super) kept_votes: KeptVotesMetrics,
}

/// The metrics of kept votes.
#[derive(Default)]
pub(super) struct KeptVotesMetrics {
    pub(super) decisions: Counter,
    images: Gauge,
    pub(super) store_is_current: Gauge,
    refused_running_images: Family<ModeLabel, Gauge>,
    oldest_refresh_age: Gauge,
}

impl KeptVotesMetrics {
    fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        metrics.store_is_current.set(1);

        let help = "Answers for an image that rely on kept votes, because its registry cannot be read";
        registry.register("kept_votes_used", help, metrics.decisions.clone());
        registry.register("kept_images", "Images whose votes this replica keeps", metrics.images.clone());
        let help = "0 if kept votes cannot be read from or written to the Kubernetes API; otherwise 1";
        registry.register("vote_store_current", help, metrics.store_is_current.clone());
        let help = "Images of Pods and workloads that are refused now, by the mode of their namespace";
        registry.register("refused_running_images", help, metrics.refused_running_images.clone());
        let help = "The longest time for which a used image with kept votes was not read from its registry";
        registry.register("oldest_refresh_age_seconds", help, metrics.oldest_refresh_age.clone());
        metrics
    }

    pub(super) fn update_gauges(&self, guard: &AdmissionGuard) {
        let folder = guard.vote_folder();
        self.images.set(folder.count_images().try_into().unwrap_or(i64::MAX));
        for mode in NamespaceMode::ALL {
            let count = guard.used_images.count_refused(mode).try_into().unwrap_or(i64::MAX);
            self.refused_running_images.get_or_create(&ModeLabel { mode: mode.as_str() }).set(count);
        }

        let age = guard.used_images.find_oldest_refresh_age(folder);
        self.oldest_refresh_age.set(age.as_secs().try_into().unwrap_or(i64::MAX));
    }
}

impl Default for WebhookMetrics {
    fn default() -> Self {
        let mut registry = Registry::with_prefix("quorate");

        let reviews = Family::default();
        registry.register("admission_reviews", "Reviews, by their most severe answer", reviews.clone());

        let denials = Counter::default();
        registry.register("admission_denials", "Objects that were refused", denials.clone());

        let duration = Histogram::new(DURATION_BUCKETS);
        registry.register("admission_duration_seconds", "How long an answer took", duration.clone());

        let certificate_expiry = Gauge::default();
        let help = "When the certificate of the server expires";
        registry.register("certificate_expiry_timestamp_seconds", help, certificate_expiry.clone());

        let rules_current = Gauge::<i64, AtomicI64>::default();
        rules_current.set(1);
        let help = "1 if the current settings are loaded; 0 if changed files cannot be loaded";
        registry.register("rules_current", help, rules_current.clone());

        let project_current = Family::default();
        let help =
            "1 if the current policy and trusted roots of a project are loaded; 0 if a root cannot be loaded";
        registry.register("project_current", help, project_current.clone());

        let list_is_current = Gauge::default();
        list_is_current.set(1);
        let help = "0 if the last list of namespaces, Pods or workloads has failed; otherwise 1";
        registry.register("cluster_list_current", help, list_is_current.clone());

        let kept_votes = KeptVotesMetrics::register(&mut registry);
        Self {
            registry,
            reviews,
            denials,
            duration,
            certificate_expiry,
            rules_current,
            project_current,
            projects: Mutex::default(),
            list_is_current,
            kept_votes,
        }
    }
}

impl WebhookMetrics {
    /// Counts a review that was answered.
    pub fn count_review(&self, path: &'static str, kind: &str, answer: &str, duration: Duration) {
        let labels = ReviewLabels {
            path,
            kind: LABELED_KINDS.into_iter().find(|known| *known == kind).unwrap_or("other"),
            answer: answer.to_owned(),
        };
        self.reviews.get_or_create(&labels).inc();
        self.duration.observe(duration.as_secs_f64());
    }

    /// Counts an object that was refused.
    pub(super) fn count_denial(&self) {
        self.denials.inc();
    }

    /// Records when the certificate expires, as Unix time.
    pub fn set_certificate_expiry(&self, unix_time: i64) {
        self.certificate_expiry.set(unix_time);
    }

    /// Records whether the current settings are loaded.
    pub fn set_rules_current(&self, are_current: bool) {
        self.rules_current.set(i64::from(are_current));
    }

    /// Records for each project whether its trusted roots are loaded, and forgets the other projects.
    pub(super) fn set_projects_current<'a>(&self, projects: impl Iterator<Item = (&'a str, bool)>) {
        let mut labels = HashSet::new();
        for (name, is_current) in projects {
            let label = ProjectLabel { project: name.to_owned() };
            self.project_current.get_or_create(&label).set(i64::from(is_current));
            labels.insert(label);
        }

        let mut known = lock(&self.projects);
        for removed in known.difference(&labels) {
            self.project_current.remove(removed);
        }
        *known = labels;
    }

    /// All metrics in the `OpenMetrics` text format.
    pub fn to_openmetrics_text(&self) -> String {
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = encode(&mut text, &self.registry);
        text
    }
}
