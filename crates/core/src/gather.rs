//! From the parts of an image to the input of the decision: the parsed image and its verified statements.

use std::sync::Arc;

use jiff::Timestamp;

use crate::attestation::verify::{verify_attestation, verify_provenance};
use crate::attestation::{Attestation, Bundle, BundleRejection, NamedTrusts, Provenance, RawBundle, Signer};
use crate::limits::MAX_CHILDREN;
use crate::oci::pack::{ImagePart, ImageParts};
use crate::oci::{Descriptor, Digest, ImageIndex, Repository, media_type};
use crate::policy::{Candidate, ImageEvidence, Policy};
use crate::reason::Reason;

/// An image with its verified and rejected statements.
pub struct Gathered {
    pub candidate: Candidate,
    pub evidence: ImageEvidence,
    /// The bundles whose attestations are in the evidence.
    pub proven: Vec<Proven>,
}

/// An attestation, and the bundle that proves it.
pub struct Proven {
    /// The manifest that the attestation is about.
    pub child: Descriptor,
    pub attestation: Proof,
    pub bundle: Arc<[u8]>,
}

/// An attestation of any type that can count.
#[derive(Clone)]
pub enum Proof {
    Statement(Attestation),
    Provenance(Attestation<Provenance>),
}

impl Proof {
    pub fn manifest(&self) -> Digest {
        match self {
            Self::Statement(proven) => proven.statement().manifest_digest(),
            Self::Provenance(proven) => proven.statement().manifest,
        }
    }

    pub fn predicate_type(&self) -> &'static str {
        match self {
            Self::Statement(proven) => proven.statement().predicate_type(),
            Self::Provenance(proven) => proven.statement().predicate_type,
        }
    }

    /// The name of the builder in the statement. Only the signer proves it.
    pub fn builder(&self) -> &str {
        match self {
            Self::Statement(proven) => &proven.statement().build.builder,
            Self::Provenance(proven) => &proven.statement().builder,
        }
    }

    /// The digest of the statement and its signer, which are equal in every bundle of one vote.
    pub fn said(&self) -> (Digest, &Signer) {
        match self {
            Self::Statement(proven) => (proven.payload_digest(), proven.signer()),
            Self::Provenance(proven) => (proven.payload_digest(), proven.signer()),
        }
    }

    /// The earliest and the latest verified time.
    pub fn seen(&self) -> Option<(Timestamp, Timestamp)> {
        match self {
            Self::Statement(proven) => proven.earliest_time().zip(proven.latest_time()),
            Self::Provenance(proven) => proven.earliest_time().zip(proven.latest_time()),
        }
    }
}

/// Parses the image, and verifies each bundle.
pub fn assess(
    repository: &Repository,
    parts: &ImageParts,
    skipped: Vec<BundleRejection>,
    policy: &Policy,
    trusts: &NamedTrusts,
) -> Gathered {
    let root = &parts.root;
    let mut candidate =
        Candidate::from_manifest_bytes(repository.clone(), &root.media_type, root.bytes.clone());
    let children = children(parts, policy, repository);
    for child in &children {
        let config = candidate.add_manifest(child, parts.child_bytes(child.digest).map(<[u8]>::to_vec));
        if let Some(config) = config {
            candidate.add_config(child, parts.child_bytes(config.digest));
        }
    }
    let mut evidence = ImageEvidence { rejections: skipped, ..ImageEvidence::default() };
    let mut proven = Vec::new();
    for bytes in parts.bundles.values() {
        match prove(bytes, policy, trusts) {
            Ok(attestation) => {
                let about = attestation.manifest();
                if let Some(child) = children.iter().find(|child| child.digest == about) {
                    let (child, bundle) = (child.clone(), bytes.clone());
                    proven.push(Proven { child, attestation: attestation.clone(), bundle });
                }
                match attestation {
                    Proof::Statement(proven) => evidence.attestations.push(proven),
                    Proof::Provenance(proven) => evidence.provenances.push(proven),
                }
            }
            Err(rejection) => evidence.rejections.push(*rejection),
        }
    }
    Gathered { candidate, evidence, proven }
}

/// The manifests to fetch. The decision refuses an index with more, whatever they contain. If the rule accepts an image
/// without an index, that image is its own child.
pub fn children(parts: &ImageParts, policy: &Policy, place: &Repository) -> Vec<Descriptor> {
    let ImagePart { media_type, bytes } = &parts.root;
    if media_type::is_manifest(media_type)
        && policy.rules_for_repository(place).iter().any(|rule| rule.single)
    {
        return vec![Descriptor::from_content(media_type, bytes)];
    }
    let index = media_type::is_index(media_type).then(|| ImageIndex::parse(bytes.clone()).ok()).flatten();
    index.into_iter().flat_map(|index| index.manifests).take(MAX_CHILDREN).collect()
}

/// Verifies one bundle.
pub fn prove(bytes: &[u8], policy: &Policy, trusts: &NamedTrusts) -> Result<Proof, Box<BundleRejection>> {
    let rejected = |why| Box::new(BundleRejection::from_unreadable_bytes(bytes, why));
    match Bundle::parse(bytes) {
        Ok(bundle) => verify_attestation(&bundle, policy.accepted_signers(trusts)).map(Proof::Statement),
        Err((Reason::PredicateType, _)) => {
            let sealed = RawBundle::parse(bytes).map_err(rejected)?;
            verify_provenance(&sealed, policy.accepted_signers(trusts)).map(Proof::Provenance)
        }
        Err(why) => Err(rejected(why)),
    }
}
