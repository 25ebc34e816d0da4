//! Writes the marks of a rollback, before its tags move.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use quorate_clients::registry::RawManifest;
use quorate_judge::tagged_release::TagReader;
use quorate_judge::version_tags::fetch_tag_digests;
use quorate_report::promote::RollbackMarks;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::model::names::list_commit_words;
use quorate_verify::policy::model::tag_role::{TagRole, find_tag_role};
use quorate_verify::policy::plan::moves::CurrentTagTarget;
use quorate_verify::policy::plan::newest_release::RivalImage;
use quorate_verify::policy::plan::rollback_mark::{BoundTags, PlatformImages, is_passed_over};
use quorate_verify::policy::{Approval, ImageUnderCheck, TagSearchScope};

use super::newer_release::RepositoryTagList;
use super::run::{ApprovedImage, PromotionRun};
use super::tag_state::TagWrite;

/// The most tags that are read to find the releases that one tag passes over.
const MAX_SEARCHED_TAGS: usize = 1_000;
const MAX_CONCURRENT_IMAGES: usize = 8;
/// If pulls are scarce, the search leaves most of them to the rollback itself.
const RESERVED_PULLS_PER_IMAGE: usize = 16;

/// A release that a tag leaves or passes over.
struct LeftRelease {
    digest: Digest,
    images: PlatformImages,
}

