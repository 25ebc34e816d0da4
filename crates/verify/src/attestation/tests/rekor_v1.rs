//! Entries of Rekor v1, and the Ed25519 keys that only this version accepts.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::reason::Reason;
use serde_json::{Value, json};

use super::certificate_fixture::{CertificateFixture, Services, github_signer, job_claims, with_key_hint};
use super::edits::{ENTRY, with_field, with_flipped_bit, without_field};
use super::outcomes::{Mismatches, load_trust, verify_bundle};
use super::samples::payload;
use super::signing::{KeyPair, certificate_to_pem};
use crate::attestation::verify::is_visible_to_monitor;
use crate::attestation::{AcceptedSigner, RawBundle, Signer, TransparencyRequirement};

#[test]
fn entries_of_rekor_v1_must_be_valid() {
    let fixture = CertificateFixture::new();
    let trust = fixture.trust();
    let certified = (
        fixture.signed_bundle(&payload(b"one"), Services::Old),
        fixture.signed_bundle(&payload(b"one"), Services::Both),
        github_signer(),
    );
    let pair = KeyPair::generate();
    let keyed = (
        fixture.bundle(&pair, None, &payload(b"one"), Services::Old),
        fixture.bundle(&pair, None, &payload(b"one"), Services::Both),
        pair.accepted(),
    );
    for (good, both, may_sign) in [certified, keyed] {
        let mut table = Mismatches::default();
        let mut row = |what: &str, bundle: &Value, expected| {
            table.compare(what, verify_bundle(bundle, &[(&may_sign, &trust)]), expected);
        };
        row("genuine", &good, Ok(()));
        row("genuine, in both logs", &both, Ok(()));
        let twice = json!([good.pointer(ENTRY), good.pointer(ENTRY)]);
        row("the entry twice", &with_field(&good, "/verificationMaterial/tlogEntries", twice), Ok(()));
        row(
            "no entries",
            &with_field(&good, "/verificationMaterial/tlogEntries", json!([])),
            Err(Reason::LogMissing),
        );
        row(
            "a promise alone",
            &without_field(&good, &format!("{ENTRY}/inclusionProof")),
            Err(Reason::LogProof),
        );
        // Without the signed promise, anyone could write the time of the log.
        let promise = format!("{ENTRY}/inclusionPromise");
        row("no promise", &without_field(&good, &promise), Err(Reason::NoVerifiedTime));
        row("no promise, but a timestamp", &without_field(&both, &promise), Ok(()));
        let signed = format!("{promise}/signedEntryTimestamp");
        row("a promise altered", &with_flipped_bit(&good, &signed, 40), Err(Reason::LogProof));
        row("… beside a timestamp", &with_flipped_bit(&both, &signed, 40), Err(Reason::LogProof));
        let time = format!("{ENTRY}/integratedTime");
        row("another time", &with_field(&good, &time, json!("1700000000")), Err(Reason::LogProof));
        // For certificates, the times are read first. For keys, the promise is checked first.
        let timeless = if matches!(may_sign, AcceptedSigner::Key(_)) {
            Reason::LogProof
        } else {
            Reason::NoVerifiedTime
        };
        row("no time", &without_field(&good, &time), Err(timeless));
        row(
            "another index",
            &with_field(&good, &format!("{ENTRY}/logIndex"), json!("7")),
            Err(Reason::LogProof),
        );

        let proof = format!("{ENTRY}/inclusionProof");
        let size: u64 =
            good.pointer(&format!("{proof}/treeSize")).unwrap().as_str().unwrap().parse().unwrap();
        for (what, size) in [("a smaller tree", size - 1), ("a larger tree", size + 1)] {
            let size = json!(size.to_string());
            row(what, &with_field(&good, &format!("{proof}/treeSize"), size), Err(Reason::LogProof));
        }
        row("another root", &with_flipped_bit(&good, &format!("{proof}/rootHash"), 3), Err(Reason::LogProof));
        row(
            "a hash altered",
            &with_flipped_bit(&good, &format!("{proof}/hashes/0"), 3),
            Err(Reason::LogProof),
        );
        let note = format!("{proof}/checkpoint/envelope");
        let text = good.pointer(&note).unwrap().as_str().unwrap();
        for (from, to) in [(" - ", " + "), ("rekor-", "Rekor-"), (".bed.test - ", ".bed.test.evil.test - ")] {
            row(
                &format!("origin with {to}"),
                &with_field(&good, &note, json!(text.replacen(from, to, 1))),
                Err(Reason::LogProof),
            );
        }
        let elsewhere =
            both.pointer("/verificationMaterial/tlogEntries/1/inclusionProof/checkpoint").unwrap();
        row(
            "checkpoint of the other log",
            &with_field(&good, &format!("{proof}/checkpoint"), elsewhere.clone()),
            Err(Reason::LogProof),
        );
        let id = both.pointer("/verificationMaterial/tlogEntries/1/logId").unwrap();
        row(
            "id of the other log",
            &with_field(&good, &format!("{ENTRY}/logId"), id.clone()),
            Err(Reason::LogProof),
        );

        let other = fixture.signed_bundle(&payload(b"two"), Services::Old);
        row(
            "entry of another bundle",
            &with_field(&good, ENTRY, other.pointer(ENTRY).unwrap().clone()),
            Err(Reason::LogEntry),
        );
        let first = both.pointer(ENTRY).unwrap().clone();
        row("entry of another signature", &with_field(&good, ENTRY, first), Err(Reason::LogEntry));
        for (kind, version) in [("hashedrekord", "0.0.1"), ("intoto", "0.0.2")] {
            let kind = json!({"kind": kind, "version": version});
            row(
                "another kind",
                &with_field(&good, &format!("{ENTRY}/kindVersion"), kind),
                Err(Reason::LogEntry),
            );
        }
        let kind = json!({"kind": "hashedrekord", "version": "0.0.2"});
        row("a kind of v2", &with_field(&good, &format!("{ENTRY}/kindVersion"), kind), Err(Reason::LogProof));
    }

    // A signature that was logged with its key, not with its certificate: the entry does not name the signer.
    let (pair, certificate) = fixture.certified_key(&fixture.fulcio, &job_claims());
    for seen in [Services::Old, Services::New] {
        let good = fixture.bundle(&pair, Some(&certificate), &payload(b"one"), seen);
        assert!(verify_bundle(&good, &[(&github_signer(), &trust)]).is_ok());
        let bare = fixture.bundle(&pair, None, &payload(b"one"), seen);
        let mut dressed = bare.clone();
        dressed["verificationMaterial"].as_object_mut().unwrap().remove("publicKey");
        dressed["verificationMaterial"]["certificate"] = good["verificationMaterial"]["certificate"].clone();
        let found = verify_bundle(&dressed, &[(&github_signer(), &trust)]).unwrap_err();
        assert_eq!(found.0, Reason::LogEntry, "{found:?}");
        // A signature that was logged with its certificate does not prove a vote of the key either.
        let key = pair.accepted();
        assert!(verify_bundle(&bare, &[(&key, &trust)]).is_ok());
        let undressed = with_key_hint(&good);
        let found = verify_bundle(&undressed, &[(&key, &trust)]).unwrap_err();
        assert_eq!(found.0, Reason::LogEntry, "{found:?}");
    }
}

