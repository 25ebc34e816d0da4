//! Whether a statement would count together with a vote of another operator.

use jiff::Timestamp;
use quorate_types::oci::Repository;

use super::decision::vote::{ProvenanceVote, Vote, VoteGroup};
use super::model::builder::Builder;
use super::model::{ImageRule, Policy};
use super::question::ImageEvidence;
use crate::attestation::{Provenance, Statement, StatementClaim};

/// A statement about an image.
#[derive(Debug, Clone)]
pub enum AnyStatement {
    /// A statement of quorate's own type.
    Build(Statement),
    /// A statement of another type, such as SLSA provenance.
    Other(Provenance),
}

/// Whether the policy would count `statement` together with a vote of another operator than that of `builder`.
///
/// `evidence` has the verified statements about the same image of `repository`. Their age does not matter.
pub fn is_confirmed_by_other_operator(
    policy: &Policy,
    repository: &Repository,
    (builder, statement): (&str, &AnyStatement),
    evidence: &ImageEvidence,
    now: Timestamp,
) -> bool {
    let signing_builder = policy.builders().iter().find(|signing_builder| signing_builder.name == builder);
    let is_other_operator =
        |other: &Builder| signing_builder.is_none_or(|known| known.operator != other.operator);

    let mut rules = policy.rules_for_repository(repository).into_iter();
    let context = ConfirmationInput { policy, repository, evidence, now };
    rules.any(|rule| is_confirmed_under_rule(rule, context, statement, &is_other_operator))
}

/// The verified statements about an image of a repository, with the policy and the time by which they are judged.
#[derive(Clone, Copy)]
struct ConfirmationInput<'a> {
    policy: &'a Policy,
    repository: &'a Repository,
    evidence: &'a ImageEvidence,
    now: Timestamp,
}

fn is_confirmed_under_rule(
    rule: &ImageRule,
    ConfirmationInput { policy, repository, evidence, now }: ConfirmationInput<'_>,
    statement: &AnyStatement,
    is_other_operator: &dyn Fn(&Builder) -> bool,
) -> bool {
    let attestations = evidence.attestations.iter();
    let all_votes: Vec<Vote<'_>> = attestations
        .filter_map(|one| Vote::judge_attestation(one, policy, rule, repository, now, None).ok())
        .collect();
    let mut votes =
        all_votes.iter().filter(|vote| vote.rejection.is_none() && is_other_operator(vote.builder));

    let own = match statement {
        AnyStatement::Build(own) => own,
        // It only adds to votes that state a content.
        AnyStatement::Other(own) => {
            return votes.any(|vote| {
                vote.statement.claim == StatementClaim::Build
                    && vote.statement.manifest_digest() == own.manifest
                    && own.matches_group(&vote.group())
            });
        }
    };

    let group = VoteGroup::from_statement(own);
    let content = rule.agree.compared_part(own.build.content);
    let is_dissent = |statement: &Statement| statement.claim != StatementClaim::Build;
    let is_agreeing = |vote: &Vote<'_>| {
        let theirs = vote.statement;
        (theirs.manifest_digest(), is_dissent(theirs)) == (own.manifest_digest(), is_dissent(own))
            && vote.group() == group
            && rule.agree.compared_part(theirs.build.content) == content
    };
    if votes.any(is_agreeing) {
        return true;
    }

    // A provenance does not name its build, so it only confirms a build that is the only one of its commit.
    let is_only_build = all_votes
        .iter()
        .map(Vote::group)
        .all(|other| (&other.name, &other.commit) != (&group.name, &group.commit) || other == group);

    let others = evidence.provenances.iter();
    let mut others = others
        .filter_map(|one| ProvenanceVote::judge_attestation(one, policy, rule, repository, now, None).ok());
    is_only_build
        && !is_dissent(own)
        && others.any(|other| {
            other.rejection.is_none()
                && is_other_operator(other.builder)
                && other.statement.manifest == own.manifest_digest()
                && other.statement.matches_group(&group)
        })
}
