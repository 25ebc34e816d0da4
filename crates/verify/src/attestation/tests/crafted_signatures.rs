//! Checkpoints, entries and signatures that no honest log or builder makes.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::{leaf_hash, trusted_root};
use quorate_types::reason::Reason;
use ring::digest::{SHA512, digest};
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use serde_json::{Value, json};

use super::certificate_fixture::{CertificateFixture, github_signer, job_claims};
use super::edits::{ENTRY, PROOF, edited_bundle, flip_bit, set_field, text_at, with_field};
use super::key_fixture::{KeyFixture, SignedPayload};
use super::outcomes::{Rejection, TestTrust, load_trust, outcome, verify_bytes};
use super::samples::payload;
use super::signing::{fetch_timestamp, log_with_verifier};
use crate::attestation::{AcceptedSigner, Attestation, Bundle, PublicKey, TransparencyRequirement, envelope};

#[test]
fn a_trusted_log_cannot_sign_under_the_name_of_another() {
    let fixture = KeyFixture::new();
    let signed = SignedPayload::new(&fixture.garnix, &payload(b"one"));
    let good = fixture.bundle(&signed);
    let mut root = trusted_root(&[&fixture.log, &fixture.other_log], &[&fixture.tsa]);
    // With one name for both logs, only the key can tell them apart.
    root["tlogs"][0]["baseUrl"] = root["tlogs"][1]["baseUrl"].clone();
    let trust = TestTrust::from_root(&root);
    let verify =
        |entry: &Value| outcome(fixture.verify_with_trust(&with_field(&good, ENTRY, entry.clone()), &trust));

    let mut entry = fixture.log_signature(&fixture.other_log, &signed);
    assert_eq!(verify(&entry), Ok(()));

    entry["logId"] = root["tlogs"][0]["logId"].clone();
    assert_eq!(verify(&entry), Err(Reason::LogProof));
}

#[test]
fn a_log_must_sign_under_the_origin_of_its_checkpoint() {
    let fixture = KeyFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let pointer = format!("{PROOF}/checkpoint/envelope");
    let note = text_at(&good, &pointer);
    let (body, line) = note.split_once("\n\n").unwrap();
    let verify = |note: String| outcome(fixture.verify(&with_field(&good, &pointer, note.into())));

    let witness_line = format!("\u{2014} witness.test {}\n", STANDARD.encode([7; 76]));
    assert_eq!(verify(format!("{body}\n\n{witness_line}{line}")), Ok(()));

    let renamed = line.replace(fixture.log.origin(), "other.test");
    assert_eq!(verify(format!("{body}\n\n{renamed}")), Err(Reason::LogProof));

    // The name and the valid signature must be in one line.
    let (name, signature) = line.trim_end().rsplit_once(' ').unwrap();
    let invalid = format!("{name} {}\n", flip_bit(signature, 40).as_str().unwrap());
    assert_eq!(verify(format!("{body}\n\n{invalid}{renamed}")), Err(Reason::LogProof));
}

/// The base point of Ed25519 (RFC 8032, section 5.1). As a public key, its secret scalar is 1.
const ED25519_BASE: [u8; 32] = {
    let mut point = [0x66; 32];
    point[0] = 0x58;
    point
};
/// The neutral point of Ed25519, which has order 1. The same bytes encode the scalar 1.
const ED25519_NEUTRAL: [u8; 32] = {
    let mut point = [0; 32];
    point[0] = 1;
    point
};

