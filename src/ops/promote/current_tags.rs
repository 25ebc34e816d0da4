//! The second step of a promotion: reads the images that the tags name now, and whatever else their plan needs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::{OptionFuture, join, try_join_all};
use quorate_clients::registry::{HeldManifests, RawManifest, RegistryError};
use quorate_judge::image_parts::GatheredImage;
use quorate_judge::log_check::RegistryLogSource;
use quorate_judge::tagged_release::{PositionVotes, ReleasePosition, TagReader};
use quorate_judge::version_tags::fetch_tag_digests;
use quorate_report::promote::{SkippedRelease, UnapprovedImage};
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::plan::moves::CurrentTagTarget;
use quorate_verify::policy::plan::newest_release::MAX_RIVAL_TAGS;
use quorate_verify::policy::plan::planner::{PlanStep, TagPlanner};
use quorate_verify::policy::plan::previous_release::PreviousReleaseSearch;
use quorate_verify::policy::plan::rollback_mark::{BoundTags, MarkState, PlatformImages};
use quorate_verify::policy::plan::{
    CurrentTag, NewerReleaseResult, TagMoveOptions, TagPlan, TagStep, plan_tags,
};
use quorate_verify::policy::{Approval, TagKind};

use super::blocked_image::RegistryBlock;
use super::newer_release::{NewerRelease, RepositoryTagList};
use super::run::{ApprovedImage, PromotionRun};

/// A tag, and the image that it names before the promotion.
pub(super) struct ImageUnderTag {
    pub(super) current: CurrentTag,
    pub(super) manifest: Option<Arc<RawManifest>>,
    /// Set if the tag may move away from this image.
    position: Option<ReleasePosition>,
    /// The newer release, if the plan is refused because this tag is behind it.
    pub(super) skipped_release: Option<SkippedRelease>,
}

/// The tags of a promotion, with their plan.
pub(super) struct PlannedTags {
    pub(super) tags: Vec<ImageUnderTag>,
    pub(super) plan: TagPlan,
    /// All tags of the repository, if a step may need them.
    pub(super) tag_list: Option<RepositoryTagList>,
    /// For each tag that should name a newer release than the promoted one: that release.
    pub(super) newer_releases: BTreeMap<Tag, NewerRelease>,
    /// Why a tag is unsettled.
    pub(super) failed_search: Option<Error>,
}

/// The tags of a promotion and their images, before the images are judged.
pub(super) struct FetchedTags {
    tags: Vec<FetchedTag>,
    /// The images that mutable tags name, except for the promoted image.
    images: BTreeMap<Digest, Result<PositionVotes, RegistryBlock>>,
    tag_list: Option<RepositoryTagList>,
    /// The mark of the promoted release, if a moving tag may go to it.
    mark: Result<BoundTags, Error>,
}

struct FetchedTag {
    tag: Tag,
    kind: TagKind,
    manifest: Option<Arc<RawManifest>>,
}

/// A read during the verdict. It only counts if the approval has the same tags.
pub(super) struct EarlyTags {
    pub(super) tags: Vec<(Tag, TagKind)>,
    pub(super) fetched: Result<FetchedTags, Error>,
}

impl ImageUnderTag {
    /// Whether the votes approve a release of the image that the tag accepts.
    pub(super) fn is_approved(&self) -> bool {
        matches!(self.current.target, CurrentTagTarget::Release { .. })
            || self.position.as_ref().is_some_and(|position| position.passes_as_other_release)
    }

    pub(super) fn explain_unapproved(&self) -> Option<UnapprovedImage> {
        let position = self.position.as_ref()?;
        let image = UnapprovedImage::under_tag(&self.current, position.to_refusing_verdict()?)?;
        Some(if position.belongs_to_other_rule { image.into_release_of_other_rule() } else { image })
    }
}

impl PlannedTags {
    fn explain_unread_mark(&mut self, mark: Result<BoundTags, Error>) {
        if let Err(error) = mark
            && self.plan.steps.contains(&TagStep::SearchIncomplete)
        {
            let problem = "no moving tag was written: it is not known whether this release was rolled back";
            self.failed_search =
                Some(Error::undecided(problem).wrap(error).or_hint("run the same command again"));
        }
    }
}

