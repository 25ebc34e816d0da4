//! Copies a release to another repository, together with its votes.
//!
//! No tags move here. They move after the release was judged again in the target repository.

use futures_util::future::try_join_all;
use quorate_image::ImageStore;
use quorate_types::error::Error;
#[cfg(feature = "anchor-evm")]
use quorate_types::oci::Descriptor;
use quorate_types::oci::{Manifest, Repository};

use crate::image::images;
use crate::ops::context::JudgingContext;
use crate::ops::image_parts::{GatheredImage, VerifiedBundle};
use crate::ops::vote_copy::{VoteCopyTarget, attach_missing_votes};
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
    let target =
        VoteCopyTarget { repository: destination, image: child.digest(), may_have_unlisted_votes: exists };
    let attached = attach_missing_votes(context, target, votes).await?;
    Ok(PlatformCopy { was_missing: !exists, new_votes: attached.iter().flatten().count() })
}