/// Signs for the key [`ED25519_BASE`]. With the nonce 0, R is the neutral point. With 1, it is the base point.
fn sign_with_nonce(nonce: u8, message: &[u8]) -> Vec<u8> {
    /// The order of the base point: its high and its low 128 bits.
    const ORDER: (u128, u128) = (1 << 124, 0x14de_f9de_a2f7_9cd6_5812_631a_5cf5_d3ed);
    let commitment = [ED25519_NEUTRAL, ED25519_BASE][usize::from(nonce)];
    let challenge = digest(&SHA512, &[&commitment[..], &ED25519_BASE, message].concat());

    // The challenge modulo the order, bit by bit.
    let mut high = 0_u128;
    let mut low = 0_u128;
    for position in (0..512).rev() {
        let bit = (challenge.as_ref()[position / 8] >> (position % 8)) & 1;
        high = (high << 1) | (low >> 127);
        low = (low << 1) | u128::from(bit);
        if (high, low) >= ORDER {
            high -= ORDER.0 + u128::from(low < ORDER.1);
            low = low.wrapping_sub(ORDER.1);
        }
    }

    [&commitment[..], &(low + u128::from(nonce)).to_le_bytes(), &high.to_le_bytes()].concat()
}

/// The body of the bundle's log entry.
fn entry_body(bundle: &Value) -> Vec<u8> {
    STANDARD.decode(text_at(bundle, &format!("{ENTRY}/canonicalizedBody"))).unwrap()
}

impl KeyFixture {
    /// Verifies `good` with `body` as the only entry of the trusted log. The log has the Ed25519 key `log_key`, and
    /// `sign` signs its checkpoint.
    fn verify_in_log_with_key(
        &self,
        good: &Value,
        body: &[u8],
        log_key: [u8; 32],
        sign: impl Fn(&[u8]) -> Vec<u8>,
    ) -> Result<Attestation, Rejection> {
        let mut root = trusted_root(&[&self.log], &[&self.tsa]);
        let key_pointer = "/tlogs/0/publicKey/rawBytes";
        let mut key_der = STANDARD.decode(text_at(&root, key_pointer)).unwrap();
        *key_der.last_chunk_mut().unwrap() = log_key;
        set_field(&mut root, key_pointer, STANDARD.encode(key_der).into());

        let origin = self.log.origin();
        let root_hash = STANDARD.encode(leaf_hash(body));
        let checkpoint = format!("{origin}\n1\n{root_hash}\n");
        let log_id = STANDARD.decode(text_at(&root, "/tlogs/0/logId/keyId")).unwrap();
        let signature = STANDARD.encode([&log_id[..4], &sign(checkpoint.as_bytes())].concat());
        let proof = json!({
            "logIndex": "0", "treeSize": "1", "rootHash": root_hash, "hashes": [],
            "checkpoint": { "envelope": format!("{checkpoint}\n\u{2014} {origin} {signature}\n") },
        });

        let bundle = edited_bundle(good, |bundle| {
            let entry = bundle.pointer_mut(ENTRY).unwrap();
            entry["logIndex"] = "0".into();
            entry["canonicalizedBody"] = STANDARD.encode(body).into();
            entry["inclusionProof"] = proof;
        });
        self.verify_with_trust(&bundle, &TestTrust::from_root(&root))
    }
}

#[test]
fn a_checkpoint_with_ed25519_points_of_small_order_is_refused() {
    let fixture = KeyFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let body = entry_body(&good);

    let sound = fixture.verify_in_log_with_key(&good, &body, ED25519_BASE, |note| sign_with_nonce(1, note));
    let small_r = fixture.verify_in_log_with_key(&good, &body, ED25519_BASE, |note| sign_with_nonce(0, note));
    // For the neutral key, the base point as R and 1 as S sign every message.
    let forged = [ED25519_BASE, ED25519_NEUTRAL].concat();
    let small_key = fixture.verify_in_log_with_key(&good, &body, ED25519_NEUTRAL, |_| forged.clone());

    assert_eq!(
        [sound, small_r, small_key].map(outcome),
        [Ok(()), Err(Reason::LogProof), Err(Reason::LogProof)]
    );
}

