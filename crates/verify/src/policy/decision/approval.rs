//! The permission to move tags to an image, and the tags that it covers.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use jiff::Timestamp;
use quorate_types::oci::{Digest, Repository, Tag};

use super::release::{Release, ReleasePosition};
use crate::attestation::summary::InputAttestation;
use crate::attestation::{CommitHash, VerificationSummary, VerifierId};
use crate::policy::model::names::NameGuess;
use crate::policy::model::tag::{
    ReleaseOrder, RequiredQuorum, TagKind, TagMismatch, TagPattern, TagRule, derive_version_tags,
};
use crate::policy::model::version::{
    GitTagTemplate, MalformedVersionTag, ReleaseVersion, is_final_version_tag,
};

/// Permission to move the tags of the policy to one digest. Only [`decide`](crate::policy::decide()) creates it.
///
/// It covers the release that the request means, and no other commit with the same image.
#[derive(Debug, Clone)]
pub struct Approval {
    pub(in crate::policy) repository: Repository,
    pub(in crate::policy) digest: Digest,
    pub(in crate::policy) policy_digest: Digest,
    pub(in crate::policy) required_quorum: RequiredQuorum,
    /// The release that the verdict reports.
    pub(in crate::policy) release: Release,
    /// Further releases that a promotion names, as in `--tag 1.4.2,1.5.0`.
    pub(in crate::policy) also_named: Vec<Release>,
    /// The git ref that the quorum states. If there are several, it is the ref with the highest version.
    pub(in crate::policy) git_ref: Option<String>,
    /// A git tag that the quorum states, but that the policy reads no version from.
    pub(in crate::policy) unparsed_git_tag: Option<String>,
    pub(in crate::policy) refs_by_version: BTreeMap<ReleaseVersion, Vec<String>>,
    /// The git refs that the quorum states in the same spelling.
    pub(in crate::policy) confirmed_refs: BTreeSet<String>,
    /// The git refs that at least one counted vote states, and that have an approved version or none.
    pub(in crate::policy) counted_refs: Vec<String>,
    pub(in crate::policy) counted_statements: BTreeSet<InputAttestation>,
    pub(in crate::policy) other_versions: Vec<OtherVersion>,
}

