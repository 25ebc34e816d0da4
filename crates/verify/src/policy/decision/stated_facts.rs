//! From the votes for each commit to its release: finds the facts, such as versions, that enough votes state.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::sync::Arc;

use quorate_types::oci::Platform;

use super::distinct_builders::count_distinct_builders;
use super::image_under_check::PlatformImage;
use super::release::{Maturity, RegularQuorum, Release, ReleaseFacts, TagRuleFacts};
use super::tally::{CountedVote, GroupOutcome, JudgedGroup, PlatformTally};
use super::vote::VoteGroup;
use crate::policy::model::ImageRule;
use crate::policy::model::tag::{TagPattern, TagRule, default_version_rule};
use crate::policy::model::version::{GitTagTemplate, ReleaseVersion};
use crate::policy::question::ReleaseExpectations;

/// Git refs, sorted by their versions. Refs without a version come first.
pub(super) type VersionedGitRefs<'a> = BTreeSet<(Option<ReleaseVersion>, &'a str)>;

/// The votes for each commit, after they were counted. The commits are sorted by sequence.
pub(super) type JudgedCommits<'a> = BTreeMap<VoteGroup, JudgedGroup<'a>>;

/// The quorums by which the votes for the images are read.
#[derive(Clone, Copy)]
pub(super) struct ReleaseFinder<'a> {
    rule: &'a ImageRule,
    /// The images that need the quorum.
    images: &'a BTreeMap<Platform, PlatformImage>,
    /// The quorum that the policy requires, whatever the caller adds.
    policy_quorum: usize,
    /// The quorum of the release.
    pub release_quorum: usize,
    /// The quorum that the caller requires, if it is higher.
    raised_quorum: Option<NonZeroU32>,
    /// Replaces `raised_quorum` for the git refs that a tag rule requires.
    raised_quorum_for_refs: Option<NonZeroU32>,
}

/// Votes for one commit, by platform.
pub(super) struct VoteSet<'a> {
    rule: &'a ImageRule,
    by_platform: Vec<Vec<&'a CountedVote<'a>>>,
}

impl<'a> ReleaseFinder<'a> {
    pub(super) fn new(
        rule: &'a ImageRule,
        images: &'a BTreeMap<Platform, PlatformImage>,
        expected: &ReleaseExpectations,
        release_quorum: NonZeroU32,
    ) -> Self {
        // `--environment` may name the environment that the policy requires anyway.
        let raised_quorum = expected
            .quorum
            .filter(|raised| !expected.purpose.is_check() || *raised > rule.quorum_to_run.quorum);

        Self {
            rule,
            images,
            policy_quorum: rule.required_quorum(&expected.purpose).quorum.get() as usize,
            release_quorum: release_quorum.get() as usize,
            raised_quorum,
            // For an existing tag, the quorum that applied when it was moved is enough.
            raised_quorum_for_refs: if expected.tag.is_some() { None } else { raised_quorum },
        }
    }

    /// The release of each commit.
    pub(super) fn list_releases(&self, commits: &JudgedCommits<'_>) -> Vec<Release> {
        let rules: Vec<_> = self.rule.tag_rules().iter().cloned().map(Arc::new).collect();

        let governs_all_versions = rules.iter().any(|rule| rule.tags == TagPattern::Version);
        let version_rule = (!governs_all_versions)
            .then(|| Arc::new(default_version_rule(&self.rule.quorum_to_run, &self.rule.git_tags)));

        let build = |(group, votes)| self.build_release(group, votes, &rules, version_rule.as_ref());
        commits.iter().map(build).collect()
    }