#[test]
fn a_vote_whose_ed25519_signature_has_a_point_of_small_order_is_refused() {
    let fixture = KeyFixture::new();
    let key = PublicKey::from_ed25519(&ED25519_BASE).unwrap();
    let signer = AcceptedSigner::Key(key.clone());
    let root = trusted_root(&[], &[&fixture.tsa]).to_string();
    let verify = |nonce: u8, trust: &TestTrust| {
        let signature = sign_with_nonce(nonce, &envelope::pre_auth_encoding(&payload(b"one")));
        let stamp = fetch_timestamp(&fixture.tsa, &signature);
        let sealed = envelope::build_envelope(payload(b"one"), signature);
        let json = Bundle::from_key_signature(sealed, &key, Vec::new(), vec![stamp]).to_json().unwrap();
        outcome(verify_bytes(json.as_bytes(), &[(&signer, trust)]))
    };

    for transparency in [TransparencyRequirement::Timestamp, TransparencyRequirement::None] {
        let trust = TestTrust::new(&root, transparency);
        assert_eq!([verify(1, &trust), verify(0, &trust)], [Ok(()), Err(Reason::SignerUnknown)]);
    }
}

#[test]
fn an_entry_of_rekor_v2_must_describe_its_signer_in_one_way() {
    let fixture = KeyFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let body: Value = serde_json::from_slice(&entry_body(&good)).unwrap();
    let verify = |body: &[u8]| {
        fixture.verify_in_log_with_key(&good, body, ED25519_BASE, |note| sign_with_nonce(1, note))
    };
    assert_eq!(outcome(verify(body.to_string().as_bytes())), Ok(()));

    for (object, field, value) in [
        ("signature/verifier", "x509Certificate", json!({ "rawBytes": "AAAA" })),
        ("signature/verifier", "publicKey", Value::Null),
        ("signature/verifier", "keyDetails", json!("PKIX_ECDSA_P384_SHA_384")),
        ("data", "algorithm", json!("SHA2_384")),
        ("data", "digest", json!(STANDARD.encode([7; 48]))),
    ] {
        let changed = edited_bundle(&body, |body| {
            body.pointer_mut(&format!("/spec/hashedRekordV002/{object}")).unwrap()[field] = value;
        });
        assert_eq!(outcome(verify(changed.to_string().as_bytes())), Err(Reason::LogEntry), "{field}");
    }
}

/// `sigstore-verify` accepts this bundle.
#[test]
fn rekor_v2_only_counts_for_a_p256_key() {
    let vectors: BTreeMap<String, String> =
        toml::from_str(include_str!("../../../../../tests/vectors/signatures.toml")).unwrap();
    let decode = |name: &str| STANDARD.decode(&vectors[name]).unwrap();
    let fixture = CertificateFixture::new();
    fixture.fulcio.certify_only(decode("rsa-signer-spki"));
    fixture.new.skip_validation();
    let (_, certificate) = fixture.certified_key(&fixture.fulcio, &job_claims());

    let message = envelope::pre_auth_encoding(&payload(b"one"));
    let mut signature = vec![0; 256];
    let key = RsaKeyPair::from_pkcs8(&decode("rsa-signer")).unwrap();
    key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), &message, &mut signature).unwrap();
    let verifier = json!({
        "keyDetails": "PKIX_RSA_PKCS1V15_2048_SHA256",
        "x509Certificate": { "rawBytes": STANDARD.encode(&certificate) },
    });
    let entry =
        serde_json::from_value(log_with_verifier(&fixture.new, &verifier, &message, &signature)).unwrap();
    let stamp = fetch_timestamp(&fixture.tsa, &signature);
    let sealed = envelope::build_envelope(payload(b"one"), signature);
    let bundle = Bundle::from_certificate_signature(sealed, certificate, vec![entry], vec![stamp]);
    let verify = |trust| verify_bytes(bundle.to_json().unwrap().as_bytes(), &[(&github_signer(), &trust)]);

    let root = fixture.trusted_root(&[&fixture.fulcio]);
    assert_eq!(outcome(verify(load_trust(&root, TransparencyRequirement::Timestamp))), Ok(()));
    let (reason, detail) = verify(fixture.trust()).unwrap_err();
    assert_eq!(reason, Reason::LogEntry);
    assert!(detail.starts_with("an entry of Rekor v2 only counts for a P-256 key"), "{detail}");
}
