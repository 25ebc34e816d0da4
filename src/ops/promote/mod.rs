//! `promote`: moves tags to a release that a quorum agrees on.
//!
//! `PromotionRun::attempt_promotion` lists the steps: judge, read the current tags, sign the optional record, write the
//! tags, read them back, and report. Repeating them is always safe, so `--wait` repeats all of them.
//!
//! | file | job |
//! |---|---|
//! | `request`, `run` | the inputs, and the state that all steps share |
//! | `judge` | the verdict, and the copy to another repository |
//! | `other_versions` | notes about further versions with the same images |
//! | `current_tags`, `newer_release` | the reads that the planner asks for: the images under the tags, and newer releases |
//! | `early_tags` | begins these reads during the verdict |
//! | `blocked_image` | an image under a tag that the registry refuses to serve |
//! | `followed_branch`, `policy_change` | notices that the branch of a fetched policy has changed it |
//! | `progress` | the state that outlasts an attempt, and a change of the policy |
//! | `steps` | the steps after the verdict, and the state that they pass on |
//! | `marks` | the marks that a rollback writes |
//! | `tag_state` | the state of one tag, from its planned step to its report |
//! | `tag_transaction` | writes tags, reads them back, and restores them after a failure |
//! | `taken_version` | a version tag that another release has, while votes are missing |
//! | `unmoved_tags` | where tags such as `latest` stay after a refusal |
//! | `preview` | the steps up to the plan, for `status` |
//! | `advice` | the `promote` commands that reports and hints print |
//! | `record_quorum` | the quorum that `--record` needs |
//! | `warnings` | votes that are too old for `verify`, and tags that a release log does not protect |
//! | `untag`, `wait` | the options of these names |

mod advice;
mod blocked_image;
mod copy;
mod current_tags;
mod early_tags;
mod followed_branch;
mod judge;
mod marks;
mod newer_release;
mod other_versions;
mod policy_change;
mod preview;
mod progress;
mod record_quorum;
mod request;
mod run;
mod steps;
mod tag_state;
mod tag_transaction;
mod taken_version;
mod unmoved_tags;
mod untag;
mod wait;
mod warnings;

use std::sync::Mutex;
use std::time::Duration;

pub(crate) use advice::PromotionAdvisor;
pub(crate) use blocked_image::BlockedTags;
pub(crate) use preview::{PromoteArguments, preview_promotion};
pub(crate) use progress::PromotionProgress;
use quorate_clients::registry::{RawManifest, Registry};
use quorate_report::promote::{PromoteReport, PromotionOutcome};
use quorate_system::files::journal::{Journal, JournalSubject, TagsBeforeInterruption};
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::plan::ceilings::TagCeilings;
use quorate_verify::policy::{Policy, VerdictPurpose};
pub(crate) use request::{PromoteRequest, classify_tags};
use serde_json::json;
pub(crate) use taken_version::find_taken_tag;

use self::early_tags::Attempt;
pub(crate) use self::followed_branch::FollowedBranch;
use self::run::{PromotionEarlyEnd, PromotionRun, to_changed_policy_error};
use self::steps::PlannedPromotion;
use self::taken_version::ReadVersionTags;
use self::wait::PromotionWait;
use super::builder_reports::read_builder_reports;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::requirements::build_requirements;

/// Promotes the image. If the branch of the policy changes it, the promotion ends.
///
/// # Errors
/// If no decision was reached. Failures after the decision are in the report.
pub(crate) async fn promote_under_one_policy(
    registry: &Registry,
    policy: PromotionPolicy<'_>,
    request: &PromoteRequest<'_>,
    messages: &(dyn Messages + Sync),
) -> Result<PromoteReport, Error> {
    let progress = &mut PromotionProgress::new(request.wait, request.interrupt, messages);
    continue_promotion(registry, policy, request, progress, messages)
        .await?
        .ok_or_else(to_changed_policy_error)
}

/// The rules by which a promotion decides.
#[derive(Clone, Copy)]
pub(crate) struct PromotionPolicy<'a> {
    pub(crate) policy: &'a Policy,
    pub(crate) trusts: &'a NamedTrusts,
    /// A release does not count for a tag whose ceiling it exceeds.
    pub(crate) ceilings: &'a TagCeilings,
    /// The branch of a fetched policy.
    pub(crate) followed_branch: Option<&'a FollowedBranch<'a>>,
}

