//! Sigstore bundles, version 0.3 (sigstore/protobuf-specs, `sigstore_bundle.proto`).

use quorate_types::limits::{MAX_ATTESTATION_BYTES, MAX_LOG_ENTRIES, MAX_TIMESTAMPS};
use quorate_types::oci::json::JsonShape;
use quorate_types::oci::media_type::BUNDLE;
use quorate_types::oci::{Digest, json};
use quorate_types::reason::Reason;
use sigstore_types::bundle::{
    CertificateContent, PublicKeyIdentifier, Rfc3161Timestamp, TimestampVerificationData,
    VerificationMaterial, VerificationMaterialContent,
};
use sigstore_types::{
    DerCertificate, DsseEnvelope, MediaType, SignatureContent, TimestampToken, TransparencyLogEntry,
};

use super::identity::CertificateIdentity;
use super::key::PublicKey;
use super::statement::{PAYLOAD_TYPE, Statement};

/// The largest accepted bundle: 1 MiB. Bundles usually have 4 to 16 KiB.
pub const MAX_BYTES: usize = MAX_ATTESTATION_BYTES;
/// Each line after the tree head is a signature.
const MAX_CHECKPOINT_LINES: usize = 100;

const RAW_BYTES_SHAPE: JsonShape = JsonShape::Closed(&[("rawBytes", JsonShape::Any)]);
const LOG_ENTRY_SHAPE: JsonShape = JsonShape::Closed(&[
    ("logIndex", JsonShape::Any),
    ("logId", JsonShape::Closed(&[("keyId", JsonShape::Any)])),
    ("kindVersion", JsonShape::Closed(&[("kind", JsonShape::Any), ("version", JsonShape::Any)])),
    ("integratedTime", JsonShape::Any),
    ("inclusionPromise", JsonShape::Closed(&[("signedEntryTimestamp", JsonShape::Any)])),
    (
        "inclusionProof",
        JsonShape::Closed(&[
            ("logIndex", JsonShape::Any),
            ("rootHash", JsonShape::Any),
            ("treeSize", JsonShape::Any),
            ("hashes", JsonShape::Any),
            ("checkpoint", JsonShape::Closed(&[("envelope", JsonShape::Any)])),
        ]),
    ),
    ("canonicalizedBody", JsonShape::Any),
]);
const SIGNATURE_SHAPE: JsonShape = JsonShape::Closed(&[("sig", JsonShape::Any), ("keyid", JsonShape::Any)]);
const BUNDLE_SHAPE: JsonShape = JsonShape::Closed(&[
    ("mediaType", JsonShape::Any),
    (
        "verificationMaterial",
        JsonShape::Closed(&[
            ("certificate", RAW_BYTES_SHAPE),
            ("publicKey", JsonShape::Closed(&[("hint", JsonShape::Any)])),
            ("x509CertificateChain", JsonShape::Any),
            ("tlogEntries", JsonShape::List(&LOG_ENTRY_SHAPE)),
            (
                "timestampVerificationData",
                JsonShape::Closed(&[(
                    "rfc3161Timestamps",
                    JsonShape::List(&JsonShape::Closed(&[("signedTimestamp", JsonShape::Any)])),
                )]),
            ),
        ]),
    ),
    (
        "dsseEnvelope",
        JsonShape::Closed(&[
            ("payload", JsonShape::Any),
            ("payloadType", JsonShape::Any),
            ("signatures", JsonShape::List(&SIGNATURE_SHAPE)),
        ]),
    ),
    ("messageSignature", JsonShape::Any),
]);

/// A well-formed but unverified bundle. Its in-toto payload is not parsed.
#[derive(Debug, Clone)]
pub struct RawBundle {
    /// The bundle for the verifier of the `sigstore-*` crates.
    pub(super) inner: sigstore_types::Bundle,
    envelope: DsseEnvelope,
    claimed_signer: ClaimedSigner,
    digest: Digest,
}

/// The unverified signer of a bundle.
#[derive(Debug, Clone)]
pub(super) enum ClaimedSigner {
    /// A key, which the bundle only hints at.
    Key,
    /// The identity in the bundle's certificate.
    Certificate(CertificateIdentity),
}

