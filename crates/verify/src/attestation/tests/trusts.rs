//! Trusted roots, and the logs, operators and timestamps that a trust requires.
//!
//! In the fixture, the old log is Rekor v1, and the new log is Rekor v2.

use std::num::NonZeroUsize;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::{CertificateFault, RekorV1, RekorV2, keyless_root, trusted_root};
use quorate_types::reason::Reason;
use serde_json::{Value, json};

use super::certificate_fixture::{CertificateFixture, Services, github_signer};
use super::edits::{ENTRY, TIMESTAMPS, text_at, with_field, with_flipped_bit};
use super::key_fixture::KeyFixture;
use super::outcomes::{TestTrust, load_trust, outcome, verify_bundle};
use super::samples::payload;
use crate::attestation::verify::verify_attestation;
use crate::attestation::{Bundle, LogOperators, SigstoreTrust, TransparencyRequirement, WitnessQuorum};

/// The positions of the two logs in `tlogs` of the fixture's trusted root.
const V2_LOG: usize = 0;
const V1_LOG: usize = 1;

fn require_logs(count: usize) -> TransparencyRequirement {
    TransparencyRequirement::Rekor {
        logs: NonZeroUsize::new(count).unwrap(),
        witnesses: WitnessQuorum::default(),
    }
}

/// The bundle of a CI job, which signs with a certificate.
fn sign(fixture: &CertificateFixture, services: Services) -> Value {
    fixture.signed_bundle(&payload(b"one"), services)
}

fn verify(bundle: &Value, trust: &TestTrust) -> Result<(), Reason> {
    outcome(verify_bundle(bundle, &[(&github_signer(), trust)]))
}

/// Verifies with the default settings, which require one log.
fn verify_with_root(bundle: &Value, root: &Value) -> Result<(), Reason> {
    verify(bundle, &TestTrust::from_root(root))
}

#[test]
fn the_origin_of_rekor_v2_must_match_its_url() {
    let fixture = CertificateFixture::new();
    let mut root = fixture.trusted_root(&[&fixture.fulcio]);
    let bundle = sign(&fixture, Services::New);
    let name = fixture.new.origin();

    for (url, expected) in [
        (format!("https://{name}"), Ok(())),
        (format!("http://{name}:3003/"), Ok(())),
        (format!("https://{name}/rekor"), Ok(())),
        ("https://logs.acme.test".to_owned(), Err(Reason::LogProof)),
        (format!("https://{name}.evil.test"), Err(Reason::LogProof)),
        (format!("https://evil.test/{name}"), Err(Reason::LogProof)),
    ] {
        root["tlogs"][V2_LOG]["baseUrl"] = json!(url);
        assert_eq!(verify_with_root(&bundle, &root), expected, "{url}");
    }
}

/// Rekor v1 is named after its machine, and the URL in the trusted root may belong to a proxy.
#[test]
fn rekor_v1_is_identified_by_its_key_and_not_its_name() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let bundle = sign(&fixture, Services::Old);

    let mut behind_proxy = root.clone();
    behind_proxy["tlogs"][V1_LOG]["baseUrl"] = json!("https://logs.acme.test/rekor");
    assert_eq!(verify_with_root(&bundle, &behind_proxy), Ok(()));

    let other_log = RekorV1::start();
    let mut with_other_key =
        keyless_root(&[&fixture.new], &[&other_log], &[&fixture.tsa], &[&fixture.fulcio]);
    assert_eq!(verify_with_root(&bundle, &with_other_key), Err(Reason::LogUnknown));
    for field in ["logId", "baseUrl"] {
        with_other_key["tlogs"][V1_LOG][field] = root["tlogs"][V1_LOG][field].clone();
    }
    assert_eq!(verify_with_root(&bundle, &with_other_key), Err(Reason::LogProof));
}

