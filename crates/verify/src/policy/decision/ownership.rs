//! Which commits an index can belong to, if several commits have its images.
//!
//! The signs are the version tags in the registry, and the time in the index. Neither is signed, so they only choose
//! among commits, and never approve one.

use std::collections::BTreeSet;

use quorate_types::oci::{Repository, Tag};

use super::approval::Approval;
use super::image_under_check::ImageUnderCheck;
use super::release::Release;
use super::release_votes::ReleaseVotes;
use crate::policy::model::tag::derive_version_tags;
use crate::policy::model::version::ReleaseVersion;
use crate::policy::model::{ImageRule, Policy};
use crate::policy::question::{CommitHints, ImageEvidence, ReleaseExpectations, VerdictPurpose};

impl ImageUnderCheck {
    /// Counts the version tags of a promoted release as written. So the plan of a promotion is the same before and after its
    /// own writes.
    pub fn assume_promoted(&mut self, promoted: &Approval) {
        for tag in promoted.list_version_tags() {
            self.add_version_tag(tag, promoted.digest());
        }
    }
}

/// The signs for one index.
#[derive(Clone, Copy)]
pub(crate) struct IndexOwnership<'a> {
    rule: &'a ImageRule,
    candidate: &'a ImageUnderCheck,
    /// The time in the index, if it is the sequence of one of the commits.
    owner_sequence: Option<u64>,
}

/// The index that the tag of a version names.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum VersionTagTarget {
    OtherIndex,
    Nothing,
    ThisIndex,
}

impl<'a> IndexOwnership<'a> {
    /// `sequences` has the sequence of each commit with a vote or dissent.
    pub(crate) fn new(
        rule: &'a ImageRule,
        candidate: &'a ImageUnderCheck,
        mut sequences: impl Iterator<Item = u64>,
    ) -> Self {
        let time = candidate.commit_time();
        Self { rule, candidate, owner_sequence: sequences.find(|sequence| Some(*sequence) == time) }
    }

    pub(super) fn has_time_of(&self, sequence: u64) -> bool {
        self.owner_sequence == Some(sequence)
    }

    /// Whether the index can belong to a commit. Its version tags decide, or else the time in the index.
    pub(crate) fn can_belong_to(
        &self,
        sequence: u64,
        target: Option<&str>,
        versions: &[ReleaseVersion],
    ) -> bool {
        // A version tag overrules the time, so the time alone excludes no commit.
        if self.candidate.version_tags().is_none() {
            return true;
        }

        match versions.iter().map(|version| self.find_tag_target(target, version)).max() {
            Some(VersionTagTarget::ThisIndex) => true,
            Some(VersionTagTarget::OtherIndex) => false,
            Some(VersionTagTarget::Nothing) | None => {
                self.owner_sequence.is_none_or(|owner| owner == sequence)
            }
        }
    }

    /// Those of the versions of one commit whose tags point to this index.
    pub(crate) fn list_tagged_versions(
        &self,
        target: Option<&str>,
        versions: &[ReleaseVersion],
    ) -> Vec<ReleaseVersion> {
        let whole = versions.iter().filter(|version| !version.is_line_among(versions));
        whole
            .filter(|version| self.find_tag_target(target, version) == VersionTagTarget::ThisIndex)
            .cloned()
            .collect()
    }

    pub(super) fn find_tag_target(&self, target: Option<&str>, version: &ReleaseVersion) -> VersionTagTarget {
        let tags = derive_version_tags(self.rule.tag_rules(), target, version);
        let digests: Vec<_> =
            tags.iter().filter_map(|tag| self.candidate.version_tags()?.get(tag)).flatten().collect();

        if digests.is_empty() {
            VersionTagTarget::Nothing
        } else if digests.contains(&&self.candidate.digest()) {
            VersionTagTarget::ThisIndex
        } else {
            VersionTagTarget::OtherIndex
        }
    }
}

/// For the index under a tag: if some versions of a commit have their tags on this index, only they count. Otherwise the
/// votes for a deleted git tag `v1.43.0` would keep `latest` from every later 1.x.
///
/// A check reads no version tags, so its releases stay as they are.
pub(super) fn limit_to_tagged_versions(
    releases: Vec<Release>,
    rule: &ImageRule,
    candidate: &ImageUnderCheck,
    expected: &ReleaseExpectations,
    hints: &CommitHints,
) -> Vec<Release> {
    let VerdictPurpose::Leave(tag) = &expected.purpose else { return releases };
    let ownership = IndexOwnership::new(rule, candidate, std::iter::empty());
    let fits_tag = |release: &Release| release.confirmed.position_under_tag(tag).is_ok();

    let limit = |release: Release| {
        // One builder must not take its version from a release.
        let versions = &release.confirmed.versions;
        let limited =
            release.limited_to(&ownership.list_tagged_versions(release.group.target.as_deref(), versions));

        // `latest` beside the tag `1.5.0-rc.1` shows that 1.5.0 was released too. A fix for 1.4 must not take it.
        let is_released_by_tag = hints.is_under_tag && fits_tag(&release) && !fits_tag(&limited);
        if is_released_by_tag { release } else { limited }
    };
    releases.into_iter().map(limit).collect()
}

/// The tags that [`ImageUnderCheck::set_version_tags`] needs. If the votes leave no choice, no tag must be read.
pub fn list_version_tags_to_read(
    policy: &Policy,
    candidate: &ImageUnderCheck,
    evidence: &ImageEvidence,
) -> BTreeSet<Tag> {
    let mut commits = BTreeSet::new();
    let mut versions = BTreeSet::new();
    let mut tags = BTreeSet::new();

    for build in list_builder_statements(policy, candidate, evidence).builds() {
        commits.insert(&build.commit);
        for rule in policy.rules_for_repository(candidate.repository()) {
            if let Some(version) =
                build.git_ref.as_deref().and_then(|git_ref| rule.git_tags.parse_version(git_ref))
            {
                tags.extend(derive_version_tags(rule.tag_rules(), build.target.as_deref(), &version));
                versions.insert(version);
            }
        }
    }

    if commits.len() > 1 || versions.len() > 1 { tags } else { BTreeSet::new() }
}

/// The votes and dissents that builders of the policy signed about the images of an index, whether they count or not.
pub(crate) fn list_builder_statements<'a>(
    policy: &'a Policy,
    candidate: &ImageUnderCheck,
    evidence: &'a ImageEvidence,
) -> ReleaseVotes<'a> {
    let images: BTreeSet<_> = candidate.manifest_descriptors().iter().map(|image| image.digest).collect();
    let signed = (evidence.attestations.iter()).filter_map(|attestation| {
        Some((policy.find_builder(attestation.signer())?.operator.as_str(), attestation.statement()))
    });
    ReleaseVotes(signed.collect()).filter(|statement| images.contains(&statement.manifest_digest()))
}

/// The version tags that a release of this git ref can have.
pub fn list_version_tags_of_ref(policy: &Policy, repository: &Repository, git_ref: &str) -> BTreeSet<Tag> {
    let mut tags = BTreeSet::new();
    for rule in policy.rules_for_repository(repository) {
        let Some(version) = rule.git_tags.parse_version(git_ref) else { continue };
        for target in rule.targets.iter().map(|target| Some(target.as_str())).chain([None]) {
            tags.extend(derive_version_tags(rule.tag_rules(), target, &version));
        }
    }
    tags
}
