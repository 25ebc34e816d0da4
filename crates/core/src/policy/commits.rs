//! The commits of an image, and the position of the image among the releases that a tag accepts.
//!
//! Reproducible builds often give one image for several commits. For each tag, the best commit that the tag accepts
//! decides. So a later commit never hides an earlier version.

use std::collections::BTreeSet;

use super::candidate::Refusal;
use super::tag::Newness;
use super::tag::{TagKind, TagMismatch, TagRule, find_rule};
use super::version::{Version, fits_version_tag};
use super::vote::Group;
use crate::oci::Tag;
use crate::reason::Reason;

/// Commits that give one image, with the tag rules that apply to the image.
#[derive(Debug, Clone, Default)]
pub(super) struct CommitSet {
    pub rules: Vec<TagRule>,
    pub commits: Vec<CommitFacts>,
}

/// The facts that votes state about one commit.
#[derive(Debug, Clone)]
pub(super) struct CommitFacts {
    pub group: Group,
    /// Whether the caller accepts this commit. With `--expect-commit`, other commits give the image no tag.
    pub is_expected: bool,
    /// The versions in the git tags of the commit, in ascending order.
    pub versions: Vec<Version>,
    /// The facts for each of [`CommitSet::rules`]. `None` if the commit lacks the quorum of the rule.
    pub by_rule: Vec<Option<RuleFacts>>,
}

/// The facts about a commit that the quorum of one tag rule states.
#[derive(Debug, Clone)]
pub(super) struct RuleFacts {
    /// Whether the rule accepts builds of the commit's target and git ref.
    pub feed_matches: bool,
    /// Whether the sequence is confirmed. Provenances state none.
    pub ordered: bool,
    pub versions: Vec<Version>,
    /// The versions that a version tag may name if the policy has no tag rules. `None` allows any version.
    pub nameable_versions: Option<Vec<Version>>,
}

/// The position of an image among the releases that one tag accepts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Position<'a> {
    /// The commit that decides.
    pub group: &'a Group,
    /// The highest version of this commit that the tag accepts.
    pub version: Option<&'a Version>,
    /// Whether the sequence of the commit is confirmed.
    pub ordered: bool,
    pub kind: TagKind,
}

impl<'a> Position<'a> {
    /// The key by which releases are sorted for the tag.
    pub(super) fn newness(&self) -> Newness {
        (self.leading_version().cloned(), self.group.sequence)
    }

    /// Whether the position can be compared with others, by version or by sequence.
    pub(super) fn is_comparable(&self) -> bool {
        self.ordered || self.version.is_some()
    }

    /// The version, if the tag follows versions.
    fn leading_version(&self) -> Option<&'a Version> {
        self.version.filter(|_| self.kind == TagKind::Newest)
    }

    /// The key by which the commits of one image are sorted for the tag.
    fn sort_key(&self) -> CommitSortKey<'a> {
        CommitSortKey {
            version: self.leading_version(),
            is_sequence_confirmed: self.ordered,
            group: self.group,
        }
    }
}

/// Sorts the commits of one image for a tag. Earlier fields take precedence.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct CommitSortKey<'a> {
    version: Option<&'a Version>,
    is_sequence_confirmed: bool,
    group: &'a Group,
}