#[test]
fn the_origin_of_rekor_v1_needs_a_name_and_a_tree_number() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let bundle = sign(&fixture, Services::Old);
    let checkpoint = format!("{ENTRY}/inclusionProof/checkpoint/envelope");
    let (origin, other_lines) = text_at(&bundle, &checkpoint).split_once('\n').unwrap();
    let (name, _tree_number) = origin.split_once(" - ").unwrap();

    for origin in [name, " - 7", "x - ", "x - 7a"] {
        let changed = with_field(&bundle, &checkpoint, json!(format!("{origin}\n{other_lines}")));
        assert_eq!(verify_with_root(&changed, &root), Err(Reason::LogProof), "{origin:?}");
    }
}

/// The log has signed its origin, so the origin in a stored vote cannot be corrected.
#[test]
fn a_private_log_may_have_a_port_or_a_path_in_its_origin() {
    let mut fixture = KeyFixture::new();
    for origin in ["rekor.acme.test:3003", "logs.acme.test/rekor", "Rekor.Acme.test", "[fd00::1]"] {
        fixture.log = RekorV2::start_with_origin(origin.to_owned());
        let bundle = fixture.signed_bundle(&payload(b"one"));
        let verify_at = |url: String| {
            let root = trusted_root(&[&fixture.log], &[&fixture.tsa]);
            let trust = TestTrust::from_root(&with_field(&root, "/tlogs/0/baseUrl", json!(url)));
            outcome(fixture.verify_with_trust(&bundle, &trust))
        };

        assert_eq!(verify_at(format!("https://{origin}")), Ok(()), "{origin}");
        assert_eq!(verify_at(origin.to_owned()), Ok(()), "{origin} without a scheme");
        assert_eq!(verify_at(String::new()), Ok(()), "{origin} without a URL");
        assert_eq!(verify_at(format!("https://{origin}0")), Err(Reason::LogProof), "{origin}");
    }
}

/// The trusted root with an operator for each of its logs, in their order.
fn with_operators(root: &Value, operators: &[Option<&str>]) -> Value {
    let mut root = root.clone();
    for (log, operator) in operators.iter().enumerate() {
        root["tlogs"][log]["operator"] = json!(operator);
    }
    root
}

/// `in_policy` has pairs of a log and its operator. They override the operators in the trusted root.
fn require_two_operators(root: &Value, in_policy: &[(&str, &str)]) -> Result<TestTrust, String> {
    let operators = in_policy.iter().map(|(log, operator)| ((*log).to_owned(), (*operator).to_owned()));
    TestTrust::with_operators(&root.to_string(), require_logs(2), &LogOperators::new(2, operators.collect()))
}

#[test]
fn operators_come_from_the_trusted_root_or_the_policy() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let bundle = sign(&fixture, Services::Both);

    let in_root = with_operators(&root, &[Some("acme.test"), Some("sigstore.dev")]);
    assert_eq!(verify(&bundle, &require_two_operators(&in_root, &[]).unwrap()), Ok(()));

    let v1_url = format!("https://{}", fixture.old.name());
    let in_policy = [(fixture.new.origin(), "Acme"), (v1_url.as_str(), "Sigstore")];
    assert_eq!(verify(&bundle, &require_two_operators(&root, &in_policy).unwrap()), Ok(()));
}

#[test]
fn two_logs_of_one_operator_are_not_two_operators() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let bundle = sign(&fixture, Services::Both);
    let acme_and = |second| with_operators(&root, &[Some("acme.test"), second]);

    for (case, root, in_policy) in [
        ("one name", acme_and(Some("acme.test")), &[][..]),
        ("two spellings", acme_and(Some(" Acme.test ")), &[]),
        ("an unknown operator", acme_and(None), &[]),
        ("the unchanged root", root.clone(), &[]),
        ("overridden by the policy", acme_and(Some("sigstore.dev")), &[(fixture.old.name(), "acme.test")]),
    ] {
        let error = require_two_operators(&root, in_policy).unwrap_err();
        assert!(error.contains("logs of 1 known operators, but the policy requires 2"), "{case}: {error}");
        // They are still two logs.
        assert_eq!(verify(&bundle, &load_trust(&root, require_logs(2))), Ok(()), "{case}");
    }
}

