//! Trusted roots, and the logs, operators and timestamps that a trust requires.

use std::num::NonZeroUsize;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::{CertificateFault, RekorV1, RekorV2, keyless_root, trusted_root};
use quorate_types::reason::Reason;
use serde_json::{Value, json};

use super::certificate_fixture::{CertificateFixture, Services, github_signer};
use super::edits::{ENTRY, TIMESTAMPS, with_field, with_flipped_bit};
use super::key_fixture::KeyFixture;
use super::recorded_bundles::{Mismatches, TestTrust, load_trust, outcome, verify_bundle};
use super::samples::payload;
use crate::attestation::verify::verify_attestation;
use crate::attestation::{Bundle, LogOperators, SigstoreTrust, TransparencyRequirement, WitnessQuorum};

/// Rekor v1 is named after its machine, and Rekor v2 after its host. The URL in the
/// trusted root may belong to a proxy.
#[test]
fn a_log_is_identified_by_its_key_and_not_its_name() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let at = |log: usize, url: &str| with_field(&root, &format!("/tlogs/{log}/baseUrl"), json!(url));
    let judged = |root: &Value, bundle: &Value| {
        verify_bundle(bundle, &[(&github_signer(), &TestTrust::from_root(root))])
    };
    let (new, old) = (
        fixture.signed_bundle(&payload(b"one"), Services::New),
        fixture.signed_bundle(&payload(b"one"), Services::Old),
    );
    let name = fixture.new.origin();
    let mut table = Mismatches::default();
    let mut row = |what: &str, found, expected| table.compare(what, found, expected);
    row("v1 behind a proxy", judged(&at(1, "https://logs.acme.test/rekor"), &old), Ok(()));
    for (url, expected) in [
        (format!("https://{name}"), Ok(())),
        (format!("http://{name}:3003/"), Ok(())),
        (format!("https://{name}/rekor"), Ok(())),
        ("https://logs.acme.test".to_owned(), Err(Reason::LogProof)),
        (format!("https://{name}.evil.test"), Err(Reason::LogProof)),
        (format!("https://evil.test/{name}"), Err(Reason::LogProof)),
    ] {
        row(&format!("v2 at {url}"), judged(&at(0, &url), &new), expected);
    }
    // Another log cannot use the name of the trusted one, because it signs with another key.
    let stranger = RekorV1::start();
    let theirs = keyless_root(&[&fixture.new], &[&stranger], &[&fixture.tsa], &[&fixture.fulcio]);
    row("v1 with another key", judged(&theirs, &old), Err(Reason::LogUnknown));
    let mut named = theirs.clone();
    named["tlogs"][1]["logId"] = root["tlogs"][1]["logId"].clone();
    named["tlogs"][1]["baseUrl"] = root["tlogs"][1]["baseUrl"].clone();
    row("… under the id and name of the log", judged(&named, &old), Err(Reason::LogProof));
    let note = format!("{ENTRY}/inclusionProof/checkpoint/envelope");
    let text = old.pointer(&note).unwrap().as_str().unwrap();
    let (origin, rest) = text.split_once('\n').unwrap();
    for origin in [origin.split_once(" - ").unwrap().0, " - 7", "x - ", "x - 7a"] {
        let unnumbered = with_field(&old, &note, json!(format!("{origin}\n{rest}")));
        row(&format!("v1 as {origin:?}"), judged(&root, &unnumbered), Err(Reason::LogProof));
    }
}

/// The log has signed its origin, so nobody can correct it in a stored vote.
#[test]
fn a_private_log_may_have_a_port_or_a_path_in_its_origin() {
    let mut fixture = KeyFixture::new();
    for origin in ["rekor.acme.test:3003", "logs.acme.test/rekor"] {
        fixture.log = RekorV2::start_with_origin(origin.to_owned());
        let bundle = fixture.signed_bundle(&payload(b"one"));
        let verify_at = |url: String| {
            let root = trusted_root(&[&fixture.log], &[&fixture.tsa]);
            let trust = TestTrust::from_root(&with_field(&root, "/tlogs/0/baseUrl", json!(url)));
            outcome(fixture.verify_with_trust(&bundle, &trust))
        };

        assert_eq!(verify_at(format!("https://{origin}")), Ok(()), "{origin}");
        assert_eq!(verify_at(format!("https://{origin}0")), Err(Reason::LogProof), "{origin}");
    }
}

