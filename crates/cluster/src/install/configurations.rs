//! The webhook configurations, which select the requests that the API server sends to the webhook.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::{CERTIFICATE_SECRET_NAME, WEBHOOK_NAME, WebhookInstallation, list_unchecked_namespaces};

/// The condition, in CEL, that a request can change an image. Other updates work while the webhook is down.
const MAY_CHANGE_IMAGES: &str = "request.operation != 'UPDATE' || (\
    request.resource.resource == 'pods' ? object.spec != oldObject.spec : \
    request.resource.resource == 'cronjobs' ? object.spec.jobTemplate != oldObject.spec.jobTemplate : \
    object.spec.template != oldObject.spec.template)";

impl WebhookInstallation {
    /// The mutating and the validating configuration.
    pub(super) fn webhook_configurations(&self) -> [Value; 2] {
        // Includes the server's defaults. Otherwise every `kubectl apply` reports a change.
        let rule = |group: &str, resources: &[&str]| {
            json!({
                "apiGroups": [group], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"],
                "resources": resources, "scope": "Namespaced",
            })
        };

        // Since Kubernetes 1.38, `pods/dynamic` can add containers (KEP-5972). Older servers accept the unknown name.
        let pods = rule("", &["pods", "pods/dynamic", "pods/ephemeralcontainers"]);
        let mut mutating = self.webhook_entry("mutate", std::slice::from_ref(&pods));
        mutating["reinvocationPolicy"] = "IfNeeded".into();

        let workloads = [
            pods,
            rule("", &["replicationcontrollers"]),
            rule("apps", &["daemonsets", "deployments", "replicasets", "statefulsets"]),
            rule("batch", &["cronjobs", "jobs"]),
        ];
        let validating = self.webhook_entry("validate", &workloads);

        [
            self.webhook_configuration("MutatingWebhookConfiguration", &mutating),
            self.webhook_configuration("ValidatingWebhookConfiguration", &validating),
        ]
    }

    fn webhook_configuration(&self, kind: &str, webhook: &Value) -> Value {
        // Without this annotation, AKS edits the namespace selector.
        let mut annotations = json!({ "admissions.enforcer/disabled": "true" });
        if self.ca_bundle.is_none() {
            annotations["cert-manager.io/inject-ca-from"] =
                format!("{}/{CERTIFICATE_SECRET_NAME}", self.namespace).into();
        }

        json!({
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": kind,
            "metadata": { "name": WEBHOOK_NAME, "annotations": annotations },
            "webhooks": [webhook],
        })
    }

    fn webhook_entry(&self, path: &str, rules: &[Value]) -> Value {
        let mut client_config = json!({
            "service": { "name": WEBHOOK_NAME, "namespace": self.namespace, "path": format!("/{path}"), "port": 443 },
        });
        if let Some(authority) = &self.ca_bundle {
            client_config["caBundle"] = STANDARD.encode(authority).into();
        }

        let unchecked = list_unchecked_namespaces(&self.namespace, &self.excluded_namespaces);
        json!({
            "name": format!("{path}.quorate.dev"),
            "admissionReviewVersions": ["v1"],
            "clientConfig": client_config,
            "failurePolicy": if self.fails_closed { "Fail" } else { "Ignore" },
            "matchConditions": [{ "name": "may-change-images", "expression": MAY_CHANGE_IMAGES }],
            "matchPolicy": "Equivalent",
            "namespaceSelector": {
                "matchExpressions": [
                    { "key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": unchecked },
                ],
            },
            "rules": rules,
            "sideEffects": "None",
            "timeoutSeconds": 10,
        })
    }
}