    fn build_release(
        &self,
        group: &VoteGroup,
        votes: &JudgedGroup<'_>,
        rules: &[Arc<TagRule>],
        version_rule: Option<&Arc<TagRule>>,
    ) -> Release {
        let counted = self.counted_votes(votes);
        let confirmed = ReleaseFacts {
            versions: counted.confirmed_versions(self.release_quorum),
            sequence: group.sequence,
            by_rule: rules.iter().map(|rule| self.confirmed_facts(rule, group, votes)).collect(),
            for_ungoverned_versions: version_rule.map(|rule| self.confirmed_facts(rule, group, votes)),
        };

        // An expired vote does not make an approved release wait for another version.
        let all_refs = votes.stated_refs();
        let refs = if votes.outcome == GroupOutcome::Met { counted.git_refs() } else { all_refs.clone() };
        let stated = ReleaseFacts {
            versions: parse_versions(self.rule, &refs),
            sequence: group.sequence,
            by_rule: rules.iter().map(|rule| self.stated_facts(rule, group, &refs)).collect(),
            for_ungoverned_versions: version_rule.map(|rule| self.stated_facts(rule, group, &refs)),
        };

        let cast = self.select_votes(votes, |tally| &tally.cast_votes);
        Release {
            group: group.clone(),
            outcome: votes.outcome,
            agreeing_operators: votes.agreeing_operators_if_short(),
            is_sequence_confirmed: counted.has_quorum(self.release_quorum, |vote| vote.states_sequence),
            version_names: parse_versions(self.rule, &all_refs),
            has_cast_quorum: cast.has_quorum(self.policy_quorum, |_| true),
            confirmed,
            stated,
        }
    }

    /// The facts that the quorum of a tag rule states.
    fn confirmed_facts(
        &self,
        rule: &Arc<TagRule>,
        group: &VoteGroup,
        votes: &JudgedGroup<'_>,
    ) -> TagRuleFacts {
        let counted = self.counted_votes(votes);
        let accepted = self.counted_votes(votes).accepted_by(rule);
        let quorum = self.quorum_for_tag_rule(rule, self.raised_quorum);

        let quorum_for_refs = self.quorum_for_tag_rule(rule, self.raised_quorum_for_refs);
        let has_accepted_ref = accepted.has_quorum(quorum_for_refs, |_| true);

        // In a check, the caller's higher quorum may include votes for git refs that the rule does not accept.
        let is_regular = |vote: &CountedVote<'_>| {
            vote.git_ref.is_none_or(|git_ref| !self.rule.git_tags.is_prerelease(git_ref))
        };
        let is_met = rule.accepts_prereleases()
            || accepted.has_quorum(quorum_for_refs, is_regular) && counted.has_quorum(quorum, is_regular);
        let regular_quorum = if is_met { RegularQuorum::Met } else { RegularQuorum::Missing };

