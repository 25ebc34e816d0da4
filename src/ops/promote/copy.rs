//! Copies a release to another repository, together with its votes.
//!
//! No tags move here. They move after the release was judged again in the target repository.

use futures_util::future::try_join_all;
use quorate_image::ImageStore;
use quorate_types::error::Error;
#[cfg(feature = "anchor-evm")]
use quorate_types::oci::Descriptor;
use quorate_types::oci::{Manifest, Repository, Slot};

use crate::image::images;
use crate::ops::attest::slot_for_builder;
use crate::ops::context::JudgingContext;
use crate::ops::image_parts::{
    AnyAttestation, GatheredImage, VerifiedBundle, accepted_predicate_types, verify_any_bundle,
};
use crate::ops::sign::{BundleTarget, attach_bundle};
use crate::report::promote::CopySummary;

/// Copies the images of a release, all verified votes on them including dissents, and then the index.
/// Existing content is not written again.
///
/// # Errors
/// If a part could not be read or written.
pub(super) async fn copy_release(
    context: &JudgingContext<'_>,
    source: &Repository,
    destination: &Repository,
    release: &GatheredImage,
) -> Result<CopySummary, Error> {
    let children = try_join_all(release.candidate.parsed_manifests().map(|child| async move {
        let proven: Vec<&VerifiedBundle> = release
            .verified_bundles
            .iter()
            .filter(|proven| proven.subject.digest == child.digest())
            .collect();
        Box::pin(copy_platform_image(context, source, destination, child, &proven)).await
    }))
    .await?;
    let image = &release.candidate;
    let exists = context.registry.has_manifest(&destination.at_digest(image.digest())).await?;
    if !exists {
        context.registry.push_manifest(destination, image.media_type(), image.bytes()).await?;
    }
    #[cfg(feature = "anchor-evm")]
    if !context.policy.contracts_for(destination).is_empty() {
        let image = Descriptor::from_content(image.media_type(), image.bytes());
        crate::ops::contract_votes::copy_release_records(&context.registry, source, destination, &image)
            .await?;
    }
    Ok(CopySummary {
        from: source.clone(),
        images: children.iter().filter(|copied| copied.was_missing).count(),
        attestations: children.iter().map(|copied| copied.new_votes).sum(),
    })
}

/// The result of copying the image of one platform.
struct PlatformCopy {
    /// Whether the destination lacked the image.
    was_missing: bool,
    /// The number of votes and attestations that the destination lacked.
    new_votes: usize,
}

/// Copies the image of one platform, and its votes.
async fn copy_platform_image(
    context: &JudgingContext<'_>,
    from: &Repository,
    destination: &Repository,
    child: &Manifest,
    votes: &[&VerifiedBundle],
) -> Result<PlatformCopy, Error> {
    let exists = context.registry.has_manifest(&destination.at_digest(child.digest())).await?;
    if !exists {
        let source = ImageStore::Repository(from.clone());
        images::copy_images(
            &context.registry,
            &[(source, child)],
            &ImageStore::Repository(destination.clone()),
        )
        .await?;
    }
    // This comes after the image: some registries do not list votes on an image that they do not have.
    let (slots, types) = (context.policy.slots(), accepted_predicate_types(context.policy, destination));
    let mut existing = context.registry.collect_bundles(destination, child.digest(), &slots, &types).await?;
    let has_referrers_api = existing.by_api;
    if exists && existing.bundles.len() < votes.len() {
        existing.bundles.extend(
            context
                .registry
                .collect_unlisted_bundles(destination, child.digest(), &slots, &types)
                .await?
                .bundles,
        );
    }
    let existing: Vec<_> = existing
        .bundles
        .iter()
        .filter_map(|bytes| verify_any_bundle(bytes, context.policy, context.trusts).ok())
        .collect();
    let mut copied = Vec::new();
    let mut uploads = Vec::new();
    for VerifiedBundle { subject, attestation, bundle_bytes } in votes {
        // A vote may be attached twice, with different timestamps. A time rule may accept only
        // one of them, so both are copied.
        let vote_identity = (attestation.statement_digest_and_signer(), attestation.verified_time_range());
        if !existing
            .iter()
            .any(|other| (other.statement_digest_and_signer(), other.verified_time_range()) == vote_identity)
            && !copied.contains(&vote_identity)
        {
            let slot = select_builder_slot(context, attestation)?;
            let (predicate_type, time) =
                (attestation.predicate_type(), attestation.verified_time_range().map(|(first, _)| first));
            uploads.push(async move {
                let target =
                    BundleTarget { repository: destination, subject, slot: &slot, has_referrers_api };
                attach_bundle(&context.registry, target, bundle_bytes, predicate_type, time).await
            });
            copied.push(vote_identity);
        }
    }
    if has_referrers_api {
        try_join_all(uploads).await?;
    } else {
        // Without the referrers API, votes share a tag, so they are attached one by one.
        for attach in uploads {
            attach.await?;
        }
    }
    Ok(PlatformCopy { was_missing: !exists, new_votes: copied.len() })
}

/// The slot in which the policy looks for the votes of a builder.
fn select_builder_slot(context: &JudgingContext<'_>, attestation: &AnyAttestation) -> Result<Slot, Error> {
    let builder = context.policy.find_builder(attestation.statement_digest_and_signer().1);
    match builder.and_then(|builder| builder.slots.first()) {
        Some(slot) => Ok(slot.clone()),
        None => slot_for_builder(attestation.builder_name()),
    }
}
