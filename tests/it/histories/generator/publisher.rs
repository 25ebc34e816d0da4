//! Adds the runs of a publisher to a finished history.

use super::Generator;
use crate::histories::steps::{Action, Step};

impl Generator {
    /// Runs `publish` after some promotions and edits, and with `--all` at the end.
    pub(super) fn add_publisher(&mut self) {
        if self.random.has_chance(50) {
            return;
        }

        for step in std::mem::take(&mut self.steps) {
            let build = step.build;
            let can_change_result = matches!(
                step.action,
                Action::Promote(_)
                    | Action::ScheduledJob
                    | Action::Dissent { .. }
                    | Action::EditPolicy(_)
                    | Action::EditRegistry(_)
            );
            self.steps.push(step);

            if can_change_result && self.random.has_chance(30) {
                let action = Action::Publish { covers_all: self.random.has_chance(50) };
                let fault = self.random.has_chance(25).then(|| self.choose_interruption());
                let is_repeated = self.random.has_chance(20);
                self.steps.push(Step { build, action, fault, is_repeated });
            }
        }
        let build = self.pick_build();
        self.steps.push(Step::new(build, Action::Publish { covers_all: true }));
    }
}
