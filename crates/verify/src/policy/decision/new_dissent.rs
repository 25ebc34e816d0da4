//! Whether a dissent that is yet to be signed is about the build for which the other builders have voted.
//!
//! A dissent about another commit, sequence or target blocks none of their votes. That is usually a mistake of the builder.
//! But one image can belong to several builds, and the votes for the builder's own build may still be missing.

use jiff::Timestamp;
use quorate_types::oci::Tag;

use super::release_votes::ReleaseVotes;
use super::vote::{Vote, VoteGroup};
use crate::attestation::Statement;
use crate::policy::model::Policy;
use crate::policy::model::names::{list_commit_words, list_versions_in_candidate_tag};
use crate::policy::model::version::GitTagTemplate;
use crate::policy::question::ImageEvidence;

/// Without a policy, the votes of this many builders are taken for a quorum.
const ASSUMED_QUORUM: usize = 2;

/// A dissent that is yet to be signed.
#[derive(Clone, Copy)]
pub struct NewDissent<'a> {
    pub statement: &'a Statement,
    /// The tag by which the builder has named the image.
    pub tag: Option<&'a Tag>,
}

/// The build that the votes for an image state, if a new dissent is about another one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VotedBuild {
    pub group: VoteGroup,
    /// Whether this build has its quorum, and the builder cannot mean another one. Otherwise, votes may be missing.
    pub is_meant: bool,
}

impl NewDissent<'_> {
    /// Compares the dissent with statements that are not verified. `None` if it disputes one of the votes, or there are none.
    pub fn compare_with_statements(&self, statements: &[Statement]) -> Option<VotedBuild> {
        let votes = statements.iter().map(|statement| (statement.build.builder.as_str(), statement));
        self.find_voted_build(votes, ASSUMED_QUORUM, &GitTagTemplate::default())
    }

    /// Compares the dissent with the votes that `policy` accepts, whatever their age is.
    pub fn compare_with_votes(
        &self,
        policy: &Policy,
        evidence: &ImageEvidence,
        now: Timestamp,
    ) -> Option<VotedBuild> {
        let Statement { name: repository, build, .. } = self.statement;
        let rules = policy.rules_for_repository(repository);
        // A provenance states no sequence and no target, so the dissent may be about its build.
        if evidence.provenances.iter().any(|provenance| provenance.statement().commit == build.commit) {
            return None;
        }

        let votes = evidence.attestations.iter().filter_map(|attestation| {
            rules.iter().find_map(|rule| {
                Vote::judge_attestation(attestation, policy, rule, repository, now, None).ok()
            })
        });
        let votes = votes.map(|vote| (vote.builder.operator.as_str(), vote.statement));
        let quorum = rules.iter().map(|rule| rule.quorum_to_run.quorum.get() as usize).min()?;
        self.find_voted_build(votes, quorum, &policy.git_tags_for(repository))
    }

    /// `statements` has each statement with its operator.
    fn find_voted_build<'s>(
        &self,
        statements: impl Iterator<Item = (&'s str, &'s Statement)>,
        quorum: usize,
        git_tags: &GitTagTemplate,
    ) -> Option<VotedBuild> {
        let votes = ReleaseVotes(statements.collect()).without_dissents();
        if votes.0.iter().any(|(_, vote)| VoteGroup::from_statement(vote).is_same_release(self.statement)) {
            return None;
        }

        let own_commit = &self.statement.build.commit;
        let builds = votes.group_by(|build| (build.sequence, &build.commit, &build.target)).into_iter();
        let (_, closest) =
            builds.max_by_key(|((_, commit, _), votes)| (*commit == own_commit, votes.operators().len()))?;

        let group = VoteGroup::from_statement(closest.0.first()?.1);
        let is_meant = closest.operators().len() >= quorum
            && (group.commit == *own_commit || !self.may_mean_own_commit(&closest, git_tags));
        Some(VotedBuild { group, is_meant })
    }

    /// Whether the name of the image fits the builder's commit, although the votes are for another one. A digest fits every
    /// commit, so a builder can always dissent before the first vote for its commit.
    fn may_mean_own_commit(&self, voted: &ReleaseVotes<'_>, git_tags: &GitTagTemplate) -> bool {
        let Some(tag) = self.tag else { return true };
        let build = &self.statement.build;

        let is_ref_voted = voted.builds().any(|other| other.git_ref == build.git_ref);
        let unvoted_ref = build.git_ref.as_deref().filter(|_| !is_ref_voted);
        let own_version = unvoted_ref.and_then(|git_ref| git_tags.parse_version(git_ref));

        list_commit_words(tag.as_str()).any(|word| build.commit.as_str().starts_with(word))
            || own_version.is_some_and(|version| list_versions_in_candidate_tag(tag).contains(&version))
    }
}
