//! Restores lost votes, and the proofs of release logs, from an offline bundle.

use quorate_judge::context::JudgingContext;
use quorate_judge::image_parts::{AnyAttestation, fetch_required_manifest, verify_image_parts};
use quorate_report::attest::{AttachedBundleReport, AttestOutcome};
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Descriptor, Reference, Repository};
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::BundleRejection;
use quorate_verify::attestation::bundle::Bundle;
use quorate_verify::gathered_image::VerifiedBundle;
use quorate_verify::offline::collect_log_proofs;
use quorate_verify::policy::ReleaseExpectations;

use super::earlier_vote::strip_run_details;
use super::prepared_vote::to_signed_vote_report;
use super::uncounted_votes::VoteJudge;
use crate::ops::anchor::attach_verified_proofs;
use crate::ops::vote_copy::{TargetImageState, VoteCopyTarget, attach_missing_votes};

/// Attaches the votes of an offline bundle that builders of the policy signed, unless `vote_repository` has them.
pub(crate) async fn restore_votes(
    context: &JudgingContext<'_>,
    image: &Reference,
    vote_repository: &Repository,
    parts: &ImageParts,
    messages: &impl Messages,
) -> Result<Vec<AttestOutcome>, Error> {
    let digest = fetch_required_manifest(&context.registry, image).await?.digest;
    if digest != parts.digest() {
        let problem = format!("the offline bundle is of {}, but `{image}` names {digest}", parts.digest());
        return Err(Error::invalid_request(problem).hint("use the offline bundle of this release"));
    }

    let gathered = verify_image_parts(&image.repository, parts, Vec::new(), context.policy, context.trusts);
    for BundleRejection { bundle, reason, detail, .. } in &gathered.evidence.rejections {
        messages.warn(&to_printable_line(&format!("{bundle} is not restored ({reason}): {detail}")));
    }
    if gathered.verified_bundles.is_empty() {
        return Err(Error::refusal("the offline bundle has no vote that the policy verifies")
            .hint("use a policy with the keys and the trusted root of this release"));
    }

    let mut outcomes = Vec::new();
    for child in gathered.candidate.manifest_descriptors() {
        let votes: Vec<_> =
            gathered.verified_bundles.iter().filter(|vote| vote.subject.digest == child.digest).collect();
        let target = VoteCopyTarget {
            repository: vote_repository,
            image: child.digest,
            state: TargetImageState::Existing,
        };
        let places = attach_missing_votes(context, target, &votes).await?;
        outcomes.extend(votes.into_iter().zip(places).filter_map(|(vote, place)| to_outcome(vote, place)));
    }

    let proofs = collect_log_proofs(parts);
    if *vote_repository == image.repository {
        let verdict = context.decide(&gathered, &ReleaseExpectations::default());
        let subject = Descriptor::from_content(gathered.candidate.media_type(), gathered.candidate.bytes());
        Box::pin(attach_verified_proofs(context, &verdict, &subject, &proofs)).await?;
    } else if !proofs.is_empty() {
        messages.warn(
            "the proof of the release log is not restored, because checks only read it in the repository of the image. \
             To restore it, leave out `--votes-to`",
        );
    }

    let judge = VoteJudge { policy: Some(context.policy), trusts: None, repository: &image.repository };
    mark_uncounted_votes(judge, &mut outcomes);
    judge.warn_of_uncounted_votes(&outcomes, messages);
    Ok(outcomes)
}

/// An offline bundle can have an expired vote together with its renewal. Such a vote is not marked.
fn mark_uncounted_votes(judge: VoteJudge<'_>, outcomes: &mut [AttestOutcome]) {
    let votes: Vec<_> = outcomes.iter_mut().filter_map(AttestOutcome::as_vote_mut).collect();
    let counted = votes.iter().filter(|vote| judge.find_rejection(vote).is_none());
    let counted: Vec<_> = counted.map(|vote| strip_run_details(&vote.statement)).collect();

    for vote in votes {
        if !counted.contains(&strip_run_details(&vote.statement)) {
            vote.rejection = judge.find_rejection(vote);
        }
    }
}

/// `None` for a provenance, which the report of `attest` cannot show.
fn to_outcome(vote: &VerifiedBundle, place: Option<AttachedBundleReport>) -> Option<AttestOutcome> {
    let AnyAttestation::Statement(attestation) = &vote.attestation else { return None };
    let log_index = Bundle::parse(&vote.bundle_bytes).ok()?.log_index();

    let report = to_signed_vote_report(attestation, &vote.bundle_bytes, log_index, place);
    Some(if report.attached.is_some() {
        AttestOutcome::Attested(report)
    } else {
        AttestOutcome::Already(report)
    })
}
