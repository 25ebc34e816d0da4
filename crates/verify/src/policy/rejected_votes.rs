//! Finds the rejected votes that a second builder would otherwise wait for.

use jiff::Timestamp;
use quorate_types::reason::Reason;

use super::alarms::is_revocation;
use super::decision::image_under_check::ImageUnderCheck;
use super::decision::vote::Vote;
use super::model::Policy;
use super::question::ImageEvidence;
use super::rebuild::{RebuildPlanner, RefToRebuild};
use crate::attestation::{Attestation, BundleRejection};

/// A statement about the image of a checkout that does not count.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectedVote {
    /// The reason code.
    pub reason: Reason,
    /// The reason in words.
    pub detail: String,
    /// The builder of the policy that signed the vote, if that is verified.
    pub builder: Option<String>,
}

impl RejectedVote {
    /// Whether a builder of the policy may have voted, so that waiting does not help. A vote that cannot be verified needs a
    /// fix, because the trusted root may be missing. These need none: a stranger's verified vote, a waived or revoked vote,
    /// and a vote for another commit, as after a move of the git tag.
    pub fn needs_fix(&self) -> bool {
        use Reason::{OtherGroup, SignerKind, SignerUnknown, Waived};
        !matches!(self.reason, SignerUnknown | SignerKind | Waived | OtherGroup)
            && !is_revocation(self.reason)
    }
}

/// The rejected votes of other builders for a checkout. Those that need a fix come first.
pub fn find_rejected_votes(
    policy: &Policy,
    candidate: &ImageUnderCheck,
    evidence: &ImageEvidence,
    checkout: RefToRebuild<'_>,
    now: Timestamp,
) -> Vec<RejectedVote> {
    let Some(planner) = RebuildPlanner::new(policy, candidate, evidence, checkout, now) else {
        return Vec::new();
    };
    let image = &planner.image;

    let is_vote_on_image = |rejection: &&BundleRejection| {
        rejection.manifest == Some(image.digest)
            && !matches!(
                rejection.reason,
                Reason::PredicateType
                    | Reason::BundleManifest
                    | Reason::BundleTooLarge
                    | Reason::BundleWithheld
            )
    };
    let unverified = evidence.rejections.iter().filter(is_vote_on_image).map(|rejection| RejectedVote {
        reason: rejection.reason,
        detail: rejection.detail.clone(),
        builder: rejection.signer.as_ref().and_then(|signer| Some(policy.find_builder(signer)?.name.clone())),
    });

    let is_about_checkout = |attestation: &&Attestation| {
        let statement = attestation.statement();
        let build = &statement.build;
        let is_same_commit = build.commit == *checkout.commit;
        // The earlier commits of a branch often have the same image.
        let is_about_ref =
            |name: &str| name == checkout.git_ref && (is_same_commit || name.starts_with("refs/tags/"));
        statement.manifest_digest() == image.digest
            && build.git_ref.as_deref().map_or(is_same_commit, is_about_ref)
    };
    let uncounted = evidence.attestations.iter().filter(is_about_checkout).filter_map(|attestation| {
        let build = &attestation.statement().build;
        let builder = policy.find_builder(attestation.signer()).map(|builder| builder.name.clone());

        let (reason, detail) = if let Some(settled) = planner.find_revocation_or_waiver(attestation) {
            settled
        } else if build.commit != *checkout.commit {
            (
                Reason::OtherGroup,
                format!("it states the commit {}, but git has {}", build.commit, checkout.commit),
            )
        } else if builder.as_ref().is_some_and(|builder| planner.is_corrected(builder, build)) {
            return None;
        } else {
            find_rejection(attestation, policy, candidate, now)?
        };
        Some(RejectedVote { reason, detail, builder })
    });

    let mut votes: Vec<RejectedVote> = unverified
        .chain(uncounted)
        .filter(|vote| vote.builder.as_deref() != Some(checkout.builder))
        .collect();
    // `false` sorts first: votes that need a fix, and within each part those of known builders.
    votes.sort_by_key(|vote| (!vote.needs_fix(), vote.builder.is_none()));
    votes
}

/// The rejection of a vote by the first rule, if all rules reject the vote.
fn find_rejection(
    attestation: &Attestation,
    policy: &Policy,
    candidate: &ImageUnderCheck,
    now: Timestamp,
) -> Option<(Reason, String)> {
    let faults = policy.rules_for_repository(candidate.repository()).into_iter().map(|rule| {
        match Vote::judge_attestation(attestation, policy, rule, candidate.repository(), now, None) {
            Ok(vote) => vote.rejection,
            Err(no_vote) => Some((no_vote.reason, no_vote.detail)),
        }
    });
    // One rule that counts the vote is enough.
    faults.collect::<Option<Vec<_>>>()?.into_iter().next()
}
