//! Copies a release to another repository, together with its votes.
//!
//! No tags move here. They move after the release was judged again in the target repository.

use futures_util::future::try_join_all;

use super::attest::slot_of;
use super::context::Context;
use super::gather::{AnyAttestation, GatheredImage, VerifiedBundle, predicate_types, verify_any_bundle};
use super::sign::{BundleTarget, attach};
use crate::error::Error;
use crate::image::images;
#[cfg(feature = "anchor-evm")]
use crate::oci::Descriptor;
use crate::oci::{ImageStore, Manifest, Repository, Slot};
use crate::report::promote::Copied;

/// Copies the images of a release, all verified votes on them including dissents, and then the index.
/// Existing content is not written again.
///
/// # Errors
/// If a part could not be read or written.
pub(super) async fn copy_release(
    context: &Context<'_>,
    from: &Repository,
    to: &Repository,
    release: &GatheredImage,
) -> Result<Copied, Error> {
    let children = try_join_all(release.candidate.parsed_manifests().map(|child| async move {
        let proven: Vec<&VerifiedBundle> = release
            .verified_bundles
            .iter()
            .filter(|proven| proven.subject.digest == child.digest())
            .collect();
        Box::pin(copy_child(context, from, to, child, &proven)).await
    }))
    .await?;
    let image = &release.candidate;
    let exists = context.registry.has_manifest(&to.at_digest(image.digest())).await?;
    if !exists {
        context.registry.push_manifest(to, image.media_type(), image.bytes()).await?;
    }
    #[cfg(feature = "anchor-evm")]
    if !context.policy.contracts_for(to).is_empty() {
        let image = Descriptor::from_content(image.media_type(), image.bytes());
        super::contract_votes::copy_records(&context.registry, from, to, &image).await?;
    }
    Ok(Copied {
        from: from.clone(),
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
async fn copy_child(
    context: &Context<'_>,
    from: &Repository,
    to: &Repository,
    child: &Manifest,
    proven: &[&VerifiedBundle],
) -> Result<PlatformCopy, Error> {
    let exists = context.registry.has_manifest(&to.at_digest(child.digest())).await?;
    if !exists {
        let source = ImageStore::Repository(from.clone());
        images::bring(&context.registry, &[(source, child)], &ImageStore::Repository(to.clone())).await?;
    }
    // This comes after the image: some registries do not list votes on an image that they do not have.
    let (slots, types) = (context.policy.slots(), predicate_types(context.policy, to));
    let mut there = context.registry.collect_bundles(to, child.digest(), &slots, &types).await?;
    let listed = there.by_api;
    if exists && there.bundles.len() < proven.len() {
        there.bundles.extend(
            context.registry.collect_unlisted_bundles(to, child.digest(), &slots, &types).await?.bundles,
        );
    }
    let there: Vec<_> = there
        .bundles
        .iter()
        .filter_map(|bytes| verify_any_bundle(bytes, context.policy, context.trusts).ok())
        .collect();
    let mut copied = Vec::new();
    let mut due = Vec::new();
    for VerifiedBundle { subject: child, attestation, bundle_bytes: bundle } in proven {
        // A vote may be attached twice, with different timestamps. A time rule may accept only
        // one of them, so both are copied.
        let said = (attestation.statement_digest_and_signer(), attestation.verified_time_range());
        if !there
            .iter()
            .any(|there| (there.statement_digest_and_signer(), there.verified_time_range()) == said)
            && !copied.contains(&said)
        {
            let slot = slot(context, attestation)?;
            let (kind, time) =
                (attestation.predicate_type(), attestation.verified_time_range().map(|(first, _)| first));
            due.push(async move {
                let target =
                    BundleTarget { repository: to, subject: child, slot: &slot, has_referrers_api: listed };
                attach(&context.registry, target, bundle, kind, time).await
            });
            copied.push(said);
        }
    }
    if listed {
        try_join_all(due).await?;
    } else {
        // Without the referrers API, votes share a tag, so they are attached one by one.
        for attach in due {
            attach.await?;
        }
    }
    Ok(PlatformCopy { was_missing: !exists, new_votes: copied.len() })
}

/// The slot in which the policy looks for the votes of a builder.
fn slot(context: &Context<'_>, attestation: &AnyAttestation) -> Result<Slot, Error> {
    let builder = context.policy.find_builder(attestation.statement_digest_and_signer().1);
    match builder.and_then(|builder| builder.slots.first()) {
        Some(slot) => Ok(slot.clone()),
        None => slot_of(attestation.builder_name()),
    }
}
