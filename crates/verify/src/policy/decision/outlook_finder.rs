//! Derives the [`VoteOutlook`] of a verdict, with the functions by which the decision has counted.

use std::collections::BTreeSet;

use jiff::Timestamp;
use quorate_types::oci::{NixSystem, Tag};
use quorate_types::reason::Reason;

use super::collected_votes::CollectedVotes;
use super::distinct_builders::count_distinct_builders;
use super::outlook::{PlatformGap, QuorumObstacle, VoteOutlook, VoteTerms};
use super::platforms::PlatformRules;
use super::release::Release;
use super::selection::ReleaseSelector;
use super::stated_facts::JudgedCommits;
use super::tally::CountedVote;
use super::verdict::{BuilderCell, PlatformRow, Verdict, VoteStatus};
use super::vote::VoteGroup;
use crate::attestation::CommitHash;
use crate::policy::model::builder::Builder;
use crate::policy::model::names::list_versions_in_candidate_tag;
use crate::policy::model::tag::{TagKind, TagRule};
use crate::policy::model::version::ReleaseVersion;
use crate::policy::model::{ImageRule, Policy};
use crate::policy::question::{CommitHints, ReleaseExpectations, VerdictPurpose};

/// A verdict without an approval, and the steps of the decision that have led to it.
pub(super) struct OutlookFinder<'a> {
    pub policy: &'a Policy,
    pub rule: &'a ImageRule,
    pub now: Timestamp,
    pub expected: &'a ReleaseExpectations,
    pub hints: &'a CommitHints,
    pub collected: &'a CollectedVotes<'a>,
    pub platforms: &'a PlatformRules<'a>,
    pub commits: &'a JudgedCommits<'a>,
    pub selector: &'a ReleaseSelector<'a>,
    pub verdict: &'a Verdict,
}

impl<'a> OutlookFinder<'a> {
    pub(super) fn find_outlook(&self) -> VoteOutlook {
        let gaps = self
            .list_rows()
            .filter_map(|(row, system)| Some((row.platform.clone(), self.find_gap(row, system)?)));
        let obstacle = self.find_obstacle();
        let named_version = self.find_named_version();

        VoteOutlook {
            is_reachable: obstacle.is_none() || self.may_be_approved_later(),
            obstacle,
            has_expired_quorum: self.has_expired_quorum(),
            gaps: gaps.collect(),
            terms: self.find_terms(),
            version_tags: self.list_version_tags(named_version.as_ref().or(self.verdict.version.as_ref())),
            is_version_named: named_version.is_some() || !self.expected.named_tags().is_empty(),
            stated_versions: self.list_stated_versions(),
            stated_targets: self.list_stated_targets(),
        }
    }

    fn list_stated_versions(&self) -> BTreeSet<Option<ReleaseVersion>> {
        let commit = self.verdict.group.as_ref().map(|group| &group.commit);
        let builds = self.collected.list_stated_builds().filter(|build| Some(&build.commit) == commit);
        builds.map(|build| self.parse_version(build.git_ref.as_deref())).collect()
    }

    fn list_stated_targets(&self) -> BTreeSet<(CommitHash, Option<String>)> {
        let tag_rules = || self.expected.named_tags().iter().filter_map(|tag| self.rule.find_tag_rule(tag));
        (self.collected.list_stated_builds())
            .filter(|build| tag_rules().all(|rule| rule.build_filter.accepts_target(build.target.as_deref())))
            .map(|build| (build.commit.clone(), build.target.clone()))
            .collect()
    }

