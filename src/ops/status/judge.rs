//! The releases of one image. A release tag gets the verdict of `verify`, and another tag the verdict of `promote`.

use std::collections::BTreeSet;

use quorate_clients::registry::are_pulls_reserved;
use quorate_judge::context::{JudgedImage, JudgingContext, VotePurpose};
use quorate_judge::image_parts::{GatheredImage, fetch_required_manifest};
use quorate_judge::tagged_release::TagReader;
use quorate_report::status::{ApprovalChange, Promotion, RefusalSummary, RowTag};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, ImageIndex, Manifest, Repository, Tag};
use quorate_verify::policy::alarms::{CheckedTag, find_voted_spelling, remove_revocations};
use quorate_verify::policy::decision::ended_disputes::{EndedDispute, list_ended_disputes};
use quorate_verify::policy::decision::promotion::CommitHints;
use quorate_verify::policy::decision::withdrawn_images::is_withdrawn_by_digest;
use quorate_verify::policy::model::tag_role::find_whole_version;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::{ImageEvidence, Policy, ReleaseExpectations, TagKind, Verdict, VoteStatus};

use super::run::{StatusRun, read_concurrently};
use super::tags::{ListedTag, TaggedImage};
use crate::ops::promote::PromoteArguments;

/// The releases that the tags of an image name.
#[derive(Default)]
pub(super) struct ImageReleases {
    pub(super) releases: Vec<FoundRelease>,
    pub(super) platform_images: Vec<Digest>,
    pub(super) commit_time: Option<u64>,
    /// Whether a builder has signed anything about the image, whether it counts or not.
    pub(super) has_votes: bool,
    /// Whether the manifest is no image, as that of a Helm chart.
    pub(super) is_artifact: bool,
    pub(super) is_withdrawn_by_digest: bool,
}

/// One commit of an index, with its tags.
pub(super) struct FoundRelease {
    /// The best verdict of `verify` on its release tags. Without such a tag, the verdict of `promote`.
    pub(super) verdict: Verdict,
    pub(super) tags: Vec<RowTag>,
    pub(super) change: Option<ApprovalChange>,
    pub(super) ended_disputes: BTreeSet<EndedDispute>,
    /// `None` if `promote` does not approve the release.
    pub(super) promotion: Option<Result<Promotion, Error>>,
}

