//! Finds the revoked votes that the release of a refused tag needs.
//!
//! The verdict of the tag does not always show them. If 1.5.0 and 1.5.0-rc.1 share an image, a new vote for 1.5.0 takes
//! the place of its builder's revoked votes for both versions. So the votes for the tag's version are judged by themselves.

use std::collections::BTreeSet;

use jiff::Timestamp;
use quorate_types::oci::Tag;
use quorate_types::reason::Reason;

use super::refusal_cause::is_revocation;
use crate::attestation::StatementClaim;
use crate::policy::decision::outlook::QuorumObstacle;
use crate::policy::model::builder::Revocation;
use crate::policy::model::names::NameGuess;
use crate::policy::model::tag_role::{accepts_prereleases, find_whole_version, is_tag_for_version};
use crate::policy::{
    BuilderCell, ImageEvidence, ImageUnderCheck, PlatformRow, Policy, ReleaseExpectations, Verdict,
    VerdictOutcome, VoteStatus, decide,
};

/// The release of a tag, if it lacks votes and has revoked ones.
#[derive(Debug, Clone)]
pub struct RevokedVotes {
    /// The count of the votes for the tag's version, as if the release were not withdrawn. It is never an approval.
    pub verdict: Verdict,
    pub(super) reason: Reason,
}

impl RevokedVotes {
    pub(super) fn find(
        policy: &Policy,
        candidate: &ImageUnderCheck,
        evidence: &ImageEvidence,
        now: Timestamp,
        tag: &Tag,
    ) -> Option<Self> {
        let votes = select_votes_for_tag(policy, candidate, evidence, tag);
        let expected = ReleaseExpectations { tag: Some(tag.clone()), ..ReleaseExpectations::default() };
        let mut verdict = decide(policy, candidate, &votes, now, &expected);

        if verdict.is_withdrawn()
            && verdict.refusals.iter().all(|refusal| refusal.reason == Reason::Withdrawn)
        {
            verdict.refusals.clear();
            verdict.outcome = VerdictOutcome::Short;
        }
        // `min_sequence` withdraws a release too.
        if let Some(outlook) = &mut verdict.outlook {
            outlook.obstacle.take_if(|obstacle| *obstacle == QuorumObstacle::LowSequence);
        }

        let reason =
            verdict.platforms.iter().flat_map(|platform| &platform.cells).find_map(find_revocation)?;
        matches!(verdict.outcome, VerdictOutcome::Short).then_some(Self { verdict, reason })
    }

    /// The builders of the revoked votes.
    pub fn list_builders(&self) -> BTreeSet<&str> {
        let cells = self.verdict.platforms.iter().flat_map(|platform| &platform.cells);
        cells.filter(|cell| find_revocation(cell).is_some()).map(|cell| cell.builder.as_str()).collect()
    }

    /// Whether each platform keeps a counted vote, and the revoked votes would complete its quorum. Without a counted
    /// vote, the thief of the key may have forged the image.
    pub(super) fn are_only_gap(&self) -> bool {
        let is_cast =
            |cell: &&BuilderCell| cell.status == VoteStatus::Counted || find_revocation(cell).is_some();
        self.verdict.platforms.iter().all(|PlatformRow { have, need, cells, .. }| {
            let operators: BTreeSet<_> = cells.iter().filter(is_cast).map(|cell| &cell.operator).collect();
            *have > 0 && operators.len() >= *need
        })
    }
}

/// The policy before its revocations. It trusts stolen keys, so its verdicts may only shape a report.
pub fn remove_revocations(policy: &Policy) -> Policy {
    let mut earlier = policy.clone();
    for credential in earlier.builders.iter_mut().flat_map(|builder| &mut builder.credentials) {
        credential.revoked = Revocation::Never;
    }
    earlier
}

fn find_revocation(cell: &BuilderCell) -> Option<Reason> {
    cell.reason.filter(|reason| is_revocation(*reason))
}

/// The votes whose version fits a tag. Votes without a version only fit a tag such as `1.4` if no others do.
fn select_votes_for_tag(
    policy: &Policy,
    candidate: &ImageUnderCheck,
    evidence: &ImageEvidence,
    tag: &Tag,
) -> ImageEvidence {
    let rules = &policy.rules_for_tags(candidate.repository(), std::slice::from_ref(tag));
    let parse_version =
        |git_ref: Option<&str>| rules.iter().find_map(|rule| rule.git_tags.parse_version(git_ref?));
    let has_version_in_name = NameGuess::new(tag, rules).into_promised_version().is_some();

    let mut votes = evidence.clone();
    votes.attestations.retain(|vote| vote.statement().claim == StatementClaim::Build);

    let stated =
        votes.attestations.iter().filter_map(|vote| parse_version(vote.statement().build.git_ref.as_deref()));
    let fitting: BTreeSet<_> = stated
        .filter(|version| !has_version_in_name || is_tag_for_version(tag, version, rules))
        .filter(|version| has_version_in_name || !version.is_prerelease() || accepts_prereleases(tag, rules))
        .collect();
    let named = find_whole_version(tag, &fitting, rules);
    let fits = |git_ref: Option<&str>| match parse_version(git_ref) {
        Some(version) => named.map_or_else(|| fitting.contains(&version), |named| *named == version),
        None => !has_version_in_name || fitting.is_empty(),
    };

    votes.attestations.retain(|vote| fits(vote.statement().build.git_ref.as_deref()));
    votes.provenances.retain(|vote| fits(vote.statement().git_ref.as_deref()));
    votes
}