#[test]
fn logs_of_one_operator_count_as_one_where_operators_are_asked_for() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let run_by = |one: Value, two: Value| {
        let mut root = root.clone();
        (root["tlogs"][0]["operator"], root["tlogs"][1]["operator"]) = (one, two);
        root.to_string()
    };
    let two_logs = || TransparencyRequirement::Rekor {
        logs: NonZeroUsize::new(2).unwrap(),
        witnesses: WitnessQuorum::default(),
    };
    let read = |root: &str, named: &[(&str, &str)]| {
        let named = named.iter().map(|(log, operator)| ((*log).to_owned(), (*operator).to_owned()));
        TestTrust::with_operators(root, two_logs(), &LogOperators::new(2, named.collect()))
    };
    let apart = run_by(json!("acme.test"), json!("sigstore.dev"));
    let both = fixture.signed_bundle(&payload(b"one"), Services::Both);
    let mut table = Mismatches::default();
    table.compare(
        "two operators",
        verify_bundle(&both, &[(&github_signer(), &read(&apart, &[]).unwrap())]),
        Ok(()),
    );
    // The operator in the policy overrides the operator in the trusted root.
    let (new, old) = (fixture.new.origin(), fixture.old.name());
    let named = read(&root.to_string(), &[(new, "Acme"), (&format!("https://{old}"), "Sigstore")]);
    table.compare(
        "two that the policy names",
        verify_bundle(&both, &[(&github_signer(), &named.unwrap())]),
        Ok(()),
    );
    for (root, named) in [
        (run_by(json!("acme.test"), json!("acme.test")), &[][..]),
        (run_by(json!("acme.test"), json!(" Acme.test ")), &[]),
        (run_by(json!("acme.test"), Value::Null), &[]),
        (root.to_string(), &[]),
        (apart.clone(), &[(old, "acme.test")]),
    ] {
        let refused = read(&root, named).unwrap_err();
        assert!(refused.contains("logs of 1 known operators, but the policy requires 2"), "{refused}");
        // Without operators, `logs` counts every log.
        let alone = TestTrust::new(&root, two_logs());
        table.compare("two logs", verify_bundle(&both, &[(&github_signer(), &alone)]), Ok(()));
    }
    // A third log of another operator does not help if it lacks the signature.
    let third = RekorV1::start();
    let mut more =
        keyless_root(&[&fixture.new], &[&fixture.old, &third], &[&fixture.tsa], &[&fixture.fulcio]);
    for (log, operator) in ["acme.test", "acme.test", "sigstore.dev"].into_iter().enumerate() {
        more["tlogs"][log]["operator"] = json!(operator);
    }
    let more = read(&more.to_string(), &[]).unwrap();
    let one_log = fixture.signed_bundle(&payload(b"one"), Services::New);
    for (bundle, found) in [(both, "1 known operator, but 2"), (one_log, "1 log, but 2")] {
        let (reason, detail) = verify_bundle(&bundle, &[(&github_signer(), &more)]).unwrap_err();
        assert!(reason == Reason::LogTooFew && detail.contains(found), "{reason:?}: {detail}");
    }
}

/// With other operators, two logs that the policy counts as one could count as two.
#[test]
fn a_trust_meets_a_policy_only_with_the_same_operators() {
    let root = keyless_root(&[&RekorV2::start()], &[], &[], &[]).to_string();
    let operators = |name: &str| LogOperators::new(1, [("log.test".to_owned(), name.to_owned())].into());
    let one_log = TransparencyRequirement::default();
    let trust = TestTrust::with_operators(&root, one_log.clone(), &operators("acme")).unwrap().sigstore;

    assert!(trust.requires_at_least(&one_log, &operators("acme"), false));
    assert!(!trust.requires_at_least(&one_log, &operators("other"), false));
}

