//! The permission to move tags to an image, and the tags that it covers.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use jiff::Timestamp;

use super::commits::{CommitSet, Position};
use super::tag::Newness;
use super::tag::{Bar, Feed, Pattern, TagKind, TagMismatch, TagRule};
use super::version::{GitTags, Version};
use super::vote::Group;
use crate::attestation::summary::Input;
use crate::attestation::{Commit, Summary, Verifier};
use crate::oci::{Digest, Repository, Tag};

/// Permission to move the tags of the policy to one digest. Only [`decide`](super::decide()) creates it.
///
/// An image can have several approved commits. Methods that take a tag consider all of them. The other methods describe
/// the commit that the verdict reports.
#[derive(Debug, Clone)]
pub struct Approval {
    pub(super) repository: Repository,
    pub(super) digest: Digest,
    pub(super) policy: Digest,
    pub(super) bar: Bar,
    pub(super) reported: ReportedCommit,
    /// All commits that have a quorum. It has no tag rules if only some platforms were judged.
    pub(super) approved: CommitSet,
    /// For a promotion: the commits and versions that have votes, but no quorum.
    pub(super) pending: CommitSet,
}

/// The approved commit whose votes a verdict shows.
#[derive(Debug, Clone)]
pub(super) struct ReportedCommit {
    pub group: Group,
    /// Whether the quorum states the sequence, for every platform.
    pub ordered: bool,
    /// The highest version that the quorum states, for every platform.
    pub version: Option<Version>,
    /// The git ref that the quorum states. If there are several, it is the ref with the highest version.
    pub git_ref: Option<String>,
    /// A git tag that the quorum states, but that the policy reads no version from.
    pub unparsed_git_tag: Option<String>,
    /// The statements that were counted.
    pub counted: BTreeSet<Input>,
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
    pub fn policy(&self) -> Digest {
        self.policy
    }

    /// The commit that was built.
    pub fn commit(&self) -> &Commit {
        &self.reported.group.commit
    }

    /// The release order of the build.
    pub fn sequence(&self) -> u64 {
        self.reported.group.sequence
    }

    /// Whether the quorum confirms the sequence. Provenances state none.
    pub fn is_ordered(&self) -> bool {
        self.reported.ordered
    }

    /// The git ref that the quorum states, for every platform. If there are several, it is the one with the
    /// highest version.
    pub fn git_ref(&self) -> Option<&str> {
        self.reported.git_ref.as_deref()
    }

    /// The version of the release: the highest one that the quorum states in its git tags.
    pub fn version(&self) -> Option<&Version> {
        self.reported.version.as_ref()
    }

    /// The versions of all approved commits.
    pub(crate) fn versions(&self) -> impl Iterator<Item = &Version> {
        self.approved.commits.iter().flat_map(|commit| &commit.versions)
    }

    /// The versions of this image that have votes, but no quorum.
    #[doc(hidden)]
    pub fn pending_versions(&self) -> BTreeSet<&Version> {
        let stated = self.pending.expected().flat_map(|commit| &commit.versions);
        stated.filter(|version| self.versions().all(|confirmed| confirmed != *version)).collect()
    }

    /// The requirements of the tags that such a release can have.
    pub fn bars(&self) -> BTreeSet<&Bar> {
        self.approved.rules.iter().map(|rule| &rule.bar).collect()
    }

    /// How many operators had to agree.
    pub fn quorum(&self) -> NonZeroU32 {
        self.bar.quorum
    }

    /// The environment whose quorum was met, if the rule has environments.
    pub fn environment(&self) -> Option<&str> {
        self.bar.environment.as_deref()
    }

    /// A summary attestation of this approval, for verifiers that can only check one signature.
    pub fn summary(&self, verifier: &Verifier, time: Timestamp) -> Summary {
        Summary {
            name: self.repository.clone(),
            index: self.digest,
            verifier: verifier.clone(),
            time,
            policy: self.policy,
            quorum: self.bar.quorum.get(),
            inputs: self.reported.counted.clone(),
        }
    }

