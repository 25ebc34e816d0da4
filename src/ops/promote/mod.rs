//! `promote`: moves tags to a release that a quorum agrees on.
//!
//! `PromotionRun::attempt_promotion` lists the steps. Repeating them is always safe, so `--wait` repeats all of them.
//!
//! | file | job |
//! |---|---|
//! | `request` | the inputs |
//! | `judge` | the verdict, and the copy to another repository |
//! | `other_versions` | notes about further versions with the same images |
//! | `current_tags`, `newer_release` | the reads that the planner asks for: the images under the tags, and newer releases |
//! | `blocked_image` | an image under a tag that the registry refuses to serve |
//! | `later_policy` | the objections of the default branch, if the policy is outdated |
//! | `steps` | the steps after the verdict, and the state that they pass on |
//! | `tag_write` | the state of one tag, from its planned step to its report |
//! | `tag_writes` | writes tags, reads them back, and restores them after a failure |
//! | `taken_version` | a version tag that another release has, while votes are missing |
//! | `unmoved_tags` | where tags such as `latest` stay after a refusal |
//! | `preview` | the steps up to the plan, for `status` |
//! | `advice` | the `promote` commands that reports and hints print |
//! | `warnings` | records and tags that `verify` refuses, and tags that a release log does not protect |
//! | `untag`, `wait` | the options of these names |

mod advice;
mod blocked_image;
mod copy;
mod current_tags;
mod judge;
mod later_policy;
mod newer_release;
mod other_versions;
mod preview;
mod request;
mod steps;
mod tag_write;
mod tag_writes;
mod taken_version;
mod unmoved_tags;
mod untag;
mod wait;
mod warnings;

use std::sync::Mutex;

pub(crate) use advice::PromotionAdvisor;
pub(crate) use blocked_image::BlockedTags;
pub(crate) use later_policy::LaterPolicy;
pub(crate) use preview::{PromoteArguments, preview_promotion};
use quorate_clients::registry::{RawManifest, Registry};
use quorate_report::promote::PromoteReport;
use quorate_system::files::journal::{Journal, JournalSubject, TagsBeforeInterruption};
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::decision::promotion::CommitHints;
use quorate_verify::policy::plan::ceilings::TagCeilings;
use quorate_verify::policy::{
    Approval, Candidate, ImageEvidence, Policy, ReleaseExpectations, TagKind, VerdictPurpose,
};
pub(crate) use request::PromoteRequest;
use serde_json::json;
pub(crate) use taken_version::find_taken_tag;

use self::steps::PlannedPromotion;
use self::taken_version::ReadVersionTags;
use self::wait::PromotionWait;
pub use crate::compat::ops::promote::*;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::requirements::build_requirements;

/// A request, and the settings that all its steps share.
struct PromotionRun<'a> {
    request: &'a PromoteRequest<'a>,
    context: JudgingContext<'a>,
    expected: ReleaseExpectations,
    commit_hints: CommitHints,
    /// The tags of the request, and how each may move. Empty if the policy derives them from the votes.
    named_tags: Vec<(Tag, TagKind)>,
    copy_totals: Mutex<copy::CopyTotals>,
    messages: &'a (dyn Messages + Sync),
}

/// An image that tags may move to.
struct ApprovedImage {
    approval: Approval,
    candidate: Candidate,
    evidence: ImageEvidence,
}

/// Why a promotion ends before its last step.
enum PromotionEarlyEnd {
    /// No decision was reached.
    Undecided(Error),
    /// The report has the refusal or the failure.
    Reported(Box<PromoteReport>),
}

impl From<Error> for PromotionEarlyEnd {
    fn from(error: Error) -> Self {
        Self::Undecided(error)
    }
}

/// Promotes the image.
///
/// # Errors
/// When no decision was reached. Failures after the decision are in the report.
pub(crate) async fn promote_release(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    request: &PromoteRequest<'_>,
    messages: &(dyn Messages + Sync),
) -> Result<PromoteReport, Error> {
    Box::pin(promote_below_ceilings(registry, policy, trusts, request, TagCeilings::NONE, messages)).await
}

