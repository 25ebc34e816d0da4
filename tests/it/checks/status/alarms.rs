//! One builder cannot hide an alarm, and the report states how each alarm ends.

use quorate_support::TestEnv;

use super::history::assert_alarms;
use super::{dissent, push_index_without_votes, release, run_status, start_with_quorum_of_two};
use crate::promotion::latest_tag::{move_tag_by_hand, vote, voted_build};

fn list_commands(env: &TestEnv) -> Vec<String> {
    let report = run_status(env, 0, &[]);
    let remedies = report["repositories"][0]["remedies"].as_array().unwrap();
    remedies.iter().map(|remedy| remedy["command"].as_str().unwrap().to_owned()).collect()
}

/// The first two words of the command of each remedy.
pub(super) fn list_remedies(env: &TestEnv) -> Vec<String> {
    list_commands(env)
        .iter()
        .map(|command| command.split(' ').take(2).collect::<Vec<_>>().join(" "))
        .collect()
}

#[test]
fn one_vote_makes_no_unvoted_version_look_old() {
    let env = start_with_quorum_of_two();
    release(&env, "1.5.0", "10");
    push_index_without_votes(&env, "2.0.0");

    let decoy = voted_build(&env, "refs/tags/v99.0.0", "1");
    vote(&env, &decoy, "github", "refs/tags/v0.0.1", "1");
    move_tag_by_hand(&env, &decoy.digest, "0.0.1", "");
    assert_alarms(&env, &["2.0.0"]);
    env.quorate(&["status", "--new-policy", "quorate.toml"]).exits(3).notes(&env.reference("2.0.0"));

    assert_eq!(list_remedies(&env), ["quorate attest", "regctl tag"]);
    assert_eq!(list_commands(&env)[1], format!("regctl tag delete {}", env.reference("2.0.0")));
}

#[test]
fn an_approved_release_or_a_dissent_never_loses_its_last_tag() {
    for is_disputed in [false, true] {
        let env = start_with_quorum_of_two();
        let first = release(&env, "1.5.0", "10");
        if is_disputed {
            dissent(&env, &first, "1.5.0", "10");
            vote(&env, &first, "github", "refs/tags/v9.0.0", "20");
        }

        move_tag_by_hand(&env, &first.digest, "9.0.0", "another index");
        let remedies = list_remedies(&env);
        assert!(
            remedies.contains(&"crane tag".to_owned()) && !remedies.contains(&"regctl tag".to_owned()),
            "{remedies:?}"
        );

        move_tag_by_hand(&env, "9.0.0", "kept-0", "");
        assert_eq!(
            list_commands(&env).pop().unwrap(),
            format!("regctl tag delete {}", env.reference("9.0.0"))
        );
    }
}

#[test]
fn a_disputed_release_gets_no_advice_to_remove_its_tags() {
    let env = start_with_quorum_of_two();
    let disputed = release(&env, "1.5.0", "10");
    dissent(&env, &disputed, "1.5.0", "10");
    assert_eq!(list_remedies(&env), ["quorate verify"]);
}

#[test]
fn the_tags_from_before_the_first_vote_get_no_advice_to_remove_them() {
    let env = start_with_quorum_of_two();
    push_index_without_votes(&env, "0.9.0");
    move_tag_by_hand(&env, "0.9.0", "latest", "");
    assert_alarms(&env, &["latest", "0.9.0"]);
    assert_eq!(list_remedies(&env), ["quorate promote"]);
}
