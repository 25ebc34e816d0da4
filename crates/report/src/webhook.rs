//! The results of `webhook`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use jiff::Timestamp;
use quorate_cluster::install::{CERTIFICATE_SECRET_NAME, WEBHOOK_NAME};
use quorate_cluster::{AdmissionDecision, yaml};
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use serde_json::Value;

use crate::json::{json_types, to_json_document, to_json_value};
use crate::render::RenderReport;
use crate::style::{TextStyle, format_count};

json_types! {
    pub(crate) struct CertificateJson {
        /// The name by which the API server finds the webhook.
        server: String,
        until: String,
        new_authority: bool,
    }
    pub(crate) struct UpgradeCheckJson {
        /// The number of running images. `null` if they could not be checked.
        images: Option<usize>,
        /// The images that only the installed settings allow.
        lost: Vec<AffectedImageJson>,
        /// The images that are not approved today either, in namespaces that the new settings enforce.
        newly_enforced: Vec<AffectedImageJson>,
        /// The images that could not be compared.
        undecided: Vec<AffectedImageJson>,
    }
    struct AffectedImageJson {
        image: String,
        /// The answer with the new settings, as in `audit`.
        answer: &'static str,
        detail: String,
        namespaces: Vec<String>,
    }
    pub(crate) struct WebhookEndedJson { ended: bool as True }
    struct KubernetesListJson<'a> { api_version: &'static str, kind: &'static str, items: &'a [Value] }
}

/// The result of `webhook certificate`. The text has the command that stores the certificate in the cluster.
pub struct CertificateReport {
    pub folder: String,
    pub namespace: String,
    pub valid_until: Timestamp,
    pub is_new_authority: bool,
}

impl RenderReport for CertificateReport {
    fn render_text(&self, _: TextStyle) -> String {
        let Self { folder, namespace, valid_until, is_new_authority } = self;
        let authority = if *is_new_authority {
            "a new certificate authority (keep `ca.key` secret)"
        } else {
            "the existing certificate authority"
        };
        format!(
            "The certificate is valid until {valid_until}. It was issued by {authority}.\n\n\
             kubectl create secret tls {CERTIFICATE_SECRET_NAME} --namespace {namespace} --cert {folder}/tls.crt \\\n    \
             --key {folder}/tls.key --dry-run=client -o yaml | kubectl apply -f -"
        )
    }

    fn render_json(&self) -> Value {
        let body = CertificateJson {
            server: format!("{WEBHOOK_NAME}.{}.svc", self.namespace),
            until: self.valid_until.to_string(),
            new_authority: self.is_new_authority,
        };
        to_json_document("application/vnd.quorate.webhook-certificate.v1+json", body)
    }
}

/// The result of `webhook check`. `None` if the running images could not be checked.
pub struct UpgradeCheckReport(pub Option<UpgradeFindings>);

/// The running images that an upgrade affects.
#[derive(Default)]
pub struct UpgradeFindings {
    /// The number of all running images.
    pub image_count: usize,
    /// The images that only the installed settings allow.
    pub lost: Vec<AffectedImage>,
    /// The images that are not approved today either, in namespaces that the new settings enforce.
    pub newly_enforced: Vec<AffectedImage>,
    /// The images that could not be compared.
    pub undecided: Vec<AffectedImage>,
    /// The namespaces that only the new cluster file enforces, and in which it would refuse an image that is not approved
    /// today either. Each is listed with each such image.
    pub unready_namespaces: BTreeSet<(String, String)>,
}

/// A running image, and its answer.
pub struct AffectedImage {
    pub image: String,
    pub answer: AdmissionDecision,
    pub detail: String,
    pub namespaces: Vec<String>,
}

impl RenderReport for UpgradeCheckReport {
    fn render_text(&self, _: TextStyle) -> String {
        let Some(UpgradeFindings { image_count, lost, newly_enforced, undecided, .. }) = &self.0 else {
            return "The running images were not checked.".to_owned();
        };

        let mut text = String::new();
        for (heading, images) in [
            ("Would lose the approval", lost),
            ("Not approved, and in a namespace with the mode `enforce`", newly_enforced),
            ("Could not be compared", undecided),
        ] {
            if images.is_empty() {
                continue;
            }

            let _ = writeln!(text, "{heading}:");
            for AffectedImage { image, detail, namespaces, .. } in images {
                let place = to_printable_line(&format!("{image} in {}", namespaces.join(", ")));
                let _ = writeln!(text, "  {place}\n    {}", to_printable_line(detail));
            }
            text.push('\n');
        }

        format!(
            "{text}{} of {} would lose the approval.",
            lost.len(),
            format_count(*image_count, "running image")
        )
    }

    fn render_json(&self) -> Value {
        let list = |select: fn(&UpgradeFindings) -> &[AffectedImage]| {
            let images = self.0.iter().flat_map(select).map(|affected| AffectedImageJson {
                image: affected.image.clone(),
                answer: affected.answer.as_str(),
                detail: affected.detail.clone(),
                namespaces: affected.namespaces.clone(),
            });
            images.collect()
        };

        let body = UpgradeCheckJson {
            images: self.0.as_ref().map(|findings| findings.image_count),
            lost: list(|findings| &findings.lost),
            newly_enforced: list(|findings| &findings.newly_enforced),
            undecided: list(|findings| &findings.undecided),
        };
        to_json_document("application/vnd.quorate.webhook-check.v1+json", body)
    }
}

/// The result of `webhook manifests`: the objects for the cluster.
pub struct ManifestsReport(pub Vec<Value>);

impl RenderReport for ManifestsReport {
    fn render_text(&self, _: TextStyle) -> String {
        yaml::to_yaml_documents(&self.0).trim_end().to_owned()
    }

    fn render_json(&self) -> Value {
        render_kubernetes_list_json(&self.0)
    }
}

/// The objects for the cluster as one JSON document.
pub fn render_kubernetes_list_json(objects: &[Value]) -> Value {
    to_json_value(KubernetesListJson { api_version: "v1", kind: "List", items: objects })
}

/// The JSON document of a server that has ended.
pub fn render_webhook_ended_json() -> Value {
    to_json_document("application/vnd.quorate.webhook.v1+json", WebhookEndedJson { ended: true })
}

/// The warning that a changed policy or other file could not be loaded.
pub fn describe_reload_failure(error: &Error) -> String {
    to_warning(&format!("quorate could not load its new files and still uses the old ones: {error}"))
}

/// The warning that a trusted root of a project could not be loaded.
pub fn describe_root_failure(error: &Error) -> String {
    to_warning(&format!("quorate {}", error.to_string_with_causes()))
}

fn to_warning(text: &str) -> String {
    const MAX_WARNING_CHARS: usize = 250;

    let mut text = to_printable_line(text);
    if let Some((end, _)) = text.char_indices().nth(MAX_WARNING_CHARS) {
        text.truncate(end);
    }
    text
}
