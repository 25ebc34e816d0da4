//! `publish`, with the origin as its build repository and the mirror as the public one.

use super::{Player, split_arguments};
use crate::histories::faults::Fault;
use crate::histories::process::Outcome;
use crate::histories::promises::publish::{
    check_exit, check_marks, check_nothing_is_lost, check_pattern_tags, check_rollbacks, check_write,
};
use crate::histories::steps::{RepositoryRole, Step};

impl Player<'_> {
    pub(super) fn publish(&mut self, step: &Step, covers_all: bool) {
        self.write_git_bundle();
        self.run_to_completion(step, |player, fault| player.run_publisher(covers_all, fault));
    }

    /// The commits of a history do not exist. Git lists the refs in the header of a bundle without them.
    pub(super) fn write_git_bundle(&self) {
        let prefix = self.policy.setup.tag_rules.git_tag_prefix();
        let refs = self
            .git_tags
            .iter()
            .map(|(version, commit)| format!("{} refs/tags/{prefix}v{version}\n", commit.hash()));
        self.project
            .write("source.bundle", &format!("# v2 git bundle\n{}\n", refs.collect::<Vec<_>>().concat()));
    }

    fn run_publisher(&mut self, covers_all: bool, fault: Option<Fault>) -> Outcome {
        let [build, public] = RepositoryRole::ALL.map(|place| self.project.repository(place));
        let mut line =
            format!("publish {build} --to {public} --source source.bundle --wait 1s --output json");
        if covers_all {
            line.push_str(" --all");
        }
        if self.policy.setup.has_release_log {
            line.push_str(" --release-log-key releases.key");
        }

        let before = self.read_model();
        let outcome = self.run(&split_arguments(&line, &[]), fault);
        self.record_violation(check_exit(&before, &outcome));
        for (index, write) in outcome.tag_writes.iter().enumerate() {
            let model = self.reader.read_model(&write.store_before, &self.policy, self.project.addresses);
            self.record_violation(check_write(&model, write, &outcome.tag_writes[..index], &self.git_tags));
        }

        let after = self.read_model();
        self.record_violation(check_rollbacks(&before, &after));
        self.record_violation(check_pattern_tags(&before, &after, &outcome));

        if covers_all && outcome.is_success() {
            self.playback.publications += usize::from(!outcome.tag_writes.is_empty());
            self.record_violation(check_nothing_is_lost(&after, &outcome));

            let advice_count = self.advice.len();
            let status = self.run(&split_arguments(&format!("status {public} --all"), &[]), None);
            // The promises about the commands of `status` need its JSON document.
            self.advice.truncate(advice_count);
            self.record_violation(check_marks(&after, &status));
        }
        outcome
    }
}