impl StatusRun<'_> {
    /// Reads the votes of the images, and judges their release tags. Of several indexes with the same images, only one is
    /// read concurrently. The others find its votes in the snapshot afterwards.
    pub(super) async fn verify_images<'i>(
        &self,
        repository: &Repository,
        images: &'i [TaggedImage],
    ) -> Vec<(&'i TaggedImage, Result<ImageReleases, Error>)> {
        let list =
            async |image: &TaggedImage, shares| self.list_platform_images(repository, image, shares).await;
        let mut seen = BTreeSet::new();
        let mut first_of_their_kind = Vec::new();
        let mut repeated = Vec::new();
        for (image, children) in read_concurrently(images, list).await {
            if children.is_ok_and(|children| !children.is_empty() && !seen.insert(children)) {
                repeated.push(image);
            } else {
                first_of_their_kind.push(image);
            }
        }

        let verify = async |image, shares| self.verify_image(repository, image, shares).await;
        let mut results = read_concurrently(first_of_their_kind, verify).await;
        for image in repeated {
            results.push((image, Box::pin(self.verify_image(repository, image, 1)).await));
        }
        results
    }

    async fn list_platform_images(
        &self,
        repository: &Repository,
        image: &TaggedImage,
        shares: usize,
    ) -> Result<Vec<Digest>, Error> {
        let registry = self.context.registry.with_memory_share(shares);
        let root = fetch_required_manifest(&registry, &repository.at_digest(image.digest)).await?;
        let children = ImageIndex::parse(root.bytes).map_or_default(|index| index.manifests);
        Ok(children.iter().map(|child| child.digest).collect())
    }

    /// Judges each release tag. An image without votes needs no plan, so it gets its other tags here too.
    async fn verify_image(
        &self,
        repository: &Repository,
        image: &TaggedImage,
        shares: usize,
    ) -> Result<ImageReleases, Error> {
        let platform_images = self.list_platform_images(repository, image, shares).await?;
        let registry = self.context.registry.with_memory_share(shares);
        let root = fetch_required_manifest(&registry, &repository.at_digest(image.digest)).await?;
        let is_artifact = Manifest::parse(root.bytes).is_ok_and(|manifest| !manifest.is_image());
        let mut found = ImageReleases { platform_images, is_artifact, ..ImageReleases::default() };

        let (release_tags, other_tags): (Vec<_>, Vec<_>) =
            image.tags.iter().partition(|tag| tag.kind.is_some());
        let by_digest = release_tags.is_empty().then_some(None);
        let policy = self.context.policy;
        let mut last_verdict = None;
        for tag in release_tags.into_iter().map(Some).chain(by_digest) {
            let tag = match tag {
                Some(tag) => Some(Box::pin(self.respell_tag(repository, image.digest, tag, shares)).await?),
                None => None,
            };
            let tag = tag.as_ref();

            let mut verdicts = Vec::new();
            let mut check = None;
            for context in self.contexts() {
                let context = context.with_memory_share(shares);
                let judged = verify_tag(&context, repository, image.digest, tag.map(|tag| &tag.name)).await?;
                let GatheredImage { candidate, evidence, .. } = &judged.gathered;
                found.commit_time = candidate.commit_time();
                found.has_votes |= has_statements(context.policy, evidence, &judged.verdict);
                if verdicts.is_empty() {
                    found.is_withdrawn_by_digest = is_withdrawn_by_digest(policy, candidate);
                    check = tag.and_then(|tag| Some((&tag.name, tag.kind?))).map(|(tag, kind)| {
                        CheckedTag::classify(
                            policy,
                            candidate,
                            evidence,
                            clock::now(),
                            tag,
                            kind,
                            &judged.verdict,
                        )
                    });
                }
                verdicts.push(judged.verdict);
            }

            if let Some(check) = &mut check
                && check.only_lacks_revoked_votes()
                && !found.is_withdrawn_by_digest
                && !Box::pin(self.would_pass_logs(repository, image.digest, check.name(), shares)).await
            {
                check.record_refusal_by_log();
            }

            if let Some((tag, verdict)) = tag.zip(verdicts.first()) {
                found.add_tag(policy, tag, check, verdict, &verdicts);
            }
            last_verdict = verdicts.into_iter().next();
        }

        found.return_tags_to_own_release(image);

        if let Some(verdict) = last_verdict.filter(|_| !found.has_votes) {
            for tag in other_tags {
                found.add_tag(policy, tag, None, &verdict, &[]);
            }
        }
        Ok(found)
    }

    /// Whether the release logs and contracts would accept a tag if no key were revoked. A check only reads them after a
    /// quorum. If a read fails, the tag keeps its whole report.
    async fn would_pass_logs(
        &self,
        repository: &Repository,
        digest: Digest,
        tag: &Tag,
        shares: usize,
    ) -> bool {
        let JudgingContext { policy, trusts, votes_from, .. } = self.context;
        if policy.release_logs().is_empty() && policy.contracts_for(repository).is_empty() {
            return true;
        }

        let registry = self.context.registry.with_memory_share(shares);
        let policy = remove_revocations(policy);
        let context = JudgingContext::new(&registry, &policy, trusts, votes_from, VotePurpose::Check);
        let judged = verify_tag(&context, repository, digest, Some(tag)).await;
        judged.is_ok_and(|judged| judged.verdict.approval().is_some())
    }

    /// A release tag as it was written. Gitea lists `1.5.0-RC1` as `1.5.0-rc1`, which would be another version.
    async fn respell_tag(
        &self,
        repository: &Repository,
        digest: Digest,
        tag: &ListedTag,
        shares: usize,
    ) -> Result<ListedTag, Error> {
        let context = self.context.with_memory_share(shares);
        let has_letters = tag.name.as_str().contains(|c: char| c.is_ascii_lowercase());
        if !has_letters || !context.registry.lists_tags_in_lower_case(repository) {
            return Ok(tag.clone());
        }

        let judged = verify_tag(&context, repository, digest, Some(&tag.name)).await?;
        if judged.verdict.approval().is_some() {
            return Ok(tag.clone());
        }
        let GatheredImage { candidate, evidence, .. } = &judged.gathered;
        let name = find_voted_spelling(context.policy, candidate, evidence, clock::now(), &tag.name);
        let respelled = ListedTag::new(&name, &context.policy.rules_for_repository(repository));
        Ok(if respelled.kind.is_some() { respelled } else { tag.clone() })
    }

    /// Adds the releases that the other tags of an image name, and the plan of `promote` for each release.
    pub(super) async fn plan_promotions(
        &self,
        repository: &Repository,
        image: &TaggedImage,
        mut found: ImageReleases,
    ) -> Result<ImageReleases, Error> {
        if !found.has_votes {
            return Ok(found);
        }

        for tag in image.tags.iter().filter(|tag| tag.kind.is_none()) {
            let arguments = PromoteArguments::new(repository.at_tag(tag.name.clone()));
            let (arguments, report) = Box::pin(self.preview_all_versions(arguments)).await?;

            // A preview judges as `verify` does, and not by the quorum of a lower environment.
            let mut verdicts = Vec::new();
            for context in self.contexts().filter(|_| self.new_context.is_some()) {
                verdicts.push(verify_candidate(context, repository, image.digest, &tag.name).await?);
            }

            let mut verdict = report.verdict.clone();
            if verdict.group.is_none() && !found.releases.is_empty() {
                // The votes of an earlier release can be too old for a promotion. Its candidate does not wait for new ones.
                let checked = verify_candidate(&self.context, repository, image.digest, &tag.name).await?;
                if found.releases.iter().any(|release| release.covers(&checked)) {
                    verdict = checked;
                }
            }

            let promotion = self.describe_promotion(arguments, report).await;
            if let Some(release) = found.add_tag(self.context.policy, tag, None, &verdict, &verdicts) {
                release.offer_promotion(promotion);
            }
        }

        for release in &mut found.releases {
            if let Some(arguments) = release.name_without_candidate_tag() {
                let (arguments, report) = Box::pin(self.preview_all_versions(arguments)).await?;
                release.offer_promotion(self.describe_promotion(arguments, report).await);
            }
        }

        Box::pin(self.separate_deleted_versions(repository, &mut found.releases)).await?;
        Ok(found)
    }
}

