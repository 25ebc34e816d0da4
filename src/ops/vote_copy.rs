//! Attaches verified votes to an image that lacks them, for `promote --to` and for `attest` with an offline bundle.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Slot};
use quorate_verify::gathered_image::VerifiedBundle;

use super::attest::slot_for_builder;
use super::context::JudgingContext;
use super::image_parts::{AnyAttestation, accepted_predicate_types, verify_any_bundle};
use super::sign::{BundleTarget, attach_bundle};
use crate::report::attest::AttachedBundleReport;

/// The image of one platform, and the repository that gets its votes.
#[derive(Clone, Copy)]
pub(super) struct VoteCopyTarget<'a> {
    pub(super) repository: &'a Repository,
    pub(super) image: Digest,
    pub(super) may_have_unlisted_votes: bool,
}

/// Returns the place of each vote, or `None` if the repository had it already.
pub(super) async fn attach_missing_votes(
    context: &JudgingContext<'_>,
    target: VoteCopyTarget<'_>,
    votes: &[&VerifiedBundle],
) -> Result<Vec<Option<AttachedBundleReport>>, Error> {
    let JudgingContext { registry, policy, trusts, .. } = context;
    let VoteCopyTarget { repository, image, may_have_unlisted_votes } = target;
    let slots = policy.slots();
    let types = accepted_predicate_types(policy, repository);

    let mut collected = registry.collect_bundles(repository, image, &slots, &types).await?;
    if may_have_unlisted_votes && collected.bundles.len() < votes.len() {
        collected
            .bundles
            .extend(registry.collect_unlisted_bundles(repository, image, &slots, &types).await?.bundles);
    }
    let has_referrers_api = collected.by_api;
    let existing: Vec<_> =
        collected.bundles.iter().filter_map(|bytes| verify_any_bundle(bytes, policy, trusts).ok()).collect();

    // A vote may be attached twice, with different timestamps. A time rule may accept only one of them, so both are copied.
    let mut known: BTreeSet<_> = existing
        .iter()
        .map(|vote| (vote.statement_digest_and_signer(), vote.verified_time_range()))
        .collect();
    let mut uploads = Vec::new();
    for VerifiedBundle { subject, attestation, bundle_bytes } in votes {
        let times = attestation.verified_time_range();
        let is_missing = known.insert((attestation.statement_digest_and_signer(), times));
        uploads.push(Box::pin(async move {
            if !is_missing {
                return Ok(None);
            }
            let slot = &select_builder_slot(context, attestation)?;
            let target = BundleTarget { repository, subject, slot, has_referrers_api };
            let time = times.map(|(first, _)| first);
            attach_bundle(registry, target, bundle_bytes, attestation.predicate_type(), time).await.map(Some)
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
