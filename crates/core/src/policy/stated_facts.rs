//! Finds the facts about a commit, such as its versions, that enough counted votes state.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use super::candidate::PlatformImage;
use super::commits::{CommitFactsFromVotes, CommitSet, TagRuleFacts};
use super::model::ImageRule;
use super::tag::{TagPattern, TagRule};
use super::tally::{CountedVote, GroupOutcome, JudgedGroup};
use super::version::ReleaseVersion;
use super::vote::VoteGroup;
use crate::oci::Platform;

/// Git refs, sorted by their versions. Refs without a version come first.
pub(super) type VersionedGitRefs<'a> = BTreeSet<(Option<ReleaseVersion>, &'a str)>;

/// The votes for one commit, after they were counted.
pub(super) struct JudgedCommit<'a> {
    pub group: VoteGroup,
    pub votes: JudgedGroup<'a>,
    /// Whether the caller accepts this commit.
    pub is_expected: bool,
    /// Whether only the number of votes decides: no builder disagrees, and no required builder or platform is missing.
    pub is_undisputed: bool,
}

/// The quorums by which the votes for the images are read.
#[derive(Clone, Copy)]
pub(super) struct CommitFactFinder<'a> {
    pub rule: &'a ImageRule,
    pub images: &'a BTreeMap<Platform, PlatformImage>,
    /// The quorum of the release.
    pub release_quorum: usize,
    /// The quorum that the caller requires, if it is higher.
    pub raised_quorum: Option<NonZeroU32>,
    /// Replaces `raised_quorum` for the git refs that a tag rule requires.
    pub raised_quorum_for_refs: Option<NonZeroU32>,
}

/// Which votes decide the versions that a version tag may name, if the policy has no tag rules.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum VersionEvidence {
    /// No vote for an approved commit states a version.
    None,
    /// Only fewer votes than the quorum state a version.
    SomeVotes,
    Quorum,
}

