//! Reads the parts of an image. [`verify_image_parts`] verifies them.

use std::collections::BTreeSet;

use quorate_clients::parallel::join_until_error;
use quorate_clients::registry::{RawManifest, Registry};
use quorate_image::ImageStore;
use quorate_storage::images::{self, missing_image_error};
use quorate_types::error::Error;
use quorate_types::oci::pack::{ImagePart, ImageParts};
use quorate_types::oci::{Descriptor, Digest, ImageConfig, Manifest, Reference, Repository};
use quorate_types::reason::Reason;
use quorate_verify::attestation::BundleRejection;
use quorate_verify::attestation::predicate::{BUILD_V1, DISSENT_V1};
pub use quorate_verify::gathered_image::{
    AnyAttestation, GatheredImage, VerifiedBundle, list_child_manifests, verify_any_bundle,
    verify_bundle_signer, verify_image_parts, verify_image_parts_with,
};
use quorate_verify::policy::Policy;

/// The predicate types that can be votes.
pub const VOTE_PREDICATE_TYPES: [&str; 2] = [BUILD_V1, DISSENT_V1];

/// Fetches the manifest or index of a reference. A missing image is an error.
pub async fn fetch_required_manifest(
    registry: &Registry,
    reference: &Reference,
) -> Result<RawManifest, Error> {
    Ok(locate_manifest(registry, reference).await?.1)
}

/// Like [`fetch_required_manifest`], and also returns the client of the mirror or origin that has supplied the manifest.
pub async fn locate_manifest(
    registry: &Registry,
    reference: &Reference,
) -> Result<(Registry, RawManifest), Error> {
    let read = |client: Registry| async move { client.fetch_manifest(reference).await };
    registry.find_supplier(&reference.repository, read).await?.ok_or_else(|| missing_image_error(reference))
}

/// The digest to which a tag points now, in the mirror or else at the origin.
pub async fn resolve_current_digest(registry: &Registry, tag: &Reference) -> Result<Option<Digest>, Error> {
    let read = |client: Registry| async move { client.fetch_current_digest(tag).await };
    registry.read_mirror_or_origin(&tag.repository, read).await
}

/// The manifest with the log proofs of an image, in the mirror or else at the origin.
pub async fn fetch_attached_proofs(
    registry: &Registry,
    repository: &Repository,
    image: Digest,
) -> Result<Option<Vec<u8>>, Error> {
    let read = |client: Registry| async move { client.fetch_proofs(repository, image).await };
    registry.read_mirror_or_origin(repository, read).await
}

/// The error if the policy requires the votes of all builders, and the registry lists a bundle but does not return it.
pub(crate) fn find_withheld_vote_error(
    policy: &Policy,
    repository: &Repository,
    skipped: &[BundleRejection],
) -> Option<Error> {
    if !policy.rules_for_repository(repository).iter().any(|rule| rule.hear_all) {
        return None;
    }

    let withheld = skipped.iter().find(|one| one.reason == Reason::BundleWithheld)?;
    let why =
        format!("a vote cannot be read: {} ({}): `{}`", withheld.detail, withheld.reason, withheld.bundle);
    Some(Error::undecided(why).hint(
        "the policy requires the votes of all builders (`hear_all`): restore the vote, or have its builder attest again",
    ))
}

/// Reads the parts of `image` from a store, without bundles.
pub async fn read_parts_without_votes(
    registry: &Registry,
    store: &ImageStore,
    repository: &Repository,
    image: RawManifest,
    policy: &Policy,
) -> Result<ImageParts, Error> {
    let mut parts = ImageParts::from_root(&image.media_type, image.bytes);
    let children = list_child_manifests(&parts, policy, repository);
    let reads = children.iter().map(|child| read_manifest_and_config(registry, store, &parts, child));
    let found = join_until_error(reads.collect()).await?;

    for part in found.into_iter().flatten() {
        parts.add_child(part);
    }
    Ok(parts)
}

/// The manifest and configuration of a child, as far as the store has them.
pub(super) async fn read_manifest_and_config(
    registry: &Registry,
    store: &ImageStore,
    parts: &ImageParts,
    child: &Descriptor,
) -> Result<Vec<ImagePart>, Error> {
    let manifest = if let Some(bytes) = parts.child_bytes(child.digest) {
        ImagePart { media_type: child.media_type.clone(), bytes: bytes.to_vec() }
    } else {
        let Some(raw) = images::fetch_stored_manifest(registry, store, child.digest).await? else {
            return Ok(Vec::new());
        };
        ImagePart { media_type: raw.media_type, bytes: raw.bytes }
    };

    // The parsed manifest does not count towards the memory limit, so it must not wait for the download.
    let config = match select_config_to_fetch(&manifest) {
        Some(config) => images::fetch_blob_by_digest(registry, store, config.digest, ImageConfig::MAX_BYTES)
            .await?
            .map(|bytes| ImagePart { media_type: config.media_type, bytes }),
        None => None,
    };
    Ok([manifest].into_iter().chain(config).collect())
}

/// The decision refuses a malformed manifest, and a larger configuration.
fn select_config_to_fetch(manifest: &ImagePart) -> Option<Descriptor> {
    let config = Manifest::parse(manifest.bytes.clone()).ok()?.config;
    (config.size <= ImageConfig::MAX_BYTES).then_some(config)
}

/// Whether the store lacked a part of this result of [`read_manifest_and_config`].
pub(super) fn lacks_manifest_or_config(content: &[ImagePart]) -> bool {
    match content {
        [] => true,
        [manifest] => select_config_to_fetch(manifest).is_some(),
        _ => false,
    }
}

/// The predicate types that can be votes on an image of `repository`.
pub fn accepted_predicate_types(policy: &Policy, repository: &Repository) -> Vec<&'static str> {
    let accepted =
        policy.rules_for_repository(repository).into_iter().flat_map(|rule| rule.types.iter().copied());
    let accepted: BTreeSet<&'static str> = accepted.collect();
    VOTE_PREDICATE_TYPES.into_iter().chain(accepted).collect()
}
