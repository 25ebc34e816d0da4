//! The steps of a promotion from the plan to the report. Each step takes the result of the previous one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, join, ready, select};
use quorate_report::promote::{PromoteReport, PromotionRecordOutcome};
use quorate_system::files::journal::Journal;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, Tag};
use quorate_verify::checked_release::{CheckedRelease, ReleaseLogCheck};
use quorate_verify::policy::plan::newest_release::SearchRequest;
use quorate_verify::policy::{Refusal, TagSearchScope, Verdict};
use serde_json::{Value, json};

use super::current_tags::PlannedTags;
use super::judge::JudgedRelease;
use super::newer_release::{NewerRelease, RepositoryTagList};
use super::run::{ApprovedImage, PromotionEarlyEnd, PromotionRun};
use super::tag_state::{DueWrite, TagWrite};
use super::tag_transaction::{TagWriteOutcome, TagWriter};
use super::untag::remove_candidate_tags;
use crate::ops::anchor::{MovingTag, ReleaseLogRequest, ensure_release_logged};
use crate::ops::record::sign_and_attach_record;
use crate::ops::withdraw::find_version_tags_of_images;

/// A release whose tags have a plan that no rule forbids.
pub(super) struct PlannedPromotion(PromotionState);
/// A release that has its record and its entries in the release logs.
pub(super) struct RecordedPromotion(PromotionState);
/// A release whose rollback has its marks, as far as the registry allowed.
pub(super) struct MarkedPromotion(PromotionState);
/// A release whose tags were written, as far as the registry and interrupts allowed.
pub(super) struct WrittenPromotion(PromotionState, TagWriteOutcome);
/// A release whose tags name the planned images.
pub(super) struct ConfirmedPromotion(PromotionState);

struct PromotionState {
    release: JudgedRelease,
    plan: TagWritePlan,
}

/// The write that is planned for each tag.
struct TagWritePlan {
    writes: Vec<TagWrite>,
    is_refused: bool,
    /// The tags that the repository had when the plan was made, if they were listed.
    listed_tags: Option<BTreeSet<Tag>>,
    /// Why a tag is unsettled.
    failed_search: Option<Error>,
    /// The images that the release logs confirm. The promoted image is added when it is logged.
    checked_releases: Vec<CheckedRelease>,
    /// The verdict for each tag that goes to a newer release than the promoted one.
    newer_verdicts: BTreeMap<Tag, Box<Verdict>>,
}

impl TagWritePlan {
    fn new(image: &Arc<ApprovedImage>, planned: PlannedTags) -> Self {
        let PlannedTags { tags, plan, tag_list, newer_releases, failed_search } = planned;

        let mut writes = Vec::new();
        for (tagged, step) in tags.into_iter().zip(plan.steps) {
            let newer = newer_releases.get(&tagged.current.tag).map(|newer| &newer.image);
            writes.push(TagWrite::new(tagged, step, image, newer));
        }

        let listed_tags = if let Some(RepositoryTagList::Read(tags)) = tag_list { Some(tags) } else { None };
        let (checked_releases, newer_verdicts) =
            newer_releases.into_iter().map(|(tag, newer)| (newer.checked, (tag, newer.verdict))).unzip();
        Self {
            writes,
            is_refused: plan.is_refused,
            listed_tags,
            failed_search,
            checked_releases,
            newer_verdicts,
        }
    }

