//! The permission to move tags to an image, and the tags that it covers.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use jiff::Timestamp;

use super::commits::{CommitSet, ReleasePosition};
use super::tag::ReleaseOrder;
use super::tag::{BuildFilter, RequiredQuorum, TagKind, TagMismatch, TagPattern, TagRule};
use super::version::{GitTagTemplate, ReleaseVersion};
use super::vote::VoteGroup;
use crate::attestation::summary::InputAttestation;
use crate::attestation::{CommitHash, VerificationSummary, VerifierId};
use crate::oci::{Digest, Repository, Tag};

/// Permission to move the tags of the policy to one digest. Only [`decide`](super::decide()) creates it.
///
/// An image can have several approved commits. Methods that take a tag consider all of them. The other methods describe
/// the commit that the verdict reports.
#[derive(Debug, Clone)]
pub struct Approval {
    pub(super) repository: Repository,
    pub(super) digest: Digest,
    pub(super) policy_digest: Digest,
    pub(super) required_quorum: RequiredQuorum,
    pub(super) reported_commit: ReportedCommit,
    /// All commits that have a quorum. It has no tag rules if only some platforms were judged.
    pub(super) approved_commits: CommitSet,
    /// For a promotion: the commits and versions that have votes, but no quorum.
    pub(super) pending_commits: CommitSet,
}

/// The approved commit whose votes a verdict shows.
#[derive(Debug, Clone)]
pub(super) struct ReportedCommit {
    pub group: VoteGroup,
    /// Whether the quorum states the sequence, for every platform.
    pub is_sequence_confirmed: bool,
    /// The highest version that the quorum states, for every platform.
    pub version: Option<ReleaseVersion>,
    /// The git ref that the quorum states. If there are several, it is the ref with the highest version.
    pub git_ref: Option<String>,
    /// A git tag that the quorum states, but that the policy reads no version from.
    pub unparsed_git_tag: Option<String>,
    /// The statements that were counted.
    pub counted_statements: BTreeSet<InputAttestation>,
}

impl Approval {
    /// The repository whose tags may move.
    pub fn repository(&self) -> &Repository {
        &self.repository
    }

    /// The digest that the tags may name.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The digest of the policy that was applied.
    pub fn policy_digest(&self) -> Digest {
        self.policy_digest
    }

    /// The commit that was built.
    pub fn commit(&self) -> &CommitHash {
        &self.reported_commit.group.commit
    }

    /// The release order of the build.
    pub fn sequence(&self) -> u64 {
        self.reported_commit.group.sequence
    }

    /// Whether the quorum confirms the sequence. Provenances state none.
    pub fn is_sequence_confirmed(&self) -> bool {
        self.reported_commit.is_sequence_confirmed
    }

    /// The git ref that the quorum states, for every platform. If there are several, it is the one with the
    /// highest version.
    pub fn git_ref(&self) -> Option<&str> {
        self.reported_commit.git_ref.as_deref()
    }

    /// The version of the release: the highest one that the quorum states in its git tags.
    pub fn version(&self) -> Option<&ReleaseVersion> {
        self.reported_commit.version.as_ref()
    }

    /// The versions of all approved commits.
    pub(crate) fn approved_versions(&self) -> impl Iterator<Item = &ReleaseVersion> {
        self.approved_commits.commits.iter().flat_map(|commit| &commit.versions)
    }

    /// The versions of this image that have votes, but no quorum.
    #[doc(hidden)]
    pub fn pending_versions(&self) -> BTreeSet<&ReleaseVersion> {
        let stated = self.pending_commits.expected_commits().flat_map(|commit| &commit.versions);
        stated.filter(|version| self.approved_versions().all(|confirmed| confirmed != *version)).collect()
    }

    /// The requirements of the tags that such a release can have.
    pub fn tag_quorums(&self) -> BTreeSet<&RequiredQuorum> {
        self.approved_commits.rules.iter().map(|rule| &rule.bar).collect()
    }

