//! Verification of bundles: signature, certificate, log entries and timestamps.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use quorate_types::oci::Digest;
use quorate_types::reason::Reason;
use quorate_types::text::truncate_explanation;
use sigstore_crypto::KeyAlgorithm;
use sigstore_types::{
    Checkpoint, DerCertificate, DerPublicKey, KindVersion, Sha256Hash, TransparencyLogEntry,
};
use sigstore_verify::{
    CertificateError, Error, Policy, PublicKeyVerificationPolicy, TimestampError, TransparencyLogError,
    VerificationPolicy, VerificationResult, Verifier,
};

use super::bundle::ClaimedSigner;
use super::envelope::pre_auth_encoding;
use super::log_entry::{LogEntrySigner, SignedDigest, parse_log_entry};
use super::signer::CertificateMatch;
use super::trust::{TransparencyRequirement, TrustedLog};
use super::{
    AcceptedSigner, Bundle, CertificateIdentity, Provenance, PublicKey, RawBundle, Signer, SigstoreTrust,
    Statement, WitnessQuorum, operators, rekor_v2,
};

/// A statement with a verified signature, certificate, log entries and time.
///
/// [`verify_attestation`] and [`verify_provenance`] return one. The evidence of an image can also have a dissent whose
/// signer is verified, but that lacks a required log entry or time. Such an attestation never counts as a vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attestation<S = Statement> {
    /// Shared, because a run holds each vote in several places.
    statement: Arc<S>,
    signer: Signer,
    verified_times: Vec<Timestamp>,
    payload_digest: Digest,
    message_digest: Digest,
    bundle_digest: Digest,
    /// Why the trust rejects the bundle, although its signer is verified.
    missing_proof: Option<RejectionReason>,
}

/// The verified signer and times of a bundle, whose payload is not interpreted.
///
/// Only [`verify_signature`] returns one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedSignature {
    signer: Signer,
    /// Sorted. Empty only if the trust does not require a time.
    times: Vec<Timestamp>,
}

/// A rejected bundle, with the reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BundleRejection {
    /// The digest of the bundle's bytes.
    pub bundle: Digest,
    /// The reason code.
    pub reason: Reason,
    /// The reason in words, with the values that were found.
    pub detail: String,
    /// The signer, if the signature was verified with a known key. An unverified certificate does not
    /// identify a signer.
    pub signer: Option<Signer>,
    /// The manifest that the statement is about, if the statement is readable.
    pub manifest: Option<Digest>,
}

impl VerifiedSignature {
    /// The verified signer.
    pub fn signer(&self) -> &Signer {
        &self.signer
    }

    /// When trusted logs and timestamp authorities saw the signature, in ascending order.
    pub fn times(&self) -> &[Timestamp] {
        &self.times
    }
}

impl<S> Attestation<S> {
    fn new(statement: S, raw_bundle: &RawBundle, signature: VerifiedSignature) -> Self {
        Self {
            statement: Arc::new(statement),
            signer: signature.signer,
            verified_times: signature.times,
            payload_digest: Digest::of(raw_bundle.payload()),
            message_digest: Digest::of(&pre_auth_encoding(raw_bundle.payload())),
            bundle_digest: raw_bundle.digest(),
            missing_proof: None,
        }
    }

    /// The statement of a rejected bundle, if its signer can be verified with fewer proofs than the trust requires.
    ///
    /// Logs and times are conditions for votes. If a dissent needed them, a stricter policy would end it.
    pub(crate) fn from_rejected_bundle<'a>(
        statement: S,
        raw_bundle: &RawBundle,
        rejection: &BundleRejection,
        mut accepted_signers: impl Iterator<Item = (&'a AcceptedSigner, &'a SigstoreTrust)>,
    ) -> Option<Self> {
        let (signer, trust) = match raw_bundle.claimed_signer() {
            ClaimedSigner::Key => {
                let signer = rejection.signer.clone()?;
                let (_, trust) = accepted_signers.find(|(accepted, _)| accepted.accepts(&signer))?;
                (signer, trust)
            }
            ClaimedSigner::Certificate(identity) => {
                let trust = find_trust_for_identity(identity, accepted_signers).ok()?;
                (Signer::Certificate(Box::new(identity.clone())), trust)
            }
        };

        let times = find_any_verified_times(raw_bundle, &signer, trust);
        // A certificate is valid for minutes only. Without a time it proves nothing.
        if times.is_empty() && matches!(signer, Signer::Certificate(_)) {
            return None;
        }

        let missing_proof = Some((rejection.reason, rejection.detail.clone()));
        Some(Self { missing_proof, ..Self::new(statement, raw_bundle, VerifiedSignature { signer, times }) })
    }

    /// Why the statement cannot count as a vote, if it lacks a required log entry or time.
    pub(crate) fn missing_proof(&self) -> Option<&(Reason, String)> {
        self.missing_proof.as_ref()
    }

    /// The signed statement.
    pub fn statement(&self) -> &S {
        &self.statement
    }

    /// The verified signer.
    pub fn signer(&self) -> &Signer {
        &self.signer
    }

    /// The earliest verified time of the signature. `None` only if the trust does not require a time.
    pub fn earliest_time(&self) -> Option<Timestamp> {
        self.verified_times.iter().min().copied()
    }

    /// The latest verified time of the signature.
    pub fn latest_time(&self) -> Option<Timestamp> {
        self.verified_times.iter().max().copied()
    }

    /// The SHA-256 of the signed payload. It is the same in every bundle with this statement.
    pub fn payload_digest(&self) -> Digest {
        self.payload_digest
    }

    /// The SHA-256 of the bytes that the signature covers, as log entries contain it.
    pub fn message_digest(&self) -> Digest {
        self.message_digest
    }

    /// The digest of the bundle that contained the statement.
    pub fn bundle_digest(&self) -> Digest {
        self.bundle_digest
    }

    #[cfg(test)]
    pub fn times(&self) -> &[Timestamp] {
        &self.verified_times
    }
}

