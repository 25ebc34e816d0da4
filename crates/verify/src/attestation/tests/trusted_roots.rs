//! What a trust makes of its trusted root. Each test changes the root of the public-good instance, and needs no server.

use std::num::NonZeroUsize;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sigstore_trust_root::SIGSTORE_PRODUCTION_TRUSTED_ROOT;
use sigstore_types::{Checkpoint, TimeRange};

use super::edits::{text_at, with_field, without_field};
use super::outcomes::{TestTrust, load_trust};
use crate::attestation::provider::install_ring_provider;
use crate::attestation::trusted_root::UsableTrustedRoot;
use crate::attestation::{LogOperators, NamedTrusts, SigstoreTrust, TransparencyRequirement, WitnessQuorum};
use crate::policy::tests::samples::{sample_policy, sample_witness};

/// The name of the second log, which is a Rekor v2. The first log is a Rekor v1.
const REKOR_V2: &str = "log2025-1.rekor.sigstore.dev";

fn public_root() -> Value {
    serde_json::from_str(SIGSTORE_PRODUCTION_TRUSTED_ROOT).unwrap()
}

fn load(root: &Value) -> SigstoreTrust {
    TestTrust::from_root(root).sigstore
}

#[test]
fn the_public_root_only_meets_a_policy_for_its_own_instance() {
    let trusts: NamedTrusts = [(NamedTrusts::DEFAULT.to_owned(), load(&public_root()))].into_iter().collect();
    for (instance, is_accepted) in [("public-good", true), ("staging", false)] {
        let policy = sample_policy(&format!("quorum = 2\n[trust.default]\ntuf = '{instance}'"), "");
        assert_eq!(policy.check_trusts(&trusts).is_ok(), is_accepted, "{instance}");
    }
}

#[test]
fn a_trust_meets_a_policy_only_with_enough_of_its_witnesses_and_no_others() {
    let require = |(count, names): (usize, &str)| {
        let keys = names.split_whitespace().map(|name| sample_witness(name, name).parse().unwrap()).collect();
        let witnesses = NonZeroUsize::new(count).map(|count| WitnessQuorum::new(count, keys).unwrap());
        TransparencyRequirement::Rekor { logs: NonZeroUsize::MIN, witnesses: witnesses.unwrap_or_default() }
    };

    for (of_policy, of_trust, is_met) in [
        ((0, ""), (1, "a"), true),
        ((2, "a b c"), (2, "a b c"), true),
        ((2, "a b c"), (2, "a b"), true),
        ((2, "a b c"), (3, "a b c"), true),
        ((2, "a b c"), (0, ""), false),
        ((2, "a b c"), (1, "a b c"), false),
        ((2, "a b c"), (2, "a b d"), false),
    ] {
        let trust = load_trust(&public_root(), require(of_trust)).sigstore;
        assert_eq!(
            trust.requires_at_least(&require(of_policy), &LogOperators::default(), false),
            is_met,
            "{of_policy:?}, {of_trust:?}"
        );
    }
}

#[test]
fn an_operator_does_not_count_for_a_key_that_another_operator_has_too() {
    let mut root = public_root();
    root["tlogs"][0]["operator"] = json!("sigstore.dev");
    root["tlogs"][1]["operator"] = json!("acme.test");

    for (operator_of_twin, has_two_operators) in [("acme.test", true), ("sigstore.dev", false)] {
        let mut twin = root["tlogs"][1].clone();
        (twin["baseUrl"], twin["operator"]) = (json!("https://twin.test"), json!(operator_of_twin));
        let mut root = root.clone();
        root["tlogs"].as_array_mut().unwrap().push(twin);

        let two = LogOperators::new(2, [].into());
        let trust = TestTrust::with_operators(&root.to_string(), TransparencyRequirement::default(), &two);
        let error = trust.err().unwrap_or_default();
        assert_eq!(error.is_empty(), has_two_operators, "{error}");
        assert_eq!(error.contains("logs of 1 known operators"), !has_two_operators, "{error}");
    }
}

#[test]
fn a_trust_in_timestamps_needs_a_timestamp_authority() {
    let find_error = |root: &Value| {
        TestTrust::with_operators(
            &root.to_string(),
            TransparencyRequirement::Timestamp,
            &LogOperators::default(),
        )
        .err()
    };
    assert_eq!(find_error(&public_root()), None);
    assert_eq!(
        find_error(&without_field(&public_root(), "/timestampAuthorities")).as_deref(),
        Some("the trusted root names no timestamp authority")
    );
}

