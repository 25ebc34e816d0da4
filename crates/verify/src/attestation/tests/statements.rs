//! The rules for a statement that need no signature.

use quorate_types::reason::Reason;
use serde_json::Value;

use super::samples::{IMAGE_NAME, statement};
use crate::attestation::{Statement, StatementClaim, VerifierId};

#[test]
fn a_dissent_disputes_an_image_of_its_own_repository() {
    let mut dissent = statement(b"image");
    dissent.claim = StatementClaim::Dissent { disputes: dissent.subject };
    dissent.subject = dissent.build.content.config_digest;
    let mut payload: Value = serde_json::from_slice(&dissent.to_payload().unwrap()).unwrap();

    for (name, expected) in [(IMAGE_NAME, None), ("ghcr.io/acme/other", Some(Reason::PredicateMalformed))] {
        payload["predicate"]["disputes"]["name"] = name.into();
        let parsed = Statement::parse(payload.to_string().as_bytes());
        assert_eq!(parsed.err().map(|(reason, _)| reason), expected, "{name}");
    }
}

/// Invariant 43.
#[test]
fn each_signed_url_with_a_query_gets_a_warning() {
    let fields = ["the source", "`--invocation`", "`--verifier-id`"];
    for (url, warned) in [("https://acme.example/?token=1", &fields[..]), ("https://acme.example/", &[])] {
        let mut build = statement(b"image").build;
        build.source_uri = Some(url.to_owned());
        build.remarks.invocation = Some(url.to_owned());

        let mut warnings = build.list_query_warnings();
        warnings.extend(url.parse::<VerifierId>().unwrap().find_query_warning());
        assert_eq!(warnings.len(), warned.len(), "{warnings:?}");
        for (warning, field) in warnings.iter().zip(warned) {
            assert!(warning.contains(field) && !warning.contains("token=1"), "{warning}");
        }
    }
}