    /// Where the image stands among the releases that `tag` accepts.
    pub(super) fn position(&self, tag: &Tag) -> Result<Position<'_>, TagMismatch> {
        self.approved.position(tag)
    }

    /// The position of the reported commit, for a tag without a rule.
    pub(super) fn reported_position(&self, kind: TagKind) -> Position<'_> {
        Position { group: &self.reported.group, version: None, ordered: self.reported.ordered, kind }
    }

    /// The position of the release among those that `tag` takes: by version if it counts, then by sequence.
    /// `None` if the tag does not take the release.
    pub fn newness(&self, tag: &Tag) -> Option<Newness> {
        self.position(tag).ok().map(|position| position.newness())
    }

    /// The version of the image that counts for `tag`.
    #[doc(hidden)]
    pub fn version_for(&self, tag: &Tag) -> Option<&Version> {
        self.position(tag).ok()?.version
    }

    /// Whether `tag` accepts both releases, and this release is known to be the newer one.
    #[doc(hidden)]
    pub fn is_newer_than(&self, other: &Self, tag: &Tag) -> bool {
        self.position(tag).is_ok_and(|position| position.is_comparable())
            && self.newness(tag) > other.newness(tag)
    }

    /// How `tag` may move. `None` if the policy does not allow the release to have it, or requires a higher
    /// quorum.
    pub fn permits(&self, tag: &Tag) -> Option<TagKind> {
        let rule = self.approved.rule(tag)?;
        let fits = matches!(self.position(tag), Ok(_) | Err(TagMismatch::Prerelease));
        (fits && rule.bar.quorum <= self.bar.quorum).then_some(rule.kind)
    }

    /// The builds that `tag` takes, if this release is none of them.
    pub fn is_not_fed(&self, tag: &Tag) -> Option<&Feed> {
        let rule = self.approved.rule(tag)?;
        matches!(self.position(tag), Err(TagMismatch::Feed)).then_some(&rule.feed)
    }

    /// The tags that the policy gives this release without being asked: those with a fixed name, and those
    /// named by a version of an approved commit.
    pub fn tags(&self) -> Vec<Tag> {
        // Another rule may own a name, and not take this release.
        self.approved.derived_tags().into_iter().filter(|tag| self.permits(tag).is_some()).collect()
    }

    /// The tags that the policy gives the highest version of the reported commit.
    pub(super) fn main_tags(&self) -> BTreeSet<Tag> {
        self.approved.main_tags_of(&self.reported.group)
    }

    /// The commits by which the image gets these tags, each with its tags. The reported commit is left out.
    #[doc(hidden)]
    pub fn other_commits_for<'a>(
        &self,
        tags: impl IntoIterator<Item = &'a Tag>,
    ) -> BTreeMap<&Commit, Vec<Tag>> {
        let mut commits: BTreeMap<&Commit, Vec<Tag>> = BTreeMap::new();
        for tag in tags {
            if let Ok(position) = self.approved.best_expected(tag) {
                commits.entry(&position.group.commit).or_default().push(tag.clone());
            }
        }
        commits.remove(self.commit());
        commits
    }

    /// The `listed` tags whose names contain a higher version than this release, and that may name a release
    /// that `tag` takes. The highest version comes first.
    pub fn newer(&self, tag: &Tag, listed: &BTreeSet<Tag>) -> Vec<Tag> {
        self.rivals(tag, listed, SearchScope::HigherVersions)
    }

    /// The `listed` tags that may name a newer release that `tag` takes. The highest version comes first.
    #[doc(hidden)]
    pub fn rivals(&self, tag: &Tag, listed: &BTreeSet<Tag>, scope: SearchScope) -> Vec<Tag> {
        let Some(rule) = self.approved.rule(tag) else { return Vec::new() };
        let ours = self.version_for(tag).filter(|_| rule.kind == TagKind::Newest);
        let mut rivals: Vec<(Option<Version>, &Tag)> = Vec::new();
        for other in listed.iter().filter(|other| *other != tag) {
            let Some(other_rule) = self.approved.rule(other) else { continue };
            let version = other_rule.hint(other);
            let is_rival = match &version {
                _ if other_rule.feed.is_apart_from(&rule.feed) => false,
                None => scope == SearchScope::AllTags,
                Some(version) if ours.is_some_and(|ours| !version.may_exceed(ours)) => false,
                // `2` takes releases of another line than `1`.
                Some(version) if rule.gives(Some(version)).is_some_and(|own| own != *tag) => false,
                // A tag that is not named by a template may have any release.
                Some(_) if scope == SearchScope::AllTags && !is_template(other_rule) => true,
                // Build numbers such as `1532` are not versions, unless the policy uses them as versions.
                Some(_)
                    if !is_template(other_rule)
                        && Version::of_tag(other).is_none_or(|version| version.is_number()) =>
                {
                    false
                }
                Some(version) => version.is_line() || rule.takes_version(version),
            };
            if is_rival {
                rivals.push((version, other));
            }
        }
        // Few tags have no version in their names. They come first.
        rivals.sort_by_key(|(version, tag)| (version.is_some(), Reverse(version.clone()), Reverse(*tag)));
        rivals.into_iter().map(|(_, tag)| tag.clone()).collect()
    }

    /// Whether `tag` is the line of a release, such as `1.4` or `1`, and never moves because the policy has
    /// no tag rules.
    pub fn is_line(&self, tag: &Tag) -> bool {
        let is_default = self.approved.rule(tag).is_some_and(|rule| rule.tags == Pattern::Version);
        is_default && Version::of_tag(tag).is_some_and(|version| version.is_line())
    }

    /// The `git_tags` line that the policy needs, if the quorum states a git tag that no version is read
    /// from.
    pub fn missing_line(&self) -> Option<String> {
        let git_tag = self.reported.unparsed_git_tag.as_deref();
        git_tag.filter(|_| self.version().is_none()).and_then(GitTags::suggestion)
    }
}

/// The tags among which a newer release is searched.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SearchScope {
    /// Only tags with a higher version in their names.
    HigherVersions,
    /// Also tags whose names do not show the version of their release.
    AllTags,
}

fn is_template(rule: &TagRule) -> bool {
    matches!(rule.tags, Pattern::Named(_))
}