/// A well-formed but unverified bundle with a build or dissent statement.
#[derive(Debug, Clone)]
pub struct Bundle {
    pub(crate) raw: RawBundle,
    statement: Statement,
}

impl RawBundle {
    /// Parses a bundle strictly.
    ///
    /// # Errors
    /// A reason code and the detail.
    pub fn parse(bytes: &[u8]) -> Result<Self, (Reason, String)> {
        if bytes.len() > MAX_BYTES {
            return Err((Reason::BundleTooLarge, format!("the bundle has {} bytes", bytes.len())));
        }

        let malformed = |why: String| (Reason::BundleMalformed, why);
        let value = json::parse_strict(bytes, &BUNDLE_SHAPE).map_err(|e| malformed(e.to_string()))?;

        // Check the limits before the typed parser decodes the entries.
        check_limits(&value["verificationMaterial"])?;
        check_structure(&value)?;

        let inner: sigstore_types::Bundle =
            serde_json::from_value(value).map_err(|e| malformed(e.to_string()))?;
        // A defence: `check_structure` has required an envelope, but the typed parser could read the document differently.
        let SignatureContent::DsseEnvelope(envelope) = &inner.content else {
            return Err((Reason::BundleContent, "there must be a DSSE envelope".to_owned()));
        };
        let envelope = envelope.clone();
        if envelope.payload_type != PAYLOAD_TYPE {
            let payload_type: String = envelope.payload_type.chars().take(100).collect();
            return Err((Reason::PayloadType, format!("`payloadType` is {payload_type:?}")));
        }

        let claimed_signer = match inner.signing_certificate() {
            Some(certificate) => {
                ClaimedSigner::Certificate(CertificateIdentity::from_der(certificate.as_bytes())?)
            }
            None => ClaimedSigner::Key,
        };

        Ok(Self { inner, envelope, claimed_signer, digest: Digest::of(bytes) })
    }

    /// The SHA-256 of the bundle's bytes. Output identifies bundles by it.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The unverified payload.
    pub fn payload(&self) -> &[u8] {
        self.envelope.payload.as_bytes()
    }

    /// The index of the first log entry in its log, according to the bundle.
    pub fn log_index(&self) -> Option<u64> {
        self.inner.verification_material.tlog_entries.first().map(|entry| entry.log_index.get())
    }

    pub(super) fn claimed_signer(&self) -> &ClaimedSigner {
        &self.claimed_signer
    }

    /// Whether the bundle's hint names `key`. Bundles of `quorate` have such hints, which are not
    /// authenticated.
    pub(super) fn has_hint_for(&self, key: &PublicKey) -> bool {
        match &self.inner.verification_material.content {
            VerificationMaterialContent::PublicKey(named) => named.hint == key.fingerprint().to_hex(),
            _ => false,
        }
    }

    /// Whether the signature was made with `key`.
    pub(super) fn is_signed_by(&self, key: &PublicKey) -> bool {
        key.is_valid_signature(&self.envelope.pae(), self.envelope.signature.sig.as_bytes())
    }
}

impl Bundle {
    /// Parses a bundle and its statement strictly.
    ///
    /// # Errors
    /// A reason code and the detail.
    pub fn parse(bytes: &[u8]) -> Result<Self, (Reason, String)> {
        let sealed = RawBundle::parse(bytes)?;
        let statement = Statement::parse(sealed.payload())?;
        Ok(Self { raw: sealed, statement })
    }

    /// Makes a bundle for an envelope signed with `key`. The timestamps are RFC 3161 responses in DER.
    pub fn from_key_signature(
        envelope: DsseEnvelope,
        key: &PublicKey,
        entries: Vec<TransparencyLogEntry>,
        timestamps: Vec<Vec<u8>>,
    ) -> sigstore_types::Bundle {
        let hint = PublicKeyIdentifier::new(key.fingerprint().to_hex());
        build_bundle(envelope, VerificationMaterialContent::PublicKey(hint), entries, timestamps)
    }

    /// Makes a bundle for an envelope signed with the key of `certificate` (DER). The timestamps are RFC 3161
    /// responses in DER.
    pub fn from_certificate_signature(
        envelope: DsseEnvelope,
        certificate: Vec<u8>,
        entries: Vec<TransparencyLogEntry>,
        timestamps: Vec<Vec<u8>>,
    ) -> sigstore_types::Bundle {
        let certificate = CertificateContent::new(DerCertificate::new(certificate));
        build_bundle(envelope, VerificationMaterialContent::Certificate(certificate), entries, timestamps)
    }

