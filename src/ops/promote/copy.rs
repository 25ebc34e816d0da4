//! Copies a release to another repository, together with its votes.
//!
//! No tags move here. They move after the release was judged again in the target repository.

use std::collections::BTreeSet;

use futures_util::future::{join_all, try_join, try_join_all, try_join3};
use quorate_clients::registry::{RawManifest, Registry};
use quorate_judge::context::JudgingContext;
use quorate_judge::image_parts::{GatheredImage, VerifiedBundle};
use quorate_report::attachments::{AttachmentResult, include_earlier_copies};
use quorate_report::promote::CopySummary;
use quorate_storage::images;
use quorate_types::error::Error;
use quorate_types::limits::MAX_INDEX_MANIFESTS;
#[cfg(feature = "anchor-evm")]
use quorate_types::oci::Descriptor;
use quorate_types::oci::{Digest, ImageIndex, Manifest, Repository};

use crate::ops::vote_copy::{TargetImageState, VoteCopyTarget, attach_missing_votes};

/// The digests of an image, and of its manifests if it is an index.
pub(super) fn list_manifests(image: &RawManifest) -> Vec<Digest> {
    // The verdict refuses an index that is malformed or too long.
    let children = ImageIndex::parse(image.bytes.clone()).map_or_default(|index| index.manifests);
    children.into_iter().take(MAX_INDEX_MANIFESTS).map(|child| child.digest).chain([image.digest]).collect()
}

/// The index and those of its manifests that the destination is known to have.
pub(super) async fn find_present_manifests(
    registry: &Registry,
    destination: &Repository,
    image: &RawManifest,
) -> BTreeSet<Digest> {
    let checks = list_manifests(image).into_iter().map(|digest| async move {
        registry.can_skip_manifest_upload(&destination.at_digest(digest)).await.then_some(digest)
    });
    join_all(checks).await.into_iter().flatten().collect()
}

/// What the attempts of one promotion have copied. An attempt can end without a report after its copy.
#[derive(Default)]
pub(super) struct CopyTotals {
    images: usize,
    attestations: usize,
    attachments: Vec<AttachmentResult>,
}

impl CopyTotals {
    /// Adds the earlier copies to the results of an attempt, and keeps the sum.
    pub(super) fn accumulate(&mut self, copied: &mut CopySummary, attachments: &mut [AttachmentResult]) {
        copied.images += self.images;
        copied.attestations += self.attestations;
        include_earlier_copies(attachments, &self.attachments);
        *self = Self {
            images: copied.images,
            attestations: copied.attestations,
            attachments: attachments.to_vec(),
        };
    }
}

/// Copies the images of a release, and then its index and all verified votes, including dissents. The manifests that are
/// `present` and the existing votes are not written again.
///
/// # Errors
/// If a part could not be read or written.
pub(super) async fn copy_release(
    context: &JudgingContext<'_>,
    source: &Repository,
    destination: &Repository,
    release: &GatheredImage,
    present: &BTreeSet<Digest>,
) -> Result<CopySummary, Error> {
    let registry = &context.registry;
    let image = &release.candidate;

    let mut copies = Vec::new();
    for child in image.parsed_manifests() {
        let votes: Vec<_> =
            release.verified_bundles.iter().filter(|vote| vote.subject.digest == child.digest()).collect();
        copies.push(async move {
            let state = if present.contains(&child.digest()) {
                TargetImageState::Existing
            } else {
                Box::pin(copy_platform_image(registry, source, destination, child, &votes)).await?
            };
            Ok::<_, Error>((VoteCopyTarget { repository: destination, image: child.digest(), state }, votes))
        });
    }
    let children = try_join_all(copies).await?;

    let mut vote_copies = Vec::new();
    for (target, votes) in &children {
        vote_copies.push(attach_missing_votes(context, *target, votes));
    }
    let push_index = async {
        if !image.is_single() && !present.contains(&image.digest()) {
            registry.push_manifest(destination, image.media_type(), image.bytes()).await?;
            registry.record_new_image(&destination.at_digest(image.digest()), image.digest());
        }
        Ok(())
    };
    let (attached, ()) = try_join(try_join_all(vote_copies), push_index).await?;

    #[cfg(feature = "anchor-evm")]
    if !context.policy.contracts_for(destination).is_empty() {
        let image = Descriptor::from_content(image.media_type(), image.bytes());
        crate::ops::contract_votes::copy_release_records(&context.registry, source, destination, &image)
            .await?;
    }

    // A vote that the destination had already is `None`.
    let new_vote_count = attached.iter().flatten().flatten().count();
    Ok(CopySummary {
        from: source.clone(),
        images: children.iter().filter(|(target, _)| target.state != TargetImageState::Existing).count(),
        attestations: new_vote_count,
    })
}

/// Copies the image of one platform, and the blobs of its votes. Their manifests must wait: some registries take no vote on
/// an image that they do not have.
async fn copy_platform_image(
    registry: &Registry,
    source: &Repository,
    destination: &Repository,
    image: &Manifest,
    votes: &[&VerifiedBundle],
) -> Result<TargetImageState, Error> {
    let bundles: Vec<&[u8]> = votes.iter().map(|vote| &*vote.bundle_bytes).collect();
    let ((), (), has_no_votes) = try_join3(
        images::copy_images(registry, &[(source.into(), image)], &destination.into()),
        async { Ok(registry.upload_bundles(destination, &bundles).await?) },
        async { Ok(registry.lists_no_referrers(destination, image.digest()).await) },
    )
    .await?;

    registry.record_new_image(&destination.at_digest(image.digest()), image.digest());
    Ok(if has_no_votes { TargetImageState::CopiedWithoutVotes } else { TargetImageState::Copied })
}
