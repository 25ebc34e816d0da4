//! From the parts of an image to the input of the decision: the parsed image and its verified statements.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use quorate_types::limits::MAX_INDEX_MANIFESTS;
use quorate_types::nix::NarHash;
use quorate_types::oci::pack::{ImagePart, ImageParts};
use quorate_types::oci::{Descriptor, Digest, ImageIndex, Repository, media_type};
use quorate_types::reason::Reason;

use crate::attestation::predicate::DISSENT_V1;
use crate::attestation::verify::{verify_attestation, verify_provenance};
use crate::attestation::{
    Attestation, Bundle, BundleRejection, CommitHash, NamedTrusts, Provenance, RawBundle, Signer,
};
use crate::policy::model::AgreementLevel;
use crate::policy::{ImageEvidence, ImageUnderCheck, Policy};

/// An image with its verified and rejected statements.
pub struct GatheredImage {
    pub candidate: ImageUnderCheck,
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

impl GatheredImage {
    /// Adds the votes of one builder that lack a log, a witness or a timestamp to the evidence. They never count, but they show
    /// `rebuild` which builds it has signed.
    pub fn add_unproven_votes(
        &mut self,
        builder: &str,
        parts: &ImageParts,
        policy: &Policy,
        trusts: &NamedTrusts,
    ) {
        for rejection in &self.evidence.rejections {
            let owner = rejection.signer.as_ref().and_then(|signer| policy.find_builder(signer));
            if owner.is_some_and(|owner| owner.name == builder)
                && let Some(bytes) = parts.bundles.get(&rejection.bundle)
                && let Some(AnyAttestation::Statement(vote)) =
                    read_rejected_bundle(bytes, rejection, policy, trusts)
            {
                self.evidence.attestations.push(vote);
            }
        }
    }
}

impl AnyAttestation {
    pub fn add_to(self, evidence: &mut ImageEvidence) {
        match self {
            Self::Statement(statement) => evidence.attestations.push(statement),
            Self::Provenance(provenance) => evidence.provenances.push(provenance),
        }
    }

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

    fn manifest_and_commit(&self) -> (Digest, CommitHash) {
        let commit = match self {
            Self::Statement(attestation) => &attestation.statement().build.commit,
            Self::Provenance(attestation) => &attestation.statement().commit,
        };
        (self.manifest_digest(), commit.clone())
    }

