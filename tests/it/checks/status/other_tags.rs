//! A repository that other jobs use too, and that had releases before the first vote.

use quorate_support::TestEnv;
use quorate_types::limits::{MAX_STATUS_CANDIDATES, MAX_STATUS_OTHER_IMAGES};
use serde_json::{Value, json};

use super::steps::{assert_alarms, list_rows, list_states, push_index_without_votes, run_status};

#[test]
fn other_tags_and_earlier_versions_share_one_line() {
    let env = TestEnv::start().with_one_platform();
    for tag in ["0.8.0", "0.9.0", "0.9.0-arm64v8", "20260105", "pr-7", "nightly"] {
        push_index_without_votes(&env, tag);
    }
    env.release_version("1.0.0", "10");

    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state     tags
1.0.0    4a44dc1  -    2 (2 needed)  released  latest, 1.0.0
not shown: 2 other tags; 4 versions without votes, which `verify` refuses
--- exit code 0

"#]]);
    let report = run_status(&env, 0, &[]);
    assert_eq!(list_rows(&report).iter().filter(|row| row["state"] == "other").count(), 6);
    assert_eq!((&report["complete"], &report["next"]), (&json!(true), &Value::Null));

    push_index_without_votes(&env, "1.0.1");
    assert!(env.quorate(&["status"]).exits(0).stdout.contains("✗ `1.0.1` names an unapproved image"));
}

#[test]
fn a_commit_tag_keeps_no_version_from_before_the_quorum_in_the_table() {
    let env = TestEnv::start().with_one_platform();
    let push_version = |version: &str, commit_tag: &str| {
        push_index_without_votes(&env, commit_tag);
        env.move_tag_by_hand(version, commit_tag);
    };
    push_version("1.2.0", "git-1111111");
    push_version("1.3.0", "git-2222222");
    assert_alarms(&env, &["1.3.0", "1.2.0"]);

    env.release_version("1.4.0", "10");
    push_index_without_votes(&env, "git-v1.3.1");
    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state     tags
-        -        -    0 (2 needed)  waiting   git-v1.3.1
  2 votes are missing on linux/amd64: github, garnix or basement
1.4.0    4a44dc1  -    2 (2 needed)  released  latest, 1.4.0
not shown: 2 versions without votes, which `verify` refuses
--- exit code 0

"#]]);

    push_version("1.4.1", "git-3333333");
    assert_alarms(&env, &["1.4.1"]);

    // Votes below the quorum make no version old.
    env.edit_policy("quorum = 2", "quorum = 3");
    assert_alarms(&env, &["latest", "1.4.0", "1.4.1", "1.3.0", "1.2.0"]);
}

#[test]
fn a_backport_only_ends_the_earlier_versions_of_its_own_line() {
    let env = TestEnv::start().with_one_platform();
    for tag in ["1.3.4", "1.4.0"] {
        push_index_without_votes(&env, tag);
    }
    env.release_version("1.5.0", "10");
    env.release_version("1.3.5", "20");
    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state     tags
1.5.0    4a44dc1  -    2 (2 needed)  released  latest, 1.5.0
1.3.5    f5ca38f  -    2 (2 needed)  released  1.3.5
not shown: 2 versions without votes, which `verify` refuses
--- exit code 0

"#]]);
    assert_eq!(list_rows(&run_status(&env, 0, &[]))[0]["version"], "1.3.5");

    push_index_without_votes(&env, "1.3.6");
    assert!(env.quorate(&["status"]).exits(0).stdout.contains("✗ `1.3.6` names an unapproved image"));
}

#[test]
fn the_waiting_release_is_shown_among_many_other_tags() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");
    env.candidate_with_one_vote("refs/tags/v1.1.0", "20");
    push_index_without_votes(&env, "pr-0");
    let count = MAX_STATUS_OTHER_IMAGES + 20;
    for number in 1..count {
        env.tag_annotated_copy(&format!("pr-{number}"), "pr-0", &number.to_string());
    }

    env.bed.registry.clear_requests();
    let text = env.quorate(&["status"]).exits(0).stdout;
    assert!(text.lines().nth(2).unwrap().starts_with("1.1.0"), "{text}");
    assert!(text.contains(&format!("not shown: {count} other tags\n")), "{text}");
    assert!(env.bed.registry.requests().len() < count + MAX_STATUS_OTHER_IMAGES + 50);
    assert_eq!(run_status(&env, 0, &[])["complete"], false);
}

#[test]
fn candidates_are_chosen_by_their_time_and_not_by_their_tag() {
    let env = TestEnv::start().with_one_platform();
    let old = env.candidate_with_one_vote("refs/heads/main", "10");
    for number in 0..MAX_STATUS_CANDIDATES + 5 {
        env.tag_annotated_copy(&format!("git-build{}", 900 + number), &old.digest, &number.to_string());
    }
    env.candidate_with_one_vote("refs/tags/v1.1.0", "20");

    let report = run_status(&env, 0, &[]);
    assert_eq!(list_states(&report)[0], json!(["1.1.0", "waiting"]));
    assert_eq!(list_rows(&report).len(), MAX_STATUS_CANDIDATES);
    assert_eq!(report["repositories"][0]["leftOut"]["candidates"], 7);
}

#[test]
fn an_index_under_a_platform_tag_is_only_a_release_if_a_rule_has_its_suffix() {
    const VERSIONS: &str = "{ name = '{version}', rule = 'immutable' }";

    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");
    for tag in ["1.0.1-amd64", "1.0.1-x86_64-linux"] {
        push_index_without_votes(&env, tag);
    }
    assert_alarms(&env, &[]);
    env.quorate(&["verify", &env.reference("1.0.1-amd64")]).exits(1);

    env.set_rules(&format!("tag = [{VERSIONS}]"));
    assert_alarms(&env, &[]);

    env.set_rules(&format!("tag = [{VERSIONS}, {{ name = '{{version}}-amd64', rule = 'immutable' }}]"));
    assert_alarms(&env, &["1.0.1-amd64"]);
}
