//! The commands that ask whether an image is approved.

use quorate_support::webhook_client::{WebhookClient, pod_with_image};
use quorate_support::webhook_process::WebhookProcess;
use serde_json::Value;

use super::{Player, split_arguments};
use crate::histories::faults::Fault;
use crate::histories::model::TagRules;
use crate::histories::process::Outcome;
use crate::histories::promises::check::{
    Question, check_admission, check_missing_image, check_still_refused, check_verification,
};
use crate::histories::steps::{Build, Checker, RepositoryRole};

impl Player<'_> {
    pub(super) fn check(&mut self, checker: Checker, place: RepositoryRole, tag: &str, fault: Option<Fault>) {
        let model = self.read_model();
        let digest = model.repository(place).tags.get(tag);

        if matches!(checker, Checker::Node | Checker::Webhook) {
            if let Some(digest) = digest {
                self.admit(checker, &Question { place, digest, tag: None, pinned_tag: None }, fault);
            }
            return;
        }

        let outcome = self.run_check(checker, &self.project.reference(place, tag), fault);
        self.record_violation(match digest {
            Some(digest) => check_verification(
                &model,
                &Question { place, digest, tag: Some(tag), pinned_tag: None },
                &outcome,
            ),
            None => check_missing_image(&outcome),
        });
    }

    pub(super) fn check_pinned(&mut self, checker: Checker, build: Build, tag: &str) {
        let place = RepositoryRole::Origin;
        let model = self.read_model();
        let Some(digest) = model.repository(place).tags.get(&build.commit.candidate_tag()) else { return };
        let question = Question { place, digest, tag: None, pinned_tag: Some(tag) };

        if matches!(checker, Checker::Node | Checker::Webhook) {
            return self.admit(checker, &question, None);
        }
        let outcome = self.run_check(checker, &self.name_by_digest(&question), None);
        self.record_violation(check_verification(&model, &question, &outcome));
    }

    /// Only the printed commands matter, so the further candidate tag does not stay.
    pub(super) fn check_git_tag(&mut self, build: Build) {
        let start = self.save_state();
        let origin = self.store.repository_mut(RepositoryRole::Origin.path());
        let Some(index) = origin.find(&build.commit.candidate_tag()).cloned() else { return };
        origin.put_manifest(&format!("git-{}", build.git_ref), index);

        let image = self.project.reference(RepositoryRole::Origin, &build.git_ref.to_string());
        self.run_check(Checker::Verify, &image, None);
        self.run(&split_arguments(&format!("promote {image}"), &[]), None);
        self.restore_state(start);
    }

    /// Requires two votes, and asks again about each release tag that `verify` did not approve with one.
    pub(super) fn raise_quorum(&mut self) {
        let mut refused = Vec::new();
        if self.policy.setup.quorum == 1 && self.policy.setup.tag_rules != TagRules::Environments {
            let model = self.read_model();
            for place in RepositoryRole::ALL {
                refused.extend(
                    model.list_release_tags(place).map(|(tag, _)| self.project.reference(place, tag)),
                );
            }
            refused.retain(|image| !self.run_check(Checker::Verify, image, None).is_success());
        }

        self.policy.setup.quorum = 2;
        self.project.write_policy(&self.policy);
        self.log("with the higher quorum:");
        for image in refused {
            let outcome = self.run_check(Checker::Verify, &image, None);
            self.record_violation(check_still_refused(&image, &outcome));
        }
    }

    fn name_by_digest(&self, question: &Question<'_>) -> String {
        let tag = question.pinned_tag.map_or_default(|tag| format!(":{tag}"));
        format!("{}{tag}@{}", self.project.repository(question.place), question.digest)
    }

    fn run_check(&mut self, checker: Checker, image: &str, fault: Option<Fault>) -> Outcome {
        let line = match checker {
            Checker::Verify => format!("verify {image}"),
            Checker::Pack => format!("pack {image} --out pack.json"),
            Checker::Audit => {
                self.log(&format!("pod.json: {image}"));
                self.project.write("pod.json", &pod_with_image(image).to_string());
                "audit pod.json".to_owned()
            }
            Checker::Node | Checker::Webhook => unreachable!("they keep votes"),
        };
        self.run(&split_arguments(&line, &[]), fault)
    }

    /// Asks a node or the webhook about a digest.
    fn admit(&mut self, checker: Checker, question: &Question<'_>, fault: Option<Fault>) {
        let Question { place, digest, .. } = *question;
        let model = self.read_model();
        let image = self.name_by_digest(question);
        let (outcome, is_admitted) = if checker == Checker::Node {
            // containerd appends the digest that it has resolved.
            let line = format!("node verify {image}@{digest} --settings . --keep node --log no-system-log");
            let outcome = self.run(&split_arguments(&line, &[]), fault);
            let is_admitted = outcome.is_success();
            (outcome, is_admitted)
        } else {
            let outcome = self.ask_webhook(image, fault);
            let response: Value = serde_json::from_str(&outcome.stdout).expect("the webhook answers");
            (outcome, response["allowed"] == true)
        };
        self.log(if is_admitted { "    # admitted" } else { "    # not admitted" });

        let kept = self.kept_votes.entry((checker, place, digest.to_owned())).or_default();
        let checked = check_admission(&model, question, kept, outcome.fault, is_admitted);
        kept.learn(&model, question, outcome.fault, is_admitted);
        self.record_violation(checked);
    }

    /// Starts a new replica for one review. So no answer comes from a cache that expires with time.
    fn ask_webhook(&mut self, image: String, fault: Option<Fault>) -> Outcome {
        self.log(&format!("webhook: {image}"));
        let [certificate, key, authority] = ["tls.crt", "tls.key", "ca.crt"]
            .map(|name| self.project.fixtures.path(&format!("webhook/{name}")));
        let line =
            "webhook serve --cluster cluster.toml --keep webhook --listen 127.0.0.1:0 --status 127.0.0.1:0";
        let arguments = split_arguments(line, &["--certificate", &certificate, "--certificate-key", &key]);
        let process = self.switchboard.spawn_server(
            self.project.command(&arguments),
            self.project.addresses,
            fault,
            move |mut command| {
                let hook = WebhookClient::connect(WebhookProcess::spawn(&mut command), authority.as_ref());
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
                runtime.block_on(hook.review("/validate", "shop", &pod_with_image(&image))).to_string()
            },
        );
        self.finish(process)
    }
}
