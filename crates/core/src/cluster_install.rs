//! The released form of the settings of a webhook installation.

use std::collections::BTreeMap;

use quorate_cluster::install::WebhookInstallation;
use quorate_types::oci::Reference;
use serde_json::Value;

/// The settings of a webhook installation.
#[derive(Debug)]
pub struct Install {
    /// The image of quorate, by its digest.
    pub image: Reference,
    /// The namespace of the webhook itself.
    pub namespace: String,
    /// The contents of the `ConfigMap` by path: the policy, the files that it names, and other settings.
    pub files: BTreeMap<String, Vec<u8>>,
    /// The arguments of the webhook. Paths of its files start with [`Install::FOLDER`].
    pub arguments: Vec<String>,
    /// The CA certificates of the webhook, in PEM. If `None`, cert-manager injects them.
    pub authority: Option<String>,
    /// Namespaces that are never checked, in addition to `kube-system` and the webhook's namespace.
    pub left_out: Vec<String>,
    /// Whether the API server refuses objects while the webhook is unreachable.
    pub fails_closed: bool,
    /// The arguments of the `CronJob` that runs `monitor`. `None` installs no such job.
    pub monitor: Option<Vec<String>>,
    /// The port on which the webhook's Pods listen.
    pub port: u16,
}

impl Install {
    /// The mount path of the `ConfigMap`.
    pub const FOLDER: &'static str = WebhookInstallation::SETTINGS_FOLDER;
    /// The folder for cached votes.
    pub const HEARD: &'static str = WebhookInstallation::VOTES_FOLDER;
    /// The folder for the state of the monitor.
    pub const STATE: &'static str = WebhookInstallation::MONITOR_FOLDER;
    /// The headless Service through which replicas find each other.
    pub const TWINS: &'static str = WebhookInstallation::REPLICAS_SERVICE;

    /// The objects, in the order in which they must be applied.
    pub fn objects(&self) -> Vec<Value> {
        let installation = WebhookInstallation {
            image: self.image.clone(),
            namespace: self.namespace.clone(),
            files: self.files.clone(),
            ca_bundle: self.authority.clone(),
            excluded_namespaces: self.left_out.clone(),
            fails_closed: self.fails_closed,
            port: self.port,
            webhook_arguments: self.arguments.clone(),
            monitor_arguments: self.monitor.clone(),
            audit_arguments: None,
        };
        installation.kubernetes_objects()
    }
}