#[cfg(test)]
impl Attestation<super::Provenance> {
    /// Provenance that was never signed, for tests of the decision.
    pub(crate) fn unsigned_provenance(
        payload: &[u8],
        signer: Signer,
        times: Vec<Timestamp>,
        bundle: Digest,
    ) -> Self {
        let statement = super::Provenance::parse(payload).unwrap();
        let message = Digest::of(&pre_auth_encoding(payload));
        Self {
            statement: Arc::new(statement),
            signer,
            verified_times: times,
            payload_digest: Digest::of(payload),
            message_digest: message,
            bundle_digest: bundle,
            missing_proof: None,
        }
    }
}

#[cfg(test)]
impl Attestation {
    /// The same attestation, as if its bundle lacked a proof.
    pub(crate) fn with_missing_proof(self, reason: Reason) -> Self {
        Self { missing_proof: Some((reason, reason.text().to_owned())), ..self }
    }

    /// An attestation that was never signed, for tests of the decision.
    pub(crate) fn unsigned(
        statement: Statement,
        signer: Signer,
        times: Vec<Timestamp>,
        bundle: Digest,
    ) -> Self {
        let payload = statement.to_payload().unwrap_or_default();
        let (payload, message) = (Digest::of(&payload), Digest::of(&pre_auth_encoding(&payload)));
        Self {
            statement: Arc::new(statement),
            signer,
            verified_times: times,
            payload_digest: payload,
            message_digest: message,
            bundle_digest: bundle,
            missing_proof: None,
        }
    }
}

impl BundleRejection {
    pub(super) fn new(bundle: Digest, (reason, detail): RejectionReason, signer: Option<Signer>) -> Self {
        Self { bundle, reason, detail: truncate_explanation(detail), signer, manifest: None }
    }

    /// Rejects bytes that are not a readable bundle.
    pub fn from_unreadable_bytes(bytes: &[u8], why: (Reason, String)) -> Self {
        Self::new(Digest::of(bytes), why, None)
    }
}

/// Verifies a bundle with a build or dissent statement. `accepted_signers` has the accepted signers, each with its
/// trust.
///
/// # Errors
/// A [`BundleRejection`] with the reason.
pub fn verify_attestation<'a>(
    bundle: &Bundle,
    accepted_signers: impl IntoIterator<Item = (&'a AcceptedSigner, &'a SigstoreTrust)>,
) -> Result<Attestation, Box<BundleRejection>> {
    let statement = bundle.statement();
    match verify_signature(&bundle.raw, accepted_signers) {
        Ok(signature) => Ok(Attestation::new(statement.clone(), &bundle.raw, signature)),
        Err(rejection) => {
            Err(Box::new(BundleRejection { manifest: Some(statement.manifest_digest()), ..*rejection }))
        }
    }
}

/// Verifies a bundle with a [`Provenance`] statement. `accepted_signers` has the accepted signers, each with its
/// trust.
///
/// # Errors
/// A [`BundleRejection`] with the reason.
pub fn verify_provenance<'a>(
    raw_bundle: &RawBundle,
    accepted_signers: impl IntoIterator<Item = (&'a AcceptedSigner, &'a SigstoreTrust)>,
) -> Result<Attestation<Provenance>, Box<BundleRejection>> {
    let statement = Provenance::parse(raw_bundle.payload())
        .map_err(|why| Box::new(BundleRejection::new(raw_bundle.digest(), why, None)))?;

    let manifest = Some(statement.manifest);
    let signature = verify_signature(raw_bundle, accepted_signers)
        .map_err(|rejection| Box::new(BundleRejection { manifest, ..*rejection }))?;

    Ok(Attestation::new(statement, raw_bundle, signature))
}