    /// The mutable tags that will point to their targets. A tag that is in place counts too, so that a repeated promotion
    /// completes the release logs. `others` are the verdicts on further commits of the promoted image.
    ///
    /// Each tag gets the verdict of the release that it will point to. If 1.4.2 is promoted:
    /// - a tag that goes to the newer image of 1.5.0 gets the verdict on that image;
    /// - a tag that follows 1.4.3, a further commit of the same image, gets the verdict on that commit;
    /// - each other tag gets `promoted`.
    fn list_moving_tags<'a>(&'a self, promoted: &'a Verdict, others: &'a [Verdict]) -> Vec<MovingTag<'a>> {
        let writes = self
            .writes
            .iter()
            .filter(|write| !write.is_immutable() && (write.is_due() || write.is_in_place()));
        let to_moving_tag = |write: &'a TagWrite| {
            let tag = write.tag();
            let commits = write.target().approval.other_commits_for([tag]);
            let newer = write.newer_target().and(self.newer_verdicts.get(tag)).map(|verdict| &**verdict);
            let other = others
                .iter()
                .find(|other| other.group.as_ref().is_some_and(|group| commits.contains_key(&group.commit)));
            MovingTag { tag, verdict: newer.or(other).unwrap_or(promoted) }
        };
        writes.map(to_moving_tag).collect()
    }

    /// A warning if a list from after the writes lacks a written tag. It may then also lack the version of another job.
    fn describe_outdated_list(&self, listed: &BTreeSet<Tag>) -> Option<String> {
        // Gitea lists tags in lower case.
        let is_listed =
            |tag: &Tag| listed.iter().any(|name| name.as_str().eq_ignore_ascii_case(tag.as_str()));
        let unlisted = self.writes.iter().find(|write| write.was_tried() && !is_listed(write.tag()))?;
        Some(format!(
            "the registry does not list `{}` yet, so `status` and `publish` may miss it for some minutes. If a newer \
             release was promoted at the same time, run this command again after that time",
            unlisted.tag()
        ))
    }

    /// The tags in the form of the journal.
    fn journal_entries(&self) -> Vec<Value> {
        self.writes.iter().map(|write| write.to_progress_report().to_json()).collect()
    }
}

impl PlannedPromotion {
    /// Ends the promotion if a rule forbids the plan.
    pub(super) fn new(
        release: JudgedRelease,
        tags: PlannedTags,
        journal: &mut Journal,
    ) -> Result<Self, PromotionEarlyEnd> {
        let plan = TagWritePlan::new(&release.image, tags);
        let noted = journal.append_step("planned", json!({ "tags": plan.journal_entries() }));
        PromotionState { release, plan }.continue_after(noted).map(Self)
    }

    /// The report of a run that ends with the plan.
    pub(super) fn into_report(self) -> PromoteReport {
        self.0.into_report(None)
    }
}

impl PromotionState {
    /// The report, with the state of each tag. A tag that was not written by now is reported as skipped.
    fn into_report(self, failure: Option<Error>) -> PromoteReport {
        let Self { release: JudgedRelease { report, .. }, plan } = self;
        let due = if !report.dry_run {
            DueWrite::Skipped
        } else if plan.is_refused || failure.is_some() {
            DueWrite::Blocked
        } else {
            DueWrite::Predicted
        };

        let tags = plan.writes.into_iter().map(|write| write.into_report(due)).collect();
        PromoteReport { tags, unfinished: failure.or(plan.failed_search), ..report }
    }

    /// Passes the state on to the next step, unless this step failed or the plan is refused.
    fn continue_after(self, step: Result<(), Error>) -> Result<Self, PromotionEarlyEnd> {
        match step {
            Ok(()) if !self.plan.is_refused => Ok(self),
            step => Err(PromotionEarlyEnd::Reported(Box::new(self.into_report(step.err())))),
        }
    }
}

