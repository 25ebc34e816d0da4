//! The commits of an image, and the position of the image among the releases that a tag accepts.
//!
//! Reproducible builds often give one image for several commits. For each tag, the best commit that the tag accepts
//! decides. So a later commit never hides an earlier version.

use std::collections::BTreeSet;

use super::candidate::Refusal;
use super::tag::ReleaseOrder;
use super::tag::{TagKind, TagMismatch, TagRule, find_tag_rule};
use super::version::{ReleaseVersion, fits_version_tag};
use super::vote::VoteGroup;
use crate::oci::Tag;
use crate::reason::Reason;

/// Commits that give one image, with the tag rules that apply to the image.
#[derive(Debug, Clone, Default)]
pub(super) struct CommitSet {
    pub rules: Vec<TagRule>,
    pub commits: Vec<CommitFactsFromVotes>,
}

/// The facts that votes state about one commit.
#[derive(Debug, Clone)]
pub(super) struct CommitFactsFromVotes {
    pub group: VoteGroup,
    /// Whether the caller accepts this commit. With `--expect-commit`, other commits give the image no tag.
    pub is_expected: bool,
    /// The versions in the git tags of the commit, in ascending order.
    pub versions: Vec<ReleaseVersion>,
    /// The facts for each of [`CommitSet::rules`]. `None` if the commit lacks the quorum of the rule.
    pub facts_by_rule: Vec<Option<TagRuleFacts>>,
}

/// The facts about a commit that the quorum of one tag rule states.
#[derive(Debug, Clone)]
pub(super) struct TagRuleFacts {
    /// Whether the rule accepts builds of the commit's target and git ref.
    pub passes_build_filter: bool,
    /// Whether the sequence is confirmed. Provenances state none.
    pub is_sequence_confirmed: bool,
    pub versions: Vec<ReleaseVersion>,
    /// The versions that a version tag may name if the policy has no tag rules. `None` allows any version.
    pub nameable_versions: Option<Vec<ReleaseVersion>>,
}

/// The position of an image among the releases that one tag accepts.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReleasePosition<'a> {
    /// The commit that decides.
    pub group: &'a VoteGroup,
    /// The highest version of this commit that the tag accepts.
    pub version: Option<&'a ReleaseVersion>,
    /// Whether the sequence of the commit is confirmed.
    pub is_sequence_confirmed: bool,
    pub tag_kind: TagKind,
}

impl<'a> ReleasePosition<'a> {
    /// The key by which releases are sorted for the tag.
    pub(super) fn release_order(&self) -> ReleaseOrder {
        (self.ordering_version().cloned(), self.group.sequence)
    }

    /// Whether the position can be compared with others, by version or by sequence.
    pub(super) fn is_comparable(&self) -> bool {
        self.is_sequence_confirmed || self.version.is_some()
    }

    /// The version, if the tag follows versions.
    fn ordering_version(&self) -> Option<&'a ReleaseVersion> {
        self.version.filter(|_| self.tag_kind == TagKind::Newest)
    }

    /// The key by which the commits of one image are sorted for the tag.
    fn sort_key(&self) -> CommitSortKey<'a> {
        CommitSortKey {
            version: self.ordering_version(),
            is_sequence_confirmed: self.is_sequence_confirmed,
            group: self.group,
        }
    }
}

/// Sorts the commits of one image for a tag. Earlier fields take precedence.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct CommitSortKey<'a> {
    version: Option<&'a ReleaseVersion>,
    is_sequence_confirmed: bool,
    group: &'a VoteGroup,
}

