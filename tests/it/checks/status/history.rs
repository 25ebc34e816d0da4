//! The releases from before the quorum was raised.

use quorate_support::{ProgramOutput, Release, TestEnv};
use serde_json::json;

use super::steps::{LINES, assert_alarms, dissent, list_states, read_text, run_status};

/// Releases two versions with one vote, and raises the quorum.
fn start_with_history(tag_rules: &str, versions: [&str; 2]) -> (TestEnv, [Release; 2]) {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(tag_rules);
    let releases = [(versions[0], "10"), (versions[1], "20")].map(|(version, sequence)| {
        let build = env.candidate_with_one_vote(&format!("refs/tags/v{version}"), sequence);
        env.promote(&build, &[]).exits(0);
        build
    });
    env.edit_policy("quorum = 1", "quorum = 2");
    (env, releases)
}

fn preview(env: &TestEnv, quorum: usize) -> ProgramOutput {
    let policy = env.read_policy();
    env.write("new.toml", policy.replace("quorum = 2", &format!("quorum = {quorum}")));
    env.quorate(&["status", "--new-policy", "new.toml"])
}

#[test]
fn earlier_releases_are_folded_once_a_release_has_the_new_quorum() {
    for tag_rules in ["", LINES] {
        let (env, _) = start_with_history(tag_rules, ["1.4.2", "1.5.0-rc.1"]);
        let text = env.quorate(&["status"]).exits(0).stdout;
        assert!(text.lines().any(|line| line.contains('✗') && line.contains("`1.4.2`")), "{text}");
        preview(&env, 2).exits(3);

        env.release_version("1.5.0", "30");
        let text = read_text(&env);
        let line = "2 earlier versions below today's quorum (1.4.2 to 1.5.0-rc.1), which `verify` refuses";
        assert!(text.strip_suffix(line).is_some_and(|table| !table.contains("1.4")), "{text}");
        let all = env.quorate(&["status", "--all"]).exits(0).stdout;
        assert!(all.contains("1.4.2") && !all.contains('✗') && !all.contains("not shown"), "{all}");
        assert_eq!(
            list_states(&run_status(&env, 0, &[])),
            json!([["1.5.0", "released"], ["1.5.0-rc.1", "unapproved"], ["1.4.2", "unapproved"]])
        );

        let unchanged = preview(&env, 2).exits(0).stdout;
        assert!(unchanged.split_whitespace().collect::<Vec<_>>().join(" ").ends_with(line), "{unchanged}");
        preview(&env, 3).exits(1);
        assert_eq!(preview(&env, 1).exits(0).stdout.matches("gains its approval").count(), 2);
        env.quorate(&["verify", &env.reference("1.4.2")]).exits(1);
    }
}

#[test]
fn one_vote_with_a_low_sequence_folds_no_later_version() {
    let (env, _) = start_with_history(LINES, ["1.4.1", "1.4.2"]);
    let earliest = env.release_version("1.5.0", "30");
    env.release_version("1.7.0", "40");
    // Neither a backport nor a mistyped version of the earliest release moves the limit.
    env.release_version("1.3.9", "50");
    for builder in ["github", "garnix"] {
        env.vote(&earliest, builder, "refs/tags/v1.50.0", "30");
    }
    assert_alarms(&env, &[]);

    for (version, sequence) in [("1.6.0", "1"), ("2.0.0", "2")] {
        let build = env.candidate_with_one_vote(&format!("refs/tags/v{version}"), sequence);
        env.move_tag_by_hand(version, &build.digest);
    }
    assert_alarms(&env, &["2.0.0", "1.6.0"]);
    assert!(read_text(&env).contains("(1.4.1 to 1.4.2)"));
    preview(&env, 2).exits(3);
}

#[test]
fn an_earlier_version_of_two_numbers_is_folded() {
    let (env, _) = start_with_history(LINES, ["1.3", "1.4"]);
    env.release_version("1.5", "30");

    assert_alarms(&env, &[]);
    preview(&env, 2).exits(0);
}

