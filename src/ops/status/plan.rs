//! The plan of `promote` for a release, and the command that advances it. A command is only suggested if its own dry run
//! writes a tag.

use std::collections::BTreeSet;

use quorate_report::printed_command::PrintedCommand;
use quorate_report::promote::{PromoteReport, PromotionOutcome, TagAction, TagReport};
use quorate_report::status::{PlannedTag, Promotion};
use quorate_types::error::Error;
use quorate_types::reason::Reason;
use quorate_verify::anchor::release::ReleaseRecord;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::plan::release_tags::{ReleaseTag, ReleaseTags, TagChange};
use quorate_verify::policy::{Approval, Refusal, TagKind, Verdict};

use super::StatusRun;
use crate::judge::log_check::{
    RegistryLogSource, ReleaseLogProblem, ReleaseLogSource as _, collect_repository_names,
};
use crate::ops::promote::{PromoteArguments, preview_promotion};

/// What the release logs of the policy mean for a promotion.
enum LogState {
    /// No log lacks the release.
    Logged,
    /// `promote` needs the key of a log to add the release.
    Unlogged,
    /// A log is invalid, or has another result of the same build.
    Refused(Refusal),
}

impl StatusRun<'_> {
    /// The result of a dry run with these arguments. `None` if it does not approve the release.
    pub(super) async fn describe_promotion(
        &self,
        arguments: PromoteArguments,
        report: PromoteReport,
    ) -> Option<Result<Promotion, Error>> {
        let approval = report.verdict.approval()?;
        if let Some(error) = &report.unfinished {
            return Some(Err(error.clone()));
        }

        let other_commits = approval.other_commits_for(report.tags.iter().map(|tag| &tag.tag));
        let commits: Vec<_> = other_commits.into_keys().chain([approval.commit()]).collect();
        let (is_unlogged, log_refusal) = match self.read_log_state(&report.verdict, &commits).await {
            Ok(LogState::Logged) => (false, None),
            Ok(LogState::Unlogged) => (true, None),
            Ok(LogState::Refused(refusal)) => (false, Some(refusal)),
            Err(error) => return Some(Err(error)),
        };

        let to_planned_tag = |tag: &TagReport| PlannedTag {
            name: tag.tag.clone(),
            is_immutable: approval.permitted_tag_kind(&tag.tag) == Some(TagKind::Immutable),
            action: tag.action,
            refusal: tag.refusal.clone(),
        };
        let mut promotion = Promotion {
            image: arguments.image.clone(),
            tags: report.tags.iter().map(to_planned_tag).collect(),
            is_refused: report.outcome() == PromotionOutcome::Refused || log_refusal.is_some(),
            log_refusal,
            release_tags: list_release_tags(&report),
            command: None,
            completing_command: None,
            rollback_command: None,
        };

        if promotion.log_refusal.is_some() {
            return Some(Ok(promotion));
        }

        // The promotion of a fix also moves `latest` to the newest release, which would undo a rollback.
        let own_tags = report.tags.iter().filter(|tag| tag.action != TagAction::Skipped);
        let own_tags = own_tags.map(|tag| tag.tag.clone()).collect();
        let advances_other_release = report.tags.iter().any(|tag| is_passed_to_newer_release(tag, approval));
        let arguments =
            if advances_other_release { PromoteArguments { tags: own_tags, ..arguments } } else { arguments };

        if report.outcome() == PromotionOutcome::Moved {
            promotion.command = Some(arguments.to_command());
        } else if promotion.find_blocking_tag().is_some_and(|tag| !tag.is_immutable) {
            Box::pin(self.find_way_past_blocking_tags(arguments, &report, &mut promotion)).await;
        }

        for command in promotion.command.iter_mut().chain(&mut promotion.rollback_command) {
            if is_unlogged {
                *command = self.add_log_key_option(command.clone(), approval.repository());
            }
            *command = self.user_options.complete(command.clone());
        }
        if !promotion.release_tags.list_tags_behind().is_empty() {
            promotion.completing_command = promotion.command.take();
        }
        Some(Ok(promotion))
    }

    /// `promote` checks the release logs after its plan, when it adds an entry for each of these `commits`. Without
    /// its own entry, a commit that shares its image with an earlier release could be rolled back unnoticed.
    async fn read_log_state(&self, verdict: &Verdict, commits: &[&CommitHash]) -> Result<LogState, Error> {
        let context = &self.context;
        let source = RegistryLogSource::new(context);

        let mut state = LogState::Logged;
        for rule in context.policy.release_logs_for(&verdict.repository) {
            let log = match source.fetch_log(rule, false).await {
                Ok(log) => log,
                // The first promotion creates the log.
                Err(ReleaseLogProblem::Refused(Refusal { reason: Reason::AnchorMissing, .. })) => {
                    state = LogState::Unlogged;
                    continue;
                }
                Err(ReleaseLogProblem::Refused(refusal)) => return Ok(LogState::Refused(refusal)),
                Err(ReleaseLogProblem::Unavailable(error)) => return Err(error),
            };

            let agreement = context.policy.agreement(&verdict.repository);
            let record = ReleaseRecord::from_verdict(verdict);
            if let Some(other) = record.and_then(|record| log.find_contradiction(&record, agreement)) {
                let detail =
                    format!("the log `{}` has another result of the same build as entry {other}", rule.key());
                return Ok(LogState::Refused(Refusal { reason: Reason::AnchorContradiction, detail }));
            }

            let names = collect_repository_names(context.policy, verdict);
            let entries = log.releases().iter();
            let logged: BTreeSet<_> = entries
                .filter(|entry| entry.contains_image(verdict.digest) && entry.has_name_in(&names))
                .map(ReleaseRecord::commit)
                .collect();
            if !commits.iter().all(|commit| logged.contains(commit)) {
                state = LogState::Unlogged;
            }
        }
        Ok(state)
    }

    /// Tries to adopt the unapproved images under the blocking tags, and then to leave these tags out.
    async fn find_way_past_blocking_tags(
        &self,
        arguments: PromoteArguments,
        report: &PromoteReport,
        promotion: &mut Promotion,
    ) {
        let is_unverified = |tag: &&TagReport| matches!(tag.refusal, Some((Reason::TagUnverified, _)));
        let unverified: Vec<_> = report.tags.iter().filter(is_unverified).collect();
        if !unverified.is_empty() {
            let adopt = unverified.iter().filter_map(|tag| tag.before).collect();
            let command = self.try_command(&PromoteArguments { adopt, ..arguments.clone() }).await;

            // `promote` writes version tags first, and adopts no image with a higher one. So it has not moved the tag.
            let has_version_tag =
                promotion.tags.iter().any(|tag| tag.is_immutable && tag.action == TagAction::Unchanged);
            let was_moved_by_hand = |tag: &&TagReport| {
                !tag.named_former_release() || has_version_tag && tag.before_version.is_some()
            };
            if unverified.iter().all(was_moved_by_hand) {
                promotion.command = command;
            } else {
                promotion.rollback_command = command;
            }
        }

        if promotion.command.is_none() && promotion.wants_to_write() {
            let tags =
                report.tags.iter().filter(|tag| tag.points_to_release()).map(|tag| tag.tag.clone()).collect();
            promotion.command = self.try_command(&PromoteArguments { tags, ..arguments }).await;
        }
    }

    /// The command with these arguments, if it would write a tag.
    async fn try_command(&self, arguments: &PromoteArguments) -> Option<PrintedCommand> {
        let report = preview_promotion(&self.context.with_own_memory(), arguments).await.ok()?;
        (report.outcome() == PromotionOutcome::Moved).then(|| arguments.to_command())
    }
}

/// The tags that point to the release after this plan, or would if no other tag blocked it.
pub(super) fn list_release_tags(report: &PromoteReport) -> ReleaseTags {
    let to_release_tag = |tag: &TagReport| {
        let change = match tag.action {
            TagAction::Unchanged => TagChange::Keep,
            TagAction::Created => TagChange::Create,
            TagAction::Moved if tag.is_before_approved => TagChange::Advance,
            TagAction::Moved if tag.allowed.is_some() => TagChange::Adopt(tag.before?),
            TagAction::Moved => TagChange::Replace(tag.before?),
            _ => return None,
        };
        Some(ReleaseTag::new(report.verdict.approval()?, tag.tag.clone(), change))
    };
    ReleaseTags(report.tags.iter().filter_map(to_release_tag).collect())
}

/// Whether a plan moves a tag from an older, approved release to a newer one than its own.
fn is_passed_to_newer_release(tag: &TagReport, approval: &Approval) -> bool {
    tag.is_before_approved
        && matches!(tag.refusal, Some((Reason::TagNotNewest, _)))
        && tag.before_version.as_ref() < approval.version_for(&tag.tag)
}
