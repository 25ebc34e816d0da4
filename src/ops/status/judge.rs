//! The rows of one image. A release tag gets the verdict of `verify`, and a candidate tag the verdict of `promote`.

use std::collections::BTreeMap;

use quorate_types::error::Error;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Digest, ImageIndex, Tag};
use quorate_verify::attestation::BundleRejection;
use quorate_verify::policy::decision::ownership::list_version_tags_to_read;
use quorate_verify::policy::decision::promotion::{CommitHints, decide_promotion};
use quorate_verify::policy::plan::moves::CurrentTagTarget;
use quorate_verify::policy::{DecisionInput, ReleaseExpectations, Verdict, VerdictPurpose};

use super::StatusRun;
use super::keep::complete_keep_list;
use super::tags::{ListedTag, RepositoryTags, TaggedImage};
use crate::clock;
use crate::ops::context::{JudgedImage, JudgingContext, needs_unlisted_votes};
use crate::ops::image_parts::{GatheredImage, fetch_required_manifest};
use crate::ops::log_check::{RegistryLogSource, RunLogCache, check_release_logs};
use crate::registry::{RawManifest, Registry};
use crate::report::status::{ApprovalChange, KeepList, RefusalSummary, ReleaseRow, ReleaseState, RowTag};

/// The result for one image.
pub(super) struct ImageStatus {
    /// One row for each commit that a tag names.
    pub(super) rows: Vec<ReleaseRow>,
    /// The position of the image under each of its release tags.
    pub(super) tag_targets: Vec<(Tag, CurrentTagTarget)>,
    pub(super) platform_images: Vec<Digest>,
    /// Why the list of kept objects is incomplete.
    pub(super) keep_error: Option<Error>,
}

/// An image with its votes, under one policy.
struct FetchedImage<'a> {
    context: JudgingContext<'a>,
    logs: &'a RunLogCache,
    tags: &'a RepositoryTags<'a>,
    /// The image with the votes in its own repository.
    parts: ImageParts,
    skipped: Vec<BundleRejection>,
    /// The result for the digest, without a tag.
    by_digest: JudgedImage,
}

impl StatusRun<'_> {
    pub(super) async fn judge_image(
        &self,
        registry: &Registry,
        tags: &RepositoryTags<'_>,
        image: &TaggedImage,
    ) -> Result<ImageStatus, Error> {
        let registry = &registry.with_download_cache();
        let manifest = fetch_required_manifest(registry, &tags.repository.at_digest(image.digest)).await?;
        let children =
            ImageIndex::parse(manifest.bytes.clone()).map(|index| index.manifests).unwrap_or_default();
        let platform_images: Vec<Digest> = children.iter().map(|child| child.digest).collect();

        let JudgingContext { policy, trusts, evidence_from, .. } = self.context;
        let context = JudgingContext::new(registry, policy, trusts, evidence_from);
        let fetched = FetchedImage::fetch(context, &self.logs, tags, manifest.clone()).await?;

        let mut under_new_policy = None;
        if let Some((policy, trusts)) = self.new_policy {
            let context = JudgingContext::new(registry, policy, trusts, evidence_from);
            under_new_policy = Some(FetchedImage::fetch(context, &self.new_logs, tags, manifest).await?);
        }

        let mut status =
            ImageStatus { rows: Vec::new(), tag_targets: Vec::new(), platform_images, keep_error: None };
        for tag in &image.tags {
            let verdict = fetched.judge_tag(tag, &status.rows).await?;
            let change = match &under_new_policy {
                Some(other) => compare_verdicts(&verdict, &other.judge_tag(tag, &status.rows).await?),
                None => None,
            };
            status.add_tag(tag, verdict, change);
        }

        let mut keep = KeepList::default();
        if self.lists_kept_objects {
            keep.digests.extend(status.platform_images.iter().chain([&image.digest]));
            status.keep_error = complete_keep_list(registry, tags, &mut keep).await.err();
        }
        for row in &mut status.rows {
            row.sequence = row.sequence.or(fetched.by_digest.gathered.candidate.commit_time());
            row.keep = keep.clone();
        }
        Ok(status)
    }
}

