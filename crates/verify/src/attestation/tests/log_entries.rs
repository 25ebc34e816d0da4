//! Entries of Rekor v2, with their inclusion proofs and checkpoints.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::trusted_root;
use quorate_types::reason::Reason;
use serde_json::{Value, json};

use super::edits::{ENTRY, PROOF, flip_bit, text_at, with_field, without_field};
use super::key_fixture::{KeyFixture, SignedPayload};
use super::outcomes::{Mismatches, TestTrust};
use super::samples::payload;
use crate::attestation::Bundle;

const ENTRIES: &str = "/verificationMaterial/tlogEntries";

/// A valid bundle with one log entry.
fn sign_bundle() -> (KeyFixture, Value) {
    let fixture = KeyFixture::new();
    let bundle = fixture.signed_bundle(&payload(b"one"));
    (fixture, bundle)
}

/// Returns `check(case, bundle, expected)`, which verifies a bundle. At its end, the test fails with all wrong results.
fn check_with(fixture: &KeyFixture) -> impl FnMut(&str, Value, Result<(), Reason>) {
    let mut table = Mismatches::default();
    move |case, bundle, expected| table.compare(case, fixture.verify(&bundle), expected)
}

#[test]
fn a_bundle_has_one_to_eight_log_entries() {
    let (fixture, good) = sign_bundle();
    let mut check = check_with(&fixture);

    let entry = good.pointer(ENTRY).unwrap();
    let with_entries = |entries: Value| with_field(&good, ENTRIES, entries);
    let repeat_entry = |count| with_entries(vec![entry.clone(); count].into());

    check("1 entry", good.clone(), Ok(()));
    check("2 entries", repeat_entry(2), Ok(()));
    check("8 entries", repeat_entry(8), Ok(()));
    check("9 entries", repeat_entry(9), Err(Reason::LogTooMany));
    check("33 nulls", with_entries(vec![Value::Null; 33].into()), Err(Reason::LogTooMany));
    check("an empty list", with_entries(json!([])), Err(Reason::LogMissing));
    check("no list", without_field(&good, ENTRIES), Err(Reason::LogMissing));
    check("null as the list", with_entries(Value::Null), Err(Reason::BundleMalformed));
    check("null as an entry", with_entries(json!([entry, null])), Err(Reason::BundleMalformed));
}

#[test]
fn each_log_entry_must_belong_to_the_signature() {
    let (fixture, good) = sign_bundle();
    let mut check = check_with(&fixture);

    let other = fixture.signed_bundle(&payload(b"two"));
    check("the other bundle", other.clone(), Ok(()));

    let (own, foreign) = (good.pointer(ENTRY).unwrap(), other.pointer(ENTRY).unwrap());
    for (case, entries) in [
        ("only a foreign entry", json!([foreign])),
        ("a foreign entry last", json!([own, foreign])),
        ("a foreign entry first", json!([foreign, own])),
    ] {
        check(case, with_field(&good, ENTRIES, entries), Err(Reason::LogEntry));
    }
}

/// Two bundles of one signature: with an entry of the fixture's `log`, and with an entry of its `other_log`.
fn sign_in_two_logs(fixture: &KeyFixture) -> (Value, Value) {
    let signed = SignedPayload::new(&fixture.garnix, &payload(b"one"));
    let first = fixture.bundle(&signed);
    let second = with_field(&first, ENTRY, fixture.log_signature(&fixture.other_log, &signed));
    (first, second)
}

fn with_log_id_of(bundle: &Value, source: &Value) -> Value {
    let field = format!("{ENTRY}/logId");
    with_field(bundle, &field, source.pointer(&field).unwrap().clone())
}

fn with_checkpoint_of(bundle: &Value, source: &Value) -> Value {
    let field = format!("{PROOF}/checkpoint");
    with_field(bundle, &field, source.pointer(&field).unwrap().clone())
}

#[test]
fn an_unknown_log_cannot_pass_as_the_trusted_log() {
    let fixture = KeyFixture::new();
    let (trusted, unknown) = sign_in_two_logs(&fixture);
    let mut check = check_with(&fixture);

    check("the trusted log", trusted.clone(), Ok(()));
    check("an unknown log", unknown.clone(), Err(Reason::LogUnknown));
    let forged = with_log_id_of(&unknown, &trusted);
    check("an unknown log with the trusted ID", forged.clone(), Err(Reason::LogProof));
    let forged = with_checkpoint_of(&forged, &trusted);
    check("an unknown log with the trusted ID and checkpoint", forged, Err(Reason::LogProof));
    check("the checkpoint of an unknown log", with_checkpoint_of(&trusted, &unknown), Err(Reason::LogProof));

    let id = format!("{ENTRY}/logId/keyId");
    let changed_id = flip_bit(text_at(&trusted, &id), 31);
    check("a changed ID", with_field(&trusted, &id, changed_id), Err(Reason::LogUnknown));
    check("a short ID", with_field(&trusted, &id, json!("AAAA")), Err(Reason::LogUnknown));
}