/// Verifies a bundle without interpreting its payload. `accepted_signers` has the accepted signers, each with its
/// trust.
///
/// Checks, as far as the trust requires them:
///
/// - The signature covers the DSSE Pre-Authentication Encoding of the payload.
/// - The certificate was issued by an authority of the signer's own trust, and is in a certificate
///   transparency log. Its whole chain was valid at each verified time.
/// - Each log entry has an inclusion proof and a checkpoint, signed with the key of the log that the entry
///   names. The entry contains this signature, payload and key.
/// - Witnesses cosigned the checkpoints.
/// - Each timestamp is valid, at least one time is verified, and the log's key was valid at each.
///
/// # Errors
/// A [`BundleRejection`] with the reason.
pub fn verify_signature<'a>(
    raw_bundle: &RawBundle,
    accepted_signers: impl IntoIterator<Item = (&'a AcceptedSigner, &'a SigstoreTrust)>,
) -> Result<VerifiedSignature, Box<BundleRejection>> {
    let reject = |signer: Option<&Signer>, why: RejectionReason| {
        Box::new(BundleRejection::new(raw_bundle.digest(), why, signer.cloned()))
    };

    let (signer, trust) = match raw_bundle.claimed_signer() {
        ClaimedSigner::Key => {
            let keys: Vec<_> = accepted_signers
                .into_iter()
                .filter_map(|(accepted, trust)| match accepted {
                    AcceptedSigner::Key(key) => Some((key, trust)),
                    AcceptedSigner::Certificate(_) => None,
                })
                .collect();

            if let Some(verified) = verify_with_hinted_key(raw_bundle, &keys) {
                return Ok(verified);
            }

            // Hinted keys first: a policy may have a hundred keys.
            let (hinted, others): (Vec<_>, Vec<_>) =
                keys.into_iter().partition(|(key, _)| raw_bundle.has_hint_for(key));
            let signing_key = hinted.into_iter().chain(others).find(|(key, _)| raw_bundle.is_signed_by(key));
            let (key, trust) = signing_key.ok_or_else(|| {
                reject(None, (Reason::SignerUnknown, "no known key made the signature".to_owned()))
            })?;
            (Signer::Key(key.clone()), trust)
        }
        ClaimedSigner::Certificate(identity) => {
            let trust = find_trust_for_identity(identity, accepted_signers.into_iter())
                .map_err(|why| reject(None, why))?;
            (Signer::Certificate(Box::new(identity.clone())), trust)
        }
    };

    let times =
        verify_logs_and_timestamps(raw_bundle, &signer, trust).map_err(|(reason, detail)| match &signer {
            Signer::Key(_) => reject(Some(&signer), (reason, detail)),
            Signer::Certificate(_) => {
                reject(None, (reason, format!("{detail}; the certificate names {signer}")))
            }
        })?;

    Ok(VerifiedSignature { signer, times })
}

/// Tries to verify a bundle with the key that its hint names.
///
/// This is a fast path: `verify_logs_and_timestamps` also checks the signature, so a correct hint saves one check.
fn verify_with_hinted_key(
    raw_bundle: &RawBundle,
    keys: &[(&PublicKey, &SigstoreTrust)],
) -> Option<VerifiedSignature> {
    // Anyone can write a wrong hint. It must not cost the verification of many timestamps.
    let timestamps = &raw_bundle.inner.verification_material.timestamp_verification_data.rfc3161_timestamps;
    if timestamps.len() > 1 {
        return None;
    }

    let (key, trust) = keys.iter().find(|(key, trust)| {
        trust.transparency != TransparencyRequirement::None && raw_bundle.has_hint_for(key)
    })?;
    let signer = Signer::Key((*key).clone());
    let times = verify_logs_and_timestamps(raw_bundle, &signer, trust).ok()?;

    Some(VerifiedSignature { signer, times })
}