#[test]
fn an_operator_only_counts_if_its_log_has_the_signature() {
    let fixture = CertificateFixture::new();
    let unused_log = RekorV1::start();
    let root =
        keyless_root(&[&fixture.new], &[&fixture.old, &unused_log], &[&fixture.tsa], &[&fixture.fulcio]);
    let root = with_operators(&root, &["acme.test", "acme.test", "sigstore.dev"].map(Some));
    let trust = require_two_operators(&root, &[]).unwrap();

    for (services, expected) in [(Services::Both, "1 known operator, but 2"), (Services::New, "1 log, but 2")]
    {
        let bundle = sign(&fixture, services);
        let (reason, detail) = verify_bundle(&bundle, &[(&github_signer(), &trust)]).unwrap_err();
        assert!(reason == Reason::LogTooFew && detail.contains(expected), "{reason:?}: {detail}");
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
    use Reason::{LogMissing, LogTooFew, NoVerifiedTime};

    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let columns = [
        ("one log", load_trust(&root, require_logs(1))),
        ("two logs", load_trust(&root, require_logs(2))),
        ("a timestamp", load_trust(&root, TransparencyRequirement::Timestamp)),
    ];
    let no_requirement = load_trust(&root, TransparencyRequirement::None);

    for (case, services, results) in [
        ("Rekor v1", Services::Old, [Ok(()), Err(LogTooFew), Err(NoVerifiedTime)]),
        ("Rekor v2", Services::New, [Ok(()), Err(LogTooFew), Ok(())]),
        ("both logs", Services::Both, [Ok(()), Ok(()), Ok(())]),
        ("only a timestamp", Services::Stamped, [Err(LogMissing), Err(LogMissing), Ok(())]),
        ("no service", Services::Nowhere, [Err(LogMissing), Err(LogMissing), Err(NoVerifiedTime)]),
    ] {
        let with_certificate = sign(&fixture, services);
        let (with_key, key) = fixture.key_signed_bundle(&payload(b"one"), services);
        for ((required, trust), expected) in columns.iter().zip(results) {
            let case = format!("the bundle has {case}, and needs {required}");
            assert_eq!(verify(&with_certificate, trust), expected, "{case}");
            assert_eq!(outcome(verify_bundle(&with_key, &[(&key, trust)])), expected, "{case}");
        }

        // Without a requirement, no time is verified. A certificate needs a time, and a key does not.
        assert_eq!(verify(&with_certificate, &no_requirement), Err(NoVerifiedTime), "{case}");
        let vote = verify_bundle(&with_key, &[(&key, &no_requirement)]).expect(case);
        assert_eq!(vote.earliest_time(), None, "{case}");
    }
}

#[test]
fn one_log_counts_once_even_with_two_ids() {
    let fixture = CertificateFixture::new();
    let mut root = fixture.trusted_root(&[&fixture.fulcio]);
    let mut bundle = sign(&fixture, Services::New);
    let entry = bundle.pointer(ENTRY).unwrap().clone();
    bundle["verificationMaterial"]["tlogEntries"] = json!([entry, entry]);
    assert_eq!(verify(&bundle, &load_trust(&root, require_logs(2))), Err(Reason::LogTooFew));

    // The trusted root lists the log again with another ID, and the second entry uses that ID.
    let alias = with_flipped_bit(&root["tlogs"][V2_LOG], "/logId/keyId", 31);
    bundle["verificationMaterial"]["tlogEntries"][1]["logId"] = alias["logId"].clone();
    root["tlogs"].as_array_mut().unwrap().push(alias);
    let two_logs = load_trust(&root, require_logs(2));
    assert_eq!(verify(&bundle, &load_trust(&root, require_logs(1))), Ok(()));
    assert_eq!(verify(&bundle, &two_logs), Err(Reason::LogTooFew));
    assert_eq!(verify(&sign(&fixture, Services::Both), &two_logs), Ok(()));

    // Now the trusted root has only the log and its alias.
    root["tlogs"].as_array_mut().unwrap().remove(V1_LOG);
    SigstoreTrust::new(root.to_string().as_bytes(), require_logs(1)).unwrap();
    let error = SigstoreTrust::new(root.to_string().as_bytes(), require_logs(2)).unwrap_err();
    assert!(error.to_string().contains("the policy requires more logs"), "{error}");
}

#[test]
fn a_trust_without_logs_checks_timestamps_but_no_log_entries() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let only_timestamp = load_trust(&root, TransparencyRequirement::Timestamp);
    let good = sign(&fixture, Services::New);

    let broken_entry = with_flipped_bit(&good, &format!("{ENTRY}/canonicalizedBody"), 5);
    assert_eq!(verify(&broken_entry, &load_trust(&root, require_logs(1))), Err(Reason::LogProof));
    assert_eq!(verify(&broken_entry, &only_timestamp), Ok(()));

    let other = fixture.signed_bundle(&payload(b"two"), Services::New);
    let timestamp = format!("{TIMESTAMPS}/0/signedTimestamp");
    let foreign_timestamp = with_field(&good, &timestamp, text_at(&other, &timestamp).into());
    assert_eq!(verify(&foreign_timestamp, &only_timestamp), Err(Reason::TimestampInvalid));
}