#[test]
fn a_trusted_log_cannot_prove_the_entry_of_another_trusted_log() {
    let fixture = KeyFixture::new();
    let (first, second) = sign_in_two_logs(&fixture);
    let trust = TestTrust::from_root(&trusted_root(&[&fixture.log, &fixture.other_log], &[&fixture.tsa]));
    let both_entries = json!([first.pointer(ENTRY), second.pointer(ENTRY)]);

    let mut table = Mismatches::default();
    for (case, bundle, expected) in [
        ("the second log", second.clone(), Ok(())),
        ("both logs", with_field(&first, ENTRIES, both_entries), Ok(())),
        ("the second entry with the first ID", with_log_id_of(&second, &first), Err(Reason::LogProof)),
        ("the first entry with the second ID", with_log_id_of(&first, &second), Err(Reason::LogProof)),
        (
            "the first entry with the second checkpoint",
            with_checkpoint_of(&first, &second),
            Err(Reason::LogProof),
        ),
    ] {
        table.compare(case, fixture.verify_with_trust(&bundle, &trust), expected);
    }
}

#[test]
fn a_log_entry_needs_a_complete_inclusion_proof() {
    let (fixture, good) = sign_bundle();
    let mut check = check_with(&fixture);

    check("genuine", good.clone(), Ok(()));

    check("no proof", without_field(&good, PROOF), Err(Reason::LogProof));
    check("proof null", with_field(&good, PROOF, Value::Null), Err(Reason::LogProof));
    check("no checkpoint", without_field(&good, &format!("{PROOF}/checkpoint")), Err(Reason::LogProof));
    let checkpoint = format!("{PROOF}/checkpoint/envelope");
    check("empty checkpoint", with_field(&good, &checkpoint, json!("")), Err(Reason::LogProof));
    let hashes = format!("{PROOF}/hashes");
    let first = flip_bit(text_at(&good, &format!("{hashes}/0")), 0);
    check("a hash altered", with_field(&good, &format!("{hashes}/0"), first), Err(Reason::LogProof));
    check("a hash removed", without_field(&good, &format!("{hashes}/0")), Err(Reason::LogProof));
    check("no hashes", with_field(&good, &hashes, json!([])), Err(Reason::LogProof));
    check("hashes absent", without_field(&good, &hashes), Err(Reason::LogProof));
    check("a short hash", with_field(&good, &hashes, json!(["AAAA"])), Err(Reason::BundleMalformed));
    let many = vec![STANDARD.encode([0; 32]); 10_000];
    check("10,000 hashes", with_field(&good, &hashes, many.into()), Err(Reason::LogProof));
}

#[test]
fn the_numbers_of_a_proof_must_match_the_entry_and_the_checkpoint() {
    let (fixture, good) = sign_bundle();
    let mut check = check_with(&fixture);

    assert_eq!(fixture.log.size(), 6, "the cases assume that the entry has the index 5");
    let index = format!("{ENTRY}/logIndex");
    for (number, reason) in [
        ("0", Reason::LogProof),
        ("4", Reason::LogProof),
        ("6", Reason::LogProof),
        ("9223372036854775807", Reason::LogProof),
        ("9223372036854775808", Reason::BundleMalformed),
        ("18446744073709551616", Reason::BundleMalformed),
        ("-1", Reason::BundleMalformed),
        ("1e3", Reason::BundleMalformed),
        ("", Reason::BundleMalformed),
        ("five", Reason::BundleMalformed),
    ] {
        check(&format!("logIndex {number:?}"), with_field(&good, &index, json!(number)), Err(reason));
    }
    for (field, value) in [("logIndex", "4"), ("treeSize", "7"), ("rootHash", &*STANDARD.encode([0; 32]))] {
        let bundle = with_field(&good, &format!("{PROOF}/{field}"), json!(value));
        check(&format!("another {field} in the proof"), bundle, Err(Reason::LogProof));
    }
    check("logIndex absent", without_field(&good, &index), Err(Reason::LogProof));
    for (case, number) in [("a fraction", json!(5.5)), ("a list", json!(["5"])), ("-1", json!(-1))] {
        check(&format!("logIndex {case}"), with_field(&good, &index, number), Err(Reason::BundleMalformed));
    }
    for number in ["-1", "1e3", "18446744073709551616"] {
        let size = with_field(&good, &format!("{PROOF}/treeSize"), json!(number));
        check(&format!("treeSize {number:?}"), size, Err(Reason::BundleMalformed));
    }
}