    /// How many operators had to agree.
    pub fn quorum(&self) -> NonZeroU32 {
        self.required_quorum.quorum
    }

    /// The environment whose quorum was met, if the rule has environments.
    pub fn environment(&self) -> Option<&str> {
        self.required_quorum.environment.as_deref()
    }

    /// A summary attestation of this approval, for verifiers that can only check one signature.
    pub fn to_verification_summary(&self, verifier: &VerifierId, time: Timestamp) -> VerificationSummary {
        VerificationSummary {
            name: self.repository.clone(),
            index: self.digest,
            verifier: verifier.clone(),
            time,
            policy: self.policy_digest,
            quorum: self.required_quorum.quorum.get(),
            inputs: self.reported_commit.counted_statements.clone(),
        }
    }

    /// Where the image stands among the releases that `tag` accepts.
    pub(super) fn position_for_tag(&self, tag: &Tag) -> Result<ReleasePosition<'_>, TagMismatch> {
        self.approved_commits.position_for_tag(tag)
    }

    /// The position of the reported commit, for a tag without a rule.
    pub(super) fn reported_position(&self, kind: TagKind) -> ReleasePosition<'_> {
        ReleasePosition {
            group: &self.reported_commit.group,
            version: None,
            is_sequence_confirmed: self.reported_commit.is_sequence_confirmed,
            tag_kind: kind,
        }
    }

    /// The position of the release among those that `tag` takes: by version if it counts, then by sequence.
    /// `None` if the tag does not take the release.
    pub fn release_order_for(&self, tag: &Tag) -> Option<ReleaseOrder> {
        self.position_for_tag(tag).ok().map(|position| position.release_order())
    }

    /// The version of the image that counts for `tag`.
    #[doc(hidden)]
    pub fn version_for(&self, tag: &Tag) -> Option<&ReleaseVersion> {
        self.position_for_tag(tag).ok()?.version
    }

    /// Whether `tag` accepts both releases, and this release is known to be the newer one.
    #[doc(hidden)]
    pub fn is_newer_than(&self, other: &Self, tag: &Tag) -> bool {
        self.position_for_tag(tag).is_ok_and(|position| position.is_comparable())
            && self.release_order_for(tag) > other.release_order_for(tag)
    }

    /// How `tag` may move. `None` if the policy does not allow the release to have it, or requires a higher
    /// quorum.
    pub fn permitted_tag_kind(&self, tag: &Tag) -> Option<TagKind> {
        let rule = self.approved_commits.rule_for_tag(tag)?;
        let is_accepted = matches!(self.position_for_tag(tag), Ok(_) | Err(TagMismatch::Prerelease));
        (is_accepted && rule.bar.quorum <= self.required_quorum.quorum).then_some(rule.kind)
    }

    /// The builds that `tag` takes, if this release is none of them.
    pub fn find_excluding_filter(&self, tag: &Tag) -> Option<&BuildFilter> {
        let rule = self.approved_commits.rule_for_tag(tag)?;
        matches!(self.position_for_tag(tag), Err(TagMismatch::BuildFilter)).then_some(&rule.feed)
    }

    /// The tags that the policy gives this release without being asked: those with a fixed name, and those
    /// named by a version of an approved commit.
    pub fn release_tags(&self) -> Vec<Tag> {
        // Another rule may own a name, and not take this release.
        self.approved_commits
            .derived_tags()
            .into_iter()
            .filter(|tag| self.permitted_tag_kind(tag).is_some())
            .collect()
    }

    /// The tags that the policy gives the highest version of the reported commit.
    pub(super) fn highest_version_tags(&self) -> BTreeSet<Tag> {
        self.approved_commits.highest_version_tags(&self.reported_commit.group)
    }

    /// The commits by which the image gets these tags, each with its tags. The reported commit is left out.
    #[doc(hidden)]
    pub fn other_commits_for<'a>(
        &self,
        tags: impl IntoIterator<Item = &'a Tag>,
    ) -> BTreeMap<&CommitHash, Vec<Tag>> {
        let mut commits: BTreeMap<&CommitHash, Vec<Tag>> = BTreeMap::new();
        for tag in tags {
            if let Ok(position) = self.approved_commits.best_expected_position(tag) {
                commits.entry(&position.group.commit).or_default().push(tag.clone());
            }
        }
        commits.remove(self.commit());
        commits
    }

    /// The `listed` tags whose names contain a higher version than this release, and that may name a release
    /// that `tag` takes. The highest version comes first.
    pub fn tags_with_higher_version(&self, tag: &Tag, listed: &BTreeSet<Tag>) -> Vec<Tag> {
        self.possibly_newer_tags(tag, listed, TagSearchScope::HigherVersions)
    }

    /// The `listed` tags that may name a newer release that `tag` takes. The highest version comes first.
    #[doc(hidden)]
    pub fn possibly_newer_tags(&self, tag: &Tag, listed: &BTreeSet<Tag>, scope: TagSearchScope) -> Vec<Tag> {
        let Some(rule) = self.approved_commits.rule_for_tag(tag) else { return Vec::new() };
        let own_version = self.version_for(tag).filter(|_| rule.kind == TagKind::Newest);
        let mut candidates: Vec<(Option<ReleaseVersion>, &Tag)> = Vec::new();
        for other in listed.iter().filter(|other| *other != tag) {
            let Some(other_rule) = self.approved_commits.rule_for_tag(other) else { continue };
            let version = other_rule.guess_version_in_tag(other);
            let may_be_newer = match &version {
                _ if other_rule.feed.has_disjoint_targets(&rule.feed) => false,
                None => scope == TagSearchScope::AllTags,
                Some(version) if own_version.is_some_and(|ours| !version.may_name_newer_than(ours)) => false,
                // `2` takes releases of another line than `1`.
                Some(version) if rule.derive_tag(Some(version)).is_some_and(|own| own != *tag) => false,
                // A tag that is not named by a template may have any release.
                Some(_) if scope == TagSearchScope::AllTags && !is_template_rule(other_rule) => true,
                // Build numbers such as `1532` are not versions, unless the policy uses them as versions.
                Some(_)
                    if !is_template_rule(other_rule)
                        && ReleaseVersion::from_tag(other)
                            .is_none_or(|version| version.is_single_number()) =>
                {
                    false
                }
                Some(version) => version.is_release_line() || rule.accepts_version(version),
            };
            if may_be_newer {
                candidates.push((version, other));
            }
        }
        // Few tags have no version in their names. They come first.
        candidates.sort_by_key(|(version, tag)| (version.is_some(), Reverse(version.clone()), Reverse(*tag)));
        candidates.into_iter().map(|(_, tag)| tag.clone()).collect()
    }

    /// Whether `tag` is the line of a release, such as `1.4` or `1`, and never moves because the policy has
    /// no tag rules.
    pub fn is_frozen_line_tag(&self, tag: &Tag) -> bool {
        let is_default =
            self.approved_commits.rule_for_tag(tag).is_some_and(|rule| rule.tags == TagPattern::Version);
        is_default && ReleaseVersion::from_tag(tag).is_some_and(|version| version.is_release_line())
    }

    /// The `git_tags` line that the policy needs, if the quorum states a git tag that no version is read
    /// from.
    pub fn suggest_git_tags_setting(&self) -> Option<String> {
        let git_tag = self.reported_commit.unparsed_git_tag.as_deref();
        git_tag.filter(|_| self.version().is_none()).and_then(GitTagTemplate::suggest_setting)
    }
}

/// The tags among which a newer release is searched.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TagSearchScope {
    /// Only tags with a higher version in their names.
    HigherVersions,
    /// Also tags whose names do not show the version of their release.
    AllTags,
}

fn is_template_rule(rule: &TagRule) -> bool {
    matches!(rule.tags, TagPattern::Named(_))
}