        TagRuleFacts {
            rule: rule.clone(),
            has_quorum: counted.has_quorum(rule.required_quorum.quorum.get() as usize, |_| true),
            passes_build_filter: has_accepted_ref
                && rule.build_filter.accepts_target(group.target.as_deref()),
            accepts_ref_without_version: rule.build_filter.accepts_any_ref()
                || accepted.has_quorum(quorum_for_refs, |vote| {
                    vote.git_ref.is_none_or(|name| self.lacks_version(name))
                }),
            is_sequence_confirmed: accepted.has_quorum(quorum, |vote| vote.states_sequence),
            versions: accepted.confirmed_versions(quorum),
            unordered_git_tags: self
                .list_unordered_git_tags(&accepted.confirmed_values(quorum, |vote| vote.git_ref)),
            maturity: self.find_maturity(rule, votes),
            regular_quorum,
        }
    }

    /// The facts as they would be if each of these git refs had the quorum.
    fn stated_facts(&self, rule: &Arc<TagRule>, group: &VoteGroup, refs: &BTreeSet<&str>) -> TagRuleFacts {
        let accepted: BTreeSet<&str> =
            refs.iter().copied().filter(|git_ref| rule.build_filter.accepts_ref(Some(git_ref))).collect();
        let has_accepted_ref = rule.build_filter.accepts_any_ref() || !accepted.is_empty();
        let versions = parse_versions(self.rule, &accepted);

        TagRuleFacts {
            rule: rule.clone(),
            has_quorum: true,
            passes_build_filter: has_accepted_ref
                && rule.build_filter.accepts_target(group.target.as_deref()),
            accepts_ref_without_version: rule.build_filter.accepts_any_ref()
                || accepted.iter().any(|git_ref| self.lacks_version(git_ref)),
            is_sequence_confirmed: true,
            versions,
            unordered_git_tags: self.list_unordered_git_tags(&accepted),
            maturity: Maturity::Regular,
            regular_quorum: RegularQuorum::Met,
        }
    }

    /// If the policy sets `git_tags`, a git tag of another form belongs to another image.
    fn list_unordered_git_tags(&self, refs: &BTreeSet<&str>) -> Vec<String> {
        if self.rule.git_tags != GitTagTemplate::default() {
            return Vec::new();
        }
        let unordered = refs.iter().filter(|git_ref| self.lacks_version(git_ref));
        unordered.filter_map(|git_ref| git_ref.strip_prefix("refs/tags/")).map(str::to_owned).collect()
    }

    fn lacks_version(&self, git_ref: &str) -> bool {
        self.rule.git_tags.parse_version(git_ref).is_none()
    }

    fn find_maturity(&self, rule: &TagRule, votes: &JudgedGroup<'_>) -> Maturity {
        let (votes, quorum) = self.votes_that_restrict_tags(rule, votes);
        let votes = votes.accepted_by(rule);

        let versions = votes.confirmed_versions(quorum);
        let is_prerelease = if versions.is_empty() {
            let refs = votes.confirmed_refs(quorum);
            let tags: Vec<&str> =
                refs.iter().filter_map(|(_, name)| name.strip_prefix("refs/tags/")).collect();
            !tags.is_empty() && tags.into_iter().all(GitTagTemplate::ends_in_prerelease)
        } else {
            versions.iter().all(ReleaseVersion::is_prerelease)
        };
        if !is_prerelease {
            return Maturity::Regular;
        }

        let may_have_tags =
            votes.has_quorum(quorum, |vote| vote.git_ref.is_none_or(|name| self.lacks_version(name)));
        if may_have_tags { Maturity::PrereleaseThatKeepsTags } else { Maturity::Prerelease }
    }

    /// The votes and the quorum for facts that forbid a tag. They ignore dissents, age and options, so that a stricter
    /// input never hides such a fact.
    fn votes_that_restrict_tags(&self, rule: &TagRule, votes: &'a JudgedGroup<'a>) -> (VoteSet<'a>, usize) {
        let quorum = self.policy_quorum.min(rule.required_quorum.quorum.get() as usize);
        (self.select_votes(votes, |tally| &tally.cast_votes), quorum)
    }

    /// The quorum of a tag rule, which may be lower than the quorum of other tags of the release.
    fn quorum_for_tag_rule(&self, rule: &TagRule, raised: Option<NonZeroU32>) -> usize {
        let quorum =
            raised.map_or(rule.required_quorum.quorum, |raised| raised.max(rule.required_quorum.quorum));
        self.release_quorum.min(quorum.get() as usize)
    }

    pub(super) fn counted_votes(&self, votes: &'a JudgedGroup<'a>) -> VoteSet<'a> {
        self.select_votes(votes, |tally| &tally.counted_votes)
    }

    fn select_votes(
        &self,
        votes: &'a JudgedGroup<'a>,
        select: fn(&'a PlatformTally<'a>) -> &'a [CountedVote<'a>],
    ) -> VoteSet<'a> {
        let tallies = self.images.keys().map(|platform| votes.tallies.get(platform));
        VoteSet {
            rule: self.rule,
            by_platform: tallies.map(|tally| tally.map_or_default(select).iter().collect()).collect(),
        }
    }
}

impl<'a> VoteSet<'a> {
    pub(super) fn iter(&self) -> impl Iterator<Item = &'a CountedVote<'a>> {
        self.by_platform.iter().flatten().copied()
    }

    /// Only the votes for git refs that a tag rule accepts. So a git tag never changes the order of a branch.
    fn accepted_by(mut self, rule: &TagRule) -> Self {
        for votes in &mut self.by_platform {
            votes.retain(|vote| rule.build_filter.accepts_ref(vote.git_ref));
        }
        self
    }

    /// Whether `quorum` operators state a fact, for every platform.
    fn has_quorum(&self, quorum: usize, states_fact: impl Fn(&CountedVote<'_>) -> bool) -> bool {
        self.by_platform.iter().all(|votes| {
            let builders = votes.iter().filter(|vote| states_fact(vote)).map(|vote| vote.builder);
            count_distinct_builders(builders, &self.rule.distinct_by) >= quorum
        })
    }

    fn git_refs(&self) -> BTreeSet<&'a str> {
        self.iter().filter_map(|vote| vote.git_ref).collect()
    }

    /// The versions that at least one vote states, in ascending order.
    fn stated_versions(&self) -> Vec<ReleaseVersion> {
        parse_versions(self.rule, &self.git_refs())
    }