/// Like [`promote_release`], but a release does not count for a tag whose ceiling it exceeds.
pub(crate) async fn promote_below_ceilings(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    request: &PromoteRequest<'_>,
    ceilings: &TagCeilings,
    messages: &(dyn Messages + Sync),
) -> Result<PromoteReport, Error> {
    let context = JudgingContext::new(
        &registry.with_download_cache(),
        policy,
        trusts,
        &request.evidence_from,
        VotePurpose::LastingResult,
    );
    let promotion = PromotionRun::new(context.with_ceilings(ceilings), request, messages)?;
    if request.is_copy() && request.destination().host() != request.image.repository.host() {
        registry.start_login(request.destination());
    }

    let mut wait = PromotionWait::new(request, messages);
    let image = promotion.wait_for_image(&mut wait).await?;
    let mut journal = promotion.open_journal(&image)?;
    let mut report = promotion.promote_until_done(&image, &mut wait, &mut journal).await?;
    Box::pin(promotion.wait_until_served(&image, &mut report, &mut wait)).await;

    if report.verdict.approval().is_none() {
        report.unmoved_tags = Box::pin(promotion.read_unmoved_tags()).await;
    }

    if let Err(error) = journal.append_step("end", json!({ "outcome": report.outcome().as_str() })) {
        report.unfinished.get_or_insert(error);
    }
    Ok(report)
}

impl<'a> PromotionRun<'a> {
    fn new(
        context: JudgingContext<'a>,
        request: &'a PromoteRequest<'a>,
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
            copy_totals: Mutex::default(),
            messages,
        })
    }

    /// One attempt to promote the image.
    async fn attempt_promotion(
        &self,
        image: &RawManifest,
        journal: &mut Journal,
    ) -> Result<PromoteReport, PromotionEarlyEnd> {
        let (judged, named_tags) = self.judge_release(image, journal).await?;
        let tags = Box::pin(self.read_and_plan_tags(&judged.image, named_tags)).await?;
        let planned = PlannedPromotion::new(judged, tags, journal)?;
        let recorded = self.record_release(planned, journal).await?;
        let written = self.write_tags(recorded, journal).await;
        let confirmed = self.read_tags_back(written, journal).await?;
        Ok(self.finish_report(confirmed).await)
    }

    /// Repeats [`Self::attempt_promotion`] while more votes or the end of an outage can change the result.
    async fn promote_until_done(
        &self,
        image: &RawManifest,
        wait: &mut PromotionWait<'_>,
        journal: &mut Journal,
    ) -> Result<PromoteReport, Error> {
        let mut earlier: Option<PromoteReport> = None;
        let mut version_tags = ReadVersionTags::default();
        loop {
            self.context.registry.forget_missing_referrers_apis();
            match Box::pin(self.attempt_promotion(image, journal)).await.map(Box::new) {
                Ok(report) | Err(PromotionEarlyEnd::Reported(report)) => {
                    let mut report = report.merge_earlier_attempt(earlier.take());
                    self.note_taken_version(&mut report.verdict, &mut version_tags).await;
                    if !wait.pause_after_report(&report).await {
                        return Ok(report);
                    }
                    earlier = Some(report);
                }
                Err(PromotionEarlyEnd::Undecided(error)) if wait.pause_after_error(&error).await => {}
                // An earlier attempt may have written tags, and only its report shows them.
                Err(PromotionEarlyEnd::Undecided(error)) => {
                    return match earlier.filter(|report| report.unfinished.is_some()) {
                        Some(report) => Ok(PromoteReport { unfinished: Some(error), ..report }),
                        None => Err(error),
                    };
                }
            }
        }
    }

    /// The image of the request. Its tag is resolved once, as soon as the registry shows it.
    async fn wait_for_image(&self, wait: &mut PromotionWait<'_>) -> Result<RawManifest, Error> {
        let reference = &self.request.image;
        loop {
            let error = match self.step_context().registry.fetch_manifest(reference).await {
                Ok(Some(image)) => return Ok(image),
                Ok(None) => self.request.missing_image_error().into_awaitable(),
                Err(error) => error.into(),
            };
            if !wait.pause_after_error(&error).await {
                return Err(error);
            }
        }
    }

    fn open_journal(&self, image: &RawManifest) -> Result<Journal, Error> {
        let Some(path) = &self.request.journal else { return Ok(Journal::default()) };
        if self.request.dry_run {
            return Ok(Journal::default());
        }

        let repository = self.request.destination();
        let policy = self.context.policy.digest();
        let (journal, earlier) =
            Journal::open(path, JournalSubject { repository, digest: image.digest, policy })?;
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