#[test]
fn a_signer_only_needs_a_logged_certificate_if_the_root_has_such_a_log() {
    for (root, has_ct_log) in [(public_root(), true), (without_field(&public_root(), "/ctlogs"), false)] {
        let trust = load(&root);
        assert!(trust.requires_sct());
        assert_eq!(trust.for_signing().requires_sct(), has_ct_log);
    }
}

#[test]
fn a_checkpoint_names_its_log_by_origin_and_key_id() {
    let trust = load(&public_root());
    let [old, new] = [0, 1].map(|at| &trust.logs[at].id);

    for (origin, signer, expected) in
        [(REKOR_V2, new, Some(new)), (REKOR_V2, old, None), ("other.test", new, None)]
    {
        let signature = STANDARD.encode([&signer.key_id.as_bytes()[..4], &[7; 64]].concat());
        let note = format!("{origin}\n1\n{}\n\n\u{2014} {origin} {signature}\n", STANDARD.encode([7; 32]));
        assert_eq!(trust.find_log_id(&Checkpoint::from_text(&note).unwrap()).as_ref(), expected, "{note}");
    }
}

#[test]
fn the_origin_of_a_rekor_v1_is_a_name_and_the_number_of_a_tree() {
    let trust = load(&public_root());
    for (origin, is_possible) in
        [("pod - 7", true), ("pod", false), (" - 7", false), ("pod - ", false), ("pod - 7a", false)]
    {
        assert_eq!(trust.logs[0].is_possible_origin(origin, false), is_possible, "{origin}");
    }
}

#[test]
fn the_origin_of_a_rekor_v2_is_its_name_or_its_host() {
    for (name, host) in [
        ("log.test:3003/rekor", "log.test"),
        ("[2001:db8::1]:3003/rekor", "[2001:db8::1]"),
        ("[2001:db8::1]/rekor", "[2001:db8::1]"),
    ] {
        let trust = load(&with_field(&public_root(), "/tlogs/1/baseUrl", json!(format!("https://{name}/"))));
        let log = &trust.logs[1];
        assert_eq!(log.name(), name);
        assert_eq!(
            [name, host, REKOR_V2].map(|origin| log.is_possible_origin(origin, true)),
            [true, true, false],
            "{name}"
        );
    }
}

#[test]
fn a_log_without_an_id_has_its_checkpoint_key_id_unless_that_is_shortened() {
    let root = public_root();
    let (stated, shortened) = (STANDARD.encode([9; 32]), STANDARD.encode([9; 4]));

    for (checkpoint_key_id, expected) in
        [(&stated, stated.as_str()), (&shortened, text_at(&root, "/tlogs/1/logId/keyId"))]
    {
        let mut root = without_field(&root, "/tlogs/1/logId");
        root["tlogs"][1]["checkpointKeyId"] = json!({ "keyId": checkpoint_key_id });
        assert_eq!(STANDARD.encode(load(&root).logs[1].id.key_id.as_bytes()), expected);
    }
}

#[test]
fn an_ignored_entry_is_reported_with_its_position_and_address() {
    assert!(load(&public_root()).ignored_entries().is_empty());

    for (entry, beginning) in [
        (json!({ "baseUrl": "https://new.test" }), "`tlogs[1]` (https://new.test): "),
        (json!({}), "`tlogs[1]`: "),
    ] {
        let trust = load(&with_field(&public_root(), "/tlogs/1", entry));
        let ignored = trust.ignored_entries();
        assert!(matches!(ignored, [only] if only.starts_with(beginning)), "{ignored:?}");
    }
}

#[test]
fn an_authority_is_only_valid_while_its_certificates_are() {
    const OF_CERTIFICATES: [&str; 2] = ["2022-04-13T20:06:15Z", "2031-10-05T13:56:58Z"];
    const SHORTER: [&str; 2] = ["2024-01-01T00:00:00Z", "2025-01-01T00:00:00Z"];
    install_ring_provider().unwrap();

    for ([start, end], expected) in
        [(["2000-01-01T00:00:00Z", "2100-01-01T00:00:00Z"], OF_CERTIFICATES), (SHORTER, SHORTER)]
    {
        let root = with_field(
            &public_root(),
            "/certificateAuthorities/1/validFor",
            json!({ "start": start, "end": end }),
        );
        let usable = UsableTrustedRoot::parse(root.to_string().as_bytes()).unwrap();

        let [start, end] = expected.map(|time| time.parse().unwrap());
        assert_eq!(usable.root.certificate_authorities[1].valid_for, Some(TimeRange::new(start, Some(end))));
    }
}

#[test]
fn the_library_also_checks_the_proofs_of_each_public_log() {
    let trust = TestTrust::from_root(&public_root()).sigstore;

    assert!(trust.logs.iter().any(|log| log.name() == REKOR_V2));
    assert!(trust.logs.iter().all(|log| log.verifier_knows_origin));
}