/// Checks a new bundle before it is logged: its signer, its certificate and its timestamps. A bundle that fails here
/// needs no log entry.
pub fn check_before_logging(
    bundle: &[u8],
    accepted_signer: &AcceptedSigner,
    trust: &SigstoreTrust,
) -> Result<(), (Reason, String)> {
    let raw_bundle = RawBundle::parse(bundle)?;
    let signer = match (raw_bundle.claimed_signer(), accepted_signer) {
        (ClaimedSigner::Key, AcceptedSigner::Key(key)) if raw_bundle.is_signed_by(key) => {
            Some(Signer::Key(key.clone()))
        }
        (ClaimedSigner::Certificate(identity), _) => Some(Signer::Certificate(Box::new(identity.clone())))
            .filter(|signer| accepted_signer.accepts(signer)),
        (ClaimedSigner::Key, _) => None,
    };
    let signer =
        signer.ok_or_else(|| (Reason::SignerUnknown, "another signer made the signature".to_owned()))?;

    let timestamps = &raw_bundle.inner.verification_material.timestamp_verification_data.rfc3161_timestamps;
    if timestamps.is_empty() {
        // The log will confirm the time.
        return Ok(());
    }

    verify_timestamps(&raw_bundle, &signer, trust).map(drop)
}

/// The reason code and the detail.
type RejectionReason = (Reason, String);

/// The trust of the only accepted signer that matches a certificate's identity.
fn find_trust_for_identity<'a>(
    identity: &CertificateIdentity,
    accepted_signers: impl Iterator<Item = (&'a AcceptedSigner, &'a SigstoreTrust)>,
) -> Result<&'a SigstoreTrust, RejectionReason> {
    let mut matching = Vec::new();
    let mut wrong_claim = None;
    let mut has_matchers = false;
    for (accepted, trust) in accepted_signers {
        let AcceptedSigner::Certificate(matcher) = accepted else { continue };
        has_matchers = true;
        match matcher.match_identity(identity) {
            CertificateMatch::Whole => matching.push(trust),
            CertificateMatch::But(claim) => wrong_claim = wrong_claim.or(Some((matcher, claim))),
            CertificateMatch::None => {}
        }
    }

    match (&matching[..], wrong_claim) {
        ([trust], _) => Ok(*trust),
        ([], _) if !has_matchers => Err((Reason::SignerKind, format!("the certificate names {identity}"))),
        ([], None) => Err((Reason::SignerUnknown, format!("the certificate names {identity}"))),
        ([], Some((matcher, claim))) => {
            let name = claim.as_str();
            let wanted = matcher.claims.get(&claim);
            let found = identity.claim(claim).map_or("absent".to_owned(), |value| format!("{value:?}"));
            Err((
                Reason::CertificateClaims,
                format!(
                    "`{name}` is {found}, not {:?}; the certificate names {identity}",
                    wanted.map_or("", String::as_str)
                ),
            ))
        }
        _ => Err((Reason::SignerAmbiguous, format!("several accepted signers match {identity}"))),
    }
}

/// Verifies all that the trust requires. Returns the verified times, sorted.
fn verify_logs_and_timestamps(
    raw_bundle: &RawBundle,
    signer: &Signer,
    trust: &SigstoreTrust,
) -> Result<Vec<Timestamp>, RejectionReason> {
    let material = &raw_bundle.inner.verification_material;
    let mut times = match &trust.transparency {
        TransparencyRequirement::Rekor { logs, witnesses } => {
            verify_log_entries(raw_bundle, signer, trust, logs.get(), witnesses)?
        }
        TransparencyRequirement::Timestamp => {
            if material.timestamp_verification_data.rfc3161_timestamps.is_empty() {
                return Err(no_verified_time_reason());
            }
            verify_timestamps(raw_bundle, signer, trust)?
        }
        // A certificate is valid for minutes only. Without a time it proves nothing.
        TransparencyRequirement::None if matches!(signer, Signer::Certificate(_)) => {
            return Err(no_verified_time_reason());
        }
        // `verify_signature` has checked the key's signature.
        TransparencyRequirement::None => return Ok(Vec::new()),
    };

    times.sort();
    times.dedup();
    if times.is_empty() { Err(no_verified_time_reason()) } else { Ok(times) }
}

/// The times that the timestamps of a bundle prove, or else its first valid log entry. The requirements of the trust on
/// logs and witnesses do not apply.
fn find_any_verified_times(raw_bundle: &RawBundle, signer: &Signer, trust: &SigstoreTrust) -> Vec<Timestamp> {
    let material = &raw_bundle.inner.verification_material;
    // A log entry is verified together with the timestamps, so it cannot replace invalid ones.
    if !material.timestamp_verification_data.rfc3161_timestamps.is_empty() {
        return verify_timestamps(raw_bundle, signer, trust).unwrap_or_default();
    }

    let witnesses = &WitnessQuorum::default();
    let check = LogEntryCheck { raw_bundle, signer, trust, witnesses, timestamp_times: &[] };
    let verified = material.tlog_entries.iter().find_map(|entry| verify_log_entry(check, entry).ok());
    verified.map_or_default(|(times, _)| times)
}

