//! The second step of a promotion: reads the images that the tags name now, and the newer releases that should have them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::{join, try_join_all};
use quorate_clients::registry::{HeldManifests, RawManifest, RegistryError};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::plan::moves::CurrentTagTarget;
use quorate_verify::policy::plan::{
    CurrentTag, TagMoveOptions, TagStep, list_needed_searches, needs_higher_version_tag, plan_tags,
    stays_on_newer_release,
};
use quorate_verify::policy::{Approval, ReleaseExpectations, TagKind, Verdict};

use super::blocked_image::RegistryBlock;
use super::newer_release::{MAX_RIVAL_TAGS, NewerRelease, NewerReleaseSearch, RepositoryTagList};
use super::version_tags::fetch_tag_digests;
use super::{ApprovedImage, PromotionRun};
use crate::ops::image_parts::GatheredImage;
use crate::ops::log_check::{RegistryLogSource, check_release_logs};

/// A tag, and the image that it names before the promotion.
pub(super) struct ImageUnderTag {
    pub(super) current: CurrentTag,
    pub(super) manifest: Option<Arc<RawManifest>>,
    /// The verdict on this image, if the tag may move away from it.
    pub(super) verdict: Option<Verdict>,
}

/// The tags of a promotion, as the registry returned them.
pub(super) struct CurrentTags {
    pub(super) tags: Vec<ImageUnderTag>,
    /// All tags of the repository, if a step may need them.
    pub(super) tag_list: Option<RepositoryTagList>,
    /// The newest valid release for each tag that needs a search. `None` if it is the promoted release.
    pub(super) searches: BTreeMap<Tag, Result<Option<NewerRelease>, Error>>,
}

/// The tags of a promotion and their images, before the images are judged.
pub(super) struct FetchedTags {
    tags: Vec<FetchedTag>,
    /// The images that mutable tags name, except for the promoted image.
    images: BTreeMap<Digest, Result<GatheredImage, RegistryBlock>>,
    tag_list: Option<RepositoryTagList>,
}

struct FetchedTag {
    tag: Tag,
    kind: TagKind,
    manifest: Option<Arc<RawManifest>>,
}

/// The tags of the request, if they were read during the verdict.
pub(super) type EarlyTags = Option<Result<FetchedTags, Error>>;

impl CurrentTags {
    /// The input of the plan.
    pub(super) fn to_plan_input(&self) -> Vec<CurrentTag> {
        self.tags.iter().map(|tagged| tagged.current.clone()).collect()
    }
}