impl ImageStatus {
    /// Adds a tag to the row of its release. Release tags must be added before candidate tags.
    fn add_tag(&mut self, tag: &ListedTag, verdict: Verdict, change: Option<ApprovalChange>) {
        if tag.kind.is_some() {
            self.tag_targets.push((tag.name.clone(), CurrentTagTarget::from_verdict(&verdict, &tag.name)));
        }
        let row_tag =
            RowTag { name: tag.name.clone(), kind: tag.kind, refusal: RefusalSummary::of(&verdict) };

        let Some(row) = self.rows.iter_mut().find(|row| has_release(row, &verdict)) else {
            self.rows.push(ReleaseRow {
                change,
                ..ReleaseRow::new(Some(verdict.digest), Ok(verdict), vec![row_tag])
            });
            return;
        };

        // A wrong tag on an approved release does not change the state of the release.
        if verdict.approval().is_some() && row.state() != ReleaseState::Released {
            row.verdict = Ok(verdict);
        }

        let is_spent_candidate_tag = tag.kind.is_none() && row.state() == ReleaseState::Released;
        if change.is_some()
            && !is_spent_candidate_tag
            && !matches!(row.change, Some(ApprovalChange::Loses(_)))
        {
            row.change = change;
        }
        row.tags.push(row_tag);
    }
}

impl<'a> FetchedImage<'a> {
    async fn fetch(
        context: JudgingContext<'a>,
        logs: &'a RunLogCache,
        tags: &'a RepositoryTags<'a>,
        manifest: RawManifest,
    ) -> Result<Self, Error> {
        let location = tags.repository.into();
        let (parts, skipped) = context.fetch_image_parts(location, manifest).await?;
        let expected = ReleaseExpectations::default();
        let by_digest =
            context.judge_parts(location, &mut parts.clone(), &skipped, BTreeMap::new(), &expected).await?;
        Ok(Self { context, logs, tags, parts, skipped, by_digest })
    }

    /// The verdict for a tag. `rows` has the releases that the other tags of the image name.
    async fn judge_tag(&self, tag: &ListedTag, rows: &[ReleaseRow]) -> Result<Verdict, Error> {
        if tag.kind.is_none() {
            return Ok(self.judge_candidate(&tag.name, rows));
        }

        let Self { context, logs, by_digest, .. } = self;
        let expected = ReleaseExpectations { tag: Some(tag.name.clone()), ..ReleaseExpectations::default() };
        let mut verdict = context.decide(&by_digest.gathered, &expected);

        // The tag can name another release than the digest, whose votes are unlisted or unread.
        if by_digest.unread_origin.is_some()
            || needs_unlisted_votes(&verdict) && !needs_unlisted_votes(&by_digest.verdict)
        {
            let location = self.tags.repository.into();
            verdict = context
                .judge_parts(location, &mut self.parts.clone(), &self.skipped, BTreeMap::new(), &expected)
                .await?
                .verdict;
        }

        let source = RegistryLogSource { context, logs };
        Ok(Box::pin(check_release_logs(&source, context.policy, Some(&tag.name), verdict)).await?.verdict)
    }

    fn judge_candidate(&self, tag: &Tag, rows: &[ReleaseRow]) -> Verdict {
        let policy = self.context.policy;
        let GatheredImage { candidate, evidence, .. } = &self.by_digest.gathered;

        let mut candidate = candidate.clone();
        let version_tags = list_version_tags_to_read(policy, &candidate, evidence);
        let existing = version_tags.iter().filter_map(|tag| self.tags.digests.get_key_value(tag));
        candidate.set_version_tags(existing.map(|(tag, digest)| (tag.clone(), [*digest].into())).collect());

        let hints = CommitHints { source_tag: Some(tag.clone()), ..CommitHints::default() };
        let expected = &ReleaseExpectations {
            purpose: VerdictPurpose::Promote(Vec::new()),
            ..ReleaseExpectations::default()
        };
        let input = DecisionInput { policy, candidate: &candidate, evidence, now: clock::now(), expected };
        let verdict = decide_promotion(&input, &hints);
        if verdict.group.is_some() {
            return verdict;
        }

        // The votes of an earlier release can be too old for a promotion. Its candidate does not wait for new ones.
        let checked =
            decide_promotion(&DecisionInput { expected: &ReleaseExpectations::default(), ..input }, &hints);
        if rows.iter().any(|row| has_release(row, &checked)) { checked } else { verdict }
    }
}

/// Whether a row covers the release of a verdict. A higher version of the commit, as after a pre-release, has its own row.
fn has_release(row: &ReleaseRow, verdict: &Verdict) -> bool {
    row.commit() == verdict.group.as_ref().map(|group| &group.commit)
        && row.version() >= verdict.version.as_ref()
}

fn compare_verdicts(current: &Verdict, new: &Verdict) -> Option<ApprovalChange> {
    match (RefusalSummary::of(current), RefusalSummary::of(new)) {
        (None, Some(refusal)) => Some(ApprovalChange::Loses(refusal)),
        (Some(refusal), None) => Some(ApprovalChange::Gains(refusal)),
        _ => None,
    }
}
