//! The `promote` commands that reports and hints print. Only a plan advises a release.

use std::collections::{BTreeMap, BTreeSet};

use quorate_report::printed_command::{PrintedCommand, UserOptions};
use quorate_report::promote::{PromoteReport, PromotionOutcome, SkippedRelease, TagAction, TagReport};
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::Policy;
use quorate_verify::policy::plan::ceilings::TagCeilings;
use quorate_verify::policy::plan::{TagPlan, TagStep};

use super::PromoteArguments;
use super::current_tags::ImageUnderTag;
use super::newer_release::NewerRelease;
use super::run::PromotionRun;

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

        let leaves_tags_behind = plan.tags.iter().any(TagReport::is_behind);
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
        if leaves_tags_behind || lacks_versions || meets_ceiling {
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

    /// Gives each tag that is behind a newer release the promotion that moves it there.
    pub(super) fn note_skipped_releases(
        &self,
        tags: &mut [ImageUnderTag],
        plan: &TagPlan,
        newer_releases: &BTreeMap<Tag, NewerRelease>,
    ) {
        let refused = tags.iter().zip(&plan.steps).filter(|(_, step)| matches!(step, TagStep::Refuse(_)));
        let behind: BTreeMap<_, _> =
            refused.filter_map(|(tagged, _)| newer_releases.get_key_value(&tagged.current.tag)).collect();

        for tagged in tags {
            let Some(newer) = behind.get(&tagged.current.tag) else { continue };
            let moved = behind.iter().filter(|(_, other)| other.tag == newer.tag).map(|(tag, _)| tag);
            let promote =
                PrintedCommand::new("promote", self.request.destination().at_tag(newer.tag.clone()))
                    .with_options("--votes-from", &self.request.votes_from)
                    .with_options("--tag", moved);

            tagged.skipped_release = Some(SkippedRelease {
                tag: newer.tag.clone(),
                digest: newer.verdict.digest,
                promotion: self.advisor().complete(promote),
            });
        }
    }

    /// The user's own request, with the values of `--tag` and `--adopt` that get its plan past a blocked image.
    pub(super) fn amend_request(&self, tags: &[Tag], adopt: &BTreeSet<Digest>) -> PrintedCommand {
        self.advisor().complete(self.request.to_command(tags, adopt))
    }
}