/// The verdict of a check on the release that a candidate tag names.
async fn verify_candidate(
    context: &JudgingContext<'_>,
    repository: &Repository,
    digest: Digest,
    tag: &Tag,
) -> Result<Verdict, Error> {
    let hints = CommitHints { source_tag: Some(tag.clone()), ..CommitHints::default() };
    let context = context.with_own_memory().with_commit_hints(&hints);
    Ok(verify_tag(&context, repository, digest, None).await?.verdict)
}

/// The result of `verify` for an image under a release tag. Without a tag, the release logs are not checked.
pub(super) async fn verify_tag(
    context: &JudgingContext<'_>,
    repository: &Repository,
    digest: Digest,
    tag: Option<&Tag>,
) -> Result<JudgedImage, Error> {
    let root = fetch_required_manifest(&context.registry, &repository.at_digest(digest)).await?;
    match tag {
        Some(tag) => TagReader { context, repository, tag }.check(root).await,
        None => {
            Box::pin(context.fetch_and_judge(repository.into(), root, &ReleaseExpectations::default())).await
        }
    }
}

fn has_statements(policy: &Policy, evidence: &ImageEvidence, verdict: &Verdict) -> bool {
    let mut cells = verdict.platforms.iter().flat_map(|row| &row.cells);
    verdict.group.is_some()
        || cells.any(|cell| cell.status != VoteStatus::Missing)
        || evidence.attestations.iter().any(|vote| policy.find_builder(vote.signer()).is_some())
}

/// A check reports the highest version of a commit, also for the tag `1.4.3` if the votes state 1.43.0 too.
fn find_version_of_tag(policy: &Policy, tag: &ListedTag, verdict: &Verdict) -> Option<ReleaseVersion> {
    let rules = policy.rules_for_repository(&verdict.repository);
    let named = find_whole_version(&tag.name, &verdict.commit_versions, &rules);
    named.filter(|_| tag.kind.is_some()).or(verdict.version.as_ref()).cloned()
}

/// The difference between the verdicts of the policy and of the new policy, if there are two.
fn compare_verdicts(verdicts: &[Verdict]) -> Option<ApprovalChange> {
    let [current, new] = verdicts else { return None };
    match (RefusalSummary::of(current), RefusalSummary::of(new)) {
        (None, Some(refusal)) => Some(ApprovalChange::Loses(refusal)),
        (Some(refusal), None) => Some(ApprovalChange::Gains(refusal)),
        _ => None,
    }
}

impl ImageReleases {
    /// Adds a tag to the release of its verdict, and returns this release. Release tags must be added first.
    /// In a preview, `compared` has the verdicts of both policies.
    fn add_tag(
        &mut self,
        policy: &Policy,
        tag: &ListedTag,
        check: Option<CheckedTag>,
        verdict: &Verdict,
        compared: &[Verdict],
    ) -> Option<&mut FoundRelease> {
        if !self.releases.iter().any(|release| release.covers(verdict)) {
            let verdict = verdict.clone();
            self.releases.push(FoundRelease {
                verdict,
                tags: Vec::new(),
                change: None,
                ended_disputes: BTreeSet::new(),
                promotion: None,
            });
        }
        let release = self.releases.iter_mut().find(|release| release.covers(verdict))?;

        // A wrong tag on an approved release does not change the state of the release.
        let is_of_same_command = tag.kind.is_some() || release.tags.iter().all(|tag| tag.kind.is_none());
        if is_of_same_command && verdict.approval().is_some() && release.verdict.approval().is_none() {
            release.verdict = verdict.clone();
        }

        if let [current, new] = compared {
            release.ended_disputes.extend(list_ended_disputes(current, new));
        }

        let change = compare_verdicts(compared);
        let is_spent_candidate_tag =
            tag.kind.is_none() && release.tags.iter().any(RowTag::is_approved_release_tag);
        if change.is_some()
            && !is_spent_candidate_tag
            && !matches!(release.change, Some(ApprovalChange::Loses(_)))
        {
            release.change = change;
        }

        let row_tag = RowTag::new(tag.name.clone(), tag.kind, RefusalSummary::of(verdict));
        release.tags.push(RowTag { version: find_version_of_tag(policy, tag, verdict), check, ..row_tag });
        Some(release)
    }

