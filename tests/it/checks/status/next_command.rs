//! The plan of `promote` in each row, and the commands that advance or restore a release.

use quorate_bed::Fault;
use quorate_support::{Release, TestEnv};
use serde_json::{Value, json};

use super::steps::{
    dissent, list_rows, list_states, list_votes, push_index_without_votes, put_json, read_text,
    run_next_command, run_printed_command, run_status, start_with_line_tags,
};

#[test]
fn the_next_command_restores_a_moved_tag() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");
    let newest = env.release_version("1.1.0", "20");
    let waiting = env.candidate_with_one_vote("refs/tags/v1.2.0", "30");
    push_index_without_votes(&env, "malware");

    for image in ["malware", &waiting.digest] {
        env.move_tag_by_hand("latest", image);
        let text = read_text(&env);
        assert!(
            text.contains("✗ `latest` names an unapproved image") && !text.contains("no quorum"),
            "{text}"
        );

        run_next_command(&env).exits(0);
        assert_eq!(env.tag_digest("latest").as_ref(), Some(&newest.digest));
        assert!(!read_text(&env).contains('✗'));
    }
}

#[test]
fn a_moved_version_tag_is_no_version_from_before() {
    let env = TestEnv::start().with_one_platform();
    let first = env.release_version("1.0.0", "10");
    env.release_version("1.1.0", "20");
    push_index_without_votes(&env, "1.0.0");
    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.1.0    f5ca38f  -    2 (2 needed)  released    latest, 1.1.0
1.0.0    4a44dc1  -    2 (2 needed)  refused     git-10
  tag-immutable: `1.0.0` names sha256:aaaaaaaaaaaa…
-        -        -    0 (2 needed)  unapproved  1.0.0
  2 votes are missing on linux/amd64: github, garnix or basement
  ✗ `1.0.0` names an unapproved image

another image is approved for `1.0.0`, but `promote` never moves an immutable
  tag. If the tag was moved by hand, move it back:
crane tag server1.example/acme/app:git-10 1.0.0
--- exit code 0

"#]]);

    let report = run_status(&env, 0, &[]);
    assert_eq!(
        list_states(&report),
        json!([["1.1.0", "released"], ["1.0.0", "refused"], [null, "unapproved"]])
    );
    assert_eq!(
        report["repositories"][0]["remedies"][0]["command"],
        format!("crane tag {} 1.0.0", first.reference)
    );
}

#[test]
fn a_fix_gets_past_a_disputed_release_and_leaves_it_its_tags() {
    let env = TestEnv::start().with_one_platform();
    let disputed = env.release_version("1.5.0", "10");
    dissent(&env, &disputed, "1.5.0", "10");
    let fix = env.approved_version("1.4.3", "20");

    let row = list_rows(&run_status(&env, 0, &[]))[0].clone();
    assert_eq!((&row["state"], &row["reason"]), (&json!("refused"), &json!("tag-unverified")));
    assert_eq!(row["promotion"]["createsVersionTag"], false);

    run_next_command(&env).exits(0);
    assert_eq!(env.tag_digest("1.4.3"), Some(fix.digest));
    assert_eq!(env.tag_digest("latest"), Some(disputed.digest));
}

#[test]
fn a_release_is_followed_through_its_environments() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules(
        "tag = [{ name = \"staging\", rule = \"forward\", environment = \"staging\" }, \
         { name = \"{version}\", rule = \"immutable\", environment = \"production\" }]",
    );
    env.edit_policy("quorum = 1", "environments = { staging = 1, production = 2 }");
    let build = env.candidate_with_one_vote("refs/tags/v1.0.0", "10");
    run_next_command(&env).exits(0);

    let report = run_status(&env, 0, &[]);
    assert_eq!(list_states(&report), json!([["1.0.0", "waiting"]]));
    assert!(!read_text(&env).contains('✗'));
    let wait: Vec<&str> = report["next"].as_str().unwrap().split(' ').skip(1).collect();
    assert!(wait.ends_with(&["--environment", "production"]), "{wait:?}");

    env.vote(&build, "garnix", "refs/tags/v1.0.0", "10");
    let report = run_status(&env, 0, &[]);
    assert_eq!(list_states(&report), json!([["1.0.0", "ready"]]));
    assert_eq!(list_rows(&report)[0]["promotion"]["createsVersionTag"], true);
    env.quorate(&wait).exits(0);
    assert_eq!(list_states(&run_status(&env, 0, &[])), json!([["1.0.0", "released"]]));
}

#[test]
fn no_command_overwrites_a_chart_under_a_version_tag() {
    let env = TestEnv::start().with_one_platform();
    let candidate = env.approved_version("1.0.0", "10");
    let image = &candidate.images[0];
    let mut chart: Value = serde_json::from_slice(&image.manifest).unwrap();
    chart["config"]["mediaType"] = json!("application/vnd.cncf.helm.config.v1+json");
    put_json(&env, "1.0.0", &chart);

    assert_eq!(run_status(&env, 0, &[])["repositories"][0]["remedies"], json!([]));
    assert!(read_text(&env).contains("`1.0.0` points to an artifact that is no image"));
}