impl CommitSet {
    /// Where the image stands for `tag`: the position of its best commit that the tag accepts.
    ///
    /// # Errors
    /// If the tag accepts no expected commit: the mismatch of the commit that comes closest.
    pub(super) fn position(&self, tag: &Tag) -> Result<Position<'_>, TagMismatch> {
        self.best_expected(tag)?;
        self.best_of(self.commits.iter(), tag)
    }

    /// The position of the best expected commit that `tag` accepts.
    pub(super) fn best_expected(&self, tag: &Tag) -> Result<Position<'_>, TagMismatch> {
        self.best_of(self.expected(), tag)
    }

    /// The position of one commit for `tag`.
    pub(super) fn position_of(&self, group: &Group, tag: &Tag) -> Result<Position<'_>, TagMismatch> {
        self.best_of(self.commits.iter().filter(|commit| commit.group == *group), tag)
    }

    fn best_of<'a>(
        &'a self,
        commits: impl Iterator<Item = &'a CommitFacts>,
        tag: &Tag,
    ) -> Result<Position<'a>, TagMismatch> {
        let (index, rule) = self.find_rule(tag).ok_or(TagMismatch::NoRule)?;
        let (mut best, mut closest) = (None::<Position<'a>>, TagMismatch::Feed);
        for commit in commits {
            let Some(facts) = commit.facts_for(index) else { continue };
            match facts.accepted_version(rule, tag) {
                Ok(version) => {
                    let group = &commit.group;
                    let position = Position { group, version, ordered: facts.ordered, kind: rule.kind };
                    best = best.into_iter().chain([position]).max_by_key(Position::sort_key);
                }
                Err(mismatch) => closest = closest.max(mismatch),
            }
        }
        best.ok_or(closest)
    }

    /// The rule that applies to `tag`.
    pub(super) fn rule(&self, tag: &Tag) -> Option<&TagRule> {
        find_rule(&self.rules, |rule| rule, tag)
    }

    fn find_rule(&self, tag: &Tag) -> Option<(usize, &TagRule)> {
        let rule = self.rule(tag)?;
        self.rules.iter().enumerate().find(|(_, other)| std::ptr::eq(*other, rule))
    }

    /// The commits that the caller accepts.
    pub(super) fn expected(&self) -> impl DoubleEndedIterator<Item = &CommitFacts> {
        self.commits.iter().filter(|commit| commit.is_expected)
    }

    /// The versions of the expected commits that the name of `tag` is compared with.
    pub(super) fn versions_for(&self, tag: &Tag) -> BTreeSet<&Version> {
        let Some((index, _)) = self.find_rule(tag) else { return BTreeSet::new() };
        let facts = self.expected().filter_map(|commit| commit.facts_for(index));
        facts.flat_map(|facts| facts.nameable_versions.as_ref().unwrap_or(&facts.versions)).collect()
    }

    /// The tag names that the rules derive from the expected commits: fixed names, and names for each version. A
    /// pre-release gets no name if its commit has a higher version.
    pub(super) fn derived_tags(&self) -> BTreeSet<Tag> {
        let mut tags = BTreeSet::new();
        for (rule, facts) in self.expected().flat_map(|commit| self.rules_with_facts(commit)) {
            let highest = rule.highest_version(&facts.versions);
            let is_named = |version: &&Version| {
                rule.takes_version(version) && (!version.is_prerelease() || Some(*version) == highest)
            };
            let versions = facts.versions.iter().filter(is_named);
            tags.extend(versions.map(Some).chain([None]).filter_map(|version| rule.gives(version)));
        }
        tags
    }

    /// The tag names that the rules derive from the highest version of one commit.
    pub(super) fn main_tags_of(&self, group: &Group) -> BTreeSet<Tag> {
        let commit = self.commits.iter().filter(|commit| commit.group == *group);
        let rules = commit.flat_map(|commit| self.rules_with_facts(commit));
        rules.filter_map(|(rule, facts)| rule.gives(rule.highest_version(&facts.versions))).collect()
    }

    fn rules_with_facts<'a>(
        &'a self,
        commit: &'a CommitFacts,
    ) -> impl Iterator<Item = (&'a TagRule, &'a RuleFacts)> {
        self.rules.iter().zip(&commit.by_rule).filter_map(|(rule, facts)| Some((rule, facts.as_ref()?)))
    }
}

impl CommitFacts {
    fn facts_for(&self, rule_index: usize) -> Option<&RuleFacts> {
        self.by_rule.get(rule_index)?.as_ref()
    }
}

impl RuleFacts {
    /// The version of the commit that counts for `tag`, if the tag accepts the commit.
    fn accepted_version(&self, rule: &TagRule, tag: &Tag) -> Result<Option<&Version>, TagMismatch> {
        let version = rule.accepted_version(tag, self.feed_matches, &self.versions)?;
        match &self.nameable_versions {
            Some(versions) if !fits_version_tag(tag, versions) => Err(TagMismatch::Version),
            _ => Ok(version),
        }
    }
}

/// The refusal if `verify` does not accept `tag` for an image because of this mismatch.
pub(super) fn explain_mismatch(mismatch: TagMismatch, tag: &Tag, commits: &CommitSet) -> Option<Refusal> {
    let (reason, detail) = match mismatch {
        TagMismatch::Feed => {
            let feed = &commits.rule(tag)?.feed;
            (Reason::TagFeed, format!("`{tag}` only takes releases of {feed}, and too few votes state that"))
        }
        TagMismatch::Version => {
            let stated: Vec<String> = commits.versions_for(tag).iter().map(ToString::to_string).collect();
            let stated = if stated.is_empty() { "no version".to_owned() } else { stated.join(", ") };
            let detail =
                format!("`{tag}` needs a release of the version in its name, and the votes state {stated}");
            (Reason::TagVersion, detail)
        }
        TagMismatch::NoRule | TagMismatch::Prerelease => return None,
    };
    Some(Refusal { reason, detail })
}