/// Verifies the timestamps of a bundle without its log entries. Returns the verified times.
fn verify_timestamps(
    raw_bundle: &RawBundle,
    signer: &Signer,
    trust: &SigstoreTrust,
) -> Result<Vec<Timestamp>, RejectionReason> {
    let verifier = &trust.verifier_without_logs;
    let result = run_verifier(raw_bundle, signer, trust, verifier, ProofSelection::ONLY_TIMESTAMPS)?;
    Ok(result.verified_timestamps().to_vec())
}

/// Verifies that a bundle has entries in enough logs of enough operators. Returns the verified times.
fn verify_log_entries(
    raw_bundle: &RawBundle,
    signer: &Signer,
    trust: &SigstoreTrust,
    required_logs: usize,
    witnesses: &WitnessQuorum,
) -> Result<Vec<Timestamp>, RejectionReason> {
    let material = &raw_bundle.inner.verification_material;
    if material.tlog_entries.is_empty() {
        return Err((Reason::LogMissing, "the bundle has no log entry".to_owned()));
    }

    // With several entries and timestamps, verify all timestamps once, and then each entry with only
    // one timestamp. Otherwise each timestamp would be verified with each entry.
    let timestamps = &material.timestamp_verification_data.rfc3161_timestamps;
    let timestamp_times = if material.tlog_entries.len() > 1 && timestamps.len() > 1 {
        verify_timestamps(raw_bundle, signer, trust)?
    } else {
        Vec::new()
    };

    // Entries in logs that this trust does not accept are ignored: they prove nothing.
    let is_accepted = |entry: &&TransparencyLogEntry| {
        !matches!(check_entry_type_and_log(trust, entry), Err((Reason::LogUnknown, _)))
    };
    let (accepted, ignored): (Vec<_>, Vec<_>) = material.tlog_entries.iter().partition(is_accepted);

    let check = LogEntryCheck { raw_bundle, signer, trust, witnesses, timestamp_times: &timestamp_times };
    let mut times = timestamp_times.clone();
    let mut logs = BTreeSet::new();
    let mut log_operators = Vec::new();
    for entry in accepted {
        check_entry_type_and_log(trust, entry)?;
        let (verified, log) = verify_log_entry(check, entry)?;
        times.extend(verified);
        logs.insert(log.key.as_bytes());
        log_operators.push(log.operator.as_deref());
    }

    if logs.len() < required_logs {
        // An ignored entry gives a more specific reason than the count.
        if let Some(entry) = ignored.first() {
            check_entry_type_and_log(trust, entry)?;
        }

        let found = logs.len();
        let s = if logs.len() == 1 { "" } else { "s" };
        return Err((
            Reason::LogTooFew,
            format!("the entries are in {found} log{s}, but {required_logs} are required"),
        ));
    }

    // A log with several IDs may have several operators in the trusted root, but counts once.
    let found = operators::count_distinct_operators(log_operators.into_iter()).min(logs.len());
    let wanted = trust.operators.required_count();
    if found < wanted {
        let s = if found == 1 { "" } else { "s" };
        return Err((
            Reason::LogTooFew,
            format!("the logs have {found} known operator{s}, but {wanted} are required"),
        ));
    }

    Ok(times)
}

fn no_verified_time_reason() -> RejectionReason {
    (Reason::NoVerifiedTime, "the bundle has no verified timestamp".to_owned())
}

/// Checks the type of a log entry, and that the trust accepts the log that it names.
fn check_entry_type_and_log(
    trust: &SigstoreTrust,
    entry: &TransparencyLogEntry,
) -> Result<(), RejectionReason> {
    let kind = entry.kind_version;
    // A `hashedrekord` of Rekor v1 covers a message. It is not specified how it covers an envelope.
    if !matches!(kind, KindVersion::HashedRekordV002 | KindVersion::DsseV001 | KindVersion::IntotoV002) {
        let detail = format!("the entry type `{} {}` is not supported", kind.kind(), kind.version());
        return Err((Reason::LogEntry, detail));
    }

    if trust.logs_with_id(&entry.log_id).next().is_none() {
        let detail = format!("the trusted root has no log with the ID `{}`", entry.log_id.key_id);
        return Err((Reason::LogUnknown, detail));
    }

    if trust.requires_rekor_v2 && kind != KindVersion::HashedRekordV002 {
        let detail = "the entry is in a Rekor v1, and the policy accepts only Rekor v2".to_owned();
        return Err((Reason::LogUnknown, detail));
    }

    Ok(())
}

