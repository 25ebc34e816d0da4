//! The advice of `status` after each step of `docs/runbooks/roll-back.md`.

use quorate_support::{Release, TestEnv};
use serde_json::{Value, json};

use super::steps::{
    LINES, dissent, read_text, run_next_command, run_printed_command, run_status, start_with_line_tags,
};

/// Releases 1.4.0 and 1.5.0, and rolls `latest` back with another tool, which leaves no mark.
fn roll_back(env: &TestEnv) -> [Release; 2] {
    let releases = [env.release_version("1.4.0", "10"), env.release_version("1.5.0", "20")];
    env.move_tag_by_hand("latest", "1.4.0");
    releases
}

/// The commands that complete and that withdraw a release. `status` has no next command.
fn read_choices(env: &TestEnv) -> [Value; 2] {
    let report = run_status(env, 0, &[]);
    assert_eq!(report["next"], Value::Null);
    let remedies = report["repositories"][0]["remedies"].as_array().unwrap();
    remedies.iter().map(|remedy| remedy["command"].clone()).collect::<Vec<_>>().try_into().unwrap()
}

#[track_caller]
fn assert_no_advice(env: &TestEnv) {
    let report = run_status(env, 0, &[]);
    assert_eq!([&report["next"], &report["repositories"][0]["remedies"]], [&Value::Null, &json!([])]);
}

#[test]
fn the_tip_for_a_rollback_moves_all_tags() {
    let env = start_with_line_tags();
    let good = env.release_version("1.4.2", "10");
    env.release_version("1.4.3", "20");

    let tip = env.quorate(&["rollback"]).exits(2).stderr;
    let (command, rest) = tip.split_once("use: ").unwrap().1.split_once('\n').unwrap();
    let caution = rest.lines().next().unwrap();
    assert!(["`latest`", "--dry-run", "--tag 1.4"].iter().all(|part| caution.contains(part)), "{tip}");

    run_printed_command(&env, &command.replace("VERSION", "1.4.2").into()).exits(0);
    assert_eq!(["latest", "1"].map(|tag| env.tag_digest(tag).unwrap()), [good.digest.as_str(); 2]);
}

#[test]
fn the_advice_leads_from_a_rollback_to_a_withdrawal() {
    let env = start_with_line_tags();
    let [good, _] = roll_back(&env);
    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.5.0    f5ca38f  -    2 (2 needed)  tag behind  1.5.0, 1, git-20
  ✗ lacks `latest`, although it is released
1.4.0    4a44dc1  -    2 (2 needed)  released    latest, 1.4.0

if the promotion of 1.5.0 was interrupted, or a client moved `latest` by
  mistake, complete the release:
quorate promote server1.example/acme/app:git-20

if you have rolled back `latest`, withdraw 1.5.0. This command edits the policy
  (if the policy is already changed, push and fetch it):
quorate policy withdraw server1.example/acme/app:1.5.0
--- exit code 0

"#]]);

    let [_, withdrawal] = read_choices(&env);
    run_printed_command(&env, &withdrawal).exits(0);
    env.quorate(&["verify", &env.reference("1.5.0")]).exits(1);

    assert_eq!(run_status(&env, 0, &[])["repositories"][0]["remedies"], json!([]));
    assert!(!read_text(&env).contains("withdraw "));
    run_next_command(&env).exits(0);
    assert_eq!(["latest", "1"].map(|tag| env.tag_digest(tag).unwrap()), [good.digest.as_str(); 2]);
    assert_no_advice(&env);
}

#[test]
fn the_other_choice_completes_the_release() {
    let env = start_with_line_tags();
    let [_, newest] = roll_back(&env);

    let [completion, _] = read_choices(&env);
    run_printed_command(&env, &completion).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(newest.digest));
    assert_no_advice(&env);
}

#[test]
fn the_advice_for_a_fix_keeps_the_rollback() {
    let env = start_with_line_tags();
    let [good, _] = roll_back(&env);
    env.candidate_with_one_vote("refs/tags/v1.4.2", "40");
    let fix = env.approved_version("1.4.1", "30");

    run_next_command(&env).exits(0);
    assert_eq!([env.tag_digest("1.4.1"), env.tag_digest("latest")], [Some(fix.digest), Some(good.digest)]);
    read_choices(&env);

    // A higher version ends the rollback.
    let next = env.approved_version("1.5.1", "50");
    env.promote(&next, &[]).exits(0);
    assert_no_advice(&env);
}

#[test]
fn the_hint_for_a_missing_tag_does_not_undo_a_rollback() {
    let env = start_with_line_tags();
    let [_, bad] = roll_back(&env);
    env.move_tag_by_hand("git-v1.5.0", &bad.digest);

    let hint = env.quorate(&["verify", &env.reference("v1.5.0")]).exits(2).notes("has `1.5.0`").stderr;
    assert!(hint.contains("quorate status") && !hint.contains("promote"), "{hint}");
}

#[test]
fn the_advice_keeps_a_rollback_to_another_index_of_its_release() {
    let env = start_with_line_tags();
    let fix = env.approved_version("1.1.0", "10");
    env.release_version("2.0.0", "20");
    env.tag_annotated_copy("latest", &fix.digest, "another index");
    let rolled_back = env.tag_digest("latest");
    assert_ne!(rolled_back.as_ref(), Some(&fix.digest));

    run_next_command(&env).exits(0);
    assert!(env.tag_digest("1.1.0").is_some());
    assert_eq!(env.tag_digest("latest"), rolled_back);
}

#[test]
fn a_rollback_to_an_image_with_another_disputed_release_gets_the_two_choices() {
    let env = TestEnv::start().with_one_platform().with_rules(LINES);
    let shared = env.release_version("1.0.1", "10");
    env.move_tag_by_hand("git-v1.1.0", &shared.digest);
    for builder in ["github", "garnix"] {
        env.vote(&shared, builder, "refs/tags/v1.1.0", "20");
    }
    env.quorate(&["promote", &env.reference("git-v1.1.0")]).exits(0);
    dissent(&env, &shared, "1.1.0", "20");
    env.release_version("2.0.0", "30");

    env.move_tag_by_hand("latest", &shared.digest);
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
    let text = read_text(&env);
    assert!(text.contains("if you have rolled back `latest`, withdraw 2.0.0"), "{text}");
    assert!(!run_status(&env, 0, &[])["next"].to_string().contains("promote"), "{text}");
}