#[test]
fn trust_settings_determine_the_required_services() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let logs = |n| TransparencyRequirement::Rekor {
        logs: NonZeroUsize::new(n).unwrap(),
        witnesses: WitnessQuorum::default(),
    };
    let (one, two) = (load_trust(&root, logs(1)), load_trust(&root, logs(2)));
    let (timestamp, none) = (
        load_trust(&root, TransparencyRequirement::Timestamp),
        load_trust(&root, TransparencyRequirement::None),
    );
    let job = github_signer();
    let mut table = Mismatches::default();
    for (seen, expected) in [
        (
            Services::Old,
            [Ok(()), Err(Reason::LogTooFew), Err(Reason::NoVerifiedTime), Err(Reason::NoVerifiedTime)],
        ),
        (Services::New, [Ok(()), Err(Reason::LogTooFew), Ok(()), Err(Reason::NoVerifiedTime)]),
        (Services::Both, [Ok(()), Ok(()), Ok(()), Err(Reason::NoVerifiedTime)]),
        (
            Services::Stamped,
            [Err(Reason::LogMissing), Err(Reason::LogMissing), Ok(()), Err(Reason::NoVerifiedTime)],
        ),
        (
            Services::Nowhere,
            [
                Err(Reason::LogMissing),
                Err(Reason::LogMissing),
                Err(Reason::NoVerifiedTime),
                Err(Reason::NoVerifiedTime),
            ],
        ),
    ] {
        let certified = fixture.signed_bundle(&payload(b"one"), seen);
        let (keyed, key) = fixture.key_signed_bundle(&payload(b"one"), seen);
        for (number, (trust, expected)) in
            [&one, &two, &timestamp, &none].into_iter().zip(expected).enumerate()
        {
            table.compare(
                &format!("certificate, trust {number}"),
                verify_bundle(&certified, &[(&job, trust)]),
                expected,
            );
            // A key needs no log, but then the vote has no time.
            let expected = if number == 3 { Ok(()) } else { expected };
            table.compare(&format!("key, trust {number}"), verify_bundle(&keyed, &[(&key, trust)]), expected);
        }
        if seen == Services::Nowhere {
            assert_eq!(verify_bundle(&keyed, &[(&key, &none)]).unwrap().earliest_time(), None);
        }
    }
    // Two entries of one log count as one log.
    let mut twice = fixture.signed_bundle(&payload(b"one"), Services::New);
    let entry = twice.pointer(ENTRY).unwrap().clone();
    twice["verificationMaterial"]["tlogEntries"].as_array_mut().unwrap().push(entry);
    table.compare("one log twice", verify_bundle(&twice, &[(&job, &two)]), Err(Reason::LogTooFew));
    // Two IDs of one key are one log, too.
    let mut renamed = root.clone();
    let mut log = renamed["tlogs"][0].clone();
    let mut id = STANDARD.decode(log["logId"]["keyId"].as_str().unwrap()).unwrap();
    *id.last_mut().unwrap() ^= 1;
    log["logId"]["keyId"] = STANDARD.encode(&id).into();
    renamed["tlogs"].as_array_mut().unwrap().push(log);
    let with_ids = load_trust(&renamed, logs(2));
    let entries = "/verificationMaterial/tlogEntries";
    twice = with_field(&twice, &format!("{entries}/1/logId/keyId"), STANDARD.encode(&id).into());
    table.compare(
        "one key under an id",
        verify_bundle(&twice, &[(&job, &load_trust(&renamed, logs(1)))]),
        Ok(()),
    );
    table.compare(
        "one key under two ids",
        verify_bundle(&twice, &[(&job, &with_ids)]),
        Err(Reason::LogTooFew),
    );
    let both = fixture.signed_bundle(&payload(b"one"), Services::Both);
    table.compare("two keys", verify_bundle(&both, &[(&job, &with_ids)]), Ok(()));
    renamed["tlogs"].as_array_mut().unwrap().remove(1);
    SigstoreTrust::new(renamed.to_string().as_bytes(), logs(1)).unwrap();
    let refused = SigstoreTrust::new(renamed.to_string().as_bytes(), logs(2)).unwrap_err();
    assert!(refused.to_string().contains("the policy requires more logs"), "{refused}");
    // Entries are only checked if the trust settings require them.
    let good = fixture.signed_bundle(&payload(b"one"), Services::New);
    let broken = with_flipped_bit(&good, &format!("{ENTRY}/canonicalizedBody"), 5);
    table.compare("a broken entry", verify_bundle(&broken, &[(&job, &one)]), Err(Reason::LogProof));
    table.compare("… that nobody asks for", verify_bundle(&broken, &[(&job, &timestamp)]), Ok(()));
    let stamp = format!("{TIMESTAMPS}/0/signedTimestamp");
    let stamp = with_field(
        &good,
        &stamp,
        fixture.signed_bundle(&payload(b"two"), Services::New).pointer(&stamp).unwrap().clone(),
    );
    table.compare(
        "a stamp of another signature",
        verify_bundle(&stamp, &[(&job, &timestamp)]),
        Err(Reason::TimestampInvalid),
    );
    // If no log is required, a private authority needs no certificate transparency.
    let mut private = root.clone();
    private["ctlogs"] = json!([]);
    let private = load_trust(&private, TransparencyRequirement::Timestamp);
    fixture.fulcio.set_certificate_fault(Some(CertificateFault::NoTimestamp));
    let unlogged = fixture.signed_bundle(&payload(b"one"), Services::New);
    table.compare(
        "a certificate in no log",
        verify_bundle(&unlogged, &[(&job, &timestamp)]),
        Err(Reason::CertificateSct),
    );
    table.compare("… where there is none", verify_bundle(&unlogged, &[(&job, &private)]), Ok(()));
    fixture.fulcio.set_certificate_fault(Some(CertificateFault::OtherAuthority));
    let forged = fixture.signed_bundle(&payload(b"one"), Services::New);
    table.compare(
        "… of another authority",
        verify_bundle(&forged, &[(&job, &private)]),
        Err(Reason::CertificateUntrusted),
    );
}

