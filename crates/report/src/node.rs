//! The results of `node`, for containerd and for people.

use std::fmt::Write as _;

use quorate_cluster::by_project::PolicyDigests;
use quorate_cluster::containerd::ContainerdConfig;
use quorate_cluster::{AdmissionDecision, ClusterSettings, EnforcementMode};
use quorate_types::oci::Digest;
use quorate_types::text::{to_printable_line, truncate_explanation};
use quorate_verify::policy::{Policy, WeakSpot};
use serde_json::Value;

use crate::audit::{ProjectJson, to_projects_json};
use crate::json::{FileDigestJson, json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

json_types! {
    pub(crate) struct NodeAnswerJson<'a> {
        /// The requested image, with its digest.
        image: &'a str,
        /// The project that has the image's repository, if there is one.
        #[serde(skip_serializing_if = "Option::is_none")]
        project: Option<&'a str>,
        answer: &'static str as Answer,
        /// Whether the image is pulled: the answer allows it, or the cluster file refuses nothing on nodes.
        allowed: bool,
        /// The line that containerd gets.
        detail: &'a str,
    }
    pub(crate) struct NodeCheckJson<'a> {
        policy: FileDigestJson,
        /// The projects of the cluster file, if it has any. `policy` then stands for all their policies.
        #[serde(skip_serializing_if = "Option::is_none")]
        projects: Option<Vec<ProjectJson<'a>>>,
        cluster: Option<FileDigestJson>,
        /// Whether this node refuses images that are not approved.
        refuses: bool,
        problems: Vec<ProblemJson>,
    }
    struct ProblemJson { code: &'static str as Codes(quorate_types::reason::NodeCode::TOPICS), detail: String }
}

/// Whether the node may pull the image.
pub fn is_pull_allowed(answer: AdmissionDecision, mode: EnforcementMode) -> bool {
    answer.is_allowed() || mode != EnforcementMode::Enforce
}

/// The result of `node verify`.
pub struct NodeVerifyReport {
    image: String,
    answer: AdmissionDecision,
    mode: EnforcementMode,
    /// The answer in one line, which Kubernetes shows in the events of the Pod.
    pub line: String,
    /// The project that has the image's repository.
    pub project: Option<String>,
}

impl NodeVerifyReport {
    /// With `is_from_cache`, the registry could not be read, and cached votes decided.
    pub fn new(
        image: &str,
        answer: AdmissionDecision,
        detail: &str,
        is_from_cache: bool,
        mode: EnforcementMode,
    ) -> Self {
        Self::with_next_step(image, answer, detail, is_from_cache, mode, None)
    }

    /// Like [`Self::new`]. `next_step` replaces the usual next step for the answer.
    pub fn with_next_step(
        image: &str,
        answer: AdmissionDecision,
        detail: &str,
        is_from_cache: bool,
        mode: EnforcementMode,
        next_step: Option<String>,
    ) -> Self {
        let mut line = match answer {
            AdmissionDecision::Met(_) if detail.is_empty() => "approved".to_owned(),
            AdmissionDecision::Met(_) => format!("approved; {detail}"),
            AdmissionDecision::Exempt(_) => format!("exempt: {detail}"),
            _ => detail.to_owned(),
        };
        if is_from_cache {
            line.push_str("; the registry cannot be read, so cached votes decided");
        }

        if !answer.is_allowed() {
            if mode != EnforcementMode::Enforce {
                let mode = if mode == EnforcementMode::Audit { "audit" } else { "warn" };
                line = format!("allowed (mode `{mode}`): {line}");
            }
            if let Some(next) = next_step.or_else(|| answer.hint_text(image)) {
                line = format!("{line}; next: {next}");
            }
        }

        let line = truncate_explanation(to_printable_line(&line));
        Self { image: image.to_owned(), answer, mode, line, project: None }
    }
}

impl RenderReport for NodeVerifyReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.line.clone()
    }

    fn render_json(&self) -> Value {
        let Self { image, answer, mode, line, project } = self;
        let body = NodeAnswerJson {
            image,
            project: project.as_deref(),
            answer: answer.as_str(),
            allowed: is_pull_allowed(*answer, *mode),
            detail: line,
        };
        to_json_document("application/vnd.quorate.node.v1+json", body)
    }
}

/// The result of `node check`.
pub struct NodeCheckReport {
    policy: Digest,
    projects: Vec<(String, Digest)>,
    cluster: Option<Digest>,
    is_enforcing: bool,
    /// The folder of containerd's image verifiers.
    verifier_folder: String,
    problems: Vec<WeakSpot>,
}

impl NodeCheckReport {
    pub fn new(containerd: &ContainerdConfig, policy: &Policy, cluster: Option<&ClusterSettings>) -> Self {
        Self::for_policies(
            containerd,
            PolicyDigests { combined: policy.digest(), projects: Vec::new() },
            cluster,
        )
    }

    pub fn for_policies(
        containerd: &ContainerdConfig,
        policies: PolicyDigests,
        cluster: Option<&ClusterSettings>,
    ) -> Self {
        Self {
            policy: policies.combined,
            projects: policies.projects,
            cluster: cluster.map(ClusterSettings::digest),
            is_enforcing: cluster.map_or_else(EnforcementMode::default, ClusterSettings::mode_on_nodes)
                == EnforcementMode::Enforce,
            verifier_folder: containerd.folder.clone(),
            problems: containerd.problems.clone(),
        }
    }
}

impl RenderReport for NodeCheckReport {
    fn render_text(&self, _: TextStyle) -> String {
        let mut text = format!("policy {}\n", self.policy);
        for (name, policy) in &self.projects {
            let _ = writeln!(text, "project {name} {policy}");
        }
        if let Some(cluster) = self.cluster {
            let _ = writeln!(text, "cluster {cluster}");
        }

        text.push_str(if self.is_enforcing {
            "this node refuses images that are not approved\n"
        } else {
            "this node refuses nothing: the cluster file has no `node = \"enforce\"`\n"
        });

        if self.problems.is_empty() {
            let _ =
                writeln!(text, "containerd runs quorate (`{}`)", to_printable_line(&self.verifier_folder));
        }
        for WeakSpot { code, detail } in &self.problems {
            let _ = writeln!(text, "  ! {code}: {}", to_printable_line(detail));
        }

        text.trim_end().to_owned()
    }

    fn render_json(&self) -> Value {
        let body = NodeCheckJson {
            policy: self.policy.into(),
            projects: to_projects_json(&self.projects),
            cluster: self.cluster.map(Into::into),
            refuses: self.is_enforcing,
            problems: self
                .problems
                .iter()
                .map(|problem| ProblemJson { code: problem.code, detail: problem.detail.clone() })
                .collect(),
        };
        to_json_document("application/vnd.quorate.node-check.v1+json", body)
    }
}
