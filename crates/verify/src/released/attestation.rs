//! The released names of methods in `attestation`.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quorate_types::oci::Digest;
use quorate_types::reason::Reason;
use sigstore_types::{Checkpoint, DsseEnvelope, TransparencyLogEntry};

use crate::attestation::bundle::Bundle;
use crate::attestation::identity::CertificateIdentity;
use crate::attestation::key::{PublicKey, PublicKeyError};
use crate::attestation::observed::{MonitoredLog, TreeHead};
use crate::attestation::operators::LogOperators;
use crate::attestation::provenance::Provenance;
use crate::attestation::signer::{AcceptedSigner, CertificateMatch, CertificateMatcher, Signer};
use crate::attestation::statement::Statement;
use crate::attestation::summary::VerificationSummary;
use crate::attestation::trust::{NamedTrusts, SigstoreTrust};
use crate::attestation::verify::{Attestation, BundleRejection};
use crate::attestation::witness::{LogKey, Witness, WitnessQuorum};

#[doc(hidden)]
impl Bundle {
    /// The released name of [`Self::from_key_signature`].
    pub fn keyed(
        envelope: DsseEnvelope,
        key: &PublicKey,
        entries: Vec<TransparencyLogEntry>,
        timestamps: Vec<Vec<u8>>,
    ) -> sigstore_types::Bundle {
        Self::from_key_signature(envelope, key, entries, timestamps)
    }

    /// The released name of [`Self::from_certificate_signature`].
    pub fn certified(
        envelope: DsseEnvelope,
        certificate: Vec<u8>,
        entries: Vec<TransparencyLogEntry>,
        timestamps: Vec<Vec<u8>>,
    ) -> sigstore_types::Bundle {
        Self::from_certificate_signature(envelope, certificate, entries, timestamps)
    }

    /// The released name of [`Self::payload_digest`].
    pub fn payload(&self) -> Digest {
        self.payload_digest()
    }
}

#[doc(hidden)]
impl PublicKey {
    /// The released name of [`Self::from_p256_point`].
    pub fn from_point(point: &[u8]) -> Result<Self, PublicKeyError> {
        Self::from_p256_point(point)
    }

    /// The released name of [`Self::is_valid_signature`].
    pub fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        self.is_valid_signature(message, signature)
    }
}

#[doc(hidden)]
impl NamedTrusts {
    /// The released name of [`Self::monitored_logs`].
    pub fn logs(&self) -> (Vec<MonitoredLog<'_>>, BTreeSet<&str>) {
        self.monitored_logs()
    }

    /// The released name of [`Self::verify_certificate_start`].
    pub fn issued(&self, certificate: &[u8]) -> Option<Timestamp> {
        self.verify_certificate_start(certificate)
    }

    /// The released name of [`Self::from_default_trust`].
    pub fn only(trust: SigstoreTrust) -> Self {
        Self::from_default_trust(trust)
    }
}

#[doc(hidden)]
impl MonitoredLog<'_> {
    /// The released name of [`Self::valid_until`].
    pub fn until(&self) -> Option<Timestamp> {
        self.valid_until()
    }

    /// The released name of [`Self::valid_from`].
    pub fn since(&self) -> Option<Timestamp> {
        self.valid_from()
    }

    /// The released name of [`Self::verify_checkpoint`].
    pub fn head(&self, note: &str) -> Result<TreeHead, String> {
        self.verify_checkpoint(note)
    }
}

#[doc(hidden)]
impl LogOperators {
    /// The released name of [`Self::required_count`].
    pub fn wanted(&self) -> usize {
        self.required_count()
    }

    /// The released name of [`Self::operator_by_log`].
    pub fn named(&self) -> &BTreeMap<String, String> {
        self.operator_by_log()
    }
}

#[doc(hidden)]
impl Provenance {
    /// The released name of [`Self::type_has_source`].
    pub fn names_source(predicate_type: &str) -> bool {
        Self::type_has_source(predicate_type)
    }
}

#[doc(hidden)]
impl AcceptedSigner {
    /// The released name of [`Self::accepts`].
    pub fn is(&self, signer: &Signer) -> bool {
        self.accepts(signer)
    }

    /// The released name of [`Self::overlaps`].
    pub fn meets(&self, other: &Self) -> bool {
        self.overlaps(other)
    }
}

#[doc(hidden)]
impl CertificateMatcher {
    /// The released name of [`Self::from_issuer_and_name`].
    pub fn named(identity: &CertificateIdentity) -> Self {
        Self::from_issuer_and_name(identity)
    }

    /// The released name of [`Self::match_identity`].
    pub fn likeness(&self, identity: &CertificateIdentity) -> CertificateMatch {
        self.match_identity(identity)
    }
}

#[doc(hidden)]
impl Statement {
    /// The released name of [`Self::manifest_digest`].
    pub fn manifest(&self) -> Digest {
        self.manifest_digest()
    }
}

#[doc(hidden)]
impl VerificationSummary {
    /// The released name of [`Self::equals_ignoring_time`].
    pub fn says_what(&self, other: &Self) -> bool {
        self.equals_ignoring_time(other)
    }
}

#[doc(hidden)]
impl<S> Attestation<S> {
    /// The released name of [`Self::earliest_time`].
    pub fn earliest(&self) -> Option<Timestamp> {
        self.earliest_time()
    }

    /// The released name of [`Self::latest_time`].
    pub fn latest(&self) -> Option<Timestamp> {
        self.latest_time()
    }

    /// The released name of [`Self::payload_digest`].
    pub fn payload(&self) -> Digest {
        self.payload_digest()
    }

    /// The released name of [`Self::message_digest`].
    pub fn message(&self) -> Digest {
        self.message_digest()
    }

    /// The released name of [`Self::bundle_digest`].
    pub fn bundle(&self) -> Digest {
        self.bundle_digest()
    }
}

#[doc(hidden)]
impl BundleRejection {
    /// The released name of [`Self::from_unreadable_bytes`].
    pub fn of_bytes(bytes: &[u8], why: (Reason, String)) -> Self {
        Self::from_unreadable_bytes(bytes, why)
    }
}

#[doc(hidden)]
impl LogKey {
    /// The released name of [`Self::to_verifier_key`].
    pub fn line(&self) -> String {
        self.to_verifier_key()
    }

    /// The released name of [`Self::checkpoint_body`].
    pub fn body(&self, size: usize, root: &Digest) -> String {
        self.checkpoint_body(size, root)
    }

    /// The released name of [`Self::format_signed_note`].
    pub fn note(&self, body: &str, signature: &[u8]) -> String {
        self.format_signed_note(body, signature)
    }
}

#[doc(hidden)]
impl Witness {
    /// The released name of [`Self::cosigned_at`].
    pub fn seen(&self, checkpoint: &Checkpoint) -> Option<Timestamp> {
        self.cosigned_at(checkpoint)
    }
}

#[doc(hidden)]
impl WitnessQuorum {
    /// The released name of [`Self::required_count`].
    pub fn wanted(&self) -> usize {
        self.required_count()
    }

    /// The released name of [`Self::trusted`].
    pub fn known(&self) -> &[Witness] {
        self.trusted()
    }

    /// The released name of [`Self::allows_split_view`].
    pub fn may_part(&self) -> bool {
        self.allows_split_view()
    }
}
