//! The columns of the table: each asks one command whether it accepts the image under a tag.

use std::{fmt, fs};

use quorate_bed::{CannedResponse, Fault, FaultAction, client, image};
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{ProgramOutput, TestEnv};
use serde_json::{Value, json};

use super::situation::Situation;
use crate::checks::witnessed_log::LOG_RULE;
use crate::cluster::listed_pods::{serve_pod, write_kubeconfig};

type Column = (&'static str, fn(&Question<'_>) -> Answer);

/// `promote` is last, because only it can change the judged repository.
pub(super) const COLUMNS: [Column; 12] = [
    ("verify", verify),
    ("manifest", audit_manifest),
    ("printed_pod", audit_printed_pod),
    ("running_pod", audit_running_pod),
    ("webhook", ask_webhook),
    ("node", ask_node),
    ("pack", pack),
    ("bundle", verify_offline_bundle),
    ("status", read_status),
    ("copy", promote_to_copy),
    ("publish", publish),
    ("promote", promote),
];

const ENFORCE: &str = "version = 1\nmode = 'enforce'\nnode = 'enforce'\n";

pub(super) struct Question<'a> {
    situation: &'a Situation,
    env: &'a TestEnv,
    repository: String,
    tag: &'a str,
    digest: String,
    /// `IMAGE:TAG`
    image: String,
    /// `IMAGE:TAG@DIGEST`
    pinned: String,
}

pub(super) struct Answer {
    /// As the exit code of `verify`.
    code: i32,
    text: String,
    /// A report about a whole repository need not state the reason for each tag.
    states_reason: bool,
}

impl<'a> Question<'a> {
    pub(super) fn new(situation: &'a Situation, tag: &'a str) -> Self {
        let env = &situation.env;
        let repository = situation.full_name(&situation.repository);
        let digest = read_tag(env, &situation.repository, tag).unwrap();
        let image = format!("{repository}:{tag}");
        let pinned = format!("{image}@{digest}");
        Self { situation, env, repository, tag, digest, image, pinned }
    }

    fn run(&self, arguments: &[&str]) -> Answer {
        self.env.quorate(arguments).into()
    }

    fn to_running_pod(&self) -> Value {
        let mut pod = pod_with_image(&self.image);
        let id = format!("{}@{}", self.repository, self.digest);
        pod["metadata"] =
            json!({ "name": "web", "namespace": "shop", "uid": "6f2a", "resourceVersion": "1" });
        pod["status"] =
            json!({ "containerStatuses": [{ "name": "app", "image": self.image, "imageID": id }] });
        pod
    }

    /// Runs a command that fills an empty repository. A written tag is a yes, whatever the exit code is.
    fn copy_to(&self, target: &str, arguments: &[&str]) -> Answer {
        let Self { situation, env, .. } = *self;
        env.write("target.toml", situation.move_policy(&env.read_policy(), target));
        let answer =
            self.run(&[arguments, &["--policy=target.toml", "--to", &situation.full_name(target)]].concat());

        let is_written = read_tag(env, target, self.tag).as_ref() == Some(&self.digest);
        Answer { code: if is_written { 0 } else { answer.code.max(1) }, ..answer }
    }
}

impl Answer {
    pub(super) fn is(&self, expected: &str) -> bool {
        match expected {
            "yes" => self.code == 0,
            "invalid" => self.code == 2,
            "undecided" => self.code == 3,
            reasons => {
                self.code == 1
                    && (!self.states_reason || reasons.split(" or ").any(|reason| self.text.contains(reason)))
            }
        }
    }
}

impl From<ProgramOutput> for Answer {
    fn from(ProgramOutput { code, stdout, stderr }: ProgramOutput) -> Self {
        Self { code, text: stdout + &stderr, states_reason: true }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "has the code {}:\n{}", self.code, self.text)
    }
}

fn read_tag(env: &TestEnv, repository: &str, tag: &str) -> Option<String> {
    let response = client::get_manifest(&env.host(), &format!("acme/{repository}"), tag).unwrap();
    (response.status == 200).then(|| image::digest(&response.body))
}

fn verify(question: &Question<'_>) -> Answer {
    question.run(&["verify", &question.image])
}

