//! The Kubernetes objects that install the webhook. The Helm chart in `templates/helm` has the same objects.

mod access;
mod configurations;
mod workloads;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::oci::Reference;
use serde_json::{Value, json};

/// The name of the webhook's objects.
pub const WEBHOOK_NAME: &str = "quorate";
/// The Secret with the certificate of the server, as `kubectl create secret tls` makes it.
pub const CERTIFICATE_SECRET_NAME: &str = "quorate-webhook";
/// The name of the objects of the `CronJob` that runs `audit`.
const AUDIT_JOB_NAME: &str = "quorate-audit";
/// The namespace of the cluster's own components. The webhook never checks it.
const SYSTEM_NAMESPACE: &str = "kube-system";
/// The start of the selector for the checked namespaces. The names of the others follow.
pub(crate) const LEFT_OUT_SELECTOR: &str = "kubernetes.io/metadata.name notin (";
/// The priority class of the webhook's Pods. Other Pods depend on them.
const PRIORITY_CLASS: &str = "system-cluster-critical";

/// The settings of a webhook installation.
#[derive(Debug)]
pub struct WebhookInstallation {
    /// The image of quorate, by its digest.
    pub image: Reference,
    /// The namespace of the webhook itself.
    pub namespace: String,
    /// The contents of the `ConfigMap` by path: the policy, the files that it names, and other settings.
    pub files: BTreeMap<String, Vec<u8>>,
    /// The CA certificates of the webhook, in PEM. If `None`, cert-manager injects them.
    pub ca_bundle: Option<String>,
    /// Namespaces that are never checked, in addition to `kube-system` and the webhook's namespace.
    pub excluded_namespaces: Vec<String>,
    /// Whether the API server refuses objects while the webhook is unreachable.
    pub fails_closed: bool,
    /// The port on which the webhook's Pods listen.
    pub port: u16,
    /// The arguments of the webhook. Paths of its files start with [`Self::SETTINGS_FOLDER`].
    pub webhook_arguments: Vec<String>,
    /// The arguments of the `CronJob` that runs `monitor`. `None` installs no such job.
    pub monitor_arguments: Option<Vec<String>>,
    /// The arguments of the `CronJob` that runs `audit`. `None` installs no such job.
    pub audit_arguments: Option<Vec<String>>,
}

impl WebhookInstallation {
    /// The mount path of the `ConfigMap`.
    pub const SETTINGS_FOLDER: &'static str = "/etc/quorate";
    /// The mount path of the Secret with the certificate of the server.
    pub const CERTIFICATE_FOLDER: &'static str = "/etc/quorate-certificate";
    /// The folder for the kept votes of one replica.
    pub const VOTES_FOLDER: &'static str = "/var/lib/quorate";
    /// The folder for the state of the monitor.
    pub const MONITOR_FOLDER: &'static str = "/var/lib/quorate-monitor";
    /// The headless Service through which replicas with `--twins` find each other.
    pub const REPLICAS_SERVICE: &'static str = "quorate-twins";
    /// The file with further certificates of registries.
    pub const CA_FILE: &'static str = "ca.crt";
    /// The port for `/healthz`, `/readyz` and `/metrics`.
    pub const STATUS_PORT: u16 = 8080;

    /// The objects, in the order in which they must be applied.
    pub fn kubernetes_objects(&self) -> Vec<Value> {
        let mut objects = Vec::new();
        // The Pod security level and the quota would also apply to the cluster's own Pods.
        if !is_built_in_namespace(&self.namespace) {
            objects.push(self.restricted_namespace());
        }
        if self.namespace != SYSTEM_NAMESPACE {
            objects.push(self.resource_quota());
        }

        objects.extend(self.vote_store_objects());
        objects.extend([self.config_map(), self.deployment()]);
        objects.push(self.service());
        if self.webhook_arguments.iter().any(|argument| argument.starts_with("--twins")) {
            objects.push(self.replicas_service());
        }
        objects.push(self.disruption_budget());
        objects.extend(self.webhook_configurations());

        if let Some(arguments) = &self.monitor_arguments {
            objects.extend(self.monitor_job_objects(arguments));
        }
        if let Some(arguments) = &self.audit_arguments {
            objects.extend(self.audit_account_objects());
            objects.push(self.audit_job(arguments));
        }

        objects
    }

