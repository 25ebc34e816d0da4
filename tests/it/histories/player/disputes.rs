//! Checks each disputed release after each change that could end its dispute.

use super::{Player, split_arguments};
use crate::histories::model::Model;
use crate::histories::promises::disputes::{Dispute, check_dispute_lasts, list_disputes};

impl Player<'_> {
    pub(super) fn check_disputes(&mut self, before: &Model, after: &Model) {
        let known = list_disputes(before);
        let list_statements = |model: &Model, dispute: &Dispute| {
            model.find_image(dispute.place, &dispute.digest).map(|image| image.statements)
        };

        for dispute in list_disputes(after) {
            let is_unchanged = known.contains(&dispute)
                && before.policy == after.policy
                && list_statements(before, &dispute) == list_statements(after, &dispute);
            if !is_unchanged {
                self.check_dispute(&dispute);
            }
        }
    }

    /// Names the release by its commit, and by its version.
    fn check_dispute(&mut self, dispute: &Dispute) {
        let Dispute { digest, commit, git_ref, .. } = dispute;
        let repository = self.project.repository(dispute.place);

        let line = format!("verify {repository}@{digest} --expect-commit {}", commit.hash());
        let by_version = git_ref.version().map(|version| format!("verify {repository}:{version}@{digest}"));

        for line in [line].into_iter().chain(by_version) {
            let outcome = self.run(&split_arguments(&line, &[]), None);
            self.record_violation(check_dispute_lasts(dispute, &outcome));
        }
    }
}