#[test]
fn a_lost_vote_is_named_although_its_manifest_is_in_the_cache() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("0.9.0", "5");
    let first = env.release_version("1.0.0", "10");
    env.release_version("1.1.0", "20");
    assert!(!read_text(&env).contains("no quorum"));

    env.bed.registry.add_fault(Fault::manifest_unknown().path(&list_votes(&env, &first)[0]));
    let report = run_status(&env, 0, &[]);
    assert_eq!(
        list_states(&report),
        json!([["1.1.0", "released"], ["1.0.0", "unapproved"], ["0.9.0", "released"]])
    );
    assert_eq!(report["next"], Value::Null);
    assert!(read_text(&env).contains("`1.0.0` has no quorum"));
}

#[test]
fn a_waiver_is_named_before_it_ends() {
    let env = TestEnv::start().with_one_platform();
    let release = env.release_version("1.0.0", "10");
    env.dissent(&release, "basement", "", "10");
    let verdict = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    let statement = &verdict["platforms"][0]["cells"][2]["statements"][0];

    let policy = env.read_policy();
    for (hours, is_named) in [(5, true), (24 * 30, false)] {
        let until = jiff::Timestamp::from_second(jiff::Timestamp::now().as_second() + hours * 3600).unwrap();
        env.write_policy(format!(
            "{policy}\n[[waive]]\nstatement = {statement}\nreason = \"x\"\nuntil = {until}\n"
        ));

        assert_eq!(read_text(&env).contains("the waiver for a statement of basement ends in"), is_named);
        assert_eq!(list_rows(&run_status(&env, 0, &[]))[0]["waiverEnds"].is_string(), is_named);
    }
}

#[test]
fn the_next_command_after_a_dissent_is_no_rollback() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.4.0", "10");
    let disputed = env.release_version("1.5.0", "20");
    dissent(&env, &disputed, "1.5.0", "20");

    run_next_command(&env).exits(1).fails_with("a builder dissents");
    assert_eq!(env.tag_digest("latest"), Some(disputed.digest));
}

#[test]
fn a_further_version_of_a_released_commit_gets_no_command() {
    for (version, builders, has_own_index, state) in [
        ("1.43.0", &["github", "garnix"][..], false, "ready"),
        ("1.43.0", &["github", "garnix"], true, "ready"),
        ("1.43.0", &["github"], false, "waiting"),
        ("1.0.3", &["github", "garnix"], false, "ready"),
    ] {
        let env = start_with_line_tags();
        let fix = env.release_version("1.4.3", "10");
        for builder in builders {
            env.vote(&fix, builder, &format!("refs/tags/v{version}"), "10");
        }
        let tag = format!("git-v{version}");
        if has_own_index {
            env.tag_annotated_copy(&tag, &fix.digest, "another index");
        } else {
            env.move_tag_by_hand(&tag, &fix.digest);
        }

        let report = run_status(&env, 0, &[]);
        assert_eq!([&report["next"], &report["repositories"][0]["remedies"]], [&Value::Null, &json!([])]);
        let row = list_rows(&report).iter().find(|row| row["state"] == state).unwrap();
        assert_eq!(row["promotion"]["createsVersionTag"] == true, state == "ready");
        assert!(read_text(&env).contains("its commit is already released as 1.4.3"));

        push_index_without_votes(&env, "latest");
        run_next_command(&env).exits(0);
        assert_eq!([env.tag_digest("latest"), env.tag_digest(version)], [Some(fix.digest), None]);

        env.candidate_with_one_vote("refs/tags/v1.5.0", "20");
        let next = run_status(&env, 0, &[])["next"].clone();
        assert!(next.as_str().unwrap().ends_with(":git-20"), "{next}");
    }
}

#[test]
fn a_further_version_gets_its_command_after_a_prerelease() {
    let env = start_with_line_tags();
    let candidate = env.release_version("1.5.0-rc.1", "10");
    for builder in ["github", "garnix"] {
        env.vote(&candidate, builder, "refs/tags/v1.5.0", "10");
    }
    run_next_command(&env).exits(0);
    assert_eq!(env.tag_digest("1.5.0"), Some(candidate.digest));
}

