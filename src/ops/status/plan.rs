//! The plan of `promote` for a release, and the command that advances it. A command is only suggested if its own dry run
//! writes a tag.

use quorate_judge::log_check::{RegistryLogSource, ReleaseLogProblem, ReleaseLogSource as _};
use quorate_report::printed_command::PrintedCommand;
use quorate_report::promote::{PromoteReport, PromotionOutcome, TagReport};
use quorate_report::status::{PlannedTag, Promotion};
use quorate_types::error::Error;
use quorate_types::reason::Reason;
use quorate_verify::policy::plan::adoption::AdoptedImage;
use quorate_verify::policy::{Refusal, TagKind, Verdict};
use quorate_verify::release_log::release::ReleaseRecord;

use super::run::StatusRun;
use crate::ops::anchor::refuse_second_result;
use crate::ops::promote::{BlockedTags, PromoteArguments, preview_promotion};

impl StatusRun<'_> {
    /// The result of a dry run with these arguments. `None` if it does not approve the release.
    pub(super) async fn describe_promotion(
        &self,
        arguments: PromoteArguments,
        report: PromoteReport,
    ) -> Option<Result<Promotion, Error>> {
        let approval = report.verdict.approval()?;
        if let Some(error) = &report.unfinished {
            // Each old release meets a blocked `latest`, and the command in its hint would change nothing.
            let refusal = error.find_cause::<BlockedTags>().map(|blocked| &blocked.source);
            return Some(Err(refusal.unwrap_or(error).clone()));
        }

        let log_refusal = match self.find_log_refusal(&report.verdict).await {
            Ok(refusal) => refusal,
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
            release_tags: report.to_release_tags(),
            malformed_version_tag: report.malformed_version_tag.clone(),
            command: None,
            completing_command: None,
            rollback_command: None,
        };

        if promotion.log_refusal.is_some() || !promotion.list_rolled_back_tags().is_empty() {
            return Some(Ok(promotion));
        }

        promotion.command = self.advisor(approval.repository()).advise(&arguments, &report);
        if promotion.find_blocking_tag().is_some_and(|tag| !tag.is_immutable) {
            Box::pin(self.find_way_past_blocking_tags(arguments, &report, &mut promotion)).await;
        }

        if !promotion.release_tags.list_tags_behind().is_empty() {
            promotion.completing_command = promotion.command.take();
        }
        Some(Ok(promotion))
    }

    /// Why a release log would not take the release. `promote` only checks that after its plan.
    async fn find_log_refusal(&self, verdict: &Verdict) -> Result<Option<Refusal>, Error> {
        let context = &self.context;
        let source = RegistryLogSource::new(context);

        for rule in context.policy.release_logs_for(&verdict.repository) {
            let log = match source.fetch_log(rule, false).await {
                Ok(log) => log,
                // The first promotion creates the log.
                Err(ReleaseLogProblem::Refused(Refusal { reason: Reason::AnchorMissing, .. })) => continue,
                Err(ReleaseLogProblem::Refused(refusal)) => return Ok(Some(refusal)),
                Err(ReleaseLogProblem::Unavailable(error)) => return Err(error),
            };

            let agreement = context.policy.agreement(&verdict.repository);
            let record = ReleaseRecord::from_verdict(verdict);
            if let Some(refusal) =
                record.and_then(|record| refuse_second_result(&log, &record, rule, agreement))
            {
                return Ok(Some(refusal));
            }
        }
        Ok(None)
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
            let adopt = unverified.iter().filter_map(|tag| tag.before).map(AdoptedImage::Digest).collect();
            let command = self.try_command(&PromoteArguments { adopt, ..arguments.clone() }).await;

            if report.were_blocking_tags_moved_by_hand() {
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
        self.advisor(&arguments.image.repository).advise(arguments, &report)
    }
}