#[test]
fn ed25519_keys_work_with_all_services_but_rekor_v2() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[]);
    let [log, stamp, none] = [
        TransparencyRequirement::default(),
        TransparencyRequirement::Timestamp,
        TransparencyRequirement::None,
    ]
    .map(|transparency| load_trust(&root, transparency));
    let (pair, p256) = (KeyPair::generate_ed25519(), KeyPair::generate());
    let [key, other] = [&pair, &p256].map(KeyPair::accepted);
    let mut table = Mismatches::default();
    for (what, seen, trust, expected) in [
        ("in Rekor v1", Services::Old, &log, Ok(())),
        ("stamped", Services::Stamped, &stamp, Ok(())),
        ("stamped, where a log is wanted", Services::Stamped, &log, Err(Reason::LogMissing)),
        ("seen by nobody", Services::Nowhere, &none, Ok(())),
        ("seen by nobody, where a time is wanted", Services::Nowhere, &stamp, Err(Reason::NoVerifiedTime)),
    ] {
        let bundle = fixture.bundle(&pair, None, &payload(b"one"), seen);
        table.compare(what, verify_bundle(&bundle, &[(&other, trust), (&key, trust)]), expected);
        table.compare("another key", verify_bundle(&bundle, &[(&other, trust)]), Err(Reason::SignerUnknown));
    }
    let good = fixture.bundle(&pair, None, &payload(b"ten"), Services::Old);
    let signature = "/dsseEnvelope/signatures/0/sig";
    let bytes = STANDARD.decode(good.pointer(signature).unwrap().as_str().unwrap()).unwrap();
    assert_eq!(bytes.len(), 64);
    for (what, bytes) in [("short", bytes[..63].to_vec()), ("long", [&bytes[..], &[0]].concat())] {
        let cut = with_field(&good, signature, STANDARD.encode(bytes).into());
        table.compare(what, verify_bundle(&cut, &[(&key, &log)]), Err(Reason::SignerUnknown));
    }
    table.compare(
        "altered",
        verify_bundle(&with_flipped_bit(&good, signature, 40), &[(&key, &log)]),
        Err(Reason::SignerUnknown),
    );

    // A faulty log may contain the signature as one with P-256.
    fixture.new.skip_validation();
    for (seen, about) in [(Services::New, b"two"), (Services::Both, b"six")] {
        let bundle = fixture.bundle(&pair, None, &payload(about), seen);
        table.compare("in Rekor v2", verify_bundle(&bundle, &[(&key, &log)]), Err(Reason::LogEntry));
        let bundle = fixture.bundle(&p256, None, &payload(about), seen);
        table.compare("P-256 in Rekor v2", verify_bundle(&bundle, &[(&other, &log)]), Ok(()));
    }
}