/// A bundle whose log entries are verified, and the requirements for each entry.
#[derive(Clone, Copy)]
struct LogEntryCheck<'a> {
    raw_bundle: &'a RawBundle,
    signer: &'a Signer,
    trust: &'a SigstoreTrust,
    witnesses: &'a WitnessQuorum,
    /// The times of the bundle's timestamps, if all were verified before. Then only one is verified again.
    timestamp_times: &'a [Timestamp],
}

/// Verifies one log entry, together with the timestamps. Returns the verified times and the log.
fn verify_log_entry<'a>(
    check: LogEntryCheck<'a>,
    entry: &TransparencyLogEntry,
) -> Result<(Vec<Timestamp>, &'a TrustedLog), RejectionReason> {
    let trust = check.trust;
    let is_v2 = entry.kind_version == KindVersion::HashedRekordV002;

    // An inclusion promise does not prove that the log added the entry.
    let Some(proof) = &entry.inclusion_proof else {
        return Err((Reason::LogProof, "the entry has no inclusion proof".to_owned()));
    };
    let checkpoint = proof.checkpoint.checkpoint();
    let origin = checkpoint.map_or("nothing", Checkpoint::origin);

    // Logs with one key differ in their names, or in the time in which the key is valid.
    let mut first_error = None;
    for log in trust.logs_with_id(&entry.log_id).filter(|log| log.is_possible_origin(origin, is_v2)) {
        match verify_entry_in_log(log, check, entry, proof) {
            Ok(times) => return Ok((times, log)),
            Err(why) => first_error = first_error.or(Some(why)),
        }
    }

    Err(first_error.unwrap_or_else(|| {
        let name = trust.logs_with_id(&entry.log_id).next().map_or("", TrustedLog::name);
        (Reason::LogProof, format!("the checkpoint names the log {origin:?}, not `{name}`"))
    }))
}

/// Verifies an entry of this log, together with the timestamps.
fn verify_entry_in_log(
    log: &TrustedLog,
    check: LogEntryCheck<'_>,
    entry: &TransparencyLogEntry,
    proof: &sigstore_types::InclusionProof,
) -> Result<Vec<Timestamp>, RejectionReason> {
    let LogEntryCheck { raw_bundle, signer, trust, witnesses, timestamp_times } = check;
    let kind = entry.kind_version;
    let is_v2 = kind == KindVersion::HashedRekordV002;

    // Verifiers differ in which of these values they use, so all must agree. Exception: in Rekor v1, the
    // entry's index counts all shards of the log, and the proof's index only one.
    let is_consistent = |checkpoint: &&Checkpoint| {
        (checkpoint.tree_size(), checkpoint.root_hash()) == (proof.tree_size, &proof.root_hash)
            && (!is_v2 || proof.log_index == entry.log_index)
    };
    let Some(checkpoint) = proof.checkpoint.checkpoint().filter(is_consistent) else {
        return Err((
            Reason::LogProof,
            "the proof has another index, size or root than the entry or the checkpoint".to_owned(),
        ));
    };

    if is_v2 {
        rekor_v2::verify_inclusion(log, entry, proof, checkpoint).map_err(|why| (Reason::LogProof, why))?;
    }

    let selection = ProofSelection {
        entry: Some(entry),
        checks_inclusion: !is_v2 || log.verifier_knows_origin,
        max_timestamps: if timestamp_times.is_empty() { usize::MAX } else { 1 },
    };
    let result = run_verifier(raw_bundle, signer, trust, &log.verifier, selection)?;

    // For Rekor v1, the verifier accepts an entry with the certificate's key instead of the certificate, and
    // vice versa. Monitors search the log for the certificate or key that the bundle has.
    if !is_v2 && !is_signer_in_entry(entry, kind, signer, raw_bundle.inner.signing_certificate()) {
        return Err((
            Reason::LogEntry,
            "the entry has another certificate or key than the bundle".to_owned(),
        ));
    }

    // The verifier ignores some fields of the entry, such as its kind.
    if !is_visible_to_monitor(entry.canonicalized_body.as_bytes(), raw_bundle, signer) {
        let detail = "a monitor would not find this signer and statement in the entry";
        return Err((Reason::LogEntry, detail.to_owned()));
    }

    // A defence against a later `sigstore-verify` that succeeds without this check.
    if selection.checks_inclusion && !result.tlog_verified() {
        return Err((Reason::LogProof, "the log entry was not verified".to_owned()));
    }

    if let Some(why) = witnesses.describe_missing_cosignatures(checkpoint) {
        let name = log.name();
        let wanted = witnesses.required_count();
        let known = witnesses.trusted().len();
        return Err((
            Reason::LogUnwitnessed,
            format!("{wanted} of {known} witnesses must have cosigned the checkpoint of `{name}`; {why}"),
        ));
    }

    // The verifier also accepts entries of Rekor v2 for other keys, which `quorate` never writes.
    let algorithm = match signer {
        Signer::Key(key) => Some(key.algorithm()),
        Signer::Certificate(_) => result.certificate().map(|certificate| certificate.key_algorithm),
    };
    if is_v2 && algorithm != Some(KeyAlgorithm::EcdsaP256) {
        let detail = "an entry of Rekor v2 only counts for a P-256 key";
        return Err((Reason::LogEntry, detail.to_owned()));
    }

    let times = result.verified_timestamps();
    match times.iter().chain(timestamp_times).find(|time| !log.is_valid_at(**time)) {
        Some(time) => Err((Reason::LogTime, format!("the log's key was not valid at {time}"))),
        None => Ok(times.to_vec()),
    }
}