impl PromotionRun<'_> {
    /// Reads the tags of the release, unless they were `read_early`, and plans them.
    pub(super) async fn read_and_plan_tags(
        &self,
        image: &ApprovedImage,
        read_early: Option<EarlyTags>,
    ) -> Result<PlannedTags, Error> {
        let release_tags = self.release_tags(image);
        let mut fetched = match read_early.filter(|early| early.tags == release_tags) {
            Some(early) => early.fetched?,
            None => self.fetch_tag_targets_and_tag_list(image.manifest(), &release_tags).await?,
        };
        let approval = &image.approval;
        let mut tags = self.judge_tagged_images(&mut fetched, approval);
        tags.retain(|ImageUnderTag { current, .. }| {
            current.target == CurrentTagTarget::Same
                || !self.context.ceilings.is_exceeded(&current.tag, approval)
        });
        let mut planned = Box::pin(self.answer_planner(approval, tags, fetched.tag_list)).await?;
        planned.explain_unread_mark(fetched.mark);

        let blocks = fetched.images.into_iter().filter_map(|(digest, image)| Some((digest, image.err()?)));
        let current = list_current_tags(&planned.tags);
        let listed = planned.tag_list.as_ref().and_then(RepositoryTagList::tags);
        Box::pin(self.refuse_blocked_images(approval, &current, &planned.plan, listed, blocks.collect()))
            .await?;
        Ok(planned)
    }

    /// Reads what the planner asks for, until it has a plan.
    async fn answer_planner(
        &self,
        approval: &Approval,
        mut tags: Vec<ImageUnderTag>,
        mut tag_list: Option<RepositoryTagList>,
    ) -> Result<PlannedTags, Error> {
        let options = self.request.tag_options();
        let mut planner = TagPlanner::new(approval, list_current_tags(&tags), &options);
        let context = self.step_context();
        let logs = RegistryLogSource::new(&context);
        let mut newer_releases = BTreeMap::new();
        let mut failed_search = None;

        let plan = loop {
            match planner.next_step() {
                PlanStep::CheckReleaseLogs(index) => {
                    let is_refused = match &mut tags[index].position {
                        Some(position) => position.is_refused_by_logs(&logs).await?,
                        None => false,
                    };
                    planner.record_release_logs(index, is_refused);
                }
                PlanStep::FindHigherVersionTag(index) => {
                    let list = self.list_tags_once(&mut tag_list).await;
                    let higher = self.find_higher_version_tag(approval, &planner.tags()[index], list).await?;
                    planner.record_higher_version_tag(index, higher);
                }
                PlanStep::FindPreviousVersionTag(index) => {
                    let list = self.list_tags_once(&mut tag_list).await;
                    let previous =
                        Box::pin(self.find_previous_version_tag(approval, &tags[index], list)).await?;
                    planner.record_previous_version_tag(index, previous);
                }
                PlanStep::SearchNewerRelease(request) => {
                    let list = self.list_tags_once(&mut tag_list).await;
                    let result = match self.search_newer_release(approval, &request, list).await {
                        Ok(None) => Some(NewerReleaseResult::NoNewerRelease),
                        Ok(Some(newer)) => {
                            let result = NewerReleaseResult::NewerRelease(newer.tag.clone());
                            newer_releases.insert(request.tag.clone(), newer);
                            Some(result)
                        }
                        Err(error) => {
                            failed_search.get_or_insert(error);
                            None
                        }
                    };
                    planner.record_search(request.tag, result);
                }
                PlanStep::Done(plan) => break plan,
            }
        };

        for (tagged, current) in tags.iter_mut().zip(planner.tags()) {
            tagged.current = current.clone();
        }
        self.note_skipped_releases(&mut tags, &plan, &newer_releases);
        Ok(PlannedTags { tags, plan, tag_list, newer_releases, failed_search })
    }

    async fn list_tags_once<'l>(&self, list: &'l mut Option<RepositoryTagList>) -> &'l RepositoryTagList {
        match list {
            Some(list) => list,
            None => list.insert(self.list_tags().await),
        }
    }

    /// The tags of the request, or else the tags that the policy gives the release.
    fn release_tags(&self, ApprovedImage { approval, .. }: &ApprovedImage) -> Vec<(Tag, TagKind)> {
        if !self.named_tags.is_empty() {
            return self.named_tags.clone();
        }

        approval
            .release_tags()
            .into_iter()
            .filter_map(|tag| approval.permitted_tag_kind(&tag).map(|kind| (tag, kind)))
            .collect()
    }

    pub(super) async fn fetch_tag_targets_and_tag_list(
        &self,
        image: RawManifest,
        tags: &[(Tag, TagKind)],
    ) -> Result<FetchedTags, Error> {
        let may_search =
            !self.request.allow_rollback && tags.iter().any(|(_, kind)| *kind == TagKind::Newest);
        let list = async { if may_search { Some(self.list_tags().await) } else { None } };
        let (fetched, tag_list) = join(self.fetch_tagged_images(image.clone(), tags), list).await;
        let mut fetched = fetched?;

        // Another job may have created a tag between the two reads.
        if find_unreadable_immutable_tag(&fetched.tags, tag_list.as_ref()).is_some() {
            fetched = Box::pin(self.fetch_tagged_images(image, tags)).await?;
        }
        if let Some(tag) = find_unreadable_immutable_tag(&fetched.tags, tag_list.as_ref()) {
            let tag = self.request.destination().at_tag(tag.clone()).to_string();
            return Err(RegistryError::UnreadableTag { tag }.into());
        }

        Ok(FetchedTags { tag_list, ..fetched })
    }

    /// Plans one tag for a release that a search has just found to be the newest.
    pub(super) async fn plan_tag_for_newest(
        &self,
        image: &ApprovedImage,
        tag: &Tag,
    ) -> Result<PlannedTags, Error> {
        let mut fetched =
            self.fetch_tagged_images(image.manifest(), &[(tag.clone(), TagKind::Newest)]).await?;
        let tags = self.judge_tagged_images(&mut fetched, &image.approval);

        let searches = BTreeMap::from([(tag.clone(), NewerReleaseResult::NoNewerRelease)]);
        let plan =
            plan_tags(&image.approval, &list_current_tags(&tags), &searches, &TagMoveOptions::default());
        let mut planned =
            PlannedTags { tags, plan, tag_list: None, newer_releases: BTreeMap::new(), failed_search: None };
        planned.explain_unread_mark(fetched.mark);
        planned.failed_search.take().map_or(Ok(planned), Err)
    }

    /// Fetches the images that these tags name. An image with several tags is fetched once.
    async fn fetch_tagged_images(
        &self,
        promoted: RawManifest,
        tags: &[(Tag, TagKind)],
    ) -> Result<FetchedTags, Error> {
        let context = &self.step_context();
        let repository = self.request.destination();
        let promoted_digest = promoted.digest;
        let promoted_images = PlatformImages::of(&self.to_image(&promoted));
        let known_manifests = &HeldManifests::new(BTreeMap::from([(promoted_digest, Arc::new(promoted))]));

        let mut reads = Vec::new();
        for (tag, kind) in tags {
            reads.push(async move {
                let reference = repository.at_tag(tag.clone());
                match context.registry.fetch_shared_manifest(&reference, known_manifests).await {
                    Ok(manifest) => Ok(FetchedTag { tag: tag.clone(), kind: *kind, manifest }),
                    Err(error) => Err(self.explain_blocked_tag(error.into(), tag, tags)),
                }
            });
        }
        let tags = try_join_all(reads).await?;

        let mut seen = BTreeSet::from([promoted_digest]);
        let mut reads = Vec::new();
        for FetchedTag { tag, kind, manifest } in &tags {
            let Some(manifest) = manifest.as_deref() else { continue };
            if *kind == TagKind::Immutable || !seen.insert(manifest.digest) {
                continue;
            }
            reads.push(async move {
                let image =
                    self.read_unless_blocked(tag, || self.fetch_image_under_tag(tag, manifest)).await?;
                Ok::<_, Error>((manifest.digest, image))
            });
        }

        // A rollback writes its marks before its tags, so the mark is read after them.
        let may_move = |fetched: &FetchedTag| {
            fetched.kind != TagKind::Immutable
                && fetched.manifest.as_ref().is_none_or(|old| old.digest != promoted_digest)
        };
        let needs_mark = !self.request.allow_rollback && tags.iter().any(may_move);
        let mark = OptionFuture::from(
            needs_mark.then(|| context.registry.fetch_rollback_mark(repository, &promoted_images)),
        );
        let (images, mark) = join(try_join_all(reads), Box::pin(mark)).await;
        let images = images?.into_iter().collect();

        Ok(FetchedTags { tags, images, tag_list: None, mark: mark.unwrap_or(Ok(BoundTags::NONE)) })
    }

    /// Finds out which release each tag names, before it moves to the `promoted` release.
    fn judge_tagged_images(&self, fetched: &mut FetchedTags, promoted: &Approval) -> Vec<ImageUnderTag> {
        let mut images = Vec::new();
        for FetchedTag { tag, kind, manifest } in &fetched.tags {
            let (target, position) = match manifest.as_ref().map(|manifest| manifest.digest) {
                None => (CurrentTagTarget::Absent, None),
                Some(digest) if digest == promoted.digest() => (CurrentTagTarget::Same, None),
                Some(digest) => match fetched.images.get_mut(&digest) {
                    Some(Ok(votes)) if *kind != TagKind::Immutable => {
                        let (target, position) = votes.locate(self.context.policy, tag, promoted);
                        (target, Some(position))
                    }
                    _ => (CurrentTagTarget::Other { digest }, None),
                },
            };

            let mark = match &fetched.mark {
                Ok(bound) if bound.contains(tag) => MarkState::Marked,
                Ok(_) => MarkState::Unmarked,
                Err(_) => MarkState::Unreadable,
            };
            let current = CurrentTag { mark, ..CurrentTag::new(tag.clone(), *kind, target) };
            images.push(ImageUnderTag {
                current,
                manifest: manifest.clone(),
                position,
                skipped_release: None,
            });
        }
        images
    }

    async fn fetch_image_under_tag(&self, tag: &Tag, manifest: &RawManifest) -> Result<PositionVotes, Error> {
        let reader = TagReader { context: &self.step_context(), repository: self.request.destination(), tag };
        reader.fetch_position_votes(manifest.clone(), self.version_tag_reader()).await
    }

    /// A tag with a higher version than the promoted release that has the same image as `current`.
    async fn find_higher_version_tag(
        &self,
        approval: &Approval,
        current: &CurrentTag,
        list: &RepositoryTagList,
    ) -> Result<Option<Tag>, Error> {
        let Some(listed) = list.require_tags()? else { return Ok(None) };

        let higher = approval.list_higher_version_tags(&current.tag, &self.request.tags, listed);
        self.find_tag_of_same_image(current, higher).await
    }

    /// The version tag that shows that a tag points to its previous release, if that image has no votes.
    async fn find_previous_version_tag(
        &self,
        approval: &Approval,
        tagged: &ImageUnderTag,
        list: &RepositoryTagList,
    ) -> Result<Option<Tag>, Error> {
        // An image that the registry blocks has no position, and only its digest adopts it.
        let ImageUnderTag { current, manifest: Some(image), position: Some(_), .. } = tagged else {
            return Ok(None);
        };
        let Some(listed) = list.require_tags()? else { return Ok(None) };

        let repository = self.request.destination();
        let rules = self.context.policy.rules_for_repository(repository);
        let search = PreviousReleaseSearch::for_approval(&rules, &current.tag, approval);
        let tags = search.map_or_default(|search| search.list_version_tags(listed));
        let Some(previous) = self.find_tag_of_same_image(current, tags).await? else { return Ok(None) };

        // The votes for the position do not show this: they leave out unreadable repositories, and an image without an index.
        let is_without_votes =
            self.step_context().is_without_votes(repository, image).await.map_err(|error| {
                Error::undecided(format!("no tag moved: it is not known whether `{previous}` has votes"))
                    .wrap(error)
                    .or_hint("run the same command again")
                    .add_hint(format!(
                        "if `{}` may leave that image in any case, add:\n--adopt {}",
                        current.tag, image.digest
                    ))
            })?;
        Ok(is_without_votes.then_some(previous))
    }

    /// The first of these tags that has the same image as `current`.
    async fn find_tag_of_same_image(
        &self,
        current: &CurrentTag,
        mut tags: Vec<Tag>,
    ) -> Result<Option<Tag>, Error> {
        tags.truncate(MAX_RIVAL_TAGS);
        let digests =
            fetch_tag_digests(&self.step_context().registry, self.request.destination(), &tags).await?;
        Ok(tags.into_iter().find(|tag| digests.get(tag).copied() == current.target.other_digest()))
    }
}

fn list_current_tags(tags: &[ImageUnderTag]) -> Vec<CurrentTag> {
    tags.iter().map(|tagged| tagged.current.clone()).collect()
}

/// An immutable tag that the registry lists, but does not return. Its image may appear late, so the tag is not free.
fn find_unreadable_immutable_tag<'a>(
    tags: &'a [FetchedTag],
    list: Option<&RepositoryTagList>,
) -> Option<&'a Tag> {
    let listed = list?.tags()?;
    let absent =
        tags.iter().filter(|fetched| fetched.manifest.is_none() && fetched.kind == TagKind::Immutable);
    absent.map(|fetched| &fetched.tag).find(|tag| listed.contains(tag))
}

impl ApprovedImage {
    pub(super) fn new(approval: &Approval, GatheredImage { candidate, evidence, .. }: GatheredImage) -> Self {
        Self { approval: approval.clone(), candidate, evidence }
    }

    pub(super) fn manifest(&self) -> RawManifest {
        let Self { candidate, .. } = self;
        let bytes = candidate.bytes().to_vec();
        let media_type = candidate.media_type().to_owned();
        RawManifest { bytes, digest: candidate.digest(), media_type }
    }
}