fn audit_manifest(question: &Question<'_>) -> Answer {
    question.env.write("pod.json", pod_with_image(&question.image).to_string());
    question.run(&["audit", "pod.json"])
}

fn audit_printed_pod(question: &Question<'_>) -> Answer {
    question.env.write("pod.json", question.to_running_pod().to_string());
    question.run(&["audit", "pod.json"])
}

fn audit_running_pod(question: &Question<'_>) -> Answer {
    write_kubeconfig(question.env);
    serve_pod(question.env, &question.to_running_pod());
    question.run(&["audit", "--kubeconfig=config"])
}

fn ask_webhook(Question { env, image, .. }: &Question<'_>) -> Answer {
    env.write("cluster.toml", ENFORCE);
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let webhook = WebhookReplica::start(env, "hook", &mut WebhookReplica::command(env, "kept", "hook"));

    let mutated = webhook.pin(image).map_or_else(|| image.clone(), |digest| format!("{image}@{digest}"));
    let response = webhook.validate(&mutated);
    let is_undecided = response["auditAnnotations"]["answer"] == "undecided";
    let code = if is_undecided { 3 } else { i32::from(response["allowed"] != true) };
    Answer { code, text: response.to_string(), states_reason: true }
}

fn ask_node(question: &Question<'_>) -> Answer {
    let env = question.env;
    env.install_node_settings();
    env.write("etc/cluster.toml", ENFORCE);
    if question.situation.witness.is_some() {
        fs::copy(env.path("releases.tlog"), env.path("etc/releases.tlog")).unwrap();
    }
    // A node appends the digest to which it has resolved the tag.
    question.run(&["node", "verify", &question.pinned, "--settings=etc", "--keep=var", "--log=no-log"])
}

fn pack(question: &Question<'_>) -> Answer {
    question.run(&["pack", &question.image, "--out=bundle.json"])
}

/// If `pack` has refused the image, the bundle comes from a lax policy. No bundle can be made of a disputed image.
fn verify_offline_bundle(question: &Question<'_>) -> Answer {
    let Question { situation, env, repository, digest, pinned, .. } = question;
    let pack_with = |log_rule: &str| {
        env.write("lax.toml", situation.move_policy(&env.policy_text(1), &situation.repository) + log_rule);
        question.run(&["pack", &format!("{repository}@{digest}"), "--policy=lax.toml", "--out=bundle.json"])
    };

    let is_packed =
        env.path("bundle.json").exists() || situation.witness.is_some() && pack_with(LOG_RULE).is("yes");
    if !is_packed {
        let answer = pack_with("");
        if !answer.is("yes") {
            return answer;
        }
    }
    question.run(&["verify", pinned, "--offline-bundle=bundle.json"])
}

fn read_status(question: &Question<'_>) -> Answer {
    let output = question.env.quorate(&["status", "--all", "--output=json"]);
    let report = output.json();
    let has_tag = |tags: &Value| tags.as_array().unwrap().iter().any(|tag| tag == question.tag);

    let mut rows = report["repositories"][0]["releases"].as_array().unwrap().iter();
    let row = rows.find(|row| has_tag(&row["tags"])).unwrap_or_else(|| panic!("{report:#}"));
    let code = if row["state"] == "unreadable" { 3 } else { i32::from(has_tag(&row["unapprovedTags"])) };
    Answer { code, text: row.to_string(), states_reason: false }
}

fn promote_to_copy(question: &Question<'_>) -> Answer {
    let image = format!("{}@{}", question.repository, question.digest);
    question.copy_to("production", &["promote", &image, "--tag", question.tag])
}

/// The registry also answers git's request for the refs.
fn publish(question: &Question<'_>) -> Answer {
    let Question { situation, env, repository, .. } = question;
    let refs: Vec<_> =
        situation.git_refs.iter().map(|(name, commit)| format!("{commit}\t{name}\n")).collect();
    let listing = CannedResponse::status(200).body("text/plain", refs.concat());
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(listing)).path("/info/refs"));

    let source = format!("--source=http://{}/acme/app.git", env.host());
    Answer { states_reason: false, ..question.copy_to("public", &["publish", repository, &source, "--all"]) }
}

fn promote(question: &Question<'_>) -> Answer {
    question.run(&["promote", &question.pinned, "--tag", question.tag])
}
