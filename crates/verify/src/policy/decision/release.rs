//! A release: one commit of an image, with its versions and its sequence.
//!
//! Reproducible builds often give one image for several commits. Each of these commits is a release of its own.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_types::oci::Tag;
use quorate_types::reason::Reason;

use super::refusal::Refusal;
use super::tally::GroupOutcome;
use super::vote::VoteGroup;
use crate::policy::model::git_refs::advise_on_short_refs;
use crate::policy::model::names::fits_version_tag;
use crate::policy::model::tag::{Glob, ReleaseOrder, TagKind, TagMismatch, TagRule, find_tag_rule};
use crate::policy::model::version::{ReleaseVersion, is_final_version_tag};

/// One commit of an image, as its votes describe it.
#[derive(Debug, Clone)]
pub(crate) struct Release {
    pub group: VoteGroup,
    pub outcome: GroupOutcome,
    /// How close an unapproved release is to its quorum: the agreeing operators of all platforms.
    pub agreeing_operators: usize,
    /// Whether the quorum states the sequence. Provenances state none.
    pub is_sequence_confirmed: bool,
    /// The versions by which a request can name the release. One vote or dissent is enough to state one.
    pub version_names: Vec<ReleaseVersion>,
    /// Whether the policy's quorum has voted for the commit, whatever dissents, age and options do to these votes.
    pub has_cast_quorum: bool,
    /// The facts that the quorum states. Only they give the release a tag.
    pub confirmed: ReleaseFacts,
    /// The facts that at least one builder states. They show whether more votes would give the release a tag.
    pub stated: ReleaseFacts,
}

/// The facts about a release that decide which tags accept it.
#[derive(Debug, Clone)]
pub(crate) struct ReleaseFacts {
    /// The versions in the git tags of the commit, in ascending order.
    pub versions: Vec<ReleaseVersion>,
    pub sequence: u64,
    /// Each tag rule can have its own quorum, and so has its own facts.
    pub by_rule: Vec<TagRuleFacts>,
    /// The facts for a final version that no rule governs, such as `v2.0.7` beside the rule `{version}`. Checks compare
    /// such a tag as if the policy had no tag rules. `None` if it has none.
    pub for_ungoverned_versions: Option<TagRuleFacts>,
}

/// The facts about a release for one tag rule.
#[derive(Debug, Clone)]
#[allow(clippy::struct_excessive_bools, reason = "each is an independent fact")]
pub(crate) struct TagRuleFacts {
    pub rule: Arc<TagRule>,
    /// Whether the release has the quorum of the rule's environment.
    pub has_quorum: bool,
    /// Whether the rule accepts builds of the commit's target and git ref.
    pub passes_build_filter: bool,
    /// Whether the rule accepts the commit whichever versions it has, for example as the build of a branch.
    pub accepts_ref_without_version: bool,
    pub is_sequence_confirmed: bool,
    pub versions: Vec<ReleaseVersion>,
    /// The git tags such as `v2` or `v1.4.0.post1`, which have no place in the order of versions. Each still confirms the
    /// image tag of its own name.
    pub unordered_git_tags: Vec<String>,
    pub maturity: Maturity,
    pub regular_quorum: RegularQuorum,
}

/// Whether a commit is a pre-release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Maturity {
    /// The commit has a final version, or no version.
    Regular,
    Prerelease,
    /// A pre-release that keeps a tag such as `latest`, but does not get one. It also has a quorum of votes without a version, as
    /// the build of a branch does, and a further vote must not take that approval away.
    PrereleaseThatKeepsTags,
}

/// Whether the votes that state no pre-release have the quorum of a tag (invariant 51).
///
/// Unlike [`Maturity`], one builder can decide this, so it must not take its position from a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RegularQuorum {
    /// They have the quorum, or the tag accepts pre-releases.
    Met,
    Missing,
}

/// The position of a release among the releases that one tag accepts.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReleasePosition<'a> {
    /// The highest version of the release that the tag accepts.
    pub version: Option<&'a ReleaseVersion>,
    pub sequence: u64,
    pub is_sequence_confirmed: bool,
    pub tag_kind: TagKind,
}

