//! The warnings about a policy that loads, but has another effect than it seems to have.

use super::samples::{sample_policy, sample_time};
use crate::policy::advice::{
    list_load_warnings, warn_of_builders_that_stay_silent, warn_of_future_epoch, warn_of_types_with_targets,
};

const FOURTH: &str = "[[builder]]\nname = 'fourth'\noperator = 'fourth'\n";
const TYPES: &str = "types = ['https://slsa.dev/provenance/v1']\nunbound = true";

/// Asserts that the policy has one warning with this text, or none.
#[track_caller]
fn assert_warning(lines: &str, expected: Option<&str>) {
    let policy = sample_policy(lines, "");
    let rule = &policy.image_rules()[0];

    let mut warnings = Vec::from_iter(list_load_warnings(&policy));
    warnings.extend(warn_of_builders_that_stay_silent(&policy, rule, sample_time()));
    warnings.extend(
        warn_of_types_with_targets(rule).into_iter().chain(warn_of_future_epoch(rule, sample_time())),
    );
    assert_eq!(warnings.len(), usize::from(expected.is_some()), "{lines}: {warnings:?}");
    assert!(expected.is_none_or(|text| warnings[0].contains(text)), "{lines}: {warnings:?}");
}

#[test]
fn a_trust_that_no_builder_uses_gets_a_warning() {
    let lines = format!("quorum = 2\n[trust.strict]\nlogs = 2\n{FOURTH}key = 'fourth.pub'\n");
    assert_warning(&lines, Some("`[trust.strict]` has no effect"));
    assert_warning(&format!("{lines}trust = 'strict'"), None);
}

#[test]
fn a_quorum_that_needs_a_stolen_key_warns_of_older_webhooks() {
    let stolen = format!("{FOURTH}key = 'fourth.pub'\nrevoked = 'compromised'");
    assert_warning(&format!("quorum = 4\n{stolen}"), Some("keeps counting the stolen key"));
    assert_warning(&format!("quorum = 3\n{stolen}"), None);
}

#[test]
fn hear_all_warns_of_a_builder_that_can_never_sign() {
    for (rule, period, has_warning) in [
        ("hear_all = true", "until = 2020-01-01T00:00:00Z", true),
        ("hear_all = true", "from = 2100-01-01T00:00:00Z", false),
        ("hear_all = true", "revoked = 'compromised'", false),
        ("", "until = 2020-01-01T00:00:00Z", false),
    ] {
        let lines = format!("quorum = 2\n{rule}\n{FOURTH}keys = [{{ key = 'fourth.pub', {period} }}]");
        assert_warning(&lines, has_warning.then_some("`fourth` has no key that can still sign"));
    }
}

#[test]
fn fields_that_reject_all_votes_of_a_kind_get_a_warning() {
    assert_warning(
        &format!("quorum = 2\n{TYPES}\ntargets = ['app']"),
        Some("no attestation of its `types` counts"),
    );
    assert_warning(&format!("quorum = 2\n{TYPES}"), None);
    assert_warning("quorum = 2\nepoch = 2026-01-01T12:00:01Z", Some("is in the future"));
    assert_warning("quorum = 2\nepoch = 2026-01-01T12:00:00Z", None);
}
