//! Whether a vote that is yet to be signed would dispute a release, because it states the same image with another narHash.

use jiff::Timestamp;
use quorate_types::nix::NarHash;

use super::address::NewVote;
use super::vote::{Vote, VoteGroup};
use crate::attestation::{Statement, StatementClaim};
use crate::policy::question::ImageEvidence;
use crate::policy::{AgreementLevel, Builder};

impl<'a> NewVote<'a> {
    /// The builder and the narHash of a vote that the new vote would contradict. Only votes that the policy counts have this
    /// effect, or anyone with push access could stop a builder.
    pub fn find_other_nar_hash(
        &self,
        evidence: &'a ImageEvidence,
        now: Timestamp,
    ) -> Option<(&'a Builder, NarHash)> {
        let rule = self.find_rule().filter(|rule| rule.agree == AgreementLevel::Build)?;
        let judge =
            |vote| Vote::judge_attestation(vote, self.policy, rule, &self.statement.name, now, None).ok();

        let mut counted =
            evidence.attestations.iter().filter_map(judge).filter(|vote| vote.rejection.is_none());
        let other = counted.find(|vote| differs_only_in_nar_hash(self.statement, vote.statement))?;
        Some((other.builder, other.statement.build.content.nar_hash))
    }
}

/// Whether both statements are votes for one image of one release, with different narHashes.
pub fn differs_only_in_nar_hash(own: &Statement, other: &Statement) -> bool {
    let are_votes = own.claim == StatementClaim::Build && other.claim == StatementClaim::Build;
    let is_same_image = (own.subject, own.build.system) == (other.subject, other.build.system);

    are_votes
        && is_same_image
        && VoteGroup::from_statement(own).is_same_release(other)
        && own.build.content.nar_hash != other.build.content.nar_hash
}