/// Begins or continues a promotion under one policy. Returns `None` if its branch has changed it: the caller then continues with
/// the new policy.
///
/// # Errors
/// When no decision was reached. Failures after the decision are in the report.
pub(crate) async fn continue_promotion(
    registry: &Registry,
    PromotionPolicy { policy, trusts, ceilings, followed_branch }: PromotionPolicy<'_>,
    request: &PromoteRequest<'_>,
    progress: &mut PromotionProgress<'_>,
    messages: &(dyn Messages + Sync),
) -> Result<Option<PromoteReport>, Error> {
    let context = JudgingContext::new(
        &registry.with_download_cache(),
        policy,
        trusts,
        &request.votes_from,
        VotePurpose::LastingResult,
    );
    let copy_totals = progress.copy_totals.clone();
    let promotion = PromotionRun {
        followed_branch,
        ..PromotionRun::new(context.with_ceilings(ceilings), request, &copy_totals, messages)?
    };
    if request.is_copy() && request.destination().host() != request.image.repository.host() {
        registry.start_login(request.destination());
    }

    match promotion.promote_until_done(progress).await {
        Ok(report) => Ok(Some(progress.end_with_report(report))),
        Err(PromotionEarlyEnd::Reported(report)) => Ok(Some(progress.end_with_report(*report))),
        Err(PromotionEarlyEnd::Undecided(error)) => progress.end_with_error(error).map(Some),
        Err(PromotionEarlyEnd::PolicyChanged) => Ok(None),
    }
}

impl<'a> PromotionRun<'a> {
    fn new(
        context: JudgingContext<'a>,
        request: &'a PromoteRequest<'a>,
        copy_totals: &'a Mutex<copy::CopyTotals>,
        messages: &'a (dyn Messages + Sync),
    ) -> Result<Self, Error> {
        let purpose = VerdictPurpose::Promote(request.tags.clone());
        Ok(Self {
            request,
            named_tags: request.classify_named_tags(context.policy)?,
            expected: build_requirements(
                context.policy,
                request.destination(),
                request.raised_quorum.as_ref(),
                request.commit.clone(),
                purpose,
            )?,
            context: context.with_purpose(VotePurpose::LastingResult),
            commit_hints: request.commit_hints(),
            copy_totals,
            followed_branch: None,
            served_images: Mutex::default(),
            messages,
        })
    }

    /// One attempt to promote the image.
    async fn attempt_promotion(
        &self,
        image: &RawManifest,
        attempt: Attempt,
        journal: &mut Journal,
    ) -> Result<PromoteReport, PromotionEarlyEnd> {
        let judge = Box::pin(self.judge_release(image, attempt, journal));
        let (judged, early_tags) = self.confirm_policy_during(judge, attempt).await?;
        self.check_quorum_of_record(&judged.image.approval, &judged.image.candidate, &judged.image.evidence)?;
        let tags = Box::pin(self.read_and_plan_tags(&judged.image, early_tags)).await?;
        let planned = PlannedPromotion::new(judged, tags, journal)?;
        self.confirm_policy().await?;
        let recorded = self.record_release(planned, journal).await?;
        let marked = Box::pin(self.mark_left_releases(recorded)).await;
        let written = self.write_tags(marked, journal).await;
        let confirmed = self.read_tags_back(written, journal).await?;
        Ok(self.finish_report(confirmed).await)
    }