#[test]
fn an_intoto_entry_must_have_the_signer_of_the_bundle() {
    let fixture = CertificateFixture::new();
    let trust = fixture.trust();
    let mut table = Mismatches::default();
    let (pair, certificate) = fixture.certified_key(&fixture.fulcio, &job_claims());
    let bare = pair.public().to_pem();
    let certified = fixture.bundle(&pair, Some(&certificate), &payload(b"one"), Services::Nowhere);
    let logged = fixture.with_intoto_entry(&certified, &certificate_to_pem(&certificate));
    table.compare("under its certificate", verify_bundle(&logged, &[(&github_signer(), &trust)]), Ok(()));
    // A monitor that searches the log for the certificate would not find this entry.
    let hidden = fixture.with_intoto_entry(&certified, &bare);
    let found = verify_bundle(&hidden, &[(&github_signer(), &trust)]);
    table.compare("under the bare key of its certificate", found, Err(Reason::LogEntry));

    // Rekor would skip the first of two blocks if its line begins with other text, and index the key.
    let pem = certificate_to_pem(&certificate);
    for text in [format!("x {pem}{bare}"), format!("{pem}{bare}")] {
        let found =
            verify_bundle(&fixture.with_intoto_entry(&certified, &text), &[(&github_signer(), &trust)]);
        table.compare("in a text with two blocks", found, Err(Reason::LogEntry));
    }

    let keyed = fixture.bundle(&pair, None, &payload(b"two"), Services::Nowhere);
    let key = pair.accepted();
    let good = fixture.with_intoto_entry(&keyed, &bare);
    table.compare("under the key", verify_bundle(&good, &[(&key, &trust)]), Ok(()));
    let named = with_key_hint(&logged);
    table.compare(
        "under a certificate of the key",
        verify_bundle(&named, &[(&key, &trust)]),
        Err(Reason::LogEntry),
    );
    let other = with_field(&good, ENTRY, hidden.pointer(ENTRY).unwrap().clone());
    table.compare("of another statement", verify_bundle(&other, &[(&key, &trust)]), Err(Reason::LogEntry));
    let ed25519 = KeyPair::generate_ed25519();
    let keyed = fixture.bundle(&ed25519, None, &payload(b"two"), Services::Nowhere);
    let key = ed25519.accepted();
    let good = fixture.with_intoto_entry(&keyed, &ed25519.public().to_pem());
    table.compare("under an Ed25519 key", verify_bundle(&good, &[(&key, &trust)]), Ok(()));
}

/// A dishonest log chooses the bytes of an entry.
#[test]
fn an_entry_only_counts_if_a_monitor_finds_its_signer_and_statement() {
    let fixture = CertificateFixture::new();
    let [pair, other_pair] = [(); 2].map(|()| KeyPair::generate());
    let signer = Signer::from(pair.public().clone());

    for services in [Services::Old, Services::New] {
        let sign = |pair: &KeyPair, text: &[u8]| fixture.bundle(pair, None, &payload(text), services);
        let entry_of = |bundle: &Value| {
            let body = bundle.pointer(ENTRY).unwrap()["canonicalizedBody"].as_str().unwrap();
            String::from_utf8(STANDARD.decode(body).unwrap()).unwrap()
        };
        let bundle = sign(&pair, b"one");
        let raw = RawBundle::parse(bundle.to_string().as_bytes()).unwrap();

        for (what, entry, is_visible) in [
            ("its own entry", entry_of(&bundle), true),
            ("another kind", entry_of(&bundle).replace(r#""kind":""#, r#""kind":"other-"#), false),
            ("another statement", entry_of(&sign(&pair, b"two")), false),
            ("another signer", entry_of(&sign(&other_pair, b"one")), false),
        ] {
            assert_eq!(is_visible_to_monitor(entry.as_bytes(), &raw, &signer), is_visible, "{what}");
        }
    }
}