#[test]
fn a_private_authority_needs_no_ct_log_if_no_log_is_required() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let with_ct_log = load_trust(&root, TransparencyRequirement::Timestamp);
    let without_ct_log =
        load_trust(&with_field(&root, "/ctlogs", json!([])), TransparencyRequirement::Timestamp);

    fixture.fulcio.set_certificate_fault(Some(CertificateFault::NoTimestamp));
    let unlogged = sign(&fixture, Services::New);
    assert_eq!(verify(&unlogged, &with_ct_log), Err(Reason::CertificateSct));
    assert_eq!(verify(&unlogged, &without_ct_log), Ok(()));

    fixture.fulcio.set_certificate_fault(Some(CertificateFault::OtherAuthority));
    let forged = sign(&fixture, Services::New);
    assert_eq!(verify(&forged, &without_ct_log), Err(Reason::CertificateUntrusted));
}

/// An ECDSA key on P-521 (RFC 5480), which `ring` does not support.
fn p521_key() -> Vec<u8> {
    [
        &[0x30, 0x81, 0x9b, 0x30, 0x10, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 2, 1, 0x06, 0x05][..],
        &[0x2b, 0x81, 0x04, 0x00, 0x23, 0x03, 0x81, 0x86, 0, 4],
        &[7; 132],
    ]
    .concat()
}

fn log_with_key(key: &[u8]) -> Value {
    json!({
        "baseUrl": "https://new.test",
        "hashAlgorithm": "SHA2_256",
        "publicKey": {"rawBytes": STANDARD.encode(key), "keyDetails": "NEW"},
        "logId": {"keyId": STANDARD.encode([9; 32])},
    })
}

/// An instance may add entries that this version does not support, before or after the usable entries.
fn list_roots_with_unreadable_entries(root: &Value) -> Vec<Value> {
    let mut roots = Vec::new();
    let authority = json!({"uri": "https://new.test", "certChain": {"certificates": [{"rawBytes": "AAAA"}]}});
    for (list, entry) in [
        ("tlogs", log_with_key(&p521_key())),
        ("tlogs", log_with_key(b"new")),
        ("tlogs", json!({})),
        ("tlogs", json!("a text")),
        ("ctlogs", log_with_key(&p521_key())),
        ("certificateAuthorities", authority.clone()),
        ("certificateAuthorities", json!({"uri": "https://new.test"})),
        ("timestampAuthorities", authority),
    ] {
        for position in [0, root[list].as_array().unwrap().len()] {
            let mut root = root.clone();
            root[list].as_array_mut().unwrap().insert(position, entry.clone());
            roots.push(root);
        }
    }
    roots
}

