//! From the parts of an image to the input of the decision: the parsed image and its verified statements.

use std::sync::Arc;

use jiff::Timestamp;
use quorate_types::limits::MAX_INDEX_MANIFESTS;
use quorate_types::oci::pack::{ImagePart, ImageParts};
use quorate_types::oci::{Descriptor, Digest, ImageIndex, Repository, media_type};
use quorate_types::reason::Reason;

use crate::attestation::verify::{verify_attestation, verify_provenance};
use crate::attestation::{Attestation, Bundle, BundleRejection, NamedTrusts, Provenance, RawBundle, Signer};
use crate::policy::{Candidate, ImageEvidence, Policy};

/// An image with its verified and rejected statements.
pub struct GatheredImage {
    pub candidate: Candidate,
    pub evidence: ImageEvidence,
    /// The bundles whose attestations are in the evidence.
    pub verified_bundles: Vec<VerifiedBundle>,
}

/// An attestation, and the bundle that proves it.
pub struct VerifiedBundle {
    /// The manifest that the attestation is about.
    pub subject: Descriptor,
    pub attestation: AnyAttestation,
    pub bundle_bytes: Arc<[u8]>,
}

/// An attestation of any type that can count.
#[derive(Clone)]
pub enum AnyAttestation {
    Statement(Attestation),
    Provenance(Attestation<Provenance>),
}

impl AnyAttestation {
    pub fn manifest_digest(&self) -> Digest {
        match self {
            Self::Statement(attestation) => attestation.statement().manifest_digest(),
            Self::Provenance(attestation) => attestation.statement().manifest,
        }
    }

    pub fn predicate_type(&self) -> &'static str {
        match self {
            Self::Statement(attestation) => attestation.statement().predicate_type(),
            Self::Provenance(attestation) => attestation.statement().predicate_type,
        }
    }

    /// The name of the builder in the statement. Only the signer proves it.
    pub fn builder_name(&self) -> &str {
        match self {
            Self::Statement(attestation) => &attestation.statement().build.builder,
            Self::Provenance(attestation) => &attestation.statement().builder,
        }
    }

    /// The digest of the statement and its signer, which are equal in every bundle of one vote.
    pub fn statement_digest_and_signer(&self) -> (Digest, &Signer) {
        match self {
            Self::Statement(attestation) => (attestation.payload_digest(), attestation.signer()),
            Self::Provenance(attestation) => (attestation.payload_digest(), attestation.signer()),
        }
    }

    /// The earliest and the latest verified time.
    pub fn verified_time_range(&self) -> Option<(Timestamp, Timestamp)> {
        match self {
            Self::Statement(attestation) => attestation.earliest_time().zip(attestation.latest_time()),
            Self::Provenance(attestation) => attestation.earliest_time().zip(attestation.latest_time()),
        }
    }
}

/// Parses the image, and verifies each bundle.
pub fn verify_image_parts(
    repository: &Repository,
    parts: &ImageParts,
    unreadable_bundles: Vec<BundleRejection>,
    policy: &Policy,
    trusts: &NamedTrusts,
) -> GatheredImage {
    let root = &parts.root;
    let mut candidate =
        Candidate::from_manifest_bytes(repository.clone(), &root.media_type, root.bytes.clone());

    let children = list_child_manifests(parts, policy, repository);
    for child in &children {
        let config = candidate.add_manifest(child, parts.child_bytes(child.digest).map(<[u8]>::to_vec));
        if let Some(config) = config {
            candidate.add_config(child, parts.child_bytes(config.digest));
        }
    }

    let mut evidence = ImageEvidence { rejections: unreadable_bundles, ..ImageEvidence::default() };
    let mut verified_bundles = Vec::new();
    for bytes in parts.bundles.values() {
        match verify_any_bundle(bytes, policy, trusts) {
            Ok(attestation) => {
                let subject_digest = attestation.manifest_digest();
                if let Some(child) = children.iter().find(|child| child.digest == subject_digest) {
                    verified_bundles.push(VerifiedBundle {
                        subject: child.clone(),
                        attestation: attestation.clone(),
                        bundle_bytes: bytes.clone(),
                    });
                }

                match attestation {
                    AnyAttestation::Statement(statement) => evidence.attestations.push(statement),
                    AnyAttestation::Provenance(provenance) => evidence.provenances.push(provenance),
                }
            }
            Err(rejection) => evidence.rejections.push(*rejection),
        }
    }

    GatheredImage { candidate, evidence, verified_bundles }
}

/// The manifests to fetch. The decision refuses an index with more, whatever they contain. If the rule accepts an image
/// without an index, that image is its own child.
pub fn list_child_manifests(parts: &ImageParts, policy: &Policy, repository: &Repository) -> Vec<Descriptor> {
    let ImagePart { media_type, bytes } = &parts.root;
    if media_type::is_manifest(media_type)
        && policy.rules_for_repository(repository).iter().any(|rule| rule.single)
    {
        return vec![Descriptor::from_content(media_type, bytes)];
    }

    if !media_type::is_index(media_type) {
        return Vec::new();
    }
    let Ok(index) = ImageIndex::parse(bytes.clone()) else { return Vec::new() };
    index.manifests.into_iter().take(MAX_INDEX_MANIFESTS).collect()
}

/// Verifies one bundle.
pub fn verify_any_bundle(
    bytes: &[u8],
    policy: &Policy,
    trusts: &NamedTrusts,
) -> Result<AnyAttestation, Box<BundleRejection>> {
    let to_rejection = |why| Box::new(BundleRejection::from_unreadable_bytes(bytes, why));
    match Bundle::parse(bytes) {
        Ok(bundle) => {
            verify_attestation(&bundle, policy.accepted_signers(trusts)).map(AnyAttestation::Statement)
        }
        Err((Reason::PredicateType, _)) => {
            let raw_bundle = RawBundle::parse(bytes).map_err(to_rejection)?;
            verify_provenance(&raw_bundle, policy.accepted_signers(trusts)).map(AnyAttestation::Provenance)
        }
        Err(why) => Err(to_rejection(why)),
    }
}
