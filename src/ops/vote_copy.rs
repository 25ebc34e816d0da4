//! Attaches verified votes to an image that lacks them, for `promote --to` and for `attest` with an offline bundle.

use std::collections::BTreeSet;

use jiff::Timestamp;
use quorate_clients::registry::{
    CollectedBundles, RegistryError, UnlistedVotes, VoteSearch, annotate_bundle, build_bundle_manifest,
};
use quorate_judge::context::JudgingContext;
use quorate_judge::image_parts::{AnyAttestation, accepted_predicate_types, verify_bundle_signer};
use quorate_report::attest::AttachedBundleReport;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Manifest, Repository, Slot};
use quorate_verify::attestation::Signer;
use quorate_verify::gathered_image::VerifiedBundle;

use super::sign::{report_attachment, slot_for_builder};

/// The image of one platform, and the repository that gets its votes.
#[derive(Clone, Copy)]
pub(super) struct VoteCopyTarget<'a> {
    pub(super) repository: &'a Repository,
    pub(super) image: Digest,
    pub(super) state: TargetImageState,
}

/// What is known about the image that gets the votes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TargetImageState {
    /// It may have any votes, also unlisted ones.
    Existing,
    /// It was just copied, together with the blobs of its votes.
    Copied,
    /// It was copied, and the referrers API has listed nothing for it.
    CopiedWithoutVotes,
}

/// The facts in which two copies of a vote agree.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct VoteIdentity {
    statement: Digest,
    signer: Signer,
    /// A statement may be attached twice, with different times. A time rule may accept only one of them.
    times: Option<(Timestamp, Timestamp)>,
}

impl VoteIdentity {
    fn of(vote: &AnyAttestation) -> Self {
        let (statement, signer) = vote.statement_digest_and_signer();
        Self { statement, signer: signer.clone(), times: vote.verified_time_range() }
    }
}

/// Those of the `votes` that are not among the `present` ones.
pub(super) fn list_missing_votes(
    mut votes: Vec<VerifiedBundle>,
    present: &[VerifiedBundle],
) -> Vec<VerifiedBundle> {
    let identify = |vote: &VerifiedBundle| (vote.subject.digest, VoteIdentity::of(&vote.attestation));
    let mut known: BTreeSet<_> = present.iter().map(identify).collect();
    votes.retain(|vote| known.insert(identify(vote)));
    votes
}

/// Returns the place of each vote, or `None` if the repository had it already.
pub(super) async fn attach_missing_votes(
    context: &JudgingContext<'_>,
    target: VoteCopyTarget<'_>,
    votes: &[&VerifiedBundle],
) -> Result<Vec<Option<AttachedBundleReport>>, Error> {
    let JudgingContext { registry, policy, trusts, .. } = context;
    let VoteCopyTarget { repository, image, state } = target;
    let slots = policy.slots();
    let types = accepted_predicate_types(policy, repository);

    let identify_all = |bundles: &[Vec<u8>]| -> BTreeSet<VoteIdentity> {
        let verified = bundles.iter().filter_map(|bytes| verify_bundle_signer(bytes, policy, trusts).ok());
        verified.map(|vote| VoteIdentity::of(&vote)).collect()
    };
    let has_all = |found: &CollectedBundles| {
        let known = identify_all(&found.bundles);
        votes.iter().all(|vote| known.contains(&VoteIdentity::of(&vote.attestation)))
    };

    let is_listed_as_empty_by_api = state == TargetImageState::CopiedWithoutVotes;
    let (has_referrers_api, mut known) = if is_listed_as_empty_by_api {
        (true, BTreeSet::new())
    } else {
        let search = VoteSearch { repository, subject: image, slots: &slots, predicate_types: &types };
        let is_existing = state == TargetImageState::Existing;
        let unlisted = if is_existing { UnlistedVotes::ReadUnless(&has_all) } else { UnlistedVotes::Skip };
        let found = registry.read_votes(search, unlisted).await?;
        (found.by_api, identify_all(&found.bundles))
    };

    let is_missing: Vec<bool> =
        votes.iter().map(|vote| known.insert(VoteIdentity::of(&vote.attestation))).collect();
    let mut blobs = Vec::new();
    let mut manifests = Vec::new();
    for (vote, _) in votes.iter().zip(&is_missing).filter(|(_, is_missing)| **is_missing) {
        blobs.push(&*vote.bundle_bytes);
        manifests.push((select_builder_slot(context, &vote.attestation)?, build_vote_manifest(vote)?));
    }

    // A copied image got the blobs of its votes with it.
    if state == TargetImageState::Existing {
        registry.upload_bundles(repository, &blobs).await?;
    }
    let attached =
        Box::pin(registry.attach_uploaded_bundles(has_referrers_api, repository, image, &manifests)).await?;

    let mut reports = attached.into_iter().map(report_attachment);
    Ok(is_missing.into_iter().map(|is_missing| if is_missing { reports.next() } else { None }).collect())
}

fn build_vote_manifest(vote: &VerifiedBundle) -> Result<Manifest, RegistryError> {
    let VerifiedBundle { subject, attestation, bundle_bytes } = vote;
    let earliest_time = attestation.verified_time_range().map(|(first, _)| first);
    build_bundle_manifest(subject, bundle_bytes, annotate_bundle(attestation.predicate_type(), earliest_time))
}

/// The slot in which the policy looks for the votes of a builder.
fn select_builder_slot(context: &JudgingContext<'_>, attestation: &AnyAttestation) -> Result<Slot, Error> {
    let builder = context.policy.find_builder(attestation.statement_digest_and_signer().1);
    match builder.and_then(|builder| builder.slots.first()) {
        Some(slot) => Ok(slot.clone()),
        None => slot_for_builder(attestation.builder_name()),
    }
}
