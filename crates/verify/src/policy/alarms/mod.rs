//! Decides which refused tags raise an alarm in `status`, and how each alarm can be resolved.
//!
//! `verify` refuses some tags for good, such as the version tag of a withdrawn release. An alarm for each of them would hide
//! a moved tag. Two rules excuse such a tag, and both rest on a quorum (invariant 50):
//!
//! - The policy withdraws the release on purpose, and a quorum states its version.
//! - The version is older than the quorum: it is below the limit of [`FirstApprovals`].

mod checked_tag;
mod first_releases;
mod refusal_cause;
mod remedy;
mod revoked_votes;
mod voted_releases;

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{Digest, Tag};

pub use self::checked_tag::CheckedTag;
pub use self::first_releases::FirstApprovals;
use self::first_releases::FirstVotes;
pub use self::refusal_cause::is_revocation;
pub use self::remedy::{Alarm, AlarmRemedy, RemedyRank, Successor};
pub use self::revoked_votes::{RevokedVotes, remove_revocations};
pub use self::voted_releases::find_voted_spelling;
use super::model::ImageRule;
use super::model::tag::TagKind;
use super::model::tag_role::{
    accepts_prereleases, has_whole_version, is_tag_for_version, is_tag_named_after,
};
use super::model::version::ReleaseVersion;
use super::plan::release_tags::VersionTagName;

/// The facts that `status` has read about a repository.
pub struct CheckedRepository<'a> {
    pub rules: &'a [&'a ImageRule],
    /// The release tags that were judged.
    pub tags: Vec<&'a CheckedTag>,
    /// The versions of the approved candidates.
    pub candidate_versions: Vec<&'a ReleaseVersion>,
    /// The images without statements of builders, unless their tags show that they are candidates or releases of today.
    pub unvoted_images: BTreeSet<Digest>,
    /// The listed tags that were not judged.
    pub unread_tags: Vec<&'a Tag>,
    /// Whether the read of an image with a release tag has failed.
    pub has_unreadable_release: bool,
}

/// Why a refused tag needs no alarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Excuse {
    /// The policy lists the configuration of each image.
    WithdrawnByDigest,
    /// The sequence of this version is below `min_sequence`.
    BelowMinSequence(ReleaseVersion),
    /// This version was released before the quorum was raised.
    BelowQuorum(ReleaseVersion),
    /// The version is from before the first vote, or the tag has the build number of another job.
    BeforeVotes,
}

/// The result of [`find_excuses`].
#[derive(Debug, Default)]
pub struct TagExcuses {
    /// Each other refused tag raises an alarm.
    pub by_tag: BTreeMap<Tag, Excuse>,
    /// The refused tags that have a version from before the first vote. They are only excused together with the other tags of
    /// their image.
    pub before_votes: BTreeSet<Tag>,
}

impl TagExcuses {
    /// Takes back each excuse that rests on the age of these tags, because a caller knows that they are not old.
    pub fn remove_excuses_by_age(&mut self, tags: &BTreeSet<Tag>) {
        self.before_votes.retain(|tag| !tags.contains(tag));
        self.by_tag.retain(|tag, excuse| {
            !tags.contains(tag) || !matches!(excuse, Excuse::BeforeVotes | Excuse::BelowQuorum(_))
        });
    }
}

