//! Adds a failed write to a finished history, at a point where another job has the same tag to write.

use quorate_bed::StoreKind;

use super::Generator;
use crate::histories::faults::Failure;
use crate::histories::steps::{Action, ContestedTag, Step};

/// The failures after which a command pauses.
const FAILURES: [Failure; 4] =
    [Failure::BadGateway, Failure::TooManyRequests, Failure::SecondaryRateLimit, Failure::ClosedConnection];

impl Generator {
    pub(super) fn add_failed_write(&mut self) {
        let mut choices = Vec::new();
        for (position, step) in self.steps.iter().enumerate() {
            match step.action {
                Action::Promote(_) => {
                    choices
                        .extend(self.setup.has_release_log.then_some((position, ContestedTag::ReleaseLog)));
                    choices.extend(step.build.git_ref.version().map(|_| (position, ContestedTag::Version)));
                }
                Action::Assemble(_) if self.setup.registry != StoreKind::WithReferrers => {
                    choices.extend([ContestedTag::Vote, ContestedTag::Referrers].map(|tag| (position, tag)));
                }
                _ => {}
            }
        }
        if choices.is_empty() {
            return;
        }

        let (position, tag) = self.random.pick(&choices);
        let step =
            Step::new(self.steps[position].build, Action::FailedWrite(tag, self.random.pick(&FAILURES)));
        // Votes need the index, and a promotion must still have its tags to write.
        let is_assembly = matches!(self.steps[position].action, Action::Assemble(_));
        self.steps.insert(position + usize::from(is_assembly), step);
    }
}
