//! The advice for an earlier release that a change of the policy has refused.

use quorate_types::oci::Digest;

use super::samples::{SampleImage, sample_policy, sample_policy_for_platforms};
use super::vectors::{sample_commit, sample_key};
use crate::attestation::Attestation;
use crate::policy::plan::former_release::suggest_repair;
use crate::policy::{Policy, ReleaseExpectations, Verdict};

fn judge(lines: &str, image: &SampleImage) -> Verdict {
    image.verdict(&sample_policy(&format!("quorum = 2\n{lines}"), ""), &ReleaseExpectations::default())
}

/// The lines that the verdict on `image` suggests for the policy.
fn suggest_lines(policy: &Policy, image: &SampleImage) -> Vec<String> {
    let repairs = image.verdict(policy, &ReleaseExpectations::default()).repairs;
    repairs.into_iter().flat_map(|repair| repair.lines).collect()
}

/// Checks that `line` is suggested instead of `former_line`, and that it gets the image approved.
#[track_caller]
fn assert_repairs(former_line: &str, image: &SampleImage, line: &str) {
    assert_eq!(suggest_lines(&sample_policy(&format!("quorum = 2\n{former_line}"), ""), image), [line]);
    assert!(judge(line, image).approval().is_some());
}

#[test]
fn a_new_platform_is_postponed_until_after_a_release_with_a_quorum() {
    let both = ["linux/amd64", "linux/arm64"];
    let suggest = |platforms: &[&str], commit| {
        suggest_lines(
            &sample_policy_for_platforms(platforms, "quorum = 2", ""),
            &SampleImage::new("app", &[commit]),
        )
    };

    let since = r#"since = { "linux/arm64" = 6 }"#;
    assert_eq!(suggest(&both, "5 main main"), [r#"platforms = ["linux/amd64"]"#, since]);
    assert_eq!(suggest(&both, "5 main"), [""; 0], "one builder could state any sequence");
    assert!(
        !suggest(&["linux/arm64"], "5 main main").concat().contains("since"),
        "no platform would be left"
    );
    assert!(judge(since, &SampleImage::new("app", &["5 main main"])).approval().is_some());
}

#[test]
fn a_fix_without_a_postponed_platform_leads_to_optional() {
    let fix = SampleImage::new("app", &["5 v1.0.1 v1.0.1"]);
    let advice = &judge("since = { 'linux/arm64' = 5 }", &fix).repairs[0].advice;
    assert!(advice.contains("from `since` to `optional`"), "{advice}");
    assert!(judge("optional = ['linux/arm64']", &fix).approval().is_some());

    let required = sample_policy_for_platforms(&["linux/amd64", "linux/arm64"], "quorum = 2", "");
    assert!(!fix.verdict(&required, &ReleaseExpectations::default()).repairs[0].advice.contains("optional"));
}

#[test]
fn a_dropped_platform_stays_optional() {
    let image = SampleImage::for_two_platforms(&["5 main main"]);
    assert_repairs("", &image, r#"optional = ["linux/arm64"]"#);
    assert_repairs(r#"since = { "linux/riscv64" = 9 }"#, &image, r#"optional = ["linux/arm64"]"#);
}

#[test]
fn a_former_source_or_name_is_only_suggested_if_a_quorum_states_it() {
    const SOURCES: &str = r#"sources = ["git+https://git.example/new"]"#;
    let renamed = |name, commit| SampleImage::new(name, &[commit]).with_source("git+https://git.example/old");
    let moved = |commit| {
        SampleImage::new("app", &[commit])
            .change_statements(|vote| vote.name = "docker.io/acme/app".parse().unwrap())
    };

    let both_sources = r#"sources = ["git+https://git.example/new", "git+https://git.example/old"]"#;
    assert_repairs(SOURCES, &renamed("app", "1 main main"), both_sources);
    assert_repairs("", &moved("1 main main"), r#"names = ["docker.io/acme/app", "ghcr.io/acme/app"]"#);

    let beside_other_image = renamed("app", "1 main").with_statements_of(renamed("other", "1 - main"));
    assert!(judge(SOURCES, &beside_other_image).repairs.is_empty());
    assert!(judge("", &moved("1 main")).repairs.is_empty());
    // These votes lack a quorum for another reason than their source.
    let two_commits = renamed("app", "1 main").with_statements_of(renamed("app", "2 - main"));
    assert!(judge("", &two_commits).repairs.is_empty());
}

#[test]
fn an_unknown_signer_gets_advice_without_a_line() {
    let mut image = SampleImage::new("app", &["1 main main"]);
    let vote = &mut image.evidence.attestations[0];
    let former_key = sample_key("former").into();
    *vote = Attestation::unsigned(
        vote.statement().clone(),
        former_key,
        vote.times().to_vec(),
        vote.bundle_digest(),
    );

    let verdict = image.verdict(&sample_policy("quorum = 2", ""), &ReleaseExpectations::default());
    let [repair] = verdict.repairs.try_into().unwrap();
    assert!(repair.advice.contains("`keys` or `identities`") && repair.lines.is_empty(), "{repair:?}");
}

#[test]
fn an_expired_waiver_is_named_if_its_dissent_blocks_the_release() {
    let image = SampleImage::new("app", &["1 main main !main"]);
    let dissent = image.evidence.attestations[2].payload_digest();
    let expired = |statement| {
        format!("[[waive]]\nstatement = '{statement}'\nreason = 'disk'\nuntil = 2025-12-24T00:00:00Z")
    };

    let advice = &judge(&expired(dissent), &image).repairs[0].advice;
    assert!(advice.contains(&dissent.to_string()) && advice.contains("2025-12-24"), "{advice}");
    assert!(judge(&expired(Digest::of(b"another statement")), &image).repairs.is_empty());
}

#[test]
fn the_suggested_step_fits_the_cause() {
    let (config, commit) = (Digest::of(b"another image"), sample_commit('d'));
    let rules = format!(
        "refs = ['main']\nwithdrawn = [{{ configs = ['{config}'], commit = '{commit}', reason = 'bad' }}]"
    );
    let image = |commits: &[&str]| SampleImage::new("app", commits);

    for (image, step) in [
        (image(&["1 main main"]), None),
        (image(&["1 main"]), None),
        (image(&["d main main"]), None),
        (image(&["1 main main !main"]), Some("waive the dissent")),
        (image(&["1 main main", "d - - main"]), Some("waive the vote")),
        (image(&["1 master master"]), Some("`refs`")),
        (image(&["1 main main"]).with_deleted_images(1), Some("push its deleted images")),
    ] {
        let found = suggest_repair(&judge(&rules, &image));
        assert_eq!(found.is_some(), step.is_some(), "{found:?}");
        assert!(found.zip(step).is_none_or(|(found, step)| found.contains(step)), "{found:?}");
    }
}