/// Finds the refused tags that need no alarm.
pub fn find_excuses(repository: &CheckedRepository<'_>) -> TagExcuses {
    let judge = ExcuseJudge::new(repository);
    let mut by_image: BTreeMap<Digest, Vec<&CheckedTag>> = BTreeMap::new();
    for tag in &repository.tags {
        by_image.entry(tag.image).or_default().push(tag);
    }

    let mut excuses = TagExcuses::default();
    for (image, tags) in by_image {
        let earlier_versions = judge.list_earlier_versions(&tags);
        let before_votes: Vec<_> = tags.iter().filter(|tag| judge.is_from_before_votes(tag)).collect();
        let is_from_before_votes =
            repository.unvoted_images.contains(&image) && before_votes.len() == tags.len();

        for tag in &tags {
            let is_old = is_from_before_votes || judge.is_old_tag_of_later_image(tag);
            let excuse = (is_old.then_some(Excuse::BeforeVotes))
                .or_else(|| judge.excuse_as_withdrawn(tag))
                .or_else(|| judge.excuse_as_below_quorum(tag, &earlier_versions));
            excuses.by_tag.extend(excuse.map(|excuse| (tag.name.clone(), excuse)));
        }
        excuses.before_votes.extend(before_votes.into_iter().map(|tag| tag.name.clone()));
    }
    excuses
}

/// The highest of `versions` that looks older than the quorum beside these tags. An unread lower version can disprove that.
pub fn find_highest_old_version<'t, 'v>(
    tags: impl Iterator<Item = &'t CheckedTag>,
    versions: &'v [ReleaseVersion],
) -> Option<&'v ReleaseVersion> {
    let first_approvals = FirstApprovals::find(tags);
    versions.iter().filter(|version| !first_approvals.protects(version)).max()
}

/// The versions in the names of the refused tags, unless a withdrawal explains the refusal.
pub fn list_refused_versions<'t>(tags: impl Iterator<Item = &'t CheckedTag>) -> Vec<ReleaseVersion> {
    let refused = tags.filter(|tag| !tag.is_withdrawn_release()).filter_map(CheckedTag::to_versioned_refusal);
    refused.map(|(version, _)| version.clone()).collect()
}

/// The facts of a repository with which each refused tag is compared.
struct ExcuseJudge<'a> {
    repository: &'a CheckedRepository<'a>,
    /// The versions of the approved tags.
    approved: BTreeSet<&'a ReleaseVersion>,
    /// The versions in the names of the unread version tags.
    unread: Vec<ReleaseVersion>,
    first_approvals: FirstApprovals<'a>,
    first_votes: FirstVotes<'a>,
}

impl<'a> ExcuseJudge<'a> {
    fn new(repository: &'a CheckedRepository<'a>) -> Self {
        let tags = repository.tags.iter().copied();
        let unread =
            repository.unread_tags.iter().filter_map(|tag| VersionTagName::parse(repository.rules, tag));

        Self {
            repository,
            approved: tags.clone().filter_map(|tag| tag.approved_version.as_ref()).collect(),
            unread: unread.map(|name| name.version).collect(),
            first_approvals: FirstApprovals::find(tags),
            first_votes: FirstVotes::find(&repository.tags),
        }
    }

    /// Excuses the version tag of a withdrawn release, and a line of it that has no valid release to return to.
    fn excuse_as_withdrawn(&self, tag: &CheckedTag) -> Option<Excuse> {
        let rules = self.repository.rules;
        let (_, image) = tag.to_versioned_refusal()?;
        let fits = |version: &ReleaseVersion| is_tag_for_version(&tag.name, version, rules);

        let withdrawn = image.withdrawn_versions.last()?;
        if !image.withdrawn_versions.iter().any(|version| tag.is_version_tag_of(version, rules)) {
            // `min_sequence` also ends the lower versions of the line, whether they were read or not.
            let unread =
                self.unread.iter().filter(|unread| image.is_withdrawn_by_digest || *unread > withdrawn);
            let approved = self.approved.iter().chain(&self.repository.candidate_versions).copied();
            if approved.chain(unread).any(fits) {
                return None;
            }
        }

        Some(if image.is_withdrawn_by_digest {
            Excuse::WithdrawnByDigest
        } else {
            Excuse::BelowMinSequence(withdrawn.clone())
        })
    }

