//! A builder learns whether the rules count the vote that it has signed.

use jiff::SignedDuration;
use quorate_types::reason::Reason;

use super::samples::{SampleImage, sample_policy, sample_time, withdraw_by_commit};
use super::vectors::SamplePlatformImage;
use crate::policy::own_vote::OwnVoteCheck;

/// Judges a vote for the target `app` that is two hours old.
fn judge(lines: &str, builder: &str, repository: &str) -> Option<(Reason, String)> {
    let image = SampleImage::new("app", &["a main"])
        .change_statements(|vote| vote.build.target = Some("app".to_owned()))
        .signed_by(builder, &[sample_time()]);
    let check = OwnVoteCheck {
        policy: &sample_policy(&format!("quorum = 2\n{lines}"), ""),
        trusts: None,
        repository: &format!("ghcr.io/acme/{repository}").parse().unwrap(),
        now: sample_time() + SignedDuration::from_hours(2),
    };
    check.find_rejection_by_rules(&image.evidence.attestations[0])
}

#[test]
fn a_vote_must_count_both_for_verify_and_for_promote() {
    let config = SamplePlatformImage::new("app", 1, "linux/amd64").config_digest();
    for (lines, expected) in [
        ("max_age = '2h'\nverify_max_age = '2h'", None),
        ("max_age = '1h'", Some(Reason::TooOld)),
        ("verify_max_age = '1h'", Some(Reason::TooOld)),
        ("epoch = 2026-01-01T13:00:00Z", Some(Reason::BeforeEpoch)),
        ("min_sequence = 11", Some(Reason::SequenceTooLow)),
        ("targets = ['web']", Some(Reason::TargetNotAllowed)),
        (&format!("withdrawn = [{{ configs = ['{config}'], reason = 'bad' }}]"), Some(Reason::Withdrawn)),
        (&withdraw_by_commit('a'), Some(Reason::Withdrawn)),
        (&withdraw_by_commit('b'), None),
    ] {
        assert_eq!(judge(lines, "github", "app").map(|(reason, _)| reason), expected, "{lines}");
    }
}

#[test]
fn a_vote_for_a_variant_is_judged_by_the_rule_of_its_target() {
    let rules = "targets = ['cuda']\ntag = [{ name = 'cuda', rule = 'forward' }]\n\
        [[image]]\nrepository = 'ghcr.io/acme/app'\nplatforms = ['linux/amd64']\nquorum = 2\n\
        targets = ['app']\ntag = [{ name = 'edge', rule = 'forward' }]";
    assert_eq!(judge(rules, "github", "app"), None);
    assert_eq!(judge(&format!("{rules}\nmax_age = '1h'"), "github", "app").unwrap().0, Reason::TooOld);
}

#[test]
fn a_signer_is_also_checked_in_a_repository_without_a_rule() {
    for repository in ["app", "staging"] {
        let unknown = (Reason::SignerUnknown, "the policy has no builder with this key".to_owned());
        assert_eq!(judge("", "stranger", repository), Some(unknown));
        assert_eq!(judge("", "github", repository), None);
    }
}
