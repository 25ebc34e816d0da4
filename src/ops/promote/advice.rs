//! The `promote` commands that reports and hints print. Only a plan advises a release.

use std::collections::BTreeSet;

use quorate_report::printed_command::{PrintedCommand, UserOptions};
use quorate_report::promote::{PromoteReport, PromotionOutcome, TagAction};
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::Policy;
use quorate_verify::policy::plan::ceilings::TagCeilings;

use super::{PromoteArguments, PromotionRun};

/// Builds the `promote` commands for the tags of one repository.
pub(crate) struct PromotionAdvisor<'a> {
    pub(crate) policy: &'a Policy,
    pub(crate) repository: &'a Repository,
    pub(crate) user_options: &'a UserOptions,
    pub(crate) ceilings: &'a TagCeilings,
}

impl PromotionAdvisor<'_> {
    /// The command that carries out a `plan`, which is the dry run with these arguments. `None` if it writes no tag.
    pub(crate) fn advise(
        &self,
        arguments: &PromoteArguments,
        plan: &PromoteReport,
    ) -> Option<PrintedCommand> {
        if plan.outcome() != PromotionOutcome::Moved {
            return None;
        }

        // The promotion of a fix also moves `latest` to the newest release, which would undo a rollback.
        let advances_other_release =
            plan.tags.iter().any(|tag| tag.is_before_approved && tag.is_passed_to_newer_release);
        // `--ref` only names one version.
        let lacks_versions =
            arguments.git_ref.is_some() && plan.verdict.approval()?.refs_by_version().len() > 1;

        // `promote` knows no ceilings. It would add the tags that the plan has left out, and search for newer releases.
        let approval = plan.verdict.approval()?;
        let is_limited = |tag: &Tag| self.ceilings.is_held(tag) || self.ceilings.is_exceeded(tag, approval);
        let meets_ceiling = approval.release_tags().iter().any(is_limited);
        let mut writes =
            plan.tags.iter().filter(|tag| matches!(tag.action, TagAction::Created | TagAction::Moved));
        let must_not_search = writes.any(|tag| self.ceilings.is_held(&tag.tag));

        let mut arguments = arguments.clone();
        if advances_other_release || lacks_versions || meets_ceiling {
            let own_tags = plan.tags.iter().filter(|tag| tag.points_to_release());
            arguments.tags = own_tags.map(|tag| tag.tag.clone()).collect();
        }
        let command = arguments.to_command();
        Some(self.complete(if must_not_search { command.with_switch("--allow-rollback") } else { command }))
    }

    /// The command that shows the plan of a promotion, for a report that has none.
    pub(crate) fn advise_dry_run(&self, promote: PrintedCommand) -> PrintedCommand {
        self.complete(promote).with_switch("--dry-run")
    }

    /// A release that is in the log can need a further entry, for another quorum or git ref. Without the key, `promote`
    /// would move its tags all the same, and the log would not protect them.
    pub(crate) fn complete(&self, promote: PrintedCommand) -> PrintedCommand {
        let has_logs = !self.policy.release_logs_for(self.repository).is_empty();
        let keys = if has_logs { self.user_options.log_keys() } else { &[] };
        self.user_options.complete(promote.with_options("--release-log-key", keys))
    }
}

impl PromotionRun<'_> {
    pub(super) fn advisor(&self) -> PromotionAdvisor<'_> {
        PromotionAdvisor {
            policy: self.context.policy,
            repository: self.request.destination(),
            user_options: &self.request.user_options,
            ceilings: self.context.ceilings,
        }
    }

    /// The user's own request, with the values of `--tag` and `--adopt` that get its plan past a blocked image.
    pub(super) fn amend_request(&self, tags: &[Tag], adopt: &BTreeSet<Digest>) -> PrintedCommand {
        self.advisor().complete(self.request.to_command(tags, adopt))
    }
}
