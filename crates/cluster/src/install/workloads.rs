//! The Deployment of the webhook, and the optional `CronJob`s.

use std::collections::BTreeMap;

use quorate_types::oci::Digest;
use serde_json::{Value, json};

use super::{
    AUDIT_JOB_NAME, CERTIFICATE_SECRET_NAME, LEFT_OUT_SELECTOR, PRIORITY_CLASS, WEBHOOK_NAME,
    WebhookInstallation, app_labels, config_map_key, list_unchecked_namespaces,
};

/// The name of the objects of the `CronJob` that runs `monitor`.
const MONITOR_JOB_NAME: &str = "quorate-monitor";
/// The Secret with logins for registries, as `kubectl create secret docker-registry` makes it.
const REGISTRY_SECRET_NAME: &str = "quorate-registry";
/// The user in the image of quorate.
const CONTAINER_USER_ID: u32 = 65532;

impl WebhookInstallation {
    pub(super) fn deployment(&self) -> Value {
        let certificate =
            json!({ "name": "certificate", "secret": { "secretName": CERTIFICATE_SECRET_NAME } });
        let votes = json!({ "name": "heard", "emptyDir": { "sizeLimit": "512Mi" } });
        let volumes = [(certificate, Self::CERTIFICATE_FOLDER), (votes, Self::VOTES_FOLDER)];
        let mut pod = self.pod_spec(Some(WEBHOOK_NAME), &self.webhook_arguments, &volumes);

        let http_get = |path: &str| json!({ "path": path, "port": "status" });
        let container = &mut pod["containers"][0];
        container["ports"] = json!([
            { "name": "webhook", "containerPort": self.port },
            { "name": "status", "containerPort": Self::STATUS_PORT },
        ]);
        // The webhook listens only after it has its trusted root.
        container["startupProbe"] =
            json!({ "httpGet": http_get("/healthz"), "periodSeconds": 1, "failureThreshold": 300 });
        container["livenessProbe"] = json!({ "httpGet": http_get("/healthz") });
        container["readinessProbe"] = json!({ "httpGet": http_get("/readyz") });

        let unchecked = list_unchecked_namespaces(&self.namespace, &self.excluded_namespaces);
        let selector = format!("{LEFT_OUT_SELECTOR}{})", unchecked.join(","));
        add_option_as_variable(&mut pod, "QUORATE_NAMESPACE_SELECTOR", &selector);

        pod["priorityClassName"] = PRIORITY_CLASS.into();
        pod["terminationGracePeriodSeconds"] = 40.into();

        // By default, Kubernetes replaces the Pods of a failed node only after five minutes.
        let tolerate = |taint: &str, seconds: u32| json!({ "key": taint, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": seconds });
        pod["tolerations"] = json!([
            tolerate("node.kubernetes.io/unreachable", 0),
            tolerate("node.kubernetes.io/not-ready", 15)
        ]);

        // A node with a replica has the image, so an upgrade works there while the registry is down.
        let node_with_replica = json!({
            "topologyKey": "kubernetes.io/hostname", "labelSelector": { "matchLabels": app_labels(WEBHOOK_NAME) },
        });
        pod["affinity"]["podAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"] =
            json!([{ "weight": 100, "podAffinityTerm": node_with_replica }]);

        // Replicas of one version share a node only if no other node accepts them.
        pod["topologySpreadConstraints"] = json!([{
            "maxSkew": 1,
            "topologyKey": "kubernetes.io/hostname",
            "whenUnsatisfiable": "DoNotSchedule",
            "nodeTaintsPolicy": "Honor",
            "labelSelector": { "matchLabels": app_labels(WEBHOOK_NAME) },
            "matchLabelKeys": ["pod-template-hash"],
        }]);

        // Changed files replace the Pods, so `kubectl rollout status` shows whether they load.
        let digests: BTreeMap<_, _> =
            self.files.iter().map(|(path, content)| (path, Digest::of(content))).collect();
        let annotations = json!({ "quorate.dev/files": Digest::of(json!(digests).to_string().as_bytes()) });
        let metadata = json!({ "labels": app_labels(WEBHOOK_NAME), "annotations": annotations });

        json!({
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": self.object_metadata(WEBHOOK_NAME),
            "spec": {
                "replicas": 2,
                "selector": { "matchLabels": app_labels(WEBHOOK_NAME) },
                "template": { "metadata": metadata, "spec": pod },
            },
        })
    }

    /// The volume claim for the state of the monitor, and the `CronJob` that runs `monitor`.
    pub(super) fn monitor_job_objects(&self, arguments: &[String]) -> [Value; 2] {
        let claim = json!({
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": self.object_metadata(MONITOR_JOB_NAME),
            "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "64Mi" } } },
        });

        let state = json!({ "name": "state", "persistentVolumeClaim": { "claimName": MONITOR_JOB_NAME } });
        let mut pod = self.pod_spec(None, arguments, &[(state, Self::MONITOR_FOLDER)]);
        // A new disk belongs to root.
        pod["securityContext"]["fsGroup"] = CONTAINER_USER_ID.into();

        [claim, self.cron_job(MONITOR_JOB_NAME, pod)]
    }

    /// The `CronJob` that runs `audit`.
    pub(super) fn audit_job(&self, arguments: &[String]) -> Value {
        let mut pod = self.pod_spec(Some(AUDIT_JOB_NAME), arguments, &[]);
        add_option_as_variable(&mut pod, "QUORATE_AUDIT_VOTE_STORE", &self.namespace);
        self.cron_job(AUDIT_JOB_NAME, pod)
    }

    /// A `CronJob` that runs a Pod once every ten minutes, and fails if the Pod fails.
    fn cron_job(&self, name: &str, mut pod: Value) -> Value {
        pod["restartPolicy"] = "Never".into();
        let template = json!({ "metadata": { "labels": app_labels(name) }, "spec": pod });
        json!({
            "apiVersion": "batch/v1",
            "kind": "CronJob",
            "metadata": self.object_metadata(name),
            "spec": {
                "schedule": "*/10 * * * *",
                "concurrencyPolicy": "Forbid",
                "successfulJobsHistoryLimit": 1,
                "jobTemplate": { "spec": { "backoffLimit": 0, "template": template } },
            },
        })
    }

    /// The spec of an unprivileged Pod with settings, logins and a cache. Without a `service_account`, the Pod
    /// gets no token. `extra_volumes` has additional volumes and their mount paths.
    fn pod_spec(
        &self,
        service_account: Option<&str>,
        arguments: &[String],
        extra_volumes: &[(Value, &str)],
    ) -> Value {
        let files = self.files.keys().map(|path| json!({ "key": config_map_key(path), "path": path }));
        // A running Pod keeps its list of paths. So it also gets each file under its key, and a deleted file stops no update.
        let sources = json!([
            { "configMap": { "name": WEBHOOK_NAME } },
            { "configMap": { "name": WEBHOOK_NAME, "optional": true, "items": files.collect::<Vec<_>>() } },
        ]);
        let files = json!({ "name": "settings", "projected": { "sources": sources } });
        let logins = json!({
            "name": "logins",
            "secret": {
                "secretName": REGISTRY_SECRET_NAME, "optional": true,
                "items": [{ "key": ".dockerconfigjson", "path": "config.json" }],
            },
        });
        // The kubelet evicts a Pod that exceeds this limit, and each file of a supplier's TUF repository can have 4 MiB.
        let cache = json!({ "name": "cache", "emptyDir": { "sizeLimit": "512Mi" } });
        let usual_volumes = [
            (files, Self::SETTINGS_FOLDER),
            (logins, "/etc/quorate-registry"),
            // For the cached trusted root.
            (cache, "/var/cache/quorate"),
        ];

        let mut volumes = Vec::new();
        let mut mounts = Vec::new();
        for (volume, path) in usual_volumes.iter().chain(extra_volumes) {
            let mut mount = json!({ "name": volume["name"], "mountPath": path });
            if volume.get("projected").or_else(|| volume.get("secret")).is_some() {
                mount["readOnly"] = true.into();
            }
            mounts.push(mount);
            volumes.push(volume.clone());
        }

        let mut pod = json!({
            "automountServiceAccountToken": service_account.is_some(),
            // The image of quorate may be private, too. Without the Secret, it is pulled without a login.
            "imagePullSecrets": [{ "name": REGISTRY_SECRET_NAME }],
            "containers": [{
                "name": WEBHOOK_NAME,
                "image": self.image.to_string(),
                // With the tag `latest` before the digest, the default would need the registry for each start.
                "imagePullPolicy": "IfNotPresent",
                "args": arguments,
                "env": [
                    { "name": "DOCKER_CONFIG", "value": "/etc/quorate-registry" },
                    { "name": "XDG_CACHE_HOME", "value": "/var/cache/quorate" },
                ],
                "resources": { "requests": { "cpu": "50m", "memory": "64Mi" }, "limits": { "memory": "512Mi" } },
                "securityContext": {
                    "allowPrivilegeEscalation": false,
                    "capabilities": { "drop": ["ALL"] },
                    "readOnlyRootFilesystem": true,
                },
                "volumeMounts": mounts,
            }],
            "nodeSelector": { "kubernetes.io/os": "linux" },
            // The image names a user. OpenShift chooses another one, and refuses Pods that name theirs.
            "securityContext": { "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" } },
            "volumes": volumes,
        });

        if let Some(account) = service_account {
            pod["serviceAccountName"] = account.into();
        }
        pod
    }
}

/// Sets an option that an older program lacks. That program would refuse the argument, but it ignores the variable.
fn add_option_as_variable(pod: &mut Value, name: &str, value: &str) {
    if let Some(variables) = pod["containers"][0]["env"].as_array_mut() {
        variables.push(json!({ "name": name, "value": value }));
    }
}