    fn find_gap(&self, row: &'a PlatformRow, system: NixSystem) -> Option<PlatformGap> {
        let counted = self.list_supporters(row);
        let unheard = self.list_unheard(system, self.verdict.group.as_ref());
        let missing = row.need.saturating_sub(self.count(&counted, &[]));
        if missing == 0 && unheard.is_empty() {
            return None;
        }

        let certain = [counted, unheard.clone()].concat();
        let count_with = |further: &[&Builder]| self.count(&certain, further).min(row.need);
        let count_without = |further: &[&Builder], left_out: &Builder| {
            let others: Vec<_> =
                further.iter().copied().filter(|other| other.name != left_out.name).collect();
            count_with(&others)
        };

        // With `distinct_by`, two builders can raise the count together, although neither does so by itself.
        let mut further = self.select_builders(row, BuilderCell::can_vote_now);
        let before = count_with(&[]);
        let best = count_with(&further);
        for builder in further.clone() {
            if count_with(&[builder]) == before && count_without(&further, builder) == best {
                further.retain(|other| other.name != builder.name);
            }
        }

        Some(PlatformGap {
            missing,
            are_all_needed: further.iter().all(|builder| count_without(&further, builder) < row.need),
            helpers: unheard.iter().chain(&further).map(|builder| builder.name.clone()).collect(),
            unheard: unheard.iter().map(|builder| builder.name.clone()).collect(),
        })
    }

    fn find_obstacle(&self) -> Option<QuorumObstacle> {
        let group = self.verdict.group.as_ref();
        let lacks_keys = |(row, _): (&'a PlatformRow, _)| {
            let able = self.select_builders(row, BuilderCell::can_vote_now);
            self.count(&self.list_supporters(row), &able) < row.need
        };
        let mut unheard = self.list_rows().flat_map(|(_, system)| self.list_unheard(system, group));

        if group.is_some_and(|group| self.lacks_platform(group)) {
            Some(QuorumObstacle::MissingPlatform)
        } else if self.list_rows().any(lacks_keys) {
            Some(QuorumObstacle::TooFewKeys)
        } else if unheard.any(|builder| !builder.can_sign_at(self.now)) {
            Some(QuorumObstacle::SilentBuilder)
        } else if group.is_some_and(|group| !self.rule.allows_sequence(group.sequence)) {
            Some(QuorumObstacle::LowSequence)
        } else if self.rule.epoch.is_some_and(|epoch| epoch > self.now) {
            Some(QuorumObstacle::FutureEpoch)
        } else {
            None
        }
    }

    /// Whether time, or the votes for another build that the request can mean, may get past an obstacle.
    fn may_be_approved_later(&self) -> bool {
        let ReleaseSelector { names, releases, .. } = self.selector;
        let judged = self.verdict.group.as_ref();

        let is_meant = |release: &&Release| {
            names.iter().all(|name| name.matches(release))
                || judged.is_some_and(|judged| judged.commit == release.group.commit)
        };
        let may_be_approved = |Release { group, .. }: &Release| {
            self.rule.allows_sequence(group.sequence)
                && !self.lacks_platform(group)
                && self.may_get_votes(Some(group))
        };

        // Any later commit can have the same image. Only a valid vote shows the sequence of a named release.
        let votes = judged.and_then(|group| self.commits.get(group));
        let is_sequence_known = !names.is_empty()
            && votes.is_some_and(|votes| votes.tallies.values().any(|tally| !tally.cast_votes.is_empty()));

        self.list_possible_rules().len() > 1
            || releases.iter().filter(is_meant).any(may_be_approved)
            || !is_sequence_known && self.may_get_votes(None)
    }

    /// Whether a build may ever have all its votes. `None` stands for a build that has none yet.
    fn may_get_votes(&self, group: Option<&VoteGroup>) -> bool {
        // These statements can begin to count, even if their builder signs nothing further.
        let may_count = |cell: &BuilderCell| {
            cell.can_still_count() || matches!(cell.reason, Some(Reason::Waived | Reason::UnboundAlone))
        };

        self.list_rows().all(|(row, system)| {
            let counted: Vec<_> =
                self.list_counted_votes(row, group).iter().map(|vote| vote.builder).collect();
            let possible = self.select_builders(row, may_count);
            self.count(&counted, &possible) >= row.need
                && self.list_unheard(system, group).iter().all(|builder| possible.contains(builder))
        })
    }