/// Sorts the releases of one image. Earlier fields take precedence.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ReleaseSortKey<'a> {
    pub version: Option<&'a ReleaseVersion>,
    pub is_sequence_confirmed: bool,
    pub sequence: u64,
}

impl Release {
    pub(super) fn is_approved(&self) -> bool {
        self.outcome == GroupOutcome::Met
    }

    /// The version that reports show. An approved release only has the versions that its quorum states.
    pub(super) fn version(&self) -> Option<&ReleaseVersion> {
        if self.is_approved() { self.confirmed.versions.last() } else { self.stated.versions.last() }
    }

    /// The stated versions, except for those of moving git tags such as `v1`.
    pub(super) fn list_whole_versions(&self) -> impl Iterator<Item = &ReleaseVersion> {
        self.version_names.iter().filter(|version| !version.is_line_among(&self.version_names))
    }

    /// The release as if no builder had voted for its other versions. An empty list sets no limit.
    pub(super) fn limited_to(&self, versions: &[ReleaseVersion]) -> Self {
        let mut limited = self.clone();
        if !versions.is_empty() {
            limited.confirmed.limit_to(versions);
            limited.stated.limit_to(versions);
        }
        limited
    }

    /// The refusal for a tag that does not accept the facts that the quorum states.
    pub(super) fn explain_mismatch(&self, tag: &Tag, mismatch: TagMismatch) -> Option<Refusal> {
        if mismatch == TagMismatch::Version && self.stated.has_version_of_tag(tag) {
            let detail = format!("too few votes state the version of `{tag}`");
            return Some(Refusal { reason: Reason::TagVersion, detail });
        }
        self.confirmed.explain_mismatch(tag, mismatch)
    }

    /// The release in a message: its version, then its commit.
    pub(super) fn describe(&self) -> String {
        let commit = self.group.commit.as_str();
        match self.version() {
            Some(version) => format!("{version} (commit {commit:.8})"),
            None => format!("commit {commit:.8}"),
        }
    }
}

impl ReleaseFacts {
    /// The position at which the release would take `tag`.
    pub(crate) fn position_for_tag(&self, tag: &Tag) -> Result<ReleasePosition<'_>, TagMismatch> {
        let facts = self.facts_for_tag(tag).ok_or(TagMismatch::NoRule)?;
        let version = facts.find_accepted_version(tag)?;

