//! The warning about a vote for the same image as other votes, but with another narHash. Such a vote is a dissent.

use quorate_system::clock;
use quorate_types::policy_change::remind_of_changed_policy;
use quorate_verify::attestation::{Statement, StatementClaim};
use quorate_verify::policy::decision::vote::VoteGroup;
use quorate_verify::policy::{AgreementLevel, Policy};

use super::existing_votes::ExistingVotes;
use super::prepared_vote::PreparedVote;

/// `None` if no vote disagrees with an existing vote. These are not verified, so they only lead to a warning.
pub(super) fn describe_other_nar_hashes(
    votes: &[PreparedVote],
    existing: &ExistingVotes,
    agreement: AgreementLevel,
    policy: Option<&Policy>,
) -> Option<String> {
    if agreement == AgreementLevel::Image {
        return None;
    }

    let mut others = existing.parse_bundles();
    if let Some(policy) = policy {
        others.retain(|bundle| policy.find_waiver(bundle.payload_digest(), clock::now()).is_none());
    }

    let platforms: Vec<String> = votes
        .iter()
        .filter(|vote| others.iter().any(|other| differs_in_nar_hash(&vote.statement, other.statement())))
        .map(|vote| vote.statement.build.system.platform().to_string())
        .collect();
    if platforms.is_empty() {
        return None;
    }

    Some(remind_of_changed_policy(&format!(
        "other votes state this image with another narHash on {}, so this vote can block the release. Usually, one builder \
         has named an unpacked or repacked archive, or has used `--build-metadata` or `--digests`. In that case, waive the \
         mistaken vote and attest again, or add `agree = \"image\"` to `[[image]]`",
        platforms.join(", ")
    )))
}

fn differs_in_nar_hash(own: &Statement, other: &Statement) -> bool {
    let are_votes = own.claim == StatementClaim::Build && other.claim == StatementClaim::Build;
    let is_same_image = (own.subject, own.build.system) == (other.subject, other.build.system);

    are_votes
        && is_same_image
        && VoteGroup::from_statement(own).is_same_release(other)
        && own.build.content.nar_hash != other.build.content.nar_hash
}