/// The log entry and the timestamps of a bundle that one run of the verifier checks.
#[derive(Clone, Copy)]
struct ProofSelection<'a> {
    /// The verifier always checks that the entry describes the bundle.
    entry: Option<&'a TransparencyLogEntry>,
    /// Whether it also checks that the entry is in the log.
    checks_inclusion: bool,
    /// Only the first of the timestamps, up to this number.
    max_timestamps: usize,
}

impl ProofSelection<'_> {
    /// All timestamps, and no log entry.
    const ONLY_TIMESTAMPS: Self = Self { entry: None, checks_inclusion: false, max_timestamps: usize::MAX };
}

/// Runs the verifier of the `sigstore-*` crates on a part of the bundle.
fn run_verifier(
    raw_bundle: &RawBundle,
    signer: &Signer,
    trust: &SigstoreTrust,
    verifier: &Verifier,
    ProofSelection { entry, checks_inclusion, max_timestamps }: ProofSelection<'_>,
) -> Result<VerificationResult, RejectionReason> {
    let material = &raw_bundle.inner.verification_material;
    let timestamps = &material.timestamp_verification_data.rfc3161_timestamps;
    let bundle = if material.tlog_entries.iter().eq(entry) && timestamps.len() <= max_timestamps {
        Cow::Borrowed(&raw_bundle.inner)
    } else {
        let mut part = raw_bundle.inner.clone();
        part.verification_material.tlog_entries = entry.into_iter().cloned().collect();
        part.verification_material.timestamp_verification_data.rfc3161_timestamps.truncate(max_timestamps);
        Cow::Owned(part)
    };

    let subject = first_subject_digest(raw_bundle.payload())?;
    let run = |policy: &dyn Policy| {
        verifier
            .verify(subject, &bundle, policy)
            .map_err(|error| (reason_for_verifier_error(&error), error.to_string()))
    };

    match signer {
        Signer::Key(key) => {
            let policy = PublicKeyVerificationPolicy::new(DerPublicKey::new(key.to_der()));
            run(&if checks_inclusion { policy } else { policy.skip_tlog_unsafe() })
        }
        Signer::Certificate(_) => {
            // `find_trust_for_identity` has matched the identity. This run proves that the certificate is genuine.
            let mut policy = VerificationPolicy::any_identity();
            if !checks_inclusion {
                policy = policy.skip_tlog_unsafe();
            }
            if !trust.requires_sct {
                policy = policy.skip_sct();
            }

            let result = run(&policy)?;
            // Two defences against a later `sigstore-verify` that succeeds without these checks.
            if !result.certificate_verified() {
                return Err((Reason::CertificateUntrusted, "the certificate was not verified".to_owned()));
            }
            // An SCT may have extensions. `sigstore-verify` includes them in the signed data (RFC 6962, section 3.2).
            if trust.requires_sct && !result.sct_verified() {
                return Err((Reason::CertificateSct, "the certificate's SCT was not verified".to_owned()));
            }

            Ok(result)
        }
    }
}

/// The digest of the payload's first subject. The verifier needs a subject, and accepts any of them. The
/// parser of the statement checks which subjects are allowed.
fn first_subject_digest(payload: &[u8]) -> Result<Sha256Hash, RejectionReason> {
    let ambiguous = |why: String| (Reason::SubjectAmbiguous, why);
    let payload: serde_json::Value =
        serde_json::from_slice(payload).map_err(|error| (Reason::StatementMalformed, error.to_string()))?;

    let digest = payload.pointer("/subject/0/digest/sha256").and_then(serde_json::Value::as_str);
    let digest = digest.ok_or_else(|| ambiguous("the first subject has no SHA-256".to_owned()))?;
    Sha256Hash::from_hex(digest).map_err(|error| ambiguous(error.to_string()))
}