    fn object_metadata(&self, name: &str) -> Value {
        json!({ "name": name, "namespace": self.namespace, "labels": app_labels(name) })
    }

    fn restricted_namespace(&self) -> Value {
        json!({
            "apiVersion": "v1",
            "kind": "Namespace",
            "metadata": { "name": self.namespace, "labels": { "pod-security.kubernetes.io/enforce": "restricted" } },
        })
    }

    /// The quota for the webhook's priority class. GKE refuses such Pods without a quota.
    fn resource_quota(&self) -> Value {
        json!({
            "apiVersion": "v1",
            "kind": "ResourceQuota",
            "metadata": self.object_metadata(WEBHOOK_NAME),
            "spec": {
                "hard": { "pods": "100" },
                "scopeSelector": {
                    "matchExpressions": [{ "operator": "In", "scopeName": "PriorityClass", "values": [PRIORITY_CLASS] }],
                },
            },
        })
    }

    fn config_map(&self) -> Value {
        let mut data = serde_json::Map::new();
        let mut binary = serde_json::Map::new();
        for (path, bytes) in &self.files {
            match std::str::from_utf8(bytes) {
                Ok(text) => data.insert(config_map_key(path), text.into()),
                Err(_) => binary.insert(config_map_key(path), STANDARD.encode(bytes).into()),
            };
        }

        let mut map = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": self.object_metadata(WEBHOOK_NAME), "data": data });
        if !binary.is_empty() {
            map["binaryData"] = binary.into();
        }
        map
    }

    fn service(&self) -> Value {
        let ports = json!([
            { "name": "webhook", "port": 443, "targetPort": "webhook" },
            { "name": "metrics", "port": Self::STATUS_PORT, "targetPort": "status" },
        ]);

        json!({
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": self.object_metadata(WEBHOOK_NAME),
            "spec": { "selector": app_labels(WEBHOOK_NAME), "ports": ports },
        })
    }

    /// A headless Service, which resolves to the addresses of all ready replicas.
    fn replicas_service(&self) -> Value {
        json!({
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": { "name": Self::REPLICAS_SERVICE, "namespace": self.namespace, "labels": app_labels(WEBHOOK_NAME) },
            "spec": { "clusterIP": "None", "selector": app_labels(WEBHOOK_NAME), "ports": [{ "port": self.port }] },
        })
    }

    fn disruption_budget(&self) -> Value {
        json!({
            "apiVersion": "policy/v1",
            "kind": "PodDisruptionBudget",
            "metadata": self.object_metadata(WEBHOOK_NAME),
            "spec": { "minAvailable": 1, "selector": { "matchLabels": app_labels(WEBHOOK_NAME) } },
        })
    }
}

/// All namespaces that a webhook in `namespace` never checks. Its own Pods, DNS and the network must be able to
/// start while the webhook is down.
pub fn list_unchecked_namespaces<'a>(namespace: &'a str, excluded: &'a [String]) -> Vec<&'a str> {
    let mut unchecked = vec![namespace];
    for name in [SYSTEM_NAMESPACE].into_iter().chain(excluded.iter().map(String::as_str)) {
        if !name.is_empty() && !unchecked.contains(&name) {
            unchecked.push(name);
        }
    }
    unchecked
}

/// Whether Kubernetes or OpenShift creates the namespace.
fn is_built_in_namespace(namespace: &str) -> bool {
    matches!(namespace, "default" | "openshift")
        || ["kube-", "openshift-"].iter().any(|prefix| namespace.starts_with(prefix))
}

fn app_labels(name: &str) -> Value {
    json!({ "app.kubernetes.io/name": name })
}

/// The path of a file as the key of a `ConfigMap`. The chart has the same rule.
pub fn config_map_key(path: &str) -> String {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.');
    // `_` is escaped too, so different paths get different keys.
    let escape = |c: char| {
        if is_allowed(c) {
            return c.to_string();
        }
        let utf_8 = c.to_string().bytes().fold(0, |number, byte| number << 8 | u32::from(byte));
        format!("_{utf_8:02x}_")
    };
    path.trim_start_matches("./").chars().map(escape).collect()
}