/// An approved or waiting version of the same images, which an approval does not cover.
#[derive(Debug, Clone)]
pub struct OtherVersion {
    pub version: ReleaseVersion,
    pub commit: CommitHash,
    pub is_approved: bool,
    /// Whether the approval covers another version of this commit.
    pub shares_commit: bool,
    /// The tags that would have this version in their names.
    pub tags: Vec<Tag>,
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
        &self.release.group.commit
    }

    /// The release order of the build.
    pub fn sequence(&self) -> u64 {
        self.release.group.sequence
    }

    /// Whether the quorum confirms the sequence. Provenances state none.
    pub fn is_sequence_confirmed(&self) -> bool {
        self.release.is_sequence_confirmed
    }

    /// The git ref that the quorum states, for every platform. If there are several, it is the one with the
    /// highest version.
    pub fn git_ref(&self) -> Option<&str> {
        self.git_ref.as_deref()
    }

    /// The git refs that an entry of a release log may state. The refs of the quorum come first, and then the shortest.
    pub(crate) fn counted_refs(&self) -> impl Iterator<Item = &str> {
        let mut refs: Vec<&str> = self.counted_refs.iter().map(String::as_str).collect();
        refs.sort_by_key(|git_ref| (!self.confirmed_refs.contains(*git_ref), git_ref.len()));
        refs.into_iter()
    }

    /// The version of the release: the highest one that the quorum states in its git tags.
    pub fn version(&self) -> Option<&ReleaseVersion> {
        self.release.version()
    }

    /// The versions that the quorum states.
    pub(crate) fn approved_versions(&self) -> impl Iterator<Item = &ReleaseVersion> {
        self.release.confirmed.versions.iter()
    }

    /// The approved versions of the reported commit, each with the git refs by which its votes state it.
    pub fn refs_by_version(&self) -> &BTreeMap<ReleaseVersion, Vec<String>> {
        &self.refs_by_version
    }

    pub fn other_versions(&self) -> &[OtherVersion] {
        &self.other_versions
    }

    /// The same approval for only some platforms, which permits no tag.
    pub(super) fn without_tags(mut self) -> Self {
        self.release.confirmed.by_rule.clear();
        self.also_named.clear();
        self
    }

    pub fn rule_for_tag(&self, tag: &Tag) -> Option<&TagRule> {
        Some(&self.release.confirmed.facts_for_tag(tag)?.rule)
    }

    /// The requirements of the tags that such a release can have.
    pub fn tag_quorums(&self) -> BTreeSet<&RequiredQuorum> {
        self.release.confirmed.by_rule.iter().map(|facts| &facts.rule.required_quorum).collect()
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
            inputs: self.counted_statements.clone(),
        }
    }

    /// The release that gets `tag`. If a promotion names several, it is the best one that the tag accepts.
    pub(crate) fn release_for_tag(&self, tag: &Tag) -> &Release {
        // The main release comes last, so it wins a tie.
        let releases = self.also_named.iter().chain([&self.release]);
        let best = releases.max_by_key(|release| {
            release.confirmed.position_for_tag(tag).ok().map(|position| position.sort_key())
        });
        best.unwrap_or(&self.release)
    }

    /// The position of the release among the releases that `tag` accepts.
    pub(crate) fn position_for_tag(&self, tag: &Tag) -> Result<ReleasePosition<'_>, TagMismatch> {
        self.release_for_tag(tag).confirmed.position_for_tag(tag)
    }

    /// The position of the release if `tag` names it already.
    pub(crate) fn position_under_tag(&self, tag: &Tag) -> Result<ReleasePosition<'_>, TagMismatch> {
        self.release.confirmed.position_under_tag(tag)
    }

    /// The position of the release for a tag without a rule.
    pub(crate) fn position_by_sequence(&self, tag_kind: TagKind) -> ReleasePosition<'_> {
        ReleasePosition {
            version: None,
            sequence: self.sequence(),
            is_sequence_confirmed: self.is_sequence_confirmed(),
            tag_kind,
        }
    }

    /// The position of the release among those that `tag` takes: by version if it counts, then by sequence.
    /// `None` if the tag does not take the release.
    pub fn release_order_for(&self, tag: &Tag) -> Option<ReleaseOrder> {
        self.position_for_tag(tag).ok().map(|position| position.release_order())
    }

    /// As [`Self::release_order_for`], if `tag` names the release already.
    pub(crate) fn release_order_under(&self, tag: &Tag) -> Option<ReleaseOrder> {
        self.position_under_tag(tag).ok().map(|position| position.release_order())
    }

    /// The tags that have a version of the approved releases in their names.
    pub(crate) fn list_version_tags(&self) -> Vec<Tag> {
        let mut tags = Vec::new();
        for Release { group, confirmed, .. } in self.also_named.iter().chain([&self.release]) {
            for version in &confirmed.versions {
                let rules = confirmed.by_rule.iter().map(|facts| &*facts.rule);
                tags.extend(derive_version_tags(rules, group.target.as_deref(), version));
            }
        }
        tags
    }

    /// The version of the image that counts for `tag`.
    pub fn version_for(&self, tag: &Tag) -> Option<&ReleaseVersion> {
        self.position_for_moves(tag)?.version
    }

    /// The position that decides whether `tag` moves to the release.
    fn position_for_moves(&self, tag: &Tag) -> Option<ReleasePosition<'_>> {
        let facts = &self.release_for_tag(tag).confirmed;
        Some(facts.to_position_for_moves(tag, facts.position_for_tag(tag).ok()?))
    }

    /// Whether `tag` can tell if this release is older or newer than a release of `version`.
    pub fn has_order_with(&self, version: Option<&ReleaseVersion>, tag: &Tag) -> bool {
        self.release.confirmed.can_order(tag, [self.version_for(tag), version])
    }

    /// Whether `tag` accepts both releases, and this release is known to be the newer one.
    pub fn is_newer_than(&self, other: &Self, tag: &Tag) -> bool {
        let Some(own) = self.position_for_moves(tag).filter(ReleasePosition::is_comparable) else {
            return false;
        };
        let other_order = other.position_for_moves(tag).map(|position| position.release_order());
        self.has_order_with(other.version_for(tag), tag) && Some(own.release_order()) > other_order
    }

    /// How `tag` may move. `None` if the policy does not allow the release to have it, or requires a higher
    /// quorum.
    pub fn permitted_tag_kind(&self, tag: &Tag) -> Option<TagKind> {
        let rule = self.rule_for_tag(tag)?;
        let is_accepted = matches!(self.position_for_tag(tag), Ok(_) | Err(TagMismatch::Prerelease));
        (is_accepted && rule.required_quorum.quorum <= self.required_quorum.quorum).then_some(rule.kind)
    }

    /// The tags that the policy gives this release without being asked: those with a fixed name, and those
    /// named by one of its versions.
    pub fn release_tags(&self) -> Vec<Tag> {
        // Another rule may own a name, and not take this release.
        self.release
            .confirmed
            .derived_tags()
            .into_iter()
            .filter(|tag| self.permitted_tag_kind(tag).is_some())
            .collect()
    }

    /// The commits by which the image gets these tags, each with its tags. The reported commit is left out.
    pub fn other_commits_for<'a>(
        &self,
        tags: impl IntoIterator<Item = &'a Tag>,
    ) -> BTreeMap<&CommitHash, Vec<Tag>> {
        let mut commits: BTreeMap<&CommitHash, Vec<Tag>> = BTreeMap::new();
        for tag in tags {
            commits.entry(&self.release_for_tag(tag).group.commit).or_default().push(tag.clone());
        }
        commits.remove(self.commit());
        commits
    }

    /// The `listed` tags that may name a newer release that `tag` takes. The highest version comes first.
    pub fn possibly_newer_tags(&self, tag: &Tag, listed: &BTreeSet<Tag>, scope: TagSearchScope) -> Vec<Tag> {
        let Some(rule) = self.rule_for_tag(tag) else { return Vec::new() };
        let own_version = if rule.kind == TagKind::Newest { self.version_for(tag) } else { None };
        // `2` takes releases of another line than `1`.
        let is_ruled_out = |version: &ReleaseVersion| {
            own_version.is_some_and(|ours| !version.may_name_newer_than(ours))
                || rule.derive_tag(Some(version)).is_some_and(|own| own != *tag)
        };

        let mut candidates: Vec<(Option<ReleaseVersion>, &Tag)> = Vec::new();
        for other in listed.iter().filter(|other| *other != tag) {
            let Some(other_rule) = self.rule_for_tag(other) else { continue };
            let NameGuess { version, is_ambiguous, .. } = NameGuess::under_rule(other, Some(other_rule));
            let may_be_newer = match &version {
                _ if other_rule.build_filter.has_disjoint_targets(&rule.build_filter) => false,
                None => scope == TagSearchScope::AllTags,
                // A wrong guess must not hide a release, and a suffix may mark a later build of our version.
                Some(version) if is_ambiguous && scope == TagSearchScope::AllTags => {
                    !version.is_usual() || own_version == Some(version) || !is_ruled_out(version)
                }
                Some(version) if !self.has_order_with(Some(version), tag) || is_ruled_out(version) => false,
                // Projects with other versions use such tags for nightly builds.
                Some(version)
                    if version.is_dashed_date()
                        && !own_version.is_some_and(ReleaseVersion::is_dashed_date) =>
                {
                    false
                }
                // A tag that is not named by a template may have any release.
                Some(_) if scope == TagSearchScope::AllTags && !other_rule.is_template() => true,
                // Build numbers such as `1532` are not versions, unless the policy uses them as versions.
                Some(_)
                    if !other_rule.is_template()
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

    /// The `listed` tags whose names have a higher version than this release, of the versions that `tag` accepts. The
    /// highest comes first. If the votes state no version, the `requested` tags show it.
    pub fn list_higher_version_tags(&self, tag: &Tag, requested: &[Tag], listed: &BTreeSet<Tag>) -> Vec<Tag> {
        let Some(rule) = self.rule_for_tag(tag).filter(|rule| rule.build_filter.accepts_git_tags()) else {
            return Vec::new();
        };
        let version_in = |tag: &Tag| {
            let rule = self.rule_for_tag(tag);
            let version = NameGuess::under_rule(tag, rule).version?;
            (rule.is_some() && !version.is_single_number() || is_final_version_tag(tag)).then_some(version)
        };

        let own_version = self.version().cloned().or_else(|| requested.iter().filter_map(version_in).max());
        if own_version.is_none() && rule.kind != TagKind::Newest {
            return Vec::new();
        }

        let mut higher: Vec<_> =
            listed.iter().filter_map(|other| Some((version_in(other)?, other))).collect();
        higher
            .retain(|(version, _)| rule.takes_version(tag, version) && Some(version) > own_version.as_ref());
        higher.sort();
        higher.into_iter().rev().map(|(_, other)| other.clone()).collect()
    }

    /// Whether `tag` is the line of a release, such as `1.4` or `1`, and never moves because the policy has
    /// no tag rules.
    pub fn is_frozen_line_tag(&self, tag: &Tag) -> bool {
        let is_default = self.rule_for_tag(tag).is_some_and(|rule| rule.tags == TagPattern::Version);
        is_default && ReleaseVersion::from_tag(tag).is_some_and(|version| version.is_release_line())
    }

    /// Such a git tag of the quorum, if the release has no version. The job of another git ref of the commit passes that ref.
    pub fn find_malformed_version_tag(&self, requested_ref: Option<&str>) -> Option<MalformedVersionTag> {
        let form = &self.release.confirmed.by_rule.first()?.rule.build_filter.git_tags;
        let is_meant = |git_ref: &&String| requested_ref.is_none_or(|requested| requested == *git_ref);

        self.confirmed_refs.iter().filter(is_meant).filter(|_| self.version().is_none()).find_map(|git_ref| {
            let suggestion = form.suggest_versioned_tag(git_ref)?;
            Some(MalformedVersionTag { git_tag: git_ref.strip_prefix("refs/tags/")?.to_owned(), suggestion })
        })
    }

    /// The `git_tags` line that the policy needs, if the quorum states a git tag that no version is read
    /// from.
    pub fn suggest_git_tags_setting(&self) -> Option<String> {
        if self.version().is_some() {
            return None;
        }
        GitTagTemplate::suggest_setting(self.unparsed_git_tag.as_deref()?)
    }
}

/// The tags among which a newer release is searched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TagSearchScope {
    /// Only tags with a higher version in their names.
    HigherVersions,
    /// Also tags whose names do not show the version of their release.
    AllTags,
}