        if facts.regular_quorum != RegularQuorum::Met {
            return Err(TagMismatch::Prerelease);
        }
        Ok(facts.position(version, self.sequence))
    }

    /// The rule of `tag`, if only invariant 51 keeps the release from taking the tag. Further votes can change that.
    pub(super) fn find_rule_without_regular_quorum(&self, tag: &Tag) -> Option<&TagRule> {
        let facts = self.facts_for_tag(tag).filter(|facts| facts.regular_quorum != RegularQuorum::Met)?;
        facts.find_accepted_version(tag).is_ok().then_some(&*facts.rule)
    }

    /// Why a check refuses the release under `tag`.
    pub(crate) fn find_mismatch_in_check(&self, tag: &Tag) -> Option<TagMismatch> {
        let lacks_quorum =
            self.facts_for_tag(tag).is_some_and(|facts| facts.regular_quorum == RegularQuorum::Missing);
        self.position_under_tag(tag).err().or(lacks_quorum.then_some(TagMismatch::Prerelease))
    }

    /// The position of the release if `tag` names it already. A check may still refuse it there.
    pub(crate) fn position_under_tag(&self, tag: &Tag) -> Result<ReleasePosition<'_>, TagMismatch> {
        let Some(facts) = self.facts_for_tag(tag) else {
            return Err(if self.has_version_of_tag(tag) {
                TagMismatch::NoRule
            } else {
                TagMismatch::Version
            });
        };
        let keeps_tag = facts.maturity == Maturity::PrereleaseThatKeepsTags && !facts.rule.is_template();

        match facts.find_accepted_version(tag) {
            Err(TagMismatch::Prerelease) if keeps_tag => Ok(facts.position(None, self.sequence)),
            version => Ok(facts.position(version?, self.sequence)),
        }
    }

    /// Whether the release has the version or line in the name of `tag`, if the rule of the tag compares versions.
    pub(super) fn has_version_of_tag(&self, tag: &Tag) -> bool {
        self.facts_for_check(tag).is_none_or(|facts| facts.has_version_of_tag(tag))
    }

    /// The position that decides whether `tag` moves. If a commit has both a date and another version, and the two have
    /// no order, the date is ignored. So a nightly build of a released commit does not turn `latest` into a tag for dates.
    pub(crate) fn to_position_for_moves<'a>(
        &'a self,
        tag: &Tag,
        position: ReleasePosition<'a>,
    ) -> ReleasePosition<'a> {
        let (Some(facts), Some(highest)) = (self.facts_for_tag(tag), position.version) else {
            return position;
        };

        let is_accepted = |version: &&ReleaseVersion| {
            facts.rule.accepted_version(tag, true, std::slice::from_ref(*version)) == Ok(Some(*version))
        };
        let mut accepted = facts.versions.iter().rev().filter(is_accepted);
        let other = accepted.find(|version| !facts.rule.build_filter.git_tags.can_order(version, highest));
        ReleasePosition { version: other.or(Some(highest)), ..position }
    }

    /// Whether the rule of `tag` can tell which of two versions is newer. A missing version is older than any other.
    pub(crate) fn can_order(&self, tag: &Tag, versions: [Option<&ReleaseVersion>; 2]) -> bool {
        let (Some(facts), [Some(one), Some(other)]) = (self.facts_for_tag(tag), versions) else {
            return true;
        };
        facts.rule.kind != TagKind::Newest || facts.rule.build_filter.git_tags.can_order(one, other)
    }

    /// The facts with which a check compares `tag`.
    pub(super) fn facts_for_check(&self, tag: &Tag) -> Option<&TagRuleFacts> {
        let ungoverned = || self.for_ungoverned_versions.as_ref().filter(|_| is_final_version_tag(tag));
        self.facts_for_tag(tag).or_else(ungoverned)
    }

    /// The facts for the rule that applies to `tag`.
    pub(super) fn facts_for_tag(&self, tag: &Tag) -> Option<&TagRuleFacts> {
        find_tag_rule(&self.by_rule, |facts| &facts.rule, tag)
    }

    /// The tag names that the rules derive: fixed names, and names for each version. A pre-release gets no name if its
    /// commit has a higher version, and neither does a moving git tag such as `v1.4` beside `v1.4.2`.
    pub(super) fn derived_tags(&self) -> BTreeSet<Tag> {
        let mut tags = BTreeSet::new();
        for TagRuleFacts { rule, versions, .. } in &self.by_rule {
            tags.extend(rule.derive_tag(None));

            let highest = rule.highest_version(versions);
            for version in versions {
                let is_superseded =
                    version.is_line_among(versions) || version.is_prerelease() && Some(version) != highest;
                if rule.accepts_version(version) && !is_superseded {
                    tags.extend(rule.derive_tag(Some(version)));
                }
            }
        }
        tags
    }

    /// The derived tags that accept the release, and whose quorum it has.
    pub(super) fn obtainable_tags(&self) -> BTreeSet<Tag> {
        let mut tags = self.derived_tags();
        tags.retain(|tag| self.position_for_tag(tag).is_ok());
        tags.retain(|tag| self.facts_for_tag(tag).is_some_and(|facts| facts.has_quorum));
        tags
    }

    /// Removes the other versions, so that they give the release no tag and no position.
    pub(super) fn retain_versions(&mut self, is_kept: impl Fn(&ReleaseVersion) -> bool) {
        self.versions.retain(&is_kept);
        for facts in &mut self.by_rule {
            facts.versions.retain(&is_kept);
        }
    }

    /// Removes the other versions, and with them each tag that only accepts the commit for their git tags.
    fn limit_to(&mut self, versions: &[ReleaseVersion]) {
        let is_kept = |version: &ReleaseVersion| versions.contains(version);
        for facts in &mut self.by_rule {
            facts.passes_build_filter &= facts.accepts_ref_without_version
                || facts.versions.is_empty()
                || facts.versions.iter().any(is_kept);
        }
        self.retain_versions(is_kept);
    }

    /// The refusal for a tag that does not accept the release. `None` if the policy has no rule for the tag.
    pub(crate) fn explain_mismatch(&self, tag: &Tag, mismatch: TagMismatch) -> Option<Refusal> {
        let facts = self.facts_for_check(tag)?;
        let versions: Vec<String> = facts.versions.iter().map(ToString::to_string).collect();
        let stated = if versions.is_empty() { "no version".to_owned() } else { versions.join(", ") };

        let (reason, detail) = match mismatch {
            TagMismatch::NoRule => return None,
            TagMismatch::BuildFilter => {
                let build_filter = &facts.rule.build_filter;
                let advice =
                    advise_on_short_refs(build_filter.refs.iter().map(Glob::as_str), &build_filter.git_tags);
                (
                    Reason::TagFeed,
                    format!(
                        "`{tag}` only takes releases of {build_filter}, and too few votes state that{advice}"
                    ),
                )
            }
            TagMismatch::Version => (
                Reason::TagVersion,
                format!("`{tag}` needs a release of the version in its name, and the votes state {stated}"),
            ),
            TagMismatch::Prerelease if facts.maturity == Maturity::Regular && facts.versions.is_empty() => (
                Reason::TagPrerelease,
                format!("`{tag}` does not accept pre-releases, and the quorum needs a vote that states one"),
            ),
            TagMismatch::Prerelease => {
                (Reason::TagPrerelease, format!("`{tag}` does not accept pre-releases"))
            }
        };
        Some(Refusal { reason, detail })
    }
}