    fn has_expired_quorum(&self) -> bool {
        let has_counted =
            |cell: &BuilderCell| cell.status == VoteStatus::Counted || cell.reason == Some(Reason::TooOld);
        self.list_rows().any(|(row, _)| row.have < row.need)
            && self
                .list_rows()
                .all(|(row, _)| self.count(&self.select_builders(row, has_counted), &[]) >= row.need)
    }

    fn find_terms(&self) -> VoteTerms {
        let git_ref = self.verdict.git_ref.clone().or_else(|| self.find_requested_ref());
        let version = self.find_needed_version();

        // A vote that only lacks the awaited version counts for its commit.
        let is_counted = |cell: &BuilderCell| {
            cell.status == VoteStatus::Counted || cell.reason == Some(Reason::VersionMissing)
        };
        let counted = self.verdict.group.as_ref().filter(|_| self.list_cells().any(is_counted));

        VoteTerms {
            git_ref: git_ref.filter(|name| version.is_none() || self.parse_version(Some(name)) == version),
            version,
            commit: counted.map(|group| &group.commit).or(self.expected.commit.as_ref()).cloned(),
            target: counted.map_or_else(|| self.find_only_target(), |group| group.target.clone()),
        }
    }

    /// The git tag of the job, unless builders have built the image from another git ref. A job for a branch can promote
    /// any release, so its git ref shows nothing.
    fn find_requested_ref(&self) -> Option<String> {
        let git_ref = self.hints.git_ref.as_ref()?;
        let version = self.rule.parse_version_of_ref(git_ref)?;
        (!self.has_any_vote() || self.verdict.version == Some(version)).then(|| git_ref.clone())
    }

    /// After a rejected vote for `debug`, the target `app` of the rule would only give that build another name.
    fn find_only_target(&self) -> Option<String> {
        let rules = self.list_possible_rules();
        let allowed: BTreeSet<_> = rules.iter().flat_map(|rule| &rule.targets).cloned().collect();
        allowed.first().filter(|_| allowed.len() == 1 && !self.has_any_vote()).cloned()
    }

    /// The version in the tag of the promoted image, or in the git ref of the job.
    fn find_named_version(&self) -> Option<ReleaseVersion> {
        let CommitHints { source_tag, git_ref, .. } = self.hints;
        let stated = self.selector.names.iter().find_map(|name| name.version());
        (stated.cloned()).or_else(|| self.rule.parse_version_of_ref(git_ref.as_deref()?)).or_else(|| {
            let mut versions = list_versions_in_candidate_tag(source_tag.as_ref()?).into_iter();
            versions.find(|version| !version.is_release_line())
        })
    }

    fn list_version_tags(&self, version: Option<&ReleaseVersion>) -> Vec<Tag> {
        let VerdictPurpose::Promote(named) = &self.expected.purpose else { return Vec::new() };
        let target = self.verdict.group.as_ref().and_then(|group| group.target.as_deref());

        let mut tags = named.clone();
        if tags.is_empty() && self.list_possible_rules().len() == 1 {
            // The tag of a stricter environment does not keep a release from the tags of a lower one.
            let is_due = |rule: &&TagRule| {
                rule.build_filter.accepts_target(target)
                    && self.list_rows().all(|(row, _)| rule.required_quorum.quorum.get() as usize <= row.need)
            };
            tags.extend(
                self.rule.tag_rules().iter().filter(is_due).filter_map(|rule| rule.derive_tag(version)),
            );
        }
        tags.retain(|tag| self.rule.find_tag_kind(tag) == Some(TagKind::Immutable));
        tags
    }

