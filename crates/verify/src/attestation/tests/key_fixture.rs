//! Builders with keys, and the servers that log and timestamp their signatures.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::{RekorV2, Tsa, trusted_root};
use serde_json::{Value, json};

use super::outcomes::{Rejection, TestTrust, verify_bundle, verify_bytes};
use super::signing::{self, KeyPair};
use crate::attestation::{Attestation, Bundle, PublicKey, envelope};

/// Two logs and two timestamp authorities, of which one each is trusted, and two builders.
pub(super) struct KeyFixture {
    pub(super) log: RekorV2,
    pub(super) other_log: RekorV2,
    pub(super) tsa: Tsa,
    pub(super) other_tsa: Tsa,
    pub(super) garnix: KeyPair,
    pub(super) stranger: KeyPair,
    pub(super) trust: TestTrust,
}

/// A signature with its payload and message.
pub(super) struct SignedPayload {
    pub(super) payload: Vec<u8>,
    pub(super) message: Vec<u8>,
    pub(super) signature: Vec<u8>,
}

impl SignedPayload {
    pub(super) fn new(signer: &KeyPair, payload: &[u8]) -> Self {
        Self::with_message(signer, payload, envelope::pre_auth_encoding(payload))
    }

    /// Signs `message`, which need not be the encoding of `payload`.
    pub(super) fn with_message(signer: &KeyPair, payload: &[u8], message: Vec<u8>) -> Self {
        Self { payload: payload.to_vec(), signature: signer.sign(&message), message }
    }

    /// Timestamps the signature, and returns the timestamp as a bundle lists it.
    pub(super) fn timestamp(&self, tsa: &Tsa) -> Value {
        json!({ "signedTimestamp": STANDARD.encode(signing::fetch_timestamp(tsa, &self.signature)) })
    }
}

impl KeyFixture {
    pub(super) fn new() -> Self {
        let (log, other_log, tsa, other_tsa) =
            (RekorV2::start(), RekorV2::start(), Tsa::start(), Tsa::start());
        let trust = TestTrust::from_root(&trusted_root(&[&log], &[&tsa]));
        let fixture = Self {
            log,
            other_log,
            tsa,
            other_tsa,
            garnix: KeyPair::generate(),
            stranger: KeyPair::generate(),
            trust,
        };
        // With more entries, inclusion proofs are not empty.
        for n in 0..5 {
            fixture.log_signature(
                &fixture.log,
                &SignedPayload::new(&fixture.stranger, format!("{{\"n\":{n}}}").as_bytes()),
            );
        }
        fixture
    }

    fn key_of(&self, signed: &SignedPayload) -> &PublicKey {
        [self.garnix.public(), self.stranger.public()]
            .into_iter()
            .find(|key| key.is_valid_signature(&signed.message, &signed.signature))
            .unwrap()
    }

    /// Logs a signature, and returns the entry.
    pub(super) fn log_signature(&self, log: &RekorV2, signed: &SignedPayload) -> Value {
        signing::log_in_rekor_v2(log, self.key_of(signed), None, &signed.message, &signed.signature)
    }

    /// The bundle for a signature, as `quorate attest` makes it.
    pub(super) fn bundle(&self, signed: &SignedPayload) -> Value {
        let entry = serde_json::from_value(self.log_signature(&self.log, signed)).unwrap();
        let stamp = signing::fetch_timestamp(&self.tsa, &signed.signature);
        let sealed = envelope::build_envelope(signed.payload.clone(), signed.signature.clone());
        let bundle = Bundle::from_key_signature(sealed, self.key_of(signed), vec![entry], vec![stamp]);
        serde_json::from_str(&bundle.to_json().unwrap()).unwrap()
    }

    /// A bundle with this payload, signed by the builder.
    pub(super) fn signed_bundle(&self, payload: &[u8]) -> Value {
        self.bundle(&SignedPayload::new(&self.garnix, payload))
    }

    pub(super) fn verify(&self, bundle: &Value) -> Result<Attestation, Rejection> {
        self.verify_with_trust(bundle, &self.trust)
    }

    pub(super) fn verify_with_trust(
        &self,
        bundle: &Value,
        trust: &TestTrust,
    ) -> Result<Attestation, Rejection> {
        verify_bundle(bundle, &[(&self.garnix.accepted(), trust)])
    }

    pub(super) fn verify_bytes(&self, bytes: &[u8]) -> Result<Attestation, Rejection> {
        verify_bytes(bytes, &[(&self.garnix.accepted(), &self.trust)])
    }
}