impl PromotionRun<'_> {
    /// Reads the tags of the request while the image is judged, which saves round trips. `None` if the tags are not known
    /// yet, or if the verdict can take long.
    pub(super) async fn read_named_tags_early(&self, image: &RawManifest) -> EarlyTags {
        if self.named_tags.is_empty() || self.request.wait.is_some() {
            return None;
        }
        Some(self.fetch_tag_targets_and_tag_list(image.clone(), &self.named_tags).await)
    }

    /// Reads the tags of the release, unless they were read `read_early`, and searches for newer releases.
    pub(super) async fn read_tags(
        &self,
        image: &ApprovedImage,
        read_early: EarlyTags,
    ) -> Result<CurrentTags, Error> {
        let mut fetched = match read_early {
            Some(tags) => tags?,
            None => self.fetch_tag_targets_and_tag_list(image.manifest(), &self.release_tags(image)).await?,
        };
        let mut tags = CurrentTags {
            tags: self.judge_tagged_images(&mut fetched, &image.approval),
            tag_list: fetched.tag_list,
            searches: BTreeMap::new(),
        };

        let options = self.request.tag_options();
        Box::pin(self.check_logs_of_kept_releases(image, &mut tags, &options)).await?;
        self.find_higher_version_tags(image, &mut tags, &options).await?;

        let blocks = fetched.images.into_iter().filter_map(|(digest, image)| Some((digest, image.err()?)));
        Box::pin(self.refuse_blocked_images(&image.approval, &tags, blocks.collect())).await?;
        self.search_newer_releases(image, &mut tags, &options).await;
        Ok(tags)
    }

    /// A newer image keeps its tag only if the release logs have it. Otherwise `verify` refuses the tag, so the image counts
    /// as unapproved.
    async fn check_logs_of_kept_releases(
        &self,
        image: &ApprovedImage,
        tags: &mut CurrentTags,
        options: &TagMoveOptions,
    ) -> Result<(), Error> {
        let context = &self.step_context();
        let source = RegistryLogSource::new(context);

        for tagged in &mut tags.tags {
            if !stays_on_newer_release(&image.approval, &tagged.current, options) {
                continue;
            }
            let Some(verdict) = tagged.verdict.take_if(|verdict| verdict.approval().is_some()) else {
                continue;
            };

            let verdict = check_release_logs(&source, context.policy, None, verdict).await?.verdict;
            if verdict.approval().is_none() {
                tagged.current.target = tagged.current.target.clone().into_former();
            }
            tagged.verdict = Some(verdict);
        }
        Ok(())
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

    async fn fetch_tag_targets_and_tag_list(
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

    /// Reads and judges the images that these tags name, before they move to `image`.
    pub(super) async fn read_tagged_images(
        &self,
        image: &ApprovedImage,
        tags: &[(Tag, TagKind)],
    ) -> Result<Vec<ImageUnderTag>, Error> {
        let mut fetched = self.fetch_tagged_images(image.manifest(), tags).await?;
        Ok(self.judge_tagged_images(&mut fetched, &image.approval))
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
        let images = try_join_all(reads).await?.into_iter().collect();

        Ok(FetchedTags { tags, images, tag_list: None })
    }

    /// Finds out which release each tag names, before it moves to the `promoted` release.
    fn judge_tagged_images(&self, fetched: &mut FetchedTags, promoted: &Approval) -> Vec<ImageUnderTag> {
        for image in fetched.images.values_mut().flatten() {
            image.candidate.assume_promoted(promoted);
        }

        let mut images = Vec::new();
        for FetchedTag { tag, kind, manifest } in &fetched.tags {
            let (target, verdict) = match manifest.as_ref().map(|manifest| manifest.digest) {
                None => (CurrentTagTarget::Absent, None),
                Some(digest) if digest == promoted.digest() => (CurrentTagTarget::Same, None),
                Some(digest) => match fetched.images.get(&digest) {
                    Some(Ok(GatheredImage { candidate, evidence, .. })) if *kind != TagKind::Immutable => {
                        let (target, verdict) = CurrentTagTarget::judge_tagged_image(
                            self.context.policy,
                            candidate,
                            evidence,
                            clock::now(),
                            tag,
                        );
                        (target, Some(verdict))
                    }
                    _ => (CurrentTagTarget::Other { digest }, None),
                },
            };

            let current = CurrentTag { tag: tag.clone(), kind: *kind, target, higher_version_tag: None };
            images.push(ImageUnderTag { current, manifest: manifest.clone(), verdict });
        }
        images
    }

    /// Fetches the votes that show the position of the image under a tag.
    async fn fetch_image_under_tag(&self, tag: &Tag, manifest: &RawManifest) -> Result<GatheredImage, Error> {
        let repository = self.request.destination();
        let mut context = self.step_context();
        // After a move, a tag must be able to leave a release whose former registry is closed.
        if *repository == self.request.image.repository {
            context = context.with_optional_names();
        }

        let expected = ReleaseExpectations::for_tagged_release(tag);
        let mut gathered =
            context.fetch_and_judge(repository.into(), manifest.clone(), &expected).await?.gathered;
        self.read_version_tags(&gathered).await?.add_to(&mut gathered.candidate);
        Ok(gathered)
    }

    /// An unapproved image may be a newer release that has lost its votes. Then only its version tag shows that.
    async fn find_higher_version_tags(
        &self,
        image: &ApprovedImage,
        tags: &mut CurrentTags,
        options: &TagMoveOptions,
    ) -> Result<(), Error> {
        let registry = self.step_context().registry;

        for ImageUnderTag { current, .. } in &mut tags.tags {
            if !needs_higher_version_tag(&image.approval, current, options) {
                continue;
            }

            let list = match &tags.tag_list {
                Some(list) => list,
                None => tags.tag_list.insert(self.list_tags().await),
            };
            let listed = match list {
                RepositoryTagList::Read(listed) => listed,
                RepositoryTagList::Unsupported => continue,
                RepositoryTagList::Failed(error) => return Err(error.clone()),
            };

            let mut higher =
                image.approval.list_higher_version_tags(&current.tag, &self.request.tags, listed);
            higher.truncate(MAX_RIVAL_TAGS);
            let digests = fetch_tag_digests(&registry, self.request.destination(), &higher).await?;
            current.higher_version_tag =
                higher.into_iter().find(|tag| digests.get(tag).copied() == current.target.other_digest());
        }
        Ok(())
    }

    /// Adds the results of the searches that the plan needs.
    async fn search_newer_releases(
        &self,
        image: &ApprovedImage,
        tags: &mut CurrentTags,
        options: &TagMoveOptions,
    ) {
        let current = tags.to_plan_input();
        let approval = &image.approval;

        // A tag that the release can take names no newer release.
        let steps = plan_tags(approval, &current, &BTreeMap::new(), options).steps;
        let movable = current.iter().zip(steps).filter(|(_, step)| !matches!(step, TagStep::Skip(_)));
        let ignored_tags = &movable.map(|(current, _)| current.tag.clone()).collect();

        for (CurrentTag { tag, target: before, .. }, scope) in
            list_needed_searches(approval, &current, options)
        {
            let list = match &tags.tag_list {
                Some(list) => list,
                None => tags.tag_list.insert(self.list_tags().await),
            };
            let search = NewerReleaseSearch {
                promotion: self,
                approval,
                tag,
                scope,
                current_digest: before.other_digest(),
                ignored_tags,
            };
            tags.searches.insert(tag.clone(), search.run(list).await);
        }
    }
}

/// An immutable tag that the registry lists, but does not return. Its image may appear late, so the tag is not free.
fn find_unreadable_immutable_tag<'a>(
    tags: &'a [FetchedTag],
    list: Option<&RepositoryTagList>,
) -> Option<&'a Tag> {
    let RepositoryTagList::Read(listed) = list? else { return None };
    let absent =
        tags.iter().filter(|fetched| fetched.manifest.is_none() && fetched.kind == TagKind::Immutable);
    absent.map(|fetched| &fetched.tag).find(|tag| listed.contains(tag))
}

impl ApprovedImage {
    pub(super) fn manifest(&self) -> RawManifest {
        let Self { candidate, .. } = self;
        let bytes = candidate.bytes().to_vec();
        let media_type = candidate.media_type().to_owned();
        RawManifest { bytes, digest: candidate.digest(), media_type }
    }
}