#[test]
fn one_remedy_moves_several_tags_back() {
    let env = start_with_line_tags();
    let good = env.release_version("1.4.0", "10");
    let unapproved = env.candidate_with_one_vote("refs/tags/v1.5.0", "20");
    for tag in ["1.5.0", "1", "latest"] {
        env.move_tag_by_hand(tag, &unapproved.digest);
    }

    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.5.0    f5ca38f  -    1 (2 needed)  unapproved  latest, 1.5.0, 1, git-20
  1 vote is missing on linux/amd64: garnix or basement
  ✗ `latest`, `1.5.0` and `1` name an unapproved image
1.4.0    4a44dc1  -    2 (2 needed)  released    1.4.0

if `1.5.0` is no release, or you give it up, remove only this tag. The registry
  must permit deletions. Other tools may delete the image with all its tags:
regctl tag delete server1.example/acme/app:1.5.0

if `latest` and `1` were moved by hand, move them back to the newest approved
  release:
quorate promote server1.example/acme/app:git-10 \
  --adopt sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

`1.5.0` and 2 more tags have no quorum. If the votes are in another repository,
  such as the origin of a mirror, add `--votes-from REPOSITORY`. If that is a
  release, have the missing builders repeat their jobs or their `rebuild`, or
  restore its votes from an offline bundle:
quorate attest server1.example/acme/app:1.5.0 --votes FILE
--- exit code 0

"#]]);
    run_printed_command(&env, &run_status(&env, 0, &[])["repositories"][0]["remedies"][0]["command"])
        .exits(0);
    assert_eq!(["latest", "1"].map(|tag| env.tag_digest(tag).unwrap()), [good.digest.as_str(); 2]);
}

/// How far the votes for a commit have come.
#[derive(Clone, Copy, Debug)]
enum Votes {
    One,
    Quorum,
    OneAndDissent,
    QuorumAndDissent,
}

fn vote_for_version_2(env: &TestEnv, sequence: &str, votes: Votes) -> Release {
    const GIT_TAG: &str = "refs/tags/v2.0.0";
    let candidate = env.candidate_with_one_vote(GIT_TAG, sequence);
    if matches!(votes, Votes::Quorum | Votes::QuorumAndDissent) {
        env.vote(&candidate, "garnix", GIT_TAG, sequence);
    }
    if matches!(votes, Votes::OneAndDissent | Votes::QuorumAndDissent) {
        env.dissent(&candidate, "basement", GIT_TAG, sequence);
    }
    candidate
}

/// The next step, and then the remedies that have the condition. Each is a command and the tag of its image.
fn list_advice(env: &TestEnv) -> (Option<String>, Vec<String>) {
    let shorten = |command: &str| {
        let words: Vec<_> = command.split(' ').collect();
        format!("{} {}", words[1], words[2].rsplit(':').next().unwrap())
    };
    let report = run_status(env, 0, &[]);
    let remedies = report["repositories"][0]["remedies"].as_array().unwrap().iter();
    let with_condition = remedies
        .filter(|remedy| remedy["detail"].as_str().unwrap().contains("Only if its git tag points to"));
    (
        report["next"].as_str().map(shorten),
        with_condition.map(|remedy| shorten(remedy["command"].as_str().unwrap())).collect(),
    )
}

#[test]
fn a_version_of_two_commits_is_only_the_next_step_if_the_older_one_lacks_its_quorum() {
    use Votes::{One, OneAndDissent, Quorum, QuorumAndDissent};
    const BOTH: &[&str] = &["promote git-30", "promote git-20"];

    for (older, newer, next, with_condition) in [
        (One, Quorum, Some("promote git-30"), &[][..]),
        (OneAndDissent, Quorum, Some("promote git-30"), &[]),
        (QuorumAndDissent, Quorum, None, &["promote git-30", "verify git-20"]),
        (Quorum, Quorum, None, BOTH),
        (Quorum, One, None, BOTH),
        (One, One, None, BOTH),
        (Quorum, OneAndDissent, None, &["verify git-30", "promote git-20"]),
    ] {
        let env = start_with_line_tags();
        env.release_version("1.0.0", "10");
        vote_for_version_2(&env, "20", older);
        vote_for_version_2(&env, "30", newer);

        let (found_next, found) = list_advice(&env);
        assert_eq!(found_next.as_deref(), next, "{older:?}, then {newer:?}");
        assert_eq!(found, with_condition, "{older:?}, then {newer:?}");
    }
}

#[test]
fn another_version_or_a_withdrawn_commit_does_not_hold_back_the_next_step() {
    let env = start_with_line_tags();
    env.release_version("1.0.0", "10");
    let approved = vote_for_version_2(&env, "20", Votes::Quorum);
    env.candidate_with_one_vote("refs/tags/v2.1.0", "25");
    assert_eq!(list_advice(&env), (Some("promote git-20".to_owned()), vec![]));

    let abandoned = vote_for_version_2(&env, "30", Votes::Quorum);
    assert_eq!(list_advice(&env).1, ["promote git-30", "promote git-20"]);
    env.withdraw(&abandoned);
    run_next_command(&env).exits(0);
    assert_eq!(env.tag_digest("2.0.0"), Some(approved.digest));
}

#[test]
fn one_vote_for_a_released_version_hides_no_repair() {
    let env = start_with_line_tags();
    let release = env.release_version("1.0.0", "10");
    env.candidate_with_one_vote("refs/tags/v1.0.0", "20");
    push_index_without_votes(&env, "latest");

    run_next_command(&env).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(release.digest));
}