impl CommitSet {
    /// Where the image stands for `tag`: the position of its best commit that the tag accepts.
    ///
    /// # Errors
    /// If the tag accepts no expected commit: the mismatch of the commit that comes closest.
    pub(super) fn position_for_tag(&self, tag: &Tag) -> Result<ReleasePosition<'_>, TagMismatch> {
        self.best_expected_position(tag)?;
        self.best_position_among(self.commits.iter(), tag)
    }

    /// The position of the best expected commit that `tag` accepts.
    pub(super) fn best_expected_position(&self, tag: &Tag) -> Result<ReleasePosition<'_>, TagMismatch> {
        self.best_position_among(self.expected_commits(), tag)
    }

    /// The position of one commit for `tag`.
    pub(super) fn position_of_group(
        &self,
        group: &VoteGroup,
        tag: &Tag,
    ) -> Result<ReleasePosition<'_>, TagMismatch> {
        self.best_position_among(self.commits.iter().filter(|commit| commit.group == *group), tag)
    }

    fn best_position_among<'a>(
        &'a self,
        commits: impl Iterator<Item = &'a CommitFactsFromVotes>,
        tag: &Tag,
    ) -> Result<ReleasePosition<'a>, TagMismatch> {
        let (index, rule) = self.find_rule_with_index(tag).ok_or(TagMismatch::NoRule)?;
        let (mut best, mut closest_mismatch) = (None::<ReleasePosition<'a>>, TagMismatch::BuildFilter);
        for commit in commits {
            let Some(facts) = commit.facts_for_rule(index) else { continue };
            match facts.accepted_version(rule, tag) {
                Ok(version) => {
                    let group = &commit.group;
                    let position = ReleasePosition {
                        group,
                        version,
                        is_sequence_confirmed: facts.is_sequence_confirmed,
                        tag_kind: rule.kind,
                    };
                    best = best.into_iter().chain([position]).max_by_key(ReleasePosition::sort_key);
                }
                Err(mismatch) => closest_mismatch = closest_mismatch.max(mismatch),
            }
        }
        best.ok_or(closest_mismatch)
    }

    /// The rule that applies to `tag`.
    pub(super) fn rule_for_tag(&self, tag: &Tag) -> Option<&TagRule> {
        find_tag_rule(&self.rules, |rule| rule, tag)
    }

    fn find_rule_with_index(&self, tag: &Tag) -> Option<(usize, &TagRule)> {
        let rule = self.rule_for_tag(tag)?;
        self.rules.iter().enumerate().find(|(_, other)| std::ptr::eq(*other, rule))
    }

    /// The commits that the caller accepts.
    pub(super) fn expected_commits(&self) -> impl DoubleEndedIterator<Item = &CommitFactsFromVotes> {
        self.commits.iter().filter(|commit| commit.is_expected)
    }

    /// The versions of the expected commits that the name of `tag` is compared with.
    pub(super) fn versions_for_tag(&self, tag: &Tag) -> BTreeSet<&ReleaseVersion> {
        let Some((index, _)) = self.find_rule_with_index(tag) else { return BTreeSet::new() };
        let facts = self.expected_commits().filter_map(|commit| commit.facts_for_rule(index));
        facts.flat_map(|facts| facts.nameable_versions.as_ref().unwrap_or(&facts.versions)).collect()
    }

    /// The tag names that the rules derive from the expected commits: fixed names, and names for each version. A
    /// pre-release gets no name if its commit has a higher version.
    pub(super) fn derived_tags(&self) -> BTreeSet<Tag> {
        let mut tags = BTreeSet::new();
        for (rule, facts) in self.expected_commits().flat_map(|commit| self.rules_with_facts(commit)) {
            let highest = rule.highest_version(&facts.versions);
            let gets_tag = |version: &&ReleaseVersion| {
                rule.accepts_version(version) && (!version.is_prerelease() || Some(*version) == highest)
            };
            let versions = facts.versions.iter().filter(gets_tag);
            tags.extend(versions.map(Some).chain([None]).filter_map(|version| rule.derive_tag(version)));
        }
        tags
    }

    /// The tag names that the rules derive from the highest version of one commit.
    pub(super) fn highest_version_tags(&self, group: &VoteGroup) -> BTreeSet<Tag> {
        let commit = self.commits.iter().filter(|commit| commit.group == *group);
        let rules = commit.flat_map(|commit| self.rules_with_facts(commit));
        rules.filter_map(|(rule, facts)| rule.derive_tag(rule.highest_version(&facts.versions))).collect()
    }

    fn rules_with_facts<'a>(
        &'a self,
        commit: &'a CommitFactsFromVotes,
    ) -> impl Iterator<Item = (&'a TagRule, &'a TagRuleFacts)> {
        self.rules.iter().zip(&commit.facts_by_rule).filter_map(|(rule, facts)| Some((rule, facts.as_ref()?)))
    }
}

impl CommitFactsFromVotes {
    fn facts_for_rule(&self, rule_index: usize) -> Option<&TagRuleFacts> {
        self.facts_by_rule.get(rule_index)?.as_ref()
    }
}

impl TagRuleFacts {
    /// The version of the commit that counts for `tag`, if the tag accepts the commit.
    fn accepted_version(&self, rule: &TagRule, tag: &Tag) -> Result<Option<&ReleaseVersion>, TagMismatch> {
        let version = rule.accepted_version(tag, self.passes_build_filter, &self.versions)?;
        match &self.nameable_versions {
            Some(versions) if !fits_version_tag(tag, versions) => Err(TagMismatch::Version),
            _ => Ok(version),
        }
    }
}

/// The refusal if `verify` does not accept `tag` for an image because of this mismatch.
pub(super) fn refusal_for_tag_mismatch(
    mismatch: TagMismatch,
    tag: &Tag,
    commits: &CommitSet,
) -> Option<Refusal> {
    let (reason, detail) = match mismatch {
        TagMismatch::BuildFilter => {
            let filter = &commits.rule_for_tag(tag)?.feed;
            (
                Reason::TagFeed,
                format!("`{tag}` only takes releases of {filter}, and too few votes state that"),
            )
        }
        TagMismatch::Version => {
            let stated: Vec<String> = commits.versions_for_tag(tag).iter().map(ToString::to_string).collect();
            let stated = if stated.is_empty() { "no version".to_owned() } else { stated.join(", ") };
            let detail =
                format!("`{tag}` needs a release of the version in its name, and the votes state {stated}");
            (Reason::TagVersion, detail)
        }
        TagMismatch::NoRule | TagMismatch::Prerelease => return None,
    };
    Some(Refusal { reason, detail })
}
