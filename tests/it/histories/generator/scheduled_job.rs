//! Adds the scheduled job to a finished history.

use super::Generator;
use crate::histories::faults::{Failure, Fault, LASTING, Requests, Signal, Trigger};
use crate::histories::steps::{
    Action, Build, ConcurrentEvent, PromoteOption, Promotion, RepositoryRole, Step,
};

impl Generator {
    /// Leaves some promotions of versions to the job, as if their last vote had been late.
    pub(super) fn add_scheduled_jobs(&mut self) {
        if self.random.has_chance(50) {
            return;
        }

        let mut released = Vec::new();
        for step in std::mem::take(&mut self.steps) {
            let build = step.build;
            if !is_plain_release(&step) {
                self.steps.push(step);
                continue;
            }

            if self.random.has_chance(40) {
                self.steps.push(step);
            } else {
                self.add_late_release(build, &released);
            }
            released.push(build);
        }
        let build = self.pick_build();
        self.steps.push(Step::new(build, Action::ScheduledJob));
    }

    fn add_late_release(&mut self, build: Build, released: &[Build]) {
        if self.random.has_chance(20) {
            self.steps.push(Step::new(build, Action::DeleteGitTag));
        }
        if let Some(&first) = released.first().filter(|_| self.random.has_chance(30)) {
            let rollback = Promotion {
                tags: vec!["latest".to_owned()],
                options: [PromoteOption::AllowRollback].into(),
                ..Promotion::of_candidate(first)
            };
            self.steps.push(Step::new(first, Action::Promote(rollback)));
            self.steps.push(Step::new(self.random.pick(released), Action::CheckGitTag));
        }

        let fault = self.random.has_chance(40).then(|| self.choose_interruption());
        self.steps.push(Step { fault, ..Step::new(build, Action::ScheduledJob) });
    }

    /// A kill or an outage between the writes of a promotion.
    pub(super) fn choose_interruption(&mut self) -> Fault {
        let trigger = Trigger { requests: Requests::Writes, skip: self.random.draw_below(5) };
        let kill = Fault::Signal { trigger, signal: Signal::KILL };
        self.random.pick(&[
            kill,
            kill,
            Fault::Failure { trigger, failure: Failure::Denied, attempts: LASTING },
        ])
    }
}

/// Whether a step only promotes a version in the origin, with no other steps inside.
fn is_plain_release(step: &Step) -> bool {
    let Action::Promote(promotion) = &step.action else { return false };
    let has_inner_steps = match &promotion.meanwhile {
        ConcurrentEvent::Nothing => false,
        ConcurrentEvent::LateSteps { steps, .. } => !steps.is_empty(),
        ConcurrentEvent::Rival { .. } => true,
    };
    step.build.git_ref.version().is_some()
        && promotion.target == RepositoryRole::Origin
        && promotion.tags.is_empty()
        && !has_inner_steps
}