/// `cosign trusted-root create` omits URLs. Version 0.2 of the format may omit IDs.
fn list_roots_without_optional_fields(root: &Value) -> Vec<Value> {
    let without = |list: &str, at: usize, fields: &[&str]| {
        let mut root = root.clone();
        for field in fields {
            root[list][at].as_object_mut().unwrap().remove(*field);
        }
        root
    };
    vec![
        without("certificateAuthorities", 0, &["uri"]),
        without("timestampAuthorities", 0, &["uri"]),
        without("ctlogs", 0, &["baseUrl", "logId"]),
        without("tlogs", V2_LOG, &["baseUrl"]),
        without("tlogs", V2_LOG, &["logId"]),
        without("tlogs", V1_LOG, &["baseUrl", "logId"]),
    ]
}

/// Logs may share a key (rekor-tiles, `CLIENTS.md`). Each log gets a copy with another URL in front of it.
fn with_shared_keys(root: &Value) -> Value {
    let mut root = root.clone();
    for (list, position) in [("tlogs", V1_LOG), ("tlogs", V2_LOG), ("ctlogs", 0)] {
        let copy = with_field(&root[list][position], "/baseUrl", json!("https://twin.test"));
        root[list].as_array_mut().unwrap().insert(position, copy);
    }
    root
}

#[test]
fn a_trusted_root_with_unusual_entries_is_usable() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let (in_v1, in_v2) = (sign(&fixture, Services::Old), sign(&fixture, Services::New));

    let mut roots = list_roots_with_unreadable_entries(&root);
    for root in &roots {
        assert_eq!(TestTrust::from_root(root).sigstore.ignored_entries().len(), 1, "{root}");
    }
    roots.extend(list_roots_without_optional_fields(&root));
    // With the second copy, a log is neither the first nor the last that has its key.
    let mut with_later_copy = with_shared_keys(&root);
    let copy = with_later_copy["tlogs"][V2_LOG].clone();
    with_later_copy["tlogs"].as_array_mut().unwrap().push(copy);
    roots.extend([with_shared_keys(&root), with_later_copy]);
    for root in roots {
        let trust = TestTrust::from_root(&root);
        assert_eq!(verify(&in_v1, &trust), Ok(()), "{root}");
        assert_eq!(verify(&in_v2, &trust), Ok(()), "{root}");
    }
}

#[test]
fn an_unreadable_ct_log_does_not_turn_off_certificate_transparency() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let root = with_field(&root, "/ctlogs", json!([log_with_key(&p521_key())]));
    let trust = load_trust(&root, TransparencyRequirement::Timestamp);

    assert_eq!(verify(&sign(&fixture, Services::New), &trust), Err(Reason::CertificateSct));
}

#[test]
fn a_trusted_root_without_readable_entries_is_refused() {
    for root in ["{}", r#"{"mediaType":"x","tlogs":[{}]}"#] {
        assert!(SigstoreTrust::new(root.as_bytes(), TransparencyRequirement::default()).is_err(), "{root}");
    }
}

#[test]
fn entries_of_unknown_logs_are_ignored() {
    let fixture = CertificateFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let in_both_logs = sign(&fixture, Services::Both);

    for (known_log, unknown_log) in [(V2_LOG, Services::Old), (V1_LOG, Services::New)] {
        let trust = TestTrust::from_root(&with_field(&root, "/tlogs", json!([root["tlogs"][known_log]])));
        assert_eq!(verify(&in_both_logs, &trust), Ok(()), "log {known_log}");
        assert_eq!(verify(&sign(&fixture, unknown_log), &trust), Err(Reason::LogUnknown), "log {known_log}");
    }
}

#[test]
fn a_trust_may_accept_only_rekor_v2() {
    let fixture = CertificateFixture::new();
    let trust = fixture.trust().sigstore.require_rekor_v2();
    for (services, expected) in
        [(Services::New, None), (Services::Both, None), (Services::Old, Some(Reason::LogUnknown))]
    {
        let bundle = sign(&fixture, services).to_string();
        let result =
            verify_attestation(&Bundle::parse(bundle.as_bytes()).unwrap(), [(&github_signer(), &trust)]);
        assert_eq!(result.err().map(|rejection| rejection.reason), expected);
    }
}