/// Whether an entry of Rekor v1 contains exactly the signer's certificate or key, as base64 of PEM.
fn is_signer_in_entry(
    entry: &TransparencyLogEntry,
    kind: KindVersion,
    signer: &Signer,
    certificate: Option<&DerCertificate>,
) -> bool {
    let (signatures_pointer, verifier_field) = match kind {
        KindVersion::IntotoV002 => ("/spec/content/envelope/signatures", "publicKey"),
        _ => ("/spec/signatures", "verifier"),
    };

    let body: Option<serde_json::Value> = serde_json::from_slice(entry.canonicalized_body.as_bytes()).ok();
    let listed = body.as_ref().and_then(|body| body.pointer(signatures_pointer)?.as_array());
    let Some([signature]) = listed.map(Vec::as_slice) else { return false };

    let pem = signature[verifier_field]
        .as_str()
        .and_then(|text| String::from_utf8(STANDARD.decode(text).ok()?).ok());
    pem.filter(|pem| is_one_pem_block(pem)).is_some_and(|pem| match signer {
        Signer::Key(key) => PublicKey::from_pem(&pem).as_ref() == Ok(key),
        Signer::Certificate(_) => {
            DerCertificate::from_pem(&pem).is_ok_and(|logged| Some(&logged) == certificate)
        }
    })
}

/// Parsers choose different blocks of a longer text, so Rekor could index an entry under another signer.
fn is_one_pem_block(text: &str) -> bool {
    let parts: Vec<&str> = text.trim().split("-----").collect();
    matches!(parts[..], ["", begin, _, end, ""] if begin.starts_with("BEGIN ") && end.starts_with("END "))
}

/// Whether the parser of `monitor` returns exactly the signer and the digest of a bundle.
pub(super) fn is_visible_to_monitor(entry: &[u8], raw_bundle: &RawBundle, signer: &Signer) -> bool {
    let expected_signer = match signer {
        Signer::Key(key) => Some(LogEntrySigner::Key(key.to_der())),
        Signer::Certificate(_) => raw_bundle
            .inner
            .signing_certificate()
            .map(|der| LogEntrySigner::Certificate(der.as_bytes().to_vec())),
    };
    let Some(((signed, signers), expected_signer)) = parse_log_entry(entry).zip(expected_signer) else {
        return false;
    };

    let has_digest = match signed {
        SignedDigest::Message(digest) => digest == Digest::of(&pre_auth_encoding(raw_bundle.payload())),
        SignedDigest::Statement(digest) => digest == Digest::of(raw_bundle.payload()),
    };
    has_digest && signers == [expected_signer]
}

/// The reason code for an error of the verifier.
fn reason_for_verifier_error(error: &Error) -> Reason {
    match error {
        // Only a certificate can have a key that `ring` lacks. Its signature was not even checked.
        Error::SignatureInvalid { source: sigstore_crypto::Error::UnsupportedAlgorithm(_), .. } => {
            Reason::CertificateMalformed
        }
        Error::SignatureInvalid { .. } => Reason::SignatureInvalid,
        Error::Certificate(error) => match error {
            CertificateError::NoValidAuthority { .. }
            | CertificateError::NotYetValid { .. }
            | CertificateError::Expired { .. } => Reason::CertificateTime,
            CertificateError::SctMissing | CertificateError::Sct(_) => Reason::CertificateSct,
            CertificateError::Malformed(_) => Reason::CertificateMalformed,
            _ => Reason::CertificateUntrusted,
        },
        // `SigstoreTrust` accepts only usable roots, so this one lacks the certificate transparency log.
        Error::InvalidTrustRoot(_) => Reason::CertificateSct,
        Error::TransparencyLog(TransparencyLogError::UnknownLog { .. }) => Reason::LogUnknown,
        Error::TransparencyLog(
            TransparencyLogError::EntryMismatch(_) | TransparencyLogError::MalformedEntry(_),
        )
        | Error::ArtifactMismatch { .. }
        | Error::UnsupportedBundle(_) => Reason::LogEntry,
        // The verifier compares with the system clock.
        Error::TransparencyLog(
            TransparencyLogError::IntegratedTimeInFuture { .. }
            | TransparencyLogError::IntegratedTimeOutsideCertificate { .. },
        ) => Reason::TimeInFuture,
        // The verifier reports malformed proofs as errors of the bundle.
        Error::TransparencyLog(_) | Error::Bundle(_) => Reason::LogProof,
        Error::Timestamp(TimestampError::NoVerifiedTimestamp(_)) => Reason::NoVerifiedTime,
        Error::Timestamp(_) => Reason::TimestampInvalid,
        _ => Reason::BundleMalformed,
    }
}
