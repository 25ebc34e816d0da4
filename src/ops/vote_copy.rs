//! Attaches verified votes to an image that lacks them, for `promote --to` and for `attest` with an offline bundle.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use jiff::Timestamp;
use quorate_clients::registry::{CollectedBundles, UnlistedVotes, VoteSearch};
use quorate_report::attest::AttachedBundleReport;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Slot};
use quorate_verify::attestation::Signer;
use quorate_verify::gathered_image::VerifiedBundle;

use super::sign::{BundleTarget, attach_uploaded_bundle, slot_for_builder};
use crate::judge::context::JudgingContext;
use crate::judge::image_parts::{AnyAttestation, accepted_predicate_types, verify_bundle_signer};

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

    let were_blobs_copied_with_image = state != TargetImageState::Existing;
    let mut uploads = Vec::new();
    for VerifiedBundle { subject, attestation, bundle_bytes } in votes {
        let times = attestation.verified_time_range();
        let is_missing = known.insert(VoteIdentity::of(attestation));
        uploads.push(Box::pin(async move {
            if !is_missing {
                return Ok(None);
            }

            let slot = &select_builder_slot(context, attestation)?;
            let target = BundleTarget { repository, subject, slot, has_referrers_api };
            let earliest_time = times.map(|(first, _)| first);
            if !were_blobs_copied_with_image {
                registry.upload_bundles(repository, &[bundle_bytes]).await?;
            }
            attach_uploaded_bundle(
                registry,
                target,
                bundle_bytes,
                attestation.predicate_type(),
                earliest_time,
            )
            .await
            .map(Some)
        }));
    }

    if has_referrers_api {
        return try_join_all(uploads).await;
    }

    // Without the referrers API, votes share a tag, so they are attached one by one.
    let mut attached = Vec::new();
    for upload in uploads {
        attached.push(upload.await?);
    }
    Ok(attached)
}

/// The slot in which the policy looks for the votes of a builder.
fn select_builder_slot(context: &JudgingContext<'_>, attestation: &AnyAttestation) -> Result<Slot, Error> {
    let builder = context.policy.find_builder(attestation.statement_digest_and_signer().1);
    match builder.and_then(|builder| builder.slots.first()) {
        Some(slot) => Ok(slot.clone()),
        None => slot_for_builder(attestation.builder_name()),
    }
}