/// An instance may add entries that this version does not support. The other entries still work.
#[test]
fn unreadable_entries_of_a_trusted_root_are_ignored() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let (old, new) = (
        fixture.signed_bundle(&payload(b"one"), Services::Old),
        fixture.signed_bundle(&payload(b"one"), Services::New),
    );
    let job = github_signer();
    let mut table = Mismatches::default();
    // An ECDSA key on P-521 (RFC 5480), and an unknown type of key.
    let p521 = [
        &[0x30, 0x81, 0x9b, 0x30, 0x10, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 2, 1, 0x06, 0x05][..],
        &[0x2b, 0x81, 0x04, 0x00, 0x23, 0x03, 0x81, 0x86, 0, 4],
        &[7; 132],
    ]
    .concat();
    let key = |bytes: &[u8]| json!({"rawBytes": STANDARD.encode(bytes), "keyDetails": "NEW"});
    let log = |bytes: &[u8]| {
        json!({
            "baseUrl": "https://new.test", "hashAlgorithm": "SHA2_256", "publicKey": key(bytes),
            "logId": {"keyId": STANDARD.encode([9; 32])},
        })
    };
    let authority = json!({"uri": "https://new.test", "certChain": {"certificates": [{"rawBytes": "AAAA"}]}});
    for (list, entry) in [
        ("tlogs", log(&p521)),
        ("tlogs", log(b"new")),
        ("tlogs", json!({})),
        ("tlogs", json!("a text")),
        ("ctlogs", log(&p521)),
        ("certificateAuthorities", authority.clone()),
        ("certificateAuthorities", json!({"uri": "https://new.test"})),
        ("timestampAuthorities", authority),
    ] {
        for first in [true, false] {
            let mut root = root.clone();
            let entries = root[list].as_array_mut().unwrap();
            entries.insert(if first { 0 } else { entries.len() }, entry.clone());
            let trust = TestTrust::from_root(&root);
            table.compare(&format!("{list} {entry}"), verify_bundle(&old, &[(&job, &trust)]), Ok(()));
            table.compare(&format!("{list} {entry}"), verify_bundle(&new, &[(&job, &trust)]), Ok(()));
        }
    }
    // `cosign trusted-root create` omits URLs. Version 0.2 may omit IDs.
    let without = |list: &str, at: usize, fields: &[&str]| {
        let mut root = root.clone();
        for field in fields {
            root[list][at].as_object_mut().unwrap().remove(*field);
        }
        root
    };
    for root in [
        without("certificateAuthorities", 0, &["uri"]),
        without("timestampAuthorities", 0, &["uri"]),
        without("ctlogs", 0, &["baseUrl", "logId"]),
        without("tlogs", 0, &["baseUrl"]),
        without("tlogs", 0, &["logId"]),
        without("tlogs", 1, &["baseUrl", "logId"]),
    ] {
        let trust = TestTrust::from_root(&root);
        for bundle in [&old, &new] {
            table.compare(&format!("{root}"), verify_bundle(bundle, &[(&job, &trust)]), Ok(()));
        }
    }
    // Logs may share a key (rekor-tiles, `CLIENTS.md`).
    let mut shared = root.clone();
    for (list, at) in [("tlogs", 0), ("tlogs", 2), ("ctlogs", 0)] {
        let mut twin = shared[list][at.min(1)].clone();
        twin["baseUrl"] = json!("https://twin.test");
        shared[list].as_array_mut().unwrap().insert(at, twin);
    }
    let shared = TestTrust::from_root(&shared);
    table.compare("v1 with a shared key", verify_bundle(&old, &[(&job, &shared)]), Ok(()));
    table.compare("v2 with a shared key", verify_bundle(&new, &[(&job, &shared)]), Ok(()));
    // An ignored entry still counts as an entry: certificates must be logged.
    let mut unread = root.clone();
    unread["ctlogs"] = json!([log(&p521)]);
    let unread = load_trust(&unread, TransparencyRequirement::Timestamp);
    table.compare(
        "only an unknown CT log",
        verify_bundle(&new, &[(&job, &unread)]),
        Err(Reason::CertificateSct),
    );
    assert!(SigstoreTrust::new(b"{}", TransparencyRequirement::default()).is_err());
    assert!(
        SigstoreTrust::new(br#"{"mediaType":"x","tlogs":[{}]}"#, TransparencyRequirement::default()).is_err()
    );
}