    /// The versions under which an image was released before the quorum was raised. Several commits can share an index.
    fn list_earlier_versions<'t>(&self, tags: &[&'t CheckedTag]) -> BTreeSet<&'t ReleaseVersion> {
        // An unreadable release may be an earlier approved one.
        if self.repository.has_unreadable_release {
            return BTreeSet::new();
        }

        let releases = tags.iter().filter_map(|tag| tag.refusal.as_ref()?.release_without_quorum.as_ref());
        let earlier = releases.filter(|(sequence, version)| {
            self.first_approvals.are_after_sequence(*sequence)
                && self.first_approvals.is_older_than_quorum(version)
        });
        earlier.map(|(_, version)| version).collect()
    }

    /// Excuses a tag that only lacks votes for one of the `earlier` versions, and is no line of an approved version.
    fn excuse_as_below_quorum(
        &self,
        tag: &CheckedTag,
        earlier: &BTreeSet<&ReleaseVersion>,
    ) -> Option<Excuse> {
        let rules = self.repository.rules;
        let (in_name, image) = tag.to_versioned_refusal()?;
        let is_in_name = |version: &ReleaseVersion| is_tag_named_after(&tag.name, version, rules);

        // A revocation also moves the limit, so a release that has lost a vote would look old.
        if tag.has_lost_vote_to_revocation() {
            return None;
        }

        let version = *earlier.iter().rfind(|version| is_in_name(version))?;
        // If a quorum has released the withdrawn version, its line may have a valid release that was not read.
        let lacks_quorum = image.only_lacks_votes && image.withdrawn_versions.is_empty();
        if !lacks_quorum || !self.first_approvals.is_older_than_quorum(in_name) {
            return None;
        }

        // The tag of the version 2026.3 also reads as the line of 2026.3.1.
        let is_version_tag = (earlier.iter())
            .any(|version| tag.is_version_tag_of(version, rules) && !self.approved.contains(version));
        let could_have_tag = |version: &&ReleaseVersion| {
            is_in_name(version) && (!version.is_prerelease() || accepts_prereleases(&tag.name, rules))
        };
        (is_version_tag || !self.approved.iter().any(could_have_tag))
            .then(|| Excuse::BelowQuorum(version.clone()))
    }

    /// Whether an old tag only has votes because a release of today has the same images. For example, the commit that added the
    /// policy may have changed no source.
    fn is_old_tag_of_later_image(&self, tag: &CheckedTag) -> bool {
        let Some((version, image)) = tag.to_versioned_refusal() else { return false };

        let is_old_version = tag.kind == TagKind::Immutable
            && !self.repository.has_unreadable_release
            && self.first_approvals.is_older_than_quorum(version);
        (image.later_version.as_ref()).is_some_and(|later| !self.first_approvals.is_older_than_quorum(later))
            && tag.revoked_votes().is_none()
            && (is_old_version || self.is_from_before_votes(tag))
    }

    /// Whether the name of a refused tag has a version from before the first vote, or the build number of another job.
    fn is_from_before_votes(&self, tag: &CheckedTag) -> bool {
        let rules = self.repository.rules;
        let Some((version, _)) = tag.to_versioned_refusal() else { return false };

        // The line `1` is no run number, so only versions protect it.
        let is_protected = self.first_approvals.protects(version)
            && (tag.kind == TagKind::Immutable || self.first_approvals.include_versions());
        // One builder can move the first vote, so the releases of quorums set a limit too.
        let is_older = self.first_votes.are_after_version(version) && !is_protected;
        let is_of_other_job = !version.is_usual()
            && self.first_votes.begin_with_dotted_version()
            && !self.first_approvals.include_build_numbers();

        // An immutable tag such as `1.5` cannot follow the releases of its line.
        let belongs_to = |approved: &&ReleaseVersion| {
            is_tag_for_version(&tag.name, approved, rules)
                && (tag.kind != TagKind::Immutable || has_whole_version(&tag.name, approved, rules))
        };
        (is_older || is_of_other_job) && !self.approved.iter().any(belongs_to)
    }
}
