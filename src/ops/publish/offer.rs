//! One offered tag: its plan on the snapshot, and then its promotion.

use quorate_report::promote::{PromoteReport, PromotionOutcome, TagAction, TagReport};
use quorate_report::publish::{OfferReport, OfferResult};
use quorate_storage::images::missing_image_error;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::adoption::AdoptedImage;
use quorate_verify::policy::plan::offers::OfferSkipCause;
use quorate_verify::policy::plan::publisher::OfferStep;
use quorate_verify::policy::plan::tag_names::{TagName, VersionOffer};
use quorate_verify::policy::requested_quorum::{RequestedQuorum, find_stricter_environment};
use quorate_verify::policy::{Approval, ReleaseExpectations, VerdictPurpose};

use super::{PendingMove, PublishRun};
use crate::ops::promote::{
    BlockedTags, PromoteArguments, PromoteRequest, PromotionPolicy, preview_promotion,
    promote_under_one_policy,
};

/// The result of the plan for an offer.
enum OfferPlan {
    Promote(Box<PromoteArguments>),
    /// The offer needs no line in the report.
    Nothing,
    Skip(OfferSkipCause),
    LeaveToPerson(Box<PendingMove>),
    Refuse(Box<PromoteReport>),
}

impl PublishRun<'_> {
    pub(super) async fn offer_version(&mut self, offer: &VersionOffer) {
        // A commit can have several version tags, and gets them in one promotion.
        if self.has_written(&offer.tag) {
            return;
        }

        let plan = self.snapshot.registry.use_reserved_pulls(self.plan_version(offer));
        if let Some(plan) = self.request.unless_interrupted(plan).await {
            self.carry_out(&offer.tag, Some(&offer.version), plan).await;
        }
    }

    /// Plans all tags before it writes one. Otherwise the votes that it copies would look like those of an earlier run.
    pub(super) async fn offer_single_tags(&mut self, tags: &[Tag]) {
        let mut plans = Vec::new();
        for tag in tags {
            let is_in_place = self.tags.public.listed.contains(tag) && !self.tags.differs(tag);
            if !is_in_place && self.publisher.needs_verdict(tag) {
                let plan = self.snapshot.registry.use_reserved_pulls(self.plan_single_tag(tag));
                plans.extend(self.request.unless_interrupted(plan).await.map(|plan| (tag, plan)));
            }
        }

        let interrupt = self.request.interrupt;
        for (tag, plan) in plans.into_iter().take_while(|_| !interrupt.is_interrupted()) {
            self.carry_out(tag, None, plan).await;
        }
    }

    async fn plan_version(&self, offer: &VersionOffer) -> Result<OfferPlan, Error> {
        let image = self.resolve_built_tag(&offer.tag).await?;
        let commit = self.find_commit(offer, image).await?;
        let to_arguments = |tags| {
            let arguments = self.to_arguments(image, commit.cloned(), tags)?;
            Ok::<_, Error>(PromoteArguments { only_versions: vec![offer.version.clone()], ..arguments })
        };

        let of_version = to_arguments(vec![offer.tag.clone()])?;
        let judged = self.preview(&of_version).await?;
        let mut tags = match self.publisher.judge_version(offer, &judged.verdict) {
            OfferStep::Plan(tags) => tags,
            step => return Ok(end_offer(&step, judged)),
        };
        if self.lacks_quorum_of_verify(&of_version).await? {
            return Ok(OfferPlan::Skip(OfferSkipCause::LowerEnvironment));
        }
        if let Some((tag, error)) = tags.iter().find_map(|tag| self.unknown_ceilings.get_key_value(tag)) {
            let problem = format!("the release of `{tag}` in the build repository cannot be read");
            return Err(Error::undecided(problem).caused_by(error.clone()));
        }
        // In a dry run, the registry does not show the tags that higher versions have taken.
        tags.retain(|tag| !self.request.dry_run || !self.has_written(tag));

        let planned = loop {
            let planned = self.preview(&to_arguments(tags.clone())?).await;
            let is_left_out = |tag: &Tag| {
                let mut planned_tags = planned.iter().flat_map(|planned| &planned.tags);
                planned_tags.any(|planned| planned.tag == *tag && planned.is_kept_by_mark())
                    || find_blocking_image(&planned, tag)
                        .is_some_and(|image| self.publisher.can_leave_out(offer, tag, image))
            };
            if !tags.iter().any(is_left_out) {
                break planned?;
            }
            tags.retain(|tag| !is_left_out(tag));
        };
        let Some(approval) = planned.verdict.approval().filter(|_| planned.outcome().is_success()) else {
            return Ok(OfferPlan::Refuse(Box::new(planned)));
        };

        // Another run may have been faster.
        let writes = self.publisher.list_writes(offer, approval, &planned.to_release_tags())?;
        Ok(if writes.contains(&offer.tag) {
            OfferPlan::Promote(Box::new(to_arguments(writes)?))
        } else {
            OfferPlan::Nothing
        })
    }

    async fn find_commit<'o>(
        &self,
        offer: &'o VersionOffer,
        image: Digest,
    ) -> Result<Option<&'o CommitHash>, Error> {
        if let [commit] = offer.commits.as_slice() {
            return Ok(Some(commit));
        }

        let of_any_commit = self.preview(&self.to_arguments(image, None, vec![offer.tag.clone()])?).await?;
        Ok(self.publisher.select_commit(offer, &of_any_commit.verdict))
    }

    async fn plan_single_tag(&self, tag: &Tag) -> Result<OfferPlan, Error> {
        let image = self.resolve_built_tag(tag).await?;
        let arguments = self.to_arguments(image, None, vec![tag.clone()])?;
        // Several commits can share an image.
        let of_named_commit = match self.publisher.names.read(tag) {
            Some(TagName::GitTag(commit)) => PromoteArguments { commit: Some(commit), ..arguments.clone() },
            Some(TagName::Commit) => {
                PromoteArguments { image: self.request.build.at_tag(tag.clone()), ..arguments.clone() }
            }
            _ => arguments.clone(),
        };
        let planned = self.preview(&of_named_commit).await?;

        let step = self.publisher.judge_single_tag(tag, &planned.verdict);
        let (OfferStep::Plan(_), Some(approval)) = (&step, planned.verdict.approval()) else {
            return Ok(end_offer(&step, planned));
        };
        let arguments = PromoteArguments { commit: Some(approval.commit().clone()), ..arguments };
        if self.lacks_quorum_of_verify(&arguments).await? {
            return Ok(OfferPlan::Skip(OfferSkipCause::LowerEnvironment));
        }
        if planned.tags.iter().any(stays_on_newer_release) {
            return Ok(OfferPlan::Skip(OfferSkipCause::NotNewer));
        }
        if planned.tags.iter().any(TagReport::is_kept_by_mark) {
            return Ok(OfferPlan::Skip(OfferSkipCause::MayUndoRollback));
        }
        if !planned.outcome().is_success() {
            return Ok(OfferPlan::Refuse(Box::new(planned)));
        }

        if let Some(moved) = planned.to_release_tags().0.first()
            && self.publisher.needs_person(approval, moved)
            && (self.publisher.was_published(approval, moved)?
                || self.has_public_votes(approval, tag).await?)
        {
            let arguments =
                PromoteArguments { image: self.request.public.at_digest(image), to: None, ..arguments };
            let pending = PendingMove { tag: tag.clone(), arguments, plan: planned };
            return Ok(OfferPlan::LeaveToPerson(Box::new(pending)));
        }
        Ok(OfferPlan::Promote(Box::new(arguments)))
    }

    /// Whether an offer that has the quorum of its tags lacks the higher quorum of `verify`.
    async fn lacks_quorum_of_verify(&self, arguments: &PromoteArguments) -> Result<bool, Error> {
        let Some(raised) = self.raise_to_quorum_of_verify(arguments) else { return Ok(false) };
        Ok(self.preview(&raised).await?.verdict.approval().is_none())
    }

    /// The arguments with the quorum of `verify`, if they need fewer operators and `--environment` does not allow that.
    fn raise_to_quorum_of_verify(&self, arguments: &PromoteArguments) -> Option<PromoteArguments> {
        let request = self.request;
        let requested =
            RequestedQuorum { operators: request.quorum, environment: request.environment.as_deref() };
        let needed = requested.raise_for_copy(request.policy, request.public, &arguments.tags)?;
        Some(PromoteArguments { raised_quorum: Some(needed.clone()), ..arguments.clone() })
    }

    /// Whether an earlier run has copied the votes that `tag` needs. A tag that moves alone may leave no other sign.
    async fn has_public_votes(&self, approval: &Approval, tag: &Tag) -> Result<bool, Error> {
        let public = self.request.public;
        let context = self.context(&[], self.request.step_timeout);
        let Some(root) = context.registry.fetch_manifest(&public.at_digest(approval.digest())).await? else {
            return Ok(false);
        };

        let expected = ReleaseExpectations {
            commit: Some(approval.commit().clone()),
            purpose: VerdictPurpose::Promote(vec![tag.clone()]),
            ..ReleaseExpectations::default()
        };
        Ok(context.judge_without_origins(public, root, &expected).await?.verdict.approval().is_some())
    }

    async fn carry_out(
        &mut self,
        tag: &Tag,
        version: Option<&ReleaseVersion>,
        plan: Result<OfferPlan, Error>,
    ) {
        let result = match plan {
            Ok(OfferPlan::Nothing) => return,
            Ok(OfferPlan::Promote(arguments)) => self.promote(tag, &arguments).await,
            Ok(OfferPlan::Skip(cause)) => OfferResult::Skipped(cause),
            Ok(OfferPlan::LeaveToPerson(pending)) => {
                self.pending_moves.push(*pending);
                OfferResult::Skipped(OfferSkipCause::MayUndoRollback)
            }
            Ok(OfferPlan::Refuse(report)) => self.describe_refusal(tag, *report),
            Err(error) => OfferResult::Undecided(self.advise_past_blocked_tags(error), None),
        };
        self.record_offer(OfferReport { tag: tag.clone(), version: version.cloned(), result });
    }

    /// Runs `promote`, which judges the release again.
    pub(super) async fn promote(&mut self, offered: &Tag, arguments: &PromoteArguments) -> OfferResult {
        let request = self.request;
        let raised = self.raise_to_quorum_of_verify(arguments);
        let arguments = raised.as_ref().unwrap_or(arguments);
        let promotion = PromoteRequest {
            votes_from: request.votes_from.clone(),
            no_attachments: request.no_attachments,
            wait: self.wait,
            step_timeout: request.step_timeout,
            copy_timeout: request.long_timeout,
            record_signer: request.record_signer,
            log_keys: request.log_keys,
            dry_run: request.dry_run,
            user_options: request.user_options.clone(),
            ..arguments.to_dry_run(request.interrupt)
        };
        let policy = PromotionPolicy {
            policy: request.policy,
            trusts: request.trusts,
            ceilings: &self.ceilings,
            followed_branch: request.followed_branch,
        };
        let promoted = promote_under_one_policy(request.registry, policy, &promotion, request.messages);

        let result = match Box::pin(promoted).await {
            Err(error) => OfferResult::Undecided(error, None),
            Ok(report) => match (report.unfinished.clone(), report.outcome()) {
                (Some(error), _) => OfferResult::Undecided(error, Some(Box::new(report))),
                (None, PromotionOutcome::Refused) => self.describe_refusal(offered, report),
                (None, _) => OfferResult::Published(Box::new(report)),
            },
        };

        if matches!(&result, OfferResult::Undecided(error, _) if error.is_awaitable()) {
            self.wait = None;
        }
        if !request.dry_run {
            self.snapshot = request.take_snapshot();
        }
        result
    }

    /// The arguments that promote an image of the build repository.
    pub(super) fn to_arguments(
        &self,
        image: Digest,
        commit: Option<CommitHash>,
        tags: Vec<Tag>,
    ) -> Result<PromoteArguments, Error> {
        let request = self.request;
        // One run offers the tags of all environments.
        let environment = request.environment.as_deref().map(|name| {
            find_stricter_environment(request.policy, request.public, &tags, name).unwrap_or(name)
        });
        let quorum = RequestedQuorum { operators: request.quorum, environment };
        Ok(PromoteArguments {
            to: Some(request.public.clone()),
            commit,
            raised_quorum: quorum.resolve(
                request.policy,
                request.public,
                &VerdictPurpose::Promote(tags.clone()),
            )?,
            tags,
            adopt: request.adopt.iter().copied().map(AdoptedImage::Digest).collect(),
            ..PromoteArguments::new(request.build.at_digest(image))
        })
    }

    async fn preview(&self, arguments: &PromoteArguments) -> Result<PromoteReport, Error> {
        let context = self.context(&self.request.votes_from, self.request.step_timeout);
        let mut report = Box::pin(preview_promotion(&context, arguments)).await?;
        report.skip_tags_behind();
        report.unfinished.take().map_or(Ok(report), Err)
    }

    async fn resolve_built_tag(&self, tag: &Tag) -> Result<Digest, Error> {
        let reference = self.request.build.at_tag(tag.clone());
        let registry = self.snapshot.registry.with_deadline(self.request.step_timeout);
        let head = registry.fetch_manifest_head(&reference).await?;
        let listed_but_absent =
            || Error::undecided("a listed tag cannot be read").caused_by(missing_image_error(&reference));
        Ok(head.ok_or_else(listed_but_absent)?.digest)
    }

    /// Whether a promotion of this run has written the tag, or would have without `--dry-run`.
    pub(super) fn has_written(&self, tag: &Tag) -> bool {
        self.offers.iter().flat_map(OfferReport::list_written_tags).any(|written| written == tag)
    }
}

/// The plan for an offer that gets no tags.
fn end_offer(step: &OfferStep, report: PromoteReport) -> OfferPlan {
    match step {
        OfferStep::Skip(cause) => OfferPlan::Skip(*cause),
        OfferStep::LeaveToVersion => OfferPlan::Nothing,
        OfferStep::Refuse | OfferStep::Plan(_) => OfferPlan::Refuse(Box::new(report)),
    }
}

/// The image that a tag cannot leave, because a rule refuses the move, or the registry blocks that image.
fn find_blocking_image(plan: &Result<PromoteReport, Error>, tag: &Tag) -> Option<Digest> {
    match plan {
        Ok(report) => {
            report.tags.iter().find(|one| one.tag == *tag && one.action == TagAction::Refused)?.before
        }
        Err(error) => {
            error.find_cause::<BlockedTags>()?.tags.iter().find(|one| one.tag == *tag)?.target.other_digest()
        }
    }
}

fn stays_on_newer_release(tag: &TagReport) -> bool {
    tag.is_passed_to_newer_release
        || tag.is_behind()
        || matches!(tag.refusal, Some((Reason::TagNotNewest | Reason::TagBackwards, _)))
}