impl CommitFactFinder<'_> {
    /// The commits that have the quorum of the release, or the lower quorum of a tag rule.
    pub(super) fn approved_commits(&self, commits: &[JudgedCommit<'_>]) -> CommitSet {
        let rules = self.rule.tag_rules();
        let undisputed = || commits.iter().filter(|commit| commit.is_undisputed);
        let version_evidence = |rule: &TagRule| {
            let found = undisputed().map(|commit| self.version_evidence(rule, &commit.votes));
            found.max().unwrap_or(VersionEvidence::None)
        };
        let evidence: Vec<VersionEvidence> = rules.iter().map(version_evidence).collect();
        let approved = undisputed().filter_map(|JudgedCommit { group, votes, is_expected, .. }| {
            let facts = |(rule, evidence)| self.confirmed_facts(rule, group, votes, evidence);
            let by_rule: Vec<_> = rules.iter().zip(evidence.iter().copied()).map(facts).collect();
            (votes.outcome == GroupOutcome::Met || by_rule.iter().any(Option::is_some)).then(|| {
                CommitFactsFromVotes {
                    group: group.clone(),
                    is_expected: *is_expected,
                    versions: self.confirmed_versions(votes, self.release_quorum),
                    facts_by_rule: by_rule,
                }
            })
        });
        CommitSet { rules: rules.to_vec(), commits: approved.collect() }
    }

    /// The commits that lack the quorum, or whose highest version lacks it, as they would be with more equal votes.
    pub(super) fn pending_commits(&self, commits: &[JudgedCommit<'_>]) -> CommitSet {
        let rules = self.rule.tag_rules();
        let pending = commits.iter().filter_map(|JudgedCommit { group, votes, is_expected, .. }| {
            let versions = self.stated_versions(votes);
            let is_complete = votes.outcome == GroupOutcome::Met
                && self.confirmed_versions(votes, self.release_quorum).last() >= versions.last();
            let facts = |rule: &TagRule| TagRuleFacts {
                passes_build_filter: rule.feed.accepts_target(group.target.as_deref())
                    && votes.counted_votes(self.images).any(|vote| rule.feed.accepts_ref(vote.git_ref)),
                is_sequence_confirmed: true,
                versions: versions.clone(),
                nameable_versions: (rule.tags == TagPattern::Version).then(|| versions.clone()),
            };
            (!is_complete).then(|| CommitFactsFromVotes {
                group: group.clone(),
                is_expected: *is_expected,
                facts_by_rule: rules.iter().map(|rule| Some(facts(rule))).collect(),
                versions: versions.clone(),
            })
        });
        CommitSet { rules: rules.to_vec(), commits: pending.collect() }
    }

    /// The facts that the quorum of a tag rule states. `None` if the commit lacks this quorum.
    fn confirmed_facts(
        &self,
        rule: &TagRule,
        group: &VoteGroup,
        votes: &JudgedGroup<'_>,
        evidence: VersionEvidence,
    ) -> Option<TagRuleFacts> {
        let quorum = self.quorum_for_tag_rule(rule, self.raised_quorum);
        let refs_match = || {
            let quorum = self.quorum_for_tag_rule(rule, self.raised_quorum_for_refs);
            self.is_stated_by_quorum(votes, quorum, |vote| rule.feed.accepts_ref(vote.git_ref))
        };
        self.is_stated_by_quorum(votes, quorum, |_| true).then(|| TagRuleFacts {
            passes_build_filter: rule.feed.accepts_target(group.target.as_deref())
                && (rule.feed.accepts_any_ref() || refs_match()),
            is_sequence_confirmed: self.is_stated_by_quorum(votes, quorum, |vote| vote.states_sequence),
            versions: self.confirmed_versions(votes, quorum),
            nameable_versions: match evidence {
                VersionEvidence::None => None,
                VersionEvidence::SomeVotes => Some(self.stated_versions(votes)),
                VersionEvidence::Quorum => {
                    Some(self.confirmed_versions(votes, self.quorum_for_tag_rule(rule, None)))
                }
            },
        })
    }

    /// How well the votes for a commit state a version, for the default rule of version tags. The quorum of the policy
    /// applies: a higher one would hide versions, and so allow more tags.
    fn version_evidence(&self, rule: &TagRule, votes: &JudgedGroup<'_>) -> VersionEvidence {
        let quorum = self.quorum_for_tag_rule(rule, None);
        if rule.tags != TagPattern::Version
            || !self.is_stated_by_quorum(votes, quorum, |_| true)
            || self.stated_versions(votes).is_empty()
        {
            VersionEvidence::None
        } else if self.confirmed_versions(votes, quorum).is_empty() {
            VersionEvidence::SomeVotes
        } else {
            VersionEvidence::Quorum
        }
    }

    /// The quorum of a tag rule, which may be lower than the quorum of other tags of the release.
    fn quorum_for_tag_rule(&self, rule: &TagRule, raised: Option<NonZeroU32>) -> usize {
        let quorum = raised.map_or(rule.bar.quorum, |raised| raised.max(rule.bar.quorum));
        self.release_quorum.min(quorum.get() as usize)
    }

    /// Whether `quorum` operators state a fact, for every platform.
    pub(super) fn is_stated_by_quorum(
        &self,
        votes: &JudgedGroup<'_>,
        quorum: usize,
        states_fact: impl Fn(&CountedVote<'_>) -> bool,
    ) -> bool {
        votes.has_quorum(self.images, quorum, &self.rule.distinct_by, &states_fact)
    }

    /// The versions that at least one counted vote states, in ascending order.
    fn stated_versions(&self, votes: &JudgedGroup<'_>) -> Vec<ReleaseVersion> {
        let versions = votes.counted_votes(self.images).filter_map(|vote| self.version_in_vote(vote));
        Vec::from_iter(versions.collect::<BTreeSet<_>>())
    }

    /// The versions that `quorum` operators state, in ascending order.
    pub(super) fn confirmed_versions(&self, votes: &JudgedGroup<'_>, quorum: usize) -> Vec<ReleaseVersion> {
        let mut versions = self.stated_versions(votes);
        versions.retain(|version| {
            self.is_stated_by_quorum(votes, quorum, |vote| {
                self.version_in_vote(vote).as_ref() == Some(version)
            })
        });
        versions
    }

    fn version_in_vote(&self, vote: &CountedVote<'_>) -> Option<ReleaseVersion> {
        vote.git_ref.and_then(|git_ref| self.rule.git_tags.parse_version(git_ref))
    }

    /// The git refs that at least one counted vote states.
    pub(super) fn stated_refs<'a>(&self, votes: &'a JudgedGroup<'_>) -> VersionedGitRefs<'a> {
        votes
            .counted_votes(self.images)
            .filter_map(|vote| Some((self.version_in_vote(vote), vote.git_ref?)))
            .collect()
    }

    /// The git refs that the quorum of the release states.
    pub(super) fn confirmed_refs<'a>(&self, votes: &'a JudgedGroup<'_>) -> VersionedGitRefs<'a> {
        let mut refs = self.stated_refs(votes);
        refs.retain(|(_, git_ref)| {
            self.is_stated_by_quorum(votes, self.release_quorum, |vote| vote.git_ref == Some(git_ref))
        });
        refs
    }
}

/// The git ref that represents a commit: the ref with the highest version. Pre-releases come last.
pub(super) fn main_git_ref(refs: &VersionedGitRefs<'_>) -> Option<String> {
    let is_final_release =
        |version: &Option<ReleaseVersion>| version.as_ref().is_some_and(|version| !version.is_prerelease());
    refs.iter()
        .max_by_key(|(version, _)| (is_final_release(version), version))
        .map(|(_, git_ref)| (*git_ref).to_owned())
}

/// A git tag that the policy reads no version from.
pub(super) fn find_unparsed_git_tag(refs: &VersionedGitRefs<'_>) -> Option<String> {
    let is_unparsed = |(version, git_ref): &&(Option<ReleaseVersion>, &str)| {
        version.is_none() && git_ref.starts_with("refs/tags/")
    };
    refs.iter().find(is_unparsed).map(|(_, git_ref)| (*git_ref).to_owned())
}
