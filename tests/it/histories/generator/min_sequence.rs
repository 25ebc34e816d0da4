//! Ends a finished history with an incident: `min_sequence` withdraws the earlier commits.

use super::Generator;
use crate::histories::steps::{Action, AfterStatus, PolicyEdit, Promotion, Step};

impl Generator {
    /// Builds get their versions in random order, so the tags are often on a higher version than all that remain.
    pub(super) fn add_min_sequence(&mut self) {
        let first = self.pick_build();
        let has_publisher = self.steps.iter().any(|step| matches!(step.action, Action::Publish { .. }));
        self.steps.push(Step::new(first, Action::EditPolicy(PolicyEdit::WithdrawEarlierCommits)));

        for build in [self.pick_other_build(first), first] {
            self.steps.push(Step::new(build, Action::Promote(Promotion::of_candidate(build))));
        }
        self.steps.push(Step::new(first, Action::Status(AfterStatus::RunNextCommand)));
        self.steps.extend(has_publisher.then(|| Step::new(first, Action::Publish { covers_all: true })));
    }
}
