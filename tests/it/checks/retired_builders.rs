//! Advice only names builders whose signature would count now. Their earlier votes still count.

use std::fs;
use std::process::Stdio;

use quorate_support::waiting::wait_for_message;
use quorate_support::{ProgramOutput, Release, TestEnv};
use serde_json::json;

const GARNIX_KEY: &str = "key = \"garnix.key.pub\"";
const RETIRED: &str = "key = \"garnix.key.pub\"\nrevoked = { from = 2020-01-01T00:00:00Z }";

/// A candidate with the vote of `github`, under a policy that has `credentials` for `garnix`.
fn start_with_one_vote(credentials: &str) -> (TestEnv, Release) {
    let env = TestEnv::start();
    env.quorate(&["key", "generate", "next.key"]).exits(0);
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &["github"]);
    env.edit_policy(GARNIX_KEY, credentials);
    (env, release)
}

#[test]
fn only_a_builder_with_a_valid_key_is_asked_and_counted_as_active() {
    for (credentials, is_active) in [
        (RETIRED, false),
        (r#"keys = [{ key = "garnix.key.pub", until = 2020-01-01T00:00:00Z }]"#, false),
        (r#"keys = [{ key = "garnix.key.pub", from = 2200-01-01T00:00:00Z }]"#, false),
        (&RETIRED.replace("2020", "2200"), true),
        (
            r#"keys = [{ key = "garnix.key.pub", until = 2020-01-01T00:00:00Z }, { key = "next.key.pub" }]"#,
            true,
        ),
    ] {
        let (env, release) = start_with_one_vote(credentials);
        let refused = env.quorate(&["promote", &release.reference]).exits(1).notes("basement");
        assert_eq!(refused.stderr.contains("garnix"), is_active, "{credentials}: {}", refused.stderr);
        assert!(is_active || !refused.stdout.contains("--builder garnix"), "{}", refused.stdout);

        let status = env.quorate(&["status", "-o", "json"]).exits(0).json();
        let missing = if is_active { json!(["garnix", "basement"]) } else { json!(["basement"]) };
        assert_eq!(status["repositories"][0]["releases"][0]["votes"][0]["missing"], missing, "{status:#}");

        let operators = if is_active { 3 } else { 2 };
        let check = env.quorate(&["policy", "check"]).exits(0);
        assert!(check.stdout.contains(&format!("2 of {operators} operators")), "{}", check.stdout);
        assert!(!check.stderr.contains("can still vote"), "{}", check.stderr);
        let rule = &env.quorate(&["policy", "check", "-o", "json"]).exits(0).json()["images"][0];
        assert_eq!((&rule["voices"], &rule["activeOperators"]), (&json!(3), &json!(operators)));
    }
}

#[test]
fn a_quorum_that_needs_a_retired_builder_gets_a_warning_and_no_further_weak_spot() {
    let (env, release) = start_with_one_vote(GARNIX_KEY);
    env.edit_policy("quorum = 2", "quorum = 3");
    let list_weak_spots =
        || env.quorate(&["policy", "check", "-o", "json"]).json()["images"][0]["weak"].clone();
    let weak_spots = list_weak_spots();

    env.edit_policy(GARNIX_KEY, RETIRED);
    env.quorate(&["policy", "check"]).exits(0).notes("only 2 operators can still vote");
    assert_eq!(list_weak_spots(), weak_spots);

    env.quorate(&["verify", &release.reference, "--quorum", "3"]).exits(1).notes("too few builders");
}

#[test]
fn a_stolen_key_can_be_revoked_although_the_quorum_needs_its_builder() {
    let (env, release) = start_with_one_vote(GARNIX_KEY);
    env.attest_all(&release, &["garnix", "basement"]);
    env.edit_policy("quorum = 2", "quorum = 3");
    let run = env.quorate(&["verify", &release.reference]).exits(0);
    assert!(!run.stderr.contains("compromised"), "{}", run.stderr);

    env.edit_policy(GARNIX_KEY, &format!("{GARNIX_KEY}\nrevoked = 'compromised'"));
    for more in [&[][..], &["--quorum", "3"]] {
        let run = env.quorate(&[&["verify", &release.reference], more].concat()).exits(1);
        run.notes("1 vote is missing").notes("refuses this policy, and keeps counting the stolen key");
    }
}

#[test]
fn policy_check_shows_each_key_in_one_line_after_its_state() {
    let keys = "keys = [{ key = 'garnix.key.pub', revoked = 'compromised' }, { key = 'next.key.pub' }]";
    let (env, _) = start_with_one_vote(keys);
    let json = env.quorate(&["policy", "check", "-o", "json"]).exits(0).json();
    let [stolen, next] = [0, 1].map(|at| json["builders"][1]["keys"][at].as_str().unwrap());

    let text = env.quorate(&["policy", "check"]).exits(0).stdout;
    assert!(
        text.contains(&format!("  garnix (Garnix)\n    compromised: key {stolen}\n    key {next}\n")),
        "{text}"
    );
}

#[test]
fn a_vote_of_every_builder_is_not_advised_if_one_is_retired() {
    let (env, release) = start_with_one_vote(RETIRED);
    env.attest_all(&release, &["basement"]);
    env.quorate(&["verify", &release.reference]).exits(0);

    env.edit_policy("quorum = 2", "quorum = 2\nhear_all = true");
    env.quorate(&["verify", &release.reference]).exits(1).notes("garnix").notes("delete it from the");
    env.quorate(&["policy", "check"])
        .exits(0)
        .notes("has `hear_all`, but `garnix` has no key that can still sign");
}

#[test]
fn a_policy_that_lacks_a_new_builder_gets_the_advice_of_a_newer_one() {
    let (env, release) = start_with_one_vote(GARNIX_KEY);
    env.attest_platforms(&release, "next", &[]).exits(0);
    env.quorate(&["verify", &release.reference]).exits(1).notes("use its newer policy");
}

#[test]
fn a_builder_with_a_new_key_is_waited_for_after_a_vote_of_its_revoked_key() {
    let revoked = r#"{ key = "garnix.key.pub", revoked = { from = 2020-01-01T00:00:00Z } }"#;
    for (keys, can_vote) in
        [(revoked.to_owned(), false), (format!(r#"{revoked}, {{ key = "next.key.pub" }}"#), true)]
    {
        let (env, release) = start_with_one_vote(&format!("keys = [{keys}]"));
        env.attest_all(&release, &["garnix", "basement"]);
        env.edit_policy("quorum = 2", "quorum = 3");

        let status = env.quorate(&["status", "-o", "json"]).exits(0).json();
        let missing = if can_vote { json!(["garnix"]) } else { json!([]) };
        assert_eq!(status["repositories"][0]["releases"][0]["votes"][0]["missing"], missing, "{status:#}");

        let mut promote = env.command(&["promote", &release.reference, "--wait", "90s"]);
        let mut waiting = promote.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        if can_vote {
            wait_for_message(&mut waiting, "waiting");
            fs::copy(env.path("next.key"), env.path("garnix.key")).unwrap();
            env.attest_all(&release, &["garnix"]);
        }
        let output = ProgramOutput::wait_for(waiting).exits(i32::from(!can_vote));
        assert!(can_vote || !output.stderr.contains("waiting"), "{}", output.stderr);
    }
}