impl PromotionRun<'_> {
    /// Signs the record, and ensures that the release logs contain the release. Both precede any tag move.
    pub(super) async fn record_release(
        &self,
        PlannedPromotion(mut state): PlannedPromotion,
        journal: &mut Journal,
    ) -> Result<RecordedPromotion, PromotionEarlyEnd> {
        let recorded = async {
            let promoted = state.release.image.clone();
            state.release.report.record = Box::pin(self.sign_record(&promoted, journal)).await?;
            Box::pin(self.add_to_release_logs(&mut state)).await?;
            state.release.report.risks.extend(self.warn_of_expired_votes(&state.plan.writes));
            Box::pin(self.record_newer_releases(&state.plan, journal)).await
        };
        let recorded = recorded.await;
        state.continue_after(recorded).map(RecordedPromotion)
    }

    pub(super) async fn mark_left_releases(
        &self,
        RecordedPromotion(mut state): RecordedPromotion,
    ) -> MarkedPromotion {
        let marks = self.write_marks(&state.release.image, &state.plan.writes);
        let marks = self.request.interrupt.run_with_grace_period(Duration::ZERO, marks).await;
        state.release.report.marks = marks.unwrap_or_default();
        MarkedPromotion(state)
    }

    pub(super) async fn write_tags(
        &self,
        MarkedPromotion(mut state): MarkedPromotion,
        journal: &mut Journal,
    ) -> WrittenPromotion {
        let TagWritePlan { writes, checked_releases, .. } = &mut state.plan;
        let result = self.tag_writer(checked_releases).write_due_tags(writes, journal).await;
        WrittenPromotion(state, result)
    }

    /// Reads the tags back, and restores them after a failure. If a newer release was promoted in the meantime, its tags
    /// move back to it.
    pub(super) async fn read_tags_back(
        &self,
        WrittenPromotion(mut state, result): WrittenPromotion,
        journal: &mut Journal,
    ) -> Result<ConfirmedPromotion, PromotionEarlyEnd> {
        // The reads that follow only need the writes, so they run during the read-back.
        let has_written = matches!(result, TagWriteOutcome::Done);
        let lists_tags = has_written && self.may_have_replaced_newer_release(&state.plan);
        let is_checked = has_written && state.plan.writes.iter().any(TagWrite::was_tried);
        let promoted = state.release.image.clone();
        let later_reads =
            Box::pin(join(async { if lists_tags { Some(self.list_tags().await) } else { None } }, async {
                if is_checked {
                    self.check_is_served_early(&promoted.candidate).await;
                }
            }));

        let confirmed = async {
            let read_back = Box::pin(self.confirm_writes(&mut state.plan, result, journal));
            let (read_back, later_reads) = match select(read_back, later_reads).await {
                Either::Left((read_back, later_reads)) => (read_back, Either::Left(later_reads)),
                Either::Right((answers, read_back)) => (read_back.await, Either::Right(ready(answers))),
            };
            read_back?;

            let Some(listed_now) = later_reads.await.0 else { return Ok(()) };
            Box::pin(self.yield_to_newer_releases(&mut state, listed_now, journal)).await
        };
        let confirmed = confirmed.await;
        state.continue_after(confirmed).map(ConfirmedPromotion)
    }

    /// Completes the report, and removes the tags of `--untag` after a success. The release is complete, so an
    /// interrupt only ends this clean-up.
    pub(super) async fn finish_report(&self, ConfirmedPromotion(state): ConfirmedPromotion) -> PromoteReport {
        let image = state.release.image.clone();
        let tags_on_withdrawn_release = self.find_tags_of_withdrawn_images(&state.plan).await;
        let mut report = PromoteReport { tags_on_withdrawn_release, ..state.into_report(None) };

        if report.outcome().is_success() {
            remove_candidate_tags(&self.step_context().registry, self.request, &image.candidate, &mut report)
                .await;
        }
        report
    }

    /// With `--record`: signs and attaches the record of an image.
    async fn sign_record(
        &self,
        image: &ApprovedImage,
        journal: &mut Journal,
    ) -> Result<Option<PromotionRecordOutcome>, Error> {
        let Some(recording) = self.request.record_signer else { return Ok(None) };
        recording.signing.client.restart_time_limit(self.request.step_timeout);

        let ApprovedImage { approval, candidate, evidence } = image;
        // The promoted release has passed this check. The tag of a newer release must still move, as after a withdrawal.
        if let Err(refusal) = self.check_quorum_of_record(approval, candidate, evidence) {
            self.messages.warn(&refusal.to_string_with_causes());
            return Ok(None);
        }

        let context = self.step_context();
        let signed = sign_and_attach_record(
            &context,
            approval,
            candidate,
            recording,
            self.request.dry_run,
            self.messages,
        )
        .await?;
        self.record_pause();
        journal.append_step("recorded", signed.to_json())?;
        Ok(Some(signed))
    }

    /// A newer release that gets a tag needs its record, too. Otherwise tools that check records would refuse the tag.
    async fn record_newer_releases(&self, plan: &TagWritePlan, journal: &mut Journal) -> Result<(), Error> {
        if plan.is_refused {
            return Ok(());
        }

        let mut recorded = BTreeSet::new();
        for image in plan.writes.iter().filter_map(TagWrite::newer_target) {
            if recorded.insert((image.approval.digest(), image.approval.quorum())) {
                self.sign_record(image, journal).await?;
            }
        }
        Ok(())
    }

    /// Adds an entry for each release that the promotion names, and the further entries that its moving tags need.
    ///
    /// Promotions wait for each other at a release log, so this step then replaces the plan with a new one. For example,
    /// the job of 1.5.0 may have moved `latest` while the job of 1.4.3 waited, and the old plan would move it back.
    async fn add_to_release_logs(
        &self,
        PromotionState { release, plan }: &mut PromotionState,
    ) -> Result<(), Error> {
        let request = self.request;
        let image = release.image.clone();
        let policy = self.context.policy;
        if !policy.requires_log_or_contract(request.destination()) {
            plan.checked_releases
                .extend(ReleaseLogCheck::new(release.report.verdict.clone()).to_checked_release(policy));
            return Ok(());
        }

        let commits = image.approval.other_commits_for(plan.writes.iter().map(TagWrite::tag));
        let others: Vec<_> =
            commits.into_iter().map(|(commit, tags)| self.judge_commit(release, commit, tags)).collect();

        let subject = Descriptor::from_content(image.candidate.media_type(), image.candidate.bytes());
        let context = self.step_context();
        let verdict = &release.report.verdict;
        let log_request = ReleaseLogRequest {
            verdict,
            other_commits: &others,
            subject: &subject,
            moving_tags: plan.list_moving_tags(verdict, &others),
            keys: request.log_keys,
            is_copy: request.is_copy(),
            dry_run: request.dry_run,
        };
        let (logged, checked) = Box::pin(ensure_release_logged(&context, &log_request)).await?;
        self.record_pause();
        let warnings = self.warn_of_unprotected_tags(verdict.digest, &logged.unprotected_tags);
        release.report.logged_releases = logged.entries;
        release.report.risks.extend(logged.warnings.into_iter().chain(warnings));

        // `--allow-rollback` applies only to the images that the tags named at the start.
        if !request.dry_run && !request.allow_rollback {
            let tags = Box::pin(self.read_and_plan_tags(&image, None)).await?;
            *plan = TagWritePlan::new(&image, tags);
        }
        plan.checked_releases.extend(checked);
        Ok(())
    }

    async fn confirm_writes(
        &self,
        plan: &mut TagWritePlan,
        result: TagWriteOutcome,
        journal: &mut Journal,
    ) -> Result<(), Error> {
        let confirmed = self.tag_writer(&plan.checked_releases).read_back(&mut plan.writes, result).await;
        let journaled = journal
            .append_step("written", json!({ "tags": plan.journal_entries(), "right": confirmed.is_ok() }));

        confirmed?;
        journaled
    }

    fn may_have_replaced_newer_release(&self, plan: &TagWritePlan) -> bool {
        plan.listed_tags.is_some()
            && !self.request.allow_rollback
            && plan.writes.iter().any(TagWrite::can_lose_to_higher_version)
    }

    /// Registries cannot compare and swap, so a write may have replaced a newer release that another job promoted at the
    /// same time. That job has created a version tag first, which the list now shows.
    async fn yield_to_newer_releases(
        &self,
        PromotionState { release, plan }: &mut PromotionState,
        listed_now: RepositoryTagList,
        journal: &mut Journal,
    ) -> Result<(), Error> {
        let Some(listed) = &plan.listed_tags else { return Ok(()) };
        if self.request.interrupt.is_interrupted() {
            return Ok(());
        }

        let new_tags = match listed_now {
            RepositoryTagList::Read(listed_now) => {
                release.report.risks.extend(plan.describe_outdated_list(&listed_now));
                RepositoryTagList::Read(&listed_now - listed)
            }
            RepositoryTagList::Unsupported => return Ok(()),
            RepositoryTagList::Failed(error) => {
                let why = "the tags were written, but it is not known whether a newer release was promoted meanwhile";
                return Err(Error::undecided(why).caused_by(error).hint("run the same command again"));
            }
        };

        let own_tags: BTreeSet<Tag> = plan.writes.iter().map(|write| write.tag().clone()).collect();
        for write in plan.writes.iter_mut().filter(|write| write.can_lose_to_higher_version()) {
            let tag = write.tag();
            let request = SearchRequest {
                tag: tag.clone(),
                scope: TagSearchScope::HigherVersions,
                current_digest: None,
                ignored_tags: own_tags.clone(),
            };
            if let Some(newer) =
                self.search_newer_release(&write.target().approval, &request, &new_tags).await?
            {
                let current_digest = self.move_to_newer_release(tag, &newer, journal).await?;
                write.record_newer_release(newer, current_digest);
            }
        }
        Ok(())
    }

    /// Moves one tag to a newer release, by the usual rules. Returns the digest that the tag names afterwards.
    async fn move_to_newer_release(
        &self,
        tag: &Tag,
        newer: &NewerRelease,
        journal: &mut Journal,
    ) -> Result<Option<Digest>, Error> {
        Box::pin(self.sign_record(&newer.image, journal)).await?;

        let mut plan = TagWritePlan::new(&newer.image, self.plan_tag_for_newest(&newer.image, tag).await?);
        let checked = std::slice::from_ref(&newer.checked);
        let result = self.tag_writer(checked).write_due_tags(&mut plan.writes, journal).await;
        self.confirm_writes(&mut plan, result, journal).await?;

        let Some(write) = plan.writes.pop() else { return Ok(None) };
        match write.refusal() {
            None => Ok(write.current_digest()),
            Some(Refusal { reason, detail }) => {
                let why = format!("`{}` is a newer release, and `{tag}` could not move to it", newer.tag);
                Err(Error::undecided(why)
                    .caused_by(format!("{detail} ({reason})"))
                    .hint("run the same command again"))
            }
        }
    }

    /// The other tags of the withdrawn images that the tags of this promotion have left.
    async fn find_tags_of_withdrawn_images(&self, plan: &TagWritePlan) -> Vec<Tag> {
        let withdrawn: BTreeSet<Digest> = plan.writes.iter().filter_map(TagWrite::withdrawn_image).collect();
        if withdrawn.is_empty() || self.request.dry_run || self.request.interrupt.is_interrupted() {
            return Vec::new();
        }
        let Some(listed) = &plan.listed_tags else { return Vec::new() };

        let own_tags: BTreeSet<Tag> = plan.writes.iter().map(|write| write.tag().clone()).collect();
        find_version_tags_of_images(
            &self.context.registry,
            self.request.destination(),
            &(listed - &own_tags),
            &withdrawn,
        )
        .await
    }

    fn tag_writer<'w>(&'w self, checked_releases: &'w [CheckedRelease]) -> TagWriter<'w> {
        let interrupt = self.request.interrupt;
        let dry_run = self.request.dry_run;
        TagWriter { run: self, registry: self.step_context().registry, interrupt, dry_run, checked_releases }
    }
}
