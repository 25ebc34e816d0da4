//! Finds the rejected votes that a second builder would otherwise wait for.

use jiff::Timestamp;
use quorate_types::reason::Reason;

use super::decision::candidate::Candidate;
use super::decision::vote::Vote;
use super::model::{ImageRule, Policy};
use super::question::ImageEvidence;
use super::rebuild::RefToRebuild;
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
    /// Whether a builder of the policy may have voted, so that waiting does not help. A stranger's verified vote and a
    /// waived vote need no fix. A vote that cannot be verified needs one, because the trusted root may be missing.
    pub fn needs_fix(&self) -> bool {
        !matches!(self.reason, Reason::SignerUnknown | Reason::SignerKind | Reason::Waived)
    }
}

/// The rejected votes of other builders for a checkout. Those that need a fix come first.
pub fn find_rejected_votes(
    policy: &Policy,
    candidate: &Candidate,
    evidence: &ImageEvidence,
    checkout: RefToRebuild<'_>,
    now: Timestamp,
) -> Vec<RejectedVote> {
    let rules = policy.rules_for_repository(candidate.repository());
    let image = rules.iter().find_map(|rule| {
        let (mut images, _refusals) = candidate.check_platform_images(Some(rule));
        images.remove(&checkout.system.platform())
    });
    let Some(image) = image else { return Vec::new() };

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
        (statement.manifest_digest(), &build.commit) == (image.digest, checkout.commit)
            && build.git_ref.as_deref().is_none_or(|git_ref| git_ref == checkout.git_ref)
    };
    let uncounted = evidence
        .attestations
        .iter()
        .filter(is_about_checkout)
        .filter_map(|attestation| find_rejection(attestation, policy, &rules, candidate, now));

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
    rules: &[&ImageRule],
    candidate: &Candidate,
    now: Timestamp,
) -> Option<RejectedVote> {
    let faults = rules.iter().map(|rule| {
        match Vote::new(attestation, policy, rule, candidate.repository(), now, None) {
            Ok(vote) => vote.rejection,
            Err(no_vote) => Some((no_vote.reason, no_vote.detail)),
        }
    });
    // One rule that counts the vote is enough.
    let (reason, detail) = faults.collect::<Option<Vec<_>>>()?.into_iter().next()?;

    let builder = policy.find_builder(attestation.signer()).map(|builder| builder.name.clone());
    Some(RejectedVote { reason, detail, builder })
}