    /// The version that a whole quorum must state, because a tag of the promotion follows from it.
    fn find_needed_version(&self) -> Option<ReleaseVersion> {
        let is_template = |tag: &Tag| self.rule.find_tag_rule(tag).is_some_and(TagRule::is_template);
        let needs_version = matches!(
            &self.expected.purpose,
            VerdictPurpose::Promote(tags) if tags.is_empty() || tags.iter().any(is_template)
        );

        // A provenance begins to count with the first full vote on its platform.
        let valid = self.collected.provenances.iter().filter(|provenance| provenance.rejection.is_none());
        let for_build =
            valid.map(|provenance| provenance.statement).filter(|statement| match &self.verdict.group {
                Some(group) => statement.matches_group(group),
                None => self.selector.expects_commit(&statement.commit),
            });
        self.parse_version(self.verdict.git_ref.as_deref())
            .or_else(|| {
                for_build.filter_map(|statement| self.parse_version(statement.git_ref.as_deref())).max()
            })
            .filter(|_| needs_version)
    }

    fn parse_version(&self, git_ref: Option<&str>) -> Option<ReleaseVersion> {
        self.rule.git_tags.parse_version(git_ref?)
    }

    /// The builders whose counted votes also state the needed version, if there is one.
    fn list_supporters(&self, row: &PlatformRow) -> Vec<&'a Builder> {
        let needed = self.find_needed_version();
        let votes = self.list_counted_votes(row, self.verdict.group.as_ref()).iter();
        votes
            .filter(|vote| needed.is_none() || self.parse_version(vote.git_ref) == needed)
            .map(|vote| vote.builder)
            .collect()
    }

    fn list_counted_votes(&self, row: &PlatformRow, group: Option<&VoteGroup>) -> &'a [CountedVote<'a>] {
        let tally = group.and_then(|group| self.commits.get(group)?.tallies.get(&row.platform));
        tally.map_or(&[], |tally| &tally.counted_votes)
    }

    fn list_unheard(&self, system: NixSystem, group: Option<&VoteGroup>) -> Vec<&'a Builder> {
        let judged = group.and_then(|group| self.commits.get_key_value(group));
        let is_unheard = |builder: &&Builder| match judged {
            Some((group, votes)) => self.collected.must_still_vote(builder, system, group, votes),
            None => self.collected.must_vote(builder, system),
        };
        self.policy.builders().iter().filter(is_unheard).collect()
    }

    /// Before the first vote, nothing shows which variant of a repository the image is.
    fn list_possible_rules(&self) -> Vec<&'a ImageRule> {
        match self.verdict.group {
            Some(_) => vec![self.rule],
            None => self.policy.rules_for_tags(&self.verdict.repository, self.expected.named_tags()),
        }
    }

    /// The rows of the platforms that the index has.
    fn list_rows(&self) -> impl Iterator<Item = (&'a PlatformRow, NixSystem)> {
        let present = self.verdict.platforms.iter().filter(|row| row.digest.is_some());
        present.filter_map(|row| Some((row, row.system?)))
    }

    fn list_cells(&self) -> impl Iterator<Item = &'a BuilderCell> {
        self.verdict.platforms.iter().flat_map(|row| &row.cells)
    }

    /// A vote for another commit of the image is no vote for this build.
    fn has_any_vote(&self) -> bool {
        self.list_cells()
            .any(|cell| cell.status != VoteStatus::Missing && cell.reason != Some(Reason::CommitUnexpected))
    }

    fn select_builders(&self, row: &PlatformRow, is_selected: fn(&BuilderCell) -> bool) -> Vec<&'a Builder> {
        let with_cells = self.policy.builders().iter().zip(&row.cells);
        with_cells.filter(|(_, cell)| is_selected(cell)).map(|(builder, _)| builder).collect()
    }

    fn count(&self, builders: &[&Builder], further: &[&Builder]) -> usize {
        count_distinct_builders(builders.iter().chain(further).copied(), &self.rule.distinct_by)
    }

    fn lacks_platform(&self, group: &VoteGroup) -> bool {
        self.platforms.missing_for_sequence(group.sequence).next().is_some()
    }
}
