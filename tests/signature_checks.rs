//! Limits the number of signatures that the verifier checks for one bundle.
//!
//! An attacker can copy a vote, and repeat its log entry and its timestamp up to their limits. These tests have a program of
//! their own, because they replace the crypto provider of the process.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test ends where it fails")]

use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::sync::Once;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::reason::Reason;
use quorate_verify::attestation::provider::RING;
use quorate_verify::attestation::verify::verify_attestation;
use quorate_verify::attestation::{AcceptedSigner, Bundle, PublicKey, SigstoreTrust};
use serde_json::{Value, json};
use sigstore_crypto::{CryptoProvider, HashContext, Result, SigningScheme};
use sigstore_types::HashAlgorithm;

const MAX_ENTRIES: usize = 8;
const MAX_TIMESTAMPS: usize = 32;

/// Passes all work to ring, and counts the signatures that each thread has checked.
#[derive(Debug)]
struct CountingProvider;

static COUNTER: CountingProvider = CountingProvider;

thread_local! {
    static CHECKED: Cell<usize> = const { Cell::new(0) };
}

impl CryptoProvider for CountingProvider {
    fn hash(&self, algorithm: HashAlgorithm) -> Result<Box<dyn HashContext>> {
        RING.hash(algorithm)
    }

    fn verify_raw(&self, scheme: SigningScheme, key: &[u8], data: &[u8], signature: &[u8]) -> Result<()> {
        CHECKED.set(CHECKED.get() + 1);
        RING.verify_raw(scheme, key, data, signature)
    }

    fn verify_prehashed(
        &self,
        scheme: SigningScheme,
        key: &[u8],
        digest: &[u8],
        signature: &[u8],
    ) -> Result<()> {
        CHECKED.set(CHECKED.get() + 1);
        RING.verify_prehashed(scheme, key, digest, signature)
    }
}

fn read_fuzz_file(name: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz").join(name)).unwrap()
}

/// A valid bundle with this many copies of its log entry and of its timestamp.
fn build_bundle(entries: usize, timestamps: usize) -> Value {
    let repeat_first = |list: &mut Value, count| *list = vec![list[0].clone(); count].into();
    let mut bundle: Value = serde_json::from_str(&read_fuzz_file("seeds/bundle/genuine.json")).unwrap();
    let material = &mut bundle["verificationMaterial"];
    repeat_first(&mut material["tlogEntries"], entries);
    repeat_first(&mut material["timestampVerificationData"]["rfc3161Timestamps"], timestamps);
    bundle
}

/// Verifies a bundle, asserts the result, and returns the number of checked signatures.
fn count_checks(bundle: &Value, expected_rejection: Option<Reason>) -> usize {
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| assert!(sigstore_crypto::install_default_provider(&COUNTER).is_ok()));
    let signer = AcceptedSigner::Key(PublicKey::from_pem(&read_fuzz_file("data/builder.pub")).unwrap());
    let trust = SigstoreTrust::from_json(read_fuzz_file("data/trusted_root.json").as_bytes()).unwrap();

    CHECKED.set(0);
    let bundle = Bundle::parse(&serde_json::to_vec(bundle).unwrap()).unwrap();
    let result = verify_attestation(&bundle, [(&signer, &trust)]);
    assert_eq!(result.err().map(|rejection| rejection.reason), expected_rejection);
    CHECKED.get()
}

#[test]
fn timestamps_are_not_checked_again_for_each_log_entry() {
    let smallest = count_checks(&build_bundle(1, 1), None);
    let many_entries = count_checks(&build_bundle(MAX_ENTRIES, 1), None);
    let many_timestamps = count_checks(&build_bundle(1, MAX_TIMESTAMPS), None);
    let largest = count_checks(&build_bundle(MAX_ENTRIES, MAX_TIMESTAMPS), None);

    let counts = [smallest, many_entries, many_timestamps, largest];
    assert!(0 < smallest && smallest < many_entries && many_entries < many_timestamps, "{counts:?}");
    assert!(largest <= many_entries + many_timestamps, "{counts:?}");
}

#[test]
fn a_forged_signature_is_rejected_before_its_log_entries_and_timestamps_are_checked() {
    // The key hint of the bundle still names the trusted key.
    let mut forged = build_bundle(MAX_ENTRIES, MAX_TIMESTAMPS);
    forged["dsseEnvelope"]["payload"] = json!(STANDARD.encode(read_fuzz_file("data/statement.json")));
    forged["dsseEnvelope"]["signatures"][0]["sig"] = json!(STANDARD.encode([0; 70]));

    let checks = count_checks(&forged, Some(Reason::SignerUnknown));
    assert!(checks <= 1, "{checks} signatures were checked");
}