impl PromotionRun<'_> {
    /// With `--allow-rollback`: ends the mark of the promoted release, and marks the releases that its tags leave or pass over.
    /// No failure stops the rollback.
    pub(super) async fn write_marks(&self, target: &ApprovedImage, writes: &[TagWrite]) -> RollbackMarks {
        let mut marks = RollbackMarks::default();
        if !self.request.allow_rollback {
            return marks;
        }

        let own_images = PlatformImages::of(&target.candidate);
        let bind =
            |write: &TagWrite| BoundTags::for_rollback_of(write.tag(), &target.approval, self.context.policy);
        let moving =
            writes.iter().filter(|write| !write.is_immutable() && (write.is_due() || write.is_in_place()));
        let ended = moving.clone().fold(BoundTags::NONE, |tags, write| tags.with(&bind(write)));
        if ended != BoundTags::NONE {
            marks.end_failure = self.change_mark(&own_images, |tags| tags.without(&ended)).await.err();
        }

        let going_back: Vec<_> = moving.filter(|write| write.may_go_back()).collect();
        if going_back.is_empty() {
            return marks;
        }

        let listed = self.list_tags().await;
        let mut left: BTreeMap<PlatformImages, (Digest, BoundTags)> = BTreeMap::new();
        for write in going_back {
            let passed = Box::pin(self.find_passed_releases(&target.approval, write, &listed)).await;
            let passed = passed.unwrap_or_else(|error| {
                marks.failure.get_or_insert(error);
                Vec::new()
            });

            let before = write.rolled_back_image().map(|image| LeftRelease::from(&self.to_image(image)));
            for LeftRelease { digest, images } in before.into_iter().chain(passed) {
                let (_, tags) = left.entry(images).or_insert((digest, BoundTags::NONE));
                *tags = tags.with(&bind(write));
            }
        }
        left.remove(&own_images);

        let changes =
            left.iter().map(|(images, (_, added))| self.change_mark(images, |tags| tags.with(added)));
        let results = join_all(changes.collect::<Vec<_>>()).await;
        marks.failure = marks.failure.or(results.into_iter().find_map(Result::err));
        marks.left_releases = left.into_values().map(|(digest, _)| digest).collect();
        marks
    }

    /// An unreadable mark is only replaced if the result does not depend on it. A guess could narrow a mark, or invent one.
    async fn change_mark(
        &self,
        images: &PlatformImages,
        change: impl Fn(&BoundTags) -> BoundTags,
    ) -> Result<(), Error> {
        if self.request.dry_run {
            return Ok(());
        }

        let repository = self.request.destination();
        let changed = match self.step_context().registry.fetch_rollback_mark(repository, images).await {
            Ok(stored) if change(&stored) == stored => return Ok(()),
            Ok(stored) => change(&stored),
            Err(_) if change(&BoundTags::All) == change(&BoundTags::NONE) => change(&BoundTags::NONE),
            Err(error) => return Err(error),
        };
        self.step_context().registry.store_rollback_mark(repository, images, &changed).await
    }

    async fn find_passed_releases(
        &self,
        target: &Approval,
        write: &TagWrite,
        listed: &RepositoryTagList,
    ) -> Result<Vec<LeftRelease>, Error> {
        let unlisted = || Error::undecided("the registry lists no tags");
        let tags =
            self.list_tags_of_newer_releases(target, write, listed.require_tags()?.ok_or_else(unlisted)?);

        let (context, repository) = (&self.step_context(), self.request.destination());
        let spare_pulls = context.registry.count_spare_pulls(repository).unwrap_or(usize::MAX);
        if tags.len() > MAX_SEARCHED_TAGS.min(spare_pulls / RESERVED_PULLS_PER_IMAGE) {
            return Err(Error::undecided(format!(
                "{} tags may have newer releases, which are too many to read",
                tags.len()
            )));
        }

        let digests = fetch_tag_digests(&context.registry, repository, &tags).await?.into_values();
        let digests: BTreeSet<_> = digests
            .filter(|digest| *digest != target.digest() && Some(*digest) != write.old_digest())
            .collect();
        let reads: Vec<_> = digests
            .into_iter()
            .map(|digest| Box::pin(self.read_passed_release(target, write, digest)))
            .collect();
        let found: Vec<_> = stream::iter(reads).buffered(MAX_CONCURRENT_IMAGES).try_collect().await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// The builds of a branch have no version, so only their candidate tags lead to them.
    fn list_tags_of_newer_releases(
        &self,
        target: &Approval,
        write: &TagWrite,
        listed: &BTreeSet<Tag>,
    ) -> Vec<Tag> {
        let mut tags = target.possibly_newer_tags(write.tag(), listed, TagSearchScope::AllTags);
        if target.version_for(write.tag()).is_none() {
            let rules = self.context.policy.rules_for_repository(self.request.destination());
            let is_candidate = |tag: &&Tag| {
                list_commit_words(tag.as_str()).next().is_some()
                    && !matches!(find_tag_role(tag, &rules), TagRole::PlatformImage(_))
            };
            tags.extend(listed.iter().filter(is_candidate).cloned());
        }
        tags
    }

    async fn read_passed_release(
        &self,
        target: &Approval,
        write: &TagWrite,
        digest: Digest,
    ) -> Result<Option<LeftRelease>, Error> {
        let (context, repository) = (&self.step_context(), self.request.destination());
        let context = &context.with_own_memory();
        let Some(image) = context.registry.fetch_manifest(&repository.at_digest(digest)).await? else {
            return Ok(None);
        };

        let tag = write.tag();
        let is_older_build = self.to_image(&image).commit_time().is_some_and(|time| time < target.sequence());
        if is_older_build
            && target.version_for(tag).is_none()
            && !matches!(write.left(), CurrentTagTarget::Release { version: Some(_), .. })
        {
            return Ok(None);
        }

        let reader = TagReader { context, repository, tag };
        let votes = reader.fetch_rival_votes(image).await?;
        Ok(match reader.judge_rival(votes, self.version_tag_reader(), target).await? {
            RivalImage::Release(release, rival) if is_passed_over(&release, tag, write.left(), target) => {
                Some(LeftRelease::from(&rival.gathered.candidate))
            }
            _ => None,
        })
    }

    pub(super) fn to_image(&self, manifest: &RawManifest) -> ImageUnderCheck {
        let repository = self.request.destination().clone();
        ImageUnderCheck::from_manifest_bytes(repository, &manifest.media_type, manifest.bytes.clone())
    }
}

impl From<&ImageUnderCheck> for LeftRelease {
    fn from(image: &ImageUnderCheck) -> Self {
        Self { digest: image.digest(), images: PlatformImages::of(image) }
    }
}