#[test]
fn an_approved_prerelease_does_not_belong_to_the_line_of_an_earlier_release() {
    let (env, _) = start_with_history(LINES, ["1.4.1", "1.4.2"]);
    env.release_version("1.4.3-rc.1", "30");
    assert_alarms(&env, &["latest"]);

    env.release_version("2.0.0", "40");
    assert_alarms(&env, &[]);
    preview(&env, 2).exits(0);
}

#[test]
fn an_earlier_release_with_the_image_of_an_approved_release_is_folded() {
    let (env, [_, old]) = start_with_history(LINES, ["1.4.1", "1.4.2"]);
    env.move_tag_by_hand("git-v1.5.0", &old.digest);
    for builder in ["github", "garnix"] {
        env.vote(&old, builder, "refs/tags/v1.5.0", "30");
    }
    env.quorate(&["promote", &env.reference("git-v1.5.0")]).exits(0);

    assert_alarms(&env, &[]);
    preview(&env, 2).exits(0);
}

#[test]
fn a_tag_that_does_not_belong_to_an_earlier_release_keeps_its_alarm() {
    let (env, [_, old]) = start_with_history(LINES, ["1.4.1", "1.4.2"]);
    let new = env.release_version("1.5.0", "30");

    for tag in ["latest", "1", "1.5", "1.5.0", "1.3.9"] {
        env.move_tag_by_hand(tag, &old.digest);
        assert_alarms(&env, &[tag]);
        preview(&env, 2).exits(3).notes(&env.reference(tag));
        env.move_tag_by_hand(tag, &new.digest);
    }
}

#[test]
fn a_release_after_the_first_one_of_the_quorum_keeps_its_alarm() {
    let (env, [first, _]) = start_with_history("", ["1.4.1", "1.4.2"]);
    env.release_version("1.5.0", "30");
    env.vote(&first, "garnix", "refs/tags/v1.4.1", "10");
    assert_alarms(&env, &["1.4.2"]);
    preview(&env, 2).exits(3);

    // The quorum has still voted for 1.4.1, so one builder's dissent ends no alarm about 1.4.2.
    dissent(&env, &first, "1.4.1", "10");
    assert_alarms(&env, &["1.4.2", "1.4.1"]);
}

#[test]
fn a_dispute_about_an_earlier_release_raises_an_alarm() {
    let (env, [_, second]) = start_with_history("", ["1.4.1", "1.4.2"]);
    env.release_version("1.5.0", "30");
    dissent(&env, &second, "1.4.2", "20");
    assert_alarms(&env, &["1.4.2"]);
}

#[test]
fn an_old_version_with_the_images_of_the_first_release_raises_no_alarm() {
    for has_own_index in [true, false] {
        let env = TestEnv::start().with_one_platform().with_rules(LINES);
        let first = env.candidate_with_one_vote("refs/tags/v1.4.2", "10");
        if has_own_index {
            env.tag_annotated_copy("1.4.1", &first.digest, "another tool");
        } else {
            env.move_tag_by_hand("1.4.1", &first.digest);
        }
        let text = read_text(&env);
        assert!(text.contains("waiting") && !text.contains('✗'), "{text}");

        env.vote(&first, "garnix", "refs/tags/v1.4.2", "10");
        env.promote(&first, &[]).exits(0);
        let text = read_text(&env);
        assert!(text.contains("released") && !text.contains('✗'), "{text}");
        env.quorate(&["verify", &env.reference("1.4.1")]).exits(1).fails_with("tag-version");

        env.tag_annotated_copy("1.4.3", &first.digest, "a forgery");
        assert_alarms(&env, &["1.4.3"]);
    }
}

#[test]
fn each_release_that_has_lost_a_vote_to_a_revocation_is_listed_and_none_is_to_be_deleted() {
    let (env, _) = start_with_history(LINES, ["1.2.0", "1.2.1"]);
    env.release_version("1.3.1", "30");
    let newest = env.release_version("1.4.0", "40");
    env.add_builder_fields("github", "revoked = 'compromised'");
    env.vote(&newest, "basement", "refs/tags/v1.4.0", "40");

    let text = read_text(&env);
    for version in ["1.2.0", "1.2.1", "1.3.1"] {
        assert!(text.contains(&format!("`{version}`")), "{text}");
    }
    assert!(!text.contains("not shown") && !text.contains("tag delete"), "{text}");
}