    /// Repeats [`Self::attempt_promotion`] while more votes or the end of an outage can change the result.
    async fn promote_until_done(
        &self,
        progress: &mut PromotionProgress<'_>,
    ) -> Result<PromoteReport, PromotionEarlyEnd> {
        let image = self.resume(progress).await?;
        let PromotionProgress { wait, journal, earlier, .. } = progress;

        let mut version_tags = ReadVersionTags::default();
        let mut attempt = Attempt::First;
        let mut report = loop {
            self.context.registry.forget_missing_referrers_apis();
            let steps = async {
                self.watch_policy().await?;
                self.attempt_promotion(&image, attempt, journal).await
            };

            match Box::pin(steps).await.map(Box::new) {
                Ok(report) | Err(PromotionEarlyEnd::Reported(report)) => {
                    let mut report = report.merge_earlier_attempt(earlier.take());
                    if self.is_policy_outdated() {
                        *earlier = Some(report);
                        return Err(PromotionEarlyEnd::PolicyChanged);
                    }

                    self.note_taken_version(&mut report.verdict, &mut version_tags).await;
                    Box::pin(self.add_builder_reports(&mut report)).await;
                    report.builder_reports.is_early = wait.is_early();
                    if wait.pause_after_report(&report).await {
                        *earlier = Some(report);
                    } else if let Err(end) = self.confirm_refusal(&report).await {
                        *earlier = Some(report);
                        wait.pause_after_end(end).await?;
                    } else {
                        break report;
                    }
                }
                Err(end) => wait.pause_after_end(end).await?,
            }
            self.record_pause();
            attempt = Attempt::Later;
        };

        Box::pin(self.wait_until_served(&image, &mut report, wait)).await;
        if report.verdict.approval().is_none() {
            report.unmoved_tags = Box::pin(self.read_unmoved_tags()).await;
        }
        Ok(report)
    }

    async fn add_builder_reports(&self, report: &mut PromoteReport) {
        let Some(outlook) = report.verdict.vote_outlook() else { return };
        let repository = &self.request.image.repository;
        let read = read_builder_reports(&self.context, repository, outlook, &report.verdict.platforms);
        let reports = self.request.interrupt.run_with_grace_period(Duration::ZERO, read).await;
        report.builder_reports = reports.unwrap_or_default();
    }

    /// A new policy may approve the release, for example with a further builder.
    async fn confirm_refusal(&self, report: &PromoteReport) -> Result<(), PromotionEarlyEnd> {
        if report.outcome() == PromotionOutcome::Refused { self.confirm_policy().await } else { Ok(()) }
    }

    /// Resolves the image and opens the journal, unless the run has done that under an earlier policy.
    async fn resume(&self, progress: &mut PromotionProgress<'_>) -> Result<RawManifest, PromotionEarlyEnd> {
        if let Some(image) = &progress.image {
            progress
                .journal
                .append_step("policy", json!({ "policy": { "digest": self.context.policy.digest() } }))?;
            return Ok(image.clone());
        }

        let image = self.wait_for_image(&mut progress.wait).await?;
        progress.journal = self.open_journal(&image)?;
        Ok(progress.image.insert(image).clone())
    }

    /// The image of the request, as soon as the registry shows it.
    async fn wait_for_image(&self, wait: &mut PromotionWait<'_>) -> Result<RawManifest, PromotionEarlyEnd> {
        loop {
            let attempt = async {
                self.watch_policy().await?;
                let image = self.step_context().registry.fetch_manifest(&self.request.image).await;
                let missing = || self.request.missing_image_error().into_awaitable();
                Ok(image.map_err(Error::from)?.ok_or_else(missing)?)
            };
            match Box::pin(attempt).await {
                Ok(image) => return Ok(image),
                Err(end) => wait.pause_after_end(end).await?,
            }
            self.record_pause();
        }
    }

    fn open_journal(&self, image: &RawManifest) -> Result<Journal, Error> {
        let Some(path) = &self.request.journal else { return Ok(Journal::default()) };
        if self.request.dry_run {
            return Ok(Journal::default());
        }

        let repository = self.request.destination();
        let subject =
            JournalSubject { repository, digest: image.digest, policy: self.context.policy.digest() };
        let open =
            if self.followed_branch.is_some() { Journal::open_after_any_policy } else { Journal::open };
        let (journal, earlier) = open(path, subject)?;
        if !earlier.is_empty() {
            self.messages.progress(&describe_interrupted_run(&earlier));
        }
        Ok(journal)
    }

    /// A context with the time limit of one step. The limit begins now.
    fn step_context(&self) -> JudgingContext<'_> {
        self.context.with_deadline(self.request.step_timeout)
    }
}

/// Describes the images that the tags named before an interrupted run.
fn describe_interrupted_run(earlier: &TagsBeforeInterruption) -> String {
    let tags = earlier.iter().map(|(tag, before)| {
        let before = before.map_or("nothing".to_owned(), |before| before.to_string());
        format!("`{tag}` named {before}")
    });
    format!(
        "the journal shows that an earlier run was cut short; before it, {}",
        tags.collect::<Vec<_>>().join(", ")
    )
}