#[test]
fn entries_of_unknown_logs_are_ignored() {
    let fixture = CertificateFixture::new();
    let (both, job) = (fixture.signed_bundle(&payload(b"one"), Services::Both), github_signer());
    let mut table = Mismatches::default();
    for known in 0..2 {
        let mut root = fixture.trusted_root(&[&fixture.fulcio]);
        let logs = root["tlogs"].as_array_mut().unwrap();
        *logs = vec![logs[known].clone()];
        let one = TestTrust::from_root(&root);
        table.compare(&format!("log {known}"), verify_bundle(&both, &[(&job, &one)]), Ok(()));
        let other = if known == 0 { Services::Old } else { Services::New };
        let other = fixture.signed_bundle(&payload(b"one"), other);
        table.compare("only the other log", verify_bundle(&other, &[(&job, &one)]), Err(Reason::LogUnknown));
    }
}

#[test]
fn a_trust_may_accept_only_rekor_v2() {
    let fixture = CertificateFixture::new();
    let trust = fixture.trust().sigstore.require_rekor_v2();
    for (seen, expected) in
        [(Services::New, None), (Services::Both, None), (Services::Old, Some(Reason::LogUnknown))]
    {
        let bundle = fixture.signed_bundle(&payload(b"one"), seen).to_string();
        let result =
            verify_attestation(&Bundle::parse(bundle.as_bytes()).unwrap(), [(&github_signer(), &trust)]);
        assert_eq!(result.err().map(|rejection| rejection.reason), expected);
    }
}