    /// The refusal of a tag such as `1.7` can rest on the votes for 1.8.0, if that shares some images. The tag still belongs to
    /// the release whose version tag is of its line.
    fn return_tags_to_own_release(&mut self, image: &TaggedImage) {
        for line in image.tags.iter().filter(|tag| tag.kind.is_some_and(|kind| kind != TagKind::Immutable)) {
            let is_of_line = |version: &ReleaseVersion| {
                line.version.as_ref().is_some_and(|own| own.equals_or_is_line_of(version))
            };
            let is_refused_line = |tag: &RowTag| tag.name == line.name && tag.refusal.is_some();
            let has_version_tag = |release: &FoundRelease| {
                release
                    .tags
                    .iter()
                    .any(|tag| tag.is_version_tag() && tag.version.as_ref().is_some_and(is_of_line))
            };

            let Some(own) = self.releases.iter().position(has_version_tag) else { continue };
            let others = self.releases.iter_mut().filter(|release| !has_version_tag(release));
            let misplaced: Vec<_> =
                others.flat_map(|release| release.tags.extract_if(.., |tag| is_refused_line(tag))).collect();
            self.releases[own].tags.extend(misplaced);
        }
        self.releases.retain(|release| !release.tags.is_empty());
    }

    /// A plan also reads the releases that its tags leave. If only reserved pulls are left for that, a released image
    /// counts as unread, unless its verdicts have something to report.
    pub(super) fn require_pulls_for_plans(self) -> Result<Self, Error> {
        let is_quiet = |release: &FoundRelease| {
            release.tags.iter().any(RowTag::is_approved_release_tag)
                && release.change.is_none()
                && release.ended_disputes.is_empty()
                && release.tags.iter().all(|tag| tag.refusal.is_none())
        };
        match self.find_plan_error() {
            Some(error) if are_pulls_reserved(&error) && self.releases.iter().all(is_quiet) => Err(error),
            _ => Ok(self),
        }
    }

    /// A failed read that has prevented a plan.
    pub(super) fn find_plan_error(&self) -> Option<Error> {
        self.releases.iter().find_map(|release| release.promotion.as_ref()?.as_ref().err().cloned())
    }
}

impl FoundRelease {
    /// Whether a verdict is about this release. A higher version of the commit, as after a pre-release, is another one.
    fn covers(&self, verdict: &Verdict) -> bool {
        let [own, other] =
            [&self.verdict, verdict].map(|verdict| verdict.group.as_ref().map(|group| &group.commit));
        // The approval of a lower version must not hide a candidate that waits.
        let is_overtaken = verdict.approval().is_some()
            && self.verdict.approval().is_none()
            && self.verdict.version != verdict.version
            && self.tags.iter().all(|tag| tag.kind.is_none());
        own == other && self.verdict.version >= verdict.version && !is_overtaken
    }

    /// Of the plans for several candidate tags, the first one that advances the release counts.
    fn offer_promotion(&mut self, promotion: Option<Result<Promotion, Error>>) {
        let rank = |promotion: &Option<Result<Promotion, Error>>| {
            promotion.as_ref().map(|plan| plan.as_ref().is_ok_and(Promotion::has_command))
        };
        if rank(&promotion) > rank(&self.promotion) {
            self.promotion = promotion;
        }
    }

    /// The arguments that name this release to `promote`, if it only has release tags. A mutable tag could move meanwhile.
    fn name_without_candidate_tag(&self) -> Option<PromoteArguments> {
        if self.tags.iter().any(|tag| tag.kind.is_none()) {
            return None;
        }

        let Verdict { repository, digest, group, .. } = &self.verdict;
        let is_lasting = |tag: &&RowTag| tag.kind == Some(TagKind::Immutable) && tag.refusal.is_none();
        let image = match self.tags.iter().find(is_lasting) {
            Some(tag) => repository.at_tag(tag.name.clone()),
            None => repository.at_digest(*digest),
        };
        Some(PromoteArguments {
            commit: Some(group.as_ref()?.commit.clone()),
            ..PromoteArguments::new(image)
        })
    }
}
