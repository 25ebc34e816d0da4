//! The results of `node`, for containerd and for people.

use std::fmt::Write as _;

use serde_json::Value;

use super::json::{DigestJson, NoteJson, document, json_types};
use crate::cluster::containerd::Containerd;
use crate::cluster::{Answer, Cluster, Mode};
use crate::policy::{Policy, WeakSpot};
use crate::text::{in_line, shortened};

json_types! {
    pub(super) struct NodeAnswerJson<'a> { image: &'a str, answer: &'static str, allowed: bool, detail: &'a str }
    pub(super) struct NodeCheckJson {
        policy: DigestJson,
        cluster: Option<DigestJson>,
        refuses: bool,
        problems: Vec<NoteJson>,
    }
}

/// Whether the node may pull the image.
pub fn is_allowed(answer: Answer, mode: Mode) -> bool {
    answer.is_yes() || mode != Mode::Enforce
}

/// The answer as JSON and as one line, which Kubernetes shows in the events of the Pod. With `is_late`, the registry did
/// not answer, and cached votes decided.
pub fn answered(image: &str, answer: Answer, why: &str, is_late: bool, mode: Mode) -> (String, Value) {
    let mut line = match answer {
        Answer::Met(_) if why.is_empty() => "approved".to_owned(),
        Answer::Met(_) => format!("approved; {why}"),
        Answer::Exempt(_) => format!("exempt: {why}"),
        _ => why.to_owned(),
    };
    if is_late {
        line.push_str("; the registry does not answer, so cached votes decided");
    }
    if !answer.is_yes() {
        if mode != Mode::Enforce {
            let mode = if mode == Mode::Audit { "audit" } else { "warn" };
            line = format!("allowed (mode `{mode}`): {line}");
        }
        if let Some(next) = answer.next(image) {
            line = format!("{line}; next: {next}");
        }
    }
    let line = shortened(in_line(&line));
    let body =
        NodeAnswerJson { image, answer: answer.as_str(), allowed: is_allowed(answer, mode), detail: &line };
    let json = document("application/vnd.quorate.node.v1+json", body);
    (line, json)
}

/// The configuration of containerd, and whether this node refuses images.
pub fn checked(containerd: &Containerd, policy: &Policy, cluster: Option<&Cluster>) -> (String, Value) {
    let mode = cluster.map_or_else(Mode::default, Cluster::on_nodes);
    let mut text = format!("policy {}\n", policy.digest());
    if let Some(cluster) = cluster {
        let _ = writeln!(text, "cluster {}", cluster.digest());
    }
    text.push_str(if mode == Mode::Enforce {
        "this node refuses images that are not approved\n"
    } else {
        "this node refuses nothing: the cluster file has no `node = \"enforce\"`\n"
    });
    if containerd.problems.is_empty() {
        let _ = writeln!(text, "containerd runs quorate (`{}`)", in_line(&containerd.folder));
    }
    for WeakSpot { code, detail } in &containerd.problems {
        let _ = writeln!(text, "  ! {code}: {}", in_line(detail));
    }
    let body = NodeCheckJson {
        policy: policy.digest().into(),
        cluster: cluster.map(|cluster| cluster.digest().into()),
        refuses: mode == Mode::Enforce,
        problems: containerd.problems.iter().map(Into::into).collect(),
    };
    (text.trim_end().to_owned(), document("application/vnd.quorate.node-check.v1+json", body))
}