#[test]
fn a_changed_checkpoint_is_rejected() {
    let (fixture, good) = sign_bundle();
    let mut check = check_with(&fixture);

    let checkpoint = format!("{PROOF}/checkpoint/envelope");
    let lines: Vec<&str> = text_at(&good, &checkpoint).lines().collect();
    let [origin, size, root, "", signature] = lines[..] else { panic!("{lines:?}") };
    let (_, base64) = signature.rsplit_once(' ').unwrap();
    let mut check_rejected = |case: &str, lines: [&str; 5], reason| {
        let envelope = lines.join("\n") + "\n";
        check(case, with_field(&good, &checkpoint, json!(envelope)), Err(reason));
    };
    let signature_line = |base64: &str| format!("\u{2014} {origin} {base64}");
    // The first four bytes are the ID of the key, and the signature follows.
    for byte in [4, 20, 67] {
        let forged = signature_line(flip_bit(base64, byte).as_str().unwrap());
        check_rejected("signature altered", [origin, size, root, "", &forged], Reason::LogProof);
    }
    let other_key_id = signature_line(flip_bit(base64, 0).as_str().unwrap());
    check_rejected("signature of another key id", [origin, size, root, "", &other_key_id], Reason::LogProof);
    check_rejected(
        "cut signature",
        [origin, size, root, "", &signature_line(&base64[..16])],
        Reason::LogProof,
    );
    let flipped_root = flip_bit(root, 3);
    check_rejected(
        "another root",
        [origin, size, flipped_root.as_str().unwrap(), "", signature],
        Reason::LogProof,
    );
    for size in ["0", "1", "7", "18446744073709551615"] {
        check_rejected(&format!("size {size}"), [origin, size, root, "", signature], Reason::LogProof);
    }
    for size in ["-1", "1e3", "18446744073709551616"] {
        check_rejected(&format!("size {size}"), [origin, size, root, "", signature], Reason::BundleMalformed);
    }
    for other in [".*", "(", "log", &origin[..origin.len() - 1], &format!("{origin}.evil.test")] {
        check_rejected(&format!("origin {other}"), [other, size, root, "", signature], Reason::LogProof);
    }
}

#[test]
fn a_changed_body_of_a_log_entry_is_rejected() {
    let (fixture, good) = sign_bundle();
    let mut check = check_with(&fixture);

    let body = format!("{ENTRY}/canonicalizedBody");
    let original = String::from_utf8(STANDARD.decode(text_at(&good, &body)).unwrap()).unwrap();
    for (from, to) in [
        ("PKIX_ECDSA_P256_SHA_256", "PKIX_ECDSA_P384_SHA_384"),
        ("SHA2_256", "SHA2_512"),
        ("0.0.2", "0.0.1"),
        ("{", "{ "),
    ] {
        let altered = original.replacen(from, to, 1);
        assert_ne!(altered, original);
        let bundle = with_field(&good, &body, STANDARD.encode(altered).into());
        check(&format!("body with {to}"), bundle, Err(Reason::LogProof));
    }
    check("empty body", with_field(&good, &body, json!("")), Err(Reason::LogProof));
    check("no body", without_field(&good, &body), Err(Reason::BundleMalformed));
}

#[test]
fn a_changed_kind_of_a_log_entry_is_rejected() {
    let (fixture, good) = sign_bundle();
    let mut check = check_with(&fixture);

    let kind = format!("{ENTRY}/kindVersion");
    for (name, version, reason) in [
        ("hashedrekord", "0.0.1", Reason::LogEntry),
        ("dsse", "0.0.1", Reason::LogProof),
        ("intoto", "0.0.2", Reason::LogProof),
        ("hashedrekord", "0.0.3", Reason::BundleMalformed),
        ("dsse", "0.0.2", Reason::BundleMalformed),
        ("HashedRekord", "0.0.2", Reason::BundleMalformed),
        ("", "", Reason::BundleMalformed),
    ] {
        let bundle = with_field(&good, &kind, json!({ "kind": name, "version": version }));
        check(&format!("kind {name} {version}"), bundle, Err(reason));
    }
}

#[test]
fn an_inclusion_promise_is_optional_but_must_be_valid() {
    let (fixture, good) = sign_bundle();
    let mut check = check_with(&fixture);

    let promise = json!({ "signedEntryTimestamp": STANDARD.encode([0x30; 70]) });
    check(
        "a forged promise",
        with_field(&good, &format!("{ENTRY}/inclusionPromise"), promise),
        Err(Reason::LogProof),
    );
    check("promise null", with_field(&good, &format!("{ENTRY}/inclusionPromise"), Value::Null), Ok(()));
}

#[test]
fn a_bundle_reports_the_index_of_its_log_entry() {
    let (fixture, good) = sign_bundle();
    let index = |bundle: &Value| Bundle::parse(bundle.to_string().as_bytes()).unwrap().log_index();

    assert_eq!(index(&good), Some(fixture.log.size() - 1));
    assert_eq!(index(&without_field(&good, ENTRY)), None);
}