impl TagRuleFacts {
    /// The version that counts for `tag`, if the tag accepts the facts that a quorum states.
    fn find_accepted_version(&self, tag: &Tag) -> Result<Option<&ReleaseVersion>, TagMismatch> {
        let version = self.rule.accepted_version(tag, self.passes_build_filter, &self.versions)?;

        if !self.has_version_of_tag(tag) {
            return Err(TagMismatch::Version);
        }
        if self.maturity != Maturity::Regular && !self.rule.accepts_prereleases() {
            return Err(TagMismatch::Prerelease);
        }
        Ok(version)
    }

    fn has_version_of_tag(&self, tag: &Tag) -> bool {
        let has_name = self.rule.accepted_version(tag, true, &self.versions) != Err(TagMismatch::Version);
        has_name && (!self.rule.reads_version_from(tag) || self.states_version_of(tag))
    }

    fn states_version_of(&self, tag: &Tag) -> bool {
        let name = tag.as_str().trim_start_matches('v');
        // Image tags often spell Python's `1.8.0rc1` as `1.8.0-rc1`.
        let is_respelled = |version: &ReleaseVersion| {
            version.is_python_prerelease() && version.to_string() == name.replacen('-', "", 1)
        };

        fits_version_tag(tag, &self.versions)
            || self.versions.iter().any(is_respelled)
            || self.unordered_git_tags.iter().any(|git_tag| git_tag.trim_start_matches('v') == name)
    }

    fn position<'a>(&self, version: Option<&'a ReleaseVersion>, sequence: u64) -> ReleasePosition<'a> {
        ReleasePosition {
            version,
            sequence,
            is_sequence_confirmed: self.is_sequence_confirmed,
            tag_kind: self.rule.kind,
        }
    }
}

impl<'a> ReleasePosition<'a> {
    /// The key by which releases are sorted for the tag.
    pub(super) fn release_order(&self) -> ReleaseOrder {
        (self.ordering_version().cloned(), self.sequence)
    }

    /// Whether the position can be compared with others, by version or by sequence.
    pub(crate) fn is_comparable(&self) -> bool {
        self.is_sequence_confirmed || self.version.is_some()
    }

    /// The key by which the releases of one image are sorted for the tag.
    pub(super) fn sort_key(&self) -> ReleaseSortKey<'a> {
        ReleaseSortKey {
            version: self.ordering_version(),
            is_sequence_confirmed: self.is_sequence_confirmed,
            sequence: self.sequence,
        }
    }

    /// The version, if the tag follows versions.
    fn ordering_version(&self) -> Option<&'a ReleaseVersion> {
        if self.tag_kind == TagKind::Newest { self.version } else { None }
    }
}