    /// The unverified statement.
    pub fn statement(&self) -> &Statement {
        &self.statement
    }

    /// The SHA-256 of the bundle's bytes. Output identifies bundles by it.
    pub fn digest(&self) -> Digest {
        self.raw.digest
    }

    /// The SHA-256 of the statement's bytes.
    pub fn payload_digest(&self) -> Digest {
        Digest::of(self.raw.payload())
    }

    /// The index of the first log entry in its log, according to the bundle.
    pub fn log_index(&self) -> Option<u64> {
        self.raw.log_index()
    }
}

fn build_bundle(
    envelope: DsseEnvelope,
    verification_material: VerificationMaterialContent,
    entries: Vec<TransparencyLogEntry>,
    timestamps: Vec<Vec<u8>>,
) -> sigstore_types::Bundle {
    let timestamps =
        timestamps.into_iter().map(|token| Rfc3161Timestamp::new(TimestampToken::new(token))).collect();
    sigstore_types::Bundle::new(
        MediaType::Bundle0_3,
        VerificationMaterial::new(verification_material)
            .with_tlog_entries(entries)
            .with_timestamp_verification_data(TimestampVerificationData::new(timestamps)),
        SignatureContent::DsseEnvelope(envelope),
    )
}

/// Checks the number of log entries, timestamps and checkpoint lines in a bundle's verification material.
fn check_limits(material: &serde_json::Value) -> Result<(), (Reason, String)> {
    let entries = count_items(&material["tlogEntries"]);
    if entries > MAX_LOG_ENTRIES {
        return Err((Reason::LogTooMany, format!("the bundle has {entries} log entries")));
    }

    let timestamps = count_items(&material["timestampVerificationData"]["rfc3161Timestamps"]);
    if timestamps > MAX_TIMESTAMPS {
        return Err((Reason::TimestampTooMany, format!("the bundle has {timestamps} timestamps")));
    }

    let count_checkpoint_lines = |entry: &serde_json::Value| {
        entry["inclusionProof"]["checkpoint"]["envelope"].as_str().map_or(0, |note| note.lines().count())
    };
    let longest =
        material["tlogEntries"].as_array().and_then(|all| all.iter().map(count_checkpoint_lines).max());
    if longest.is_some_and(|longest| longest > MAX_CHECKPOINT_LINES) {
        return Err((Reason::LogProof, format!("a checkpoint has more than {MAX_CHECKPOINT_LINES} lines")));
    }

    Ok(())
}

/// Checks that a bundle has the supported version, one DSSE signature, and one certificate or key.
fn check_structure(value: &serde_json::Value) -> Result<(), (Reason, String)> {
    if value["mediaType"] != BUNDLE {
        return Err((Reason::BundleVersion, format!("`mediaType` is {}", value["mediaType"])));
    }

    let content_error = |why: &str| (Reason::BundleContent, why.to_owned());
    if value.get("messageSignature").is_some() || value.get("dsseEnvelope").is_none() {
        return Err(content_error("there must be a DSSE envelope, and no message signature"));
    }
    if count_items(&value["dsseEnvelope"]["signatures"]) != 1 {
        return Err(content_error("the envelope must have exactly one signature"));
    }

    // Only older versions have a chain. In version 0.3, the trusted root has the issuing certificates.
    let material = &value["verificationMaterial"];
    let kinds = ["certificate", "publicKey", "x509CertificateChain"];
    let kinds: Vec<&str> = kinds.into_iter().filter(|kind| material.get(*kind).is_some()).collect();
    if !matches!(kinds[..], ["certificate" | "publicKey"]) {
        let found = if kinds.is_empty() { "neither".to_owned() } else { kinds.join(" and ") };
        let detail = format!("there must be one certificate or one public key, not {found}");
        return Err((Reason::BundleMalformed, detail));
    }

    Ok(())
}

fn count_items(list: &serde_json::Value) -> usize {
    list.as_array().map_or(0, Vec::len)
}