    /// The versions that `quorum` operators state, in ascending order.
    fn confirmed_versions(&self, quorum: usize) -> Vec<ReleaseVersion> {
        // Usually, all builders state the same refs.
        let confirmed_refs = self.confirmed_values(quorum, |vote| vote.git_ref);
        let spellings = parse_versions(self.rule, &confirmed_refs);
        if self.iter().filter_map(|vote| vote.git_ref).all(|git_ref| confirmed_refs.contains(git_ref)) {
            return spellings;
        }

        let confirmed = self.confirmed_values(quorum, |vote| self.rule.git_tags.parse_version(vote.git_ref?));
        let mut versions = self.stated_versions();
        versions.retain(|version| confirmed.contains(version));

        // One builder must not rename 1.4 to 1.4.0, which is equal.
        for spelling in spellings {
            if let Some(version) = versions.binary_search(&spelling).ok().and_then(|at| versions.get_mut(at))
            {
                *version = spelling;
            }
        }
        versions
    }

    /// The git refs that at least one vote states.
    pub(super) fn stated_refs(&self) -> VersionedGitRefs<'a> {
        self.git_refs()
            .into_iter()
            .map(|git_ref| (self.rule.git_tags.parse_version(git_ref), git_ref))
            .collect()
    }

    /// The git refs that `quorum` operators state.
    pub(super) fn confirmed_refs(&self, quorum: usize) -> VersionedGitRefs<'a> {
        let refs = self.confirmed_values(quorum, |vote| vote.git_ref);
        refs.into_iter().map(|git_ref| (self.rule.git_tags.parse_version(git_ref), git_ref)).collect()
    }

    /// The values that `quorum` operators state, for every platform.
    fn confirmed_values<T: Ord>(
        &self,
        quorum: usize,
        value_of: impl Fn(&CountedVote<'a>) -> Option<T>,
    ) -> BTreeSet<T> {
        // Most commits have one value, which needs no groups.
        let mut values = self.iter().map(&value_of);
        let Some(first) = values.next() else { return BTreeSet::new() };
        if values.all(|value| value == first) {
            return first.into_iter().filter(|_| self.has_quorum(quorum, |_| true)).collect();
        }

        let no_votes = || Self { rule: self.rule, by_platform: vec![Vec::new(); self.by_platform.len()] };
        let mut by_value: BTreeMap<T, Self> = BTreeMap::new();
        for (platform, votes) in self.by_platform.iter().enumerate() {
            for &vote in votes {
                let Some(value) = value_of(vote) else { continue };
                by_value.entry(value).or_insert_with(no_votes).by_platform[platform].push(vote);
            }
        }

        by_value.retain(|_, votes| votes.has_quorum(quorum, |_| true));
        by_value.into_keys().collect()
    }
}

/// The versions in these git refs, in ascending order. If they have both `v1.4` and `v1.4.0`, the version is 1.4.0.
fn parse_versions(rule: &ImageRule, refs: &BTreeSet<&str>) -> Vec<ReleaseVersion> {
    let mut versions: Vec<_> =
        refs.iter().filter_map(|git_ref| rule.git_tags.parse_version(git_ref)).collect();
    versions.sort_by(|one, other| one.cmp(other).then_with(|| other.is_semver().cmp(&one.is_semver())));
    versions.dedup();
    versions
}

/// The refs that have one of these versions, or no version.
pub(super) fn select_refs<'a>(
    mut refs: VersionedGitRefs<'a>,
    versions: &[ReleaseVersion],
) -> VersionedGitRefs<'a> {
    let versions = BTreeSet::from_iter(versions);
    refs.retain(|(version, _)| version.iter().all(|version| versions.contains(version)));
    refs
}

/// The git refs of each of these versions. Moving git tags such as `v1` are left out.
pub(super) fn group_refs_by_version(
    refs: &VersionedGitRefs<'_>,
    versions: &[ReleaseVersion],
) -> BTreeMap<ReleaseVersion, Vec<String>> {
    let mut groups = BTreeMap::new();
    for version in versions.iter().filter(|version| !version.is_line_among(versions)) {
        let equal = refs.range((Some(version.clone()), "")..);
        let own = equal
            .take_while(|(stated, _)| stated.as_ref() == Some(version))
            .filter(|(stated, _)| stated.as_ref().is_some_and(|stated| stated.is_same_as(version)));
        groups.insert(version.clone(), own.map(|(_, git_ref)| (*git_ref).to_owned()).collect());
    }
    groups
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