    /// The rejection of the bundle, if it lacks a required log entry or time.
    fn to_rejection(&self) -> Option<BundleRejection> {
        let (bundle, missing_proof) = match self {
            Self::Statement(attestation) => (attestation.bundle_digest(), attestation.missing_proof()),
            Self::Provenance(attestation) => (attestation.bundle_digest(), attestation.missing_proof()),
        };
        let (reason, detail) = missing_proof?.clone();
        let signer = Some(self.statement_digest_and_signer().1.clone());
        Some(BundleRejection { bundle, reason, detail, signer, manifest: Some(self.manifest_digest()) })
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
    let verify = |bundle: &[u8]| verify_bundle_signer(bundle, policy, trusts);
    verify_image_parts_with(repository, parts, unreadable_bundles, policy, verify)
}

/// Like [`verify_image_parts`], for a caller that remembers the results of [`verify_bundle_signer`].
pub fn verify_image_parts_with(
    repository: &Repository,
    parts: &ImageParts,
    unreadable_bundles: Vec<BundleRejection>,
    policy: &Policy,
    verify: impl Fn(&[u8]) -> Result<AnyAttestation, Box<BundleRejection>>,
) -> GatheredImage {
    let root = &parts.root;
    let mut candidate =
        ImageUnderCheck::from_manifest_bytes(repository.clone(), &root.media_type, root.bytes.clone());

    let children = list_child_manifests(parts, policy, repository);
    for child in &children {
        let config = candidate.add_manifest(child, parts.child_bytes(child.digest).map(<[u8]>::to_vec));
        if let Some(config) = config {
            candidate.add_config(child, parts.child_bytes(config.digest));
        }
    }

    let mut evidence = ImageEvidence { rejections: unreadable_bundles, ..ImageEvidence::default() };
    let mut signed = Vec::new();
    for bytes in parts.bundles.values() {
        match verify(bytes) {
            Ok(attestation) => signed.push((attestation, bytes)),
            Err(rejection) => evidence.rejections.push(*rejection),
        }
    }

    // Only a statement that lacks a proof is compared with the others.
    let statements = LazyCell::new(|| {
        SignedStatements::new(signed.iter().map(|(one, _)| one), policy.agreement(repository))
    });
    let mut verified_bundles = Vec::new();
    for (attestation, bytes) in &signed {
        if let Some(rejection) = attestation.to_rejection()
            && !statements.needs_unproven(attestation)
        {
            evidence.rejections.push(rejection);
            continue;
        }

        if let Some(child) = children.iter().find(|child| child.digest == attestation.manifest_digest()) {
            verified_bundles.push(VerifiedBundle {
                subject: child.clone(),
                attestation: attestation.clone(),
                bundle_bytes: Arc::clone(bytes),
            });
        }
        attestation.clone().add_to(&mut evidence);
    }

    GatheredImage { candidate, evidence, verified_bundles }
}

/// What the statements about an image have in common, to tell a dissent from a vote that only lacks a proof.
struct SignedStatements {
    agreement: AgreementLevel,
    /// The statements that have all proofs, each with its signer.
    proven: BTreeSet<(Digest, Signer)>,
    /// The configurations and narHashes that are stated for each manifest and commit.
    results: BTreeMap<(Digest, CommitHash), (BTreeSet<Digest>, BTreeSet<NarHash>)>,
}

impl SignedStatements {
    fn new<'a>(attestations: impl Iterator<Item = &'a AnyAttestation>, agreement: AgreementLevel) -> Self {
        let mut all = Self { agreement, proven: BTreeSet::new(), results: BTreeMap::new() };
        for attestation in attestations {
            if attestation.to_rejection().is_none() {
                let (statement, signer) = attestation.statement_digest_and_signer();
                all.proven.insert((statement, signer.clone()));
            }

            let (configs, nar_hashes) = all.results.entry(attestation.manifest_and_commit()).or_default();
            match attestation {
                AnyAttestation::Statement(vote) => {
                    let content = vote.statement().build.content;
                    configs.insert(content.config_digest);
                    nar_hashes.insert(content.nar_hash);
                }
                AnyAttestation::Provenance(provenance) => nar_hashes.extend(provenance.statement().nar_hash),
            }
        }
        all
    }

    /// Whether the decision needs a statement that lacks a proof: it disagrees, and no other bundle proves it.
    fn needs_unproven(&self, attestation: &AnyAttestation) -> bool {
        let (statement, signer) = attestation.statement_digest_and_signer();
        if self.proven.contains(&(statement, signer.clone())) {
            return false;
        }

        let results = self.results.get(&attestation.manifest_and_commit());
        let do_results_differ = results.is_some_and(|(configs, nar_hashes)| {
            configs.len() > 1 || self.agreement == AgreementLevel::Build && nar_hashes.len() > 1
        });
        attestation.predicate_type() == DISSENT_V1 || do_results_differ
    }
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

/// Like [`verify_any_bundle`], but a bundle of a builder may lack log entries and times. Its statement then never counts as
/// a vote, and can only be a dissent. Commands that keep or copy votes use this function, so that they lose no dissent.
pub fn verify_bundle_signer(
    bytes: &[u8],
    policy: &Policy,
    trusts: &NamedTrusts,
) -> Result<AnyAttestation, Box<BundleRejection>> {
    verify_any_bundle(bytes, policy, trusts)
        .or_else(|rejection| read_rejected_bundle(bytes, &rejection, policy, trusts).ok_or(rejection))
}

fn read_rejected_bundle(
    bytes: &[u8],
    rejection: &BundleRejection,
    policy: &Policy,
    trusts: &NamedTrusts,
) -> Option<AnyAttestation> {
    let signers = policy.accepted_signers(trusts);
    if let Ok(bundle) = Bundle::parse(bytes) {
        let statement = bundle.statement().clone();
        return Attestation::from_rejected_bundle(statement, &bundle.raw, rejection, signers)
            .map(AnyAttestation::Statement);
    }

    let raw_bundle = RawBundle::parse(bytes).ok()?;
    let provenance = Provenance::parse(raw_bundle.payload()).ok()?;
    Attestation::from_rejected_bundle(provenance, &raw_bundle, rejection, signers)
        .map(AnyAttestation::Provenance)
}

/// Verifies one bundle, with all proofs that the policy requires.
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
