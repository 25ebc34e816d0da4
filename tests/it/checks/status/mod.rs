//! `status`, and the version in the reports of other commands.

mod alarms;
mod clean_up;
mod cost;
mod ended_disputes;
mod history;
mod next_command;
mod other_tags;
mod registries;
mod rollback;
mod scheduled_job;
pub(crate) mod steps;
mod withdrawn;

use quorate_bed::{Fault, image};
use quorate_support::{AMD64, TestEnv, commit_at};
use serde_json::{Value, json};
use steps::{list_rows, list_states, push_index_without_votes, run_next_command, run_status};

#[test]
fn each_release_has_its_state_and_the_next_commands_work() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");
    let withdrawn = env.release_version("1.1.0", "20");
    env.withdraw(&withdrawn);
    run_next_command(&env).exits(0);
    assert_eq!(env.tag_digest("latest"), env.tag_digest("1.0.0"));

    env.approved_version("1.0.0", "25");
    let ready = env.approved_version("1.2.0", "30");
    env.candidate_with_one_vote("refs/tags/v1.3.0", "40");
    let disputed = env.approved_version("1.4.0", "50");
    env.dissent(&disputed, "basement", "", "50");

    env.bed.registry.clear_requests();
    let report = run_status(&env, 0, &[]);
    assert!(env.bed.registry.writes().is_empty());
    let expected = json!([
        ["1.4.0", "disputed"],
        ["1.3.0", "waiting"],
        ["1.2.0", "ready"],
        ["1.0.0", "refused"],
        ["1.1.0", "withdrawn"],
        ["1.0.0", "released"]
    ]);
    assert_eq!(list_states(&report), expected);
    assert_eq!(list_rows(&report)[1]["votes"][0]["missing"], json!(["garnix", "basement"]));
    assert_eq!(list_rows(&report)[3]["reason"], "tag-immutable");

    env.quorate(&["status"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state             tags
1.4.0    1a65625  -    2 (2 needed)  dissent           git-50
  a builder dissents: basement
1.3.0    d59eced  -    1 (2 needed)  waiting           git-40
  1 vote is missing on linux/amd64: garnix or basement
  basement and garnix have not reported: they may be stopped, too old for the
    policy, or not listed
1.2.0    624b60c  -    2 (2 needed)  ready to promote  git-30
  lacks `1.2.0` and `latest`
1.1.0    f5ca38f  -    2 (2 needed)  withdrawn         1.1.0, git-20
  withdrawn: linux/amd64, configuration sha256:aaaaaaaaaaaa…: withdrawn
1.0.0    b7a5687  -    2 (2 needed)  refused           git-25
  tag-immutable: `1.0.0` names sha256:bbbbbbbbbbbb…
1.0.0    4a44dc1  -    2 (2 needed)  released          latest, 1.0.0

Next:
quorate promote server1.example/acme/app:git-30
--- exit code 0

"#]]);

    run_next_command(&env).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(ready.digest));
    run_next_command(&env).exits(1).fails_with("a builder dissents");
}

#[test]
fn the_marked_tags_are_those_that_verify_refuses() {
    let env = TestEnv::start().with_one_platform();
    let first = env.release_version("1.0.0", "10");
    let waiting = env.candidate_with_one_vote("refs/tags/v1.1.0", "20");
    env.move_tag_by_hand("9.0.0", &first.digest);
    env.move_tag_by_hand("latest", &waiting.digest);

    let report = run_status(&env, 0, &[]);
    assert_eq!(list_states(&report), json!([["1.1.0", "unapproved"], ["1.0.0", "released"]]));
    for (row, tag) in list_rows(&report).iter().zip(["latest", "9.0.0"]) {
        assert_eq!(row["unapprovedTags"], json!([tag]));
        env.quorate(&["verify", &env.reference(tag)]).exits(1);
    }
}

#[test]
fn two_commits_of_one_index_have_two_rows() {
    let env = TestEnv::start().with_one_platform();
    let first = env.release_version("1.0.0", "10");
    env.move_tag_by_hand("git-v1.1.0", &first.digest);
    env.vote(&first, "github", "refs/tags/v1.1.0", "20");
    assert_eq!(list_states(&run_status(&env, 0, &[])), json!([["1.1.0", "waiting"], ["1.0.0", "released"]]));

    env.vote(&first, "garnix", "refs/tags/v1.1.0", "20");
    run_next_command(&env).exits(0);
    assert_eq!(list_states(&run_status(&env, 0, &[])), json!([["1.1.0", "released"], ["1.0.0", "released"]]));
}

#[test]
fn a_superseded_build_is_not_suggested() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    for sequence in ["10", "20"] {
        env.promote(&env.candidate_with_one_vote("refs/heads/main", sequence), &[]).exits(0);
    }
    let report = run_status(&env, 0, &[]);
    assert_eq!(list_states(&report), json!([[null, "released"], [null, "superseded"]]));
    assert_eq!(report["next"], Value::Null);
}

#[test]
fn old_releases_are_left_out_except_for_a_new_policy() {
    let env = TestEnv::start().with_one_platform().with_quorum(1);
    let candidates: Vec<_> = (1..=23)
        .map(|patch| env.candidate_with_one_vote(&format!("refs/tags/v1.0.{patch}"), &patch.to_string()))
        .collect();
    for (patch, candidate) in (1..=22).zip(&candidates) {
        env.move_tag_by_hand(&format!("1.0.{patch}"), &candidate.digest);
    }

    env.bed.registry.clear_requests();
    let newest = run_status(&env, 0, &[]);
    assert_eq!(list_states(&newest)[0], json!(["1.0.23", "ready"]));
    assert_eq!(newest["repositories"][0]["leftOut"]["releases"], 2);
    assert_eq!(newest["complete"], false);
    assert!(env.bed.registry.requests().iter().all(|request| !request.path.contains(&candidates[0].digest)));
    assert_eq!(run_status(&env, 0, &["--all"])["complete"], true);

    let policy = env.read_policy();
    let until = jiff::Timestamp::from_second(jiff::Timestamp::now().as_second() + 86_400).unwrap();
    let waiver =
        format!("[[waive]]\nstatement = \"{}\"\nreason = \"x\"\nuntil = {until}", image::digest(b"old"));
    env.write("waiver.toml", format!("{policy}\n{waiver}\n"));
    env.quorate(&["status", "--policy", "waiver.toml"]).exits(0).notes("`--all` shows its release");

    std::fs::copy(env.path("quorate.toml"), env.path("old.toml")).unwrap();
    env.withdraw(&candidates[0]);
    for (code, approval, old, new) in
        [(1, "lost", "old.toml", "quorate.toml"), (0, "gained", "quorate.toml", "old.toml")]
    {
        let preview = run_status(&env, code, &["--policy", old, "--new-policy", new]);
        let changed: Vec<_> = list_rows(&preview).iter().filter(|row| !row["change"].is_null()).collect();
        assert_eq!(changed.len(), 1);
        assert_eq!(changed[0]["version"], "1.0.1");
        assert_eq!(changed[0]["change"]["approval"], approval);
        assert_eq!(changed[0]["change"]["reason"], "withdrawn");
    }
}

#[test]
fn a_preview_that_cannot_judge_a_release_does_not_pass() {
    let env = TestEnv::start().with_one_platform();
    let preview = |code, more: &[&str]| {
        env.quorate(&[&["status", "--new-policy", "quorate.toml"], more].concat()).exits(code)
    };
    env.release_version("1.0.0", "10");
    push_index_without_votes(&env, "0.9.0");
    preview(0, &[]);

    // The second vote of the next release is in the builder's own repository.
    let votes = format!("{}/acme/votes", env.host());
    let second = env.candidate_with_one_vote("refs/tags/v1.1.0", "20");
    let commit = &commit_at("20");
    let stated = ["--sequence", "20", "--commit", commit, "--ref", "refs/tags/v1.1.0", "--votes-to", &votes];
    env.attest(&second, "garnix", AMD64.1, &stated).exits(0);
    env.promote(&second, &["--votes-from", &votes]).exits(0);
    preview(3, &[]).notes("neither policy approves").notes("a release that is already refused");
    preview(0, &["--votes-from", &votes]);

    let rule = format!(
        "[[image]]\nrepository = \"{}/team/*\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n",
        env.host()
    );
    env.add_rules(&rule);
    preview(3, &["--votes-from", &votes]).notes("does not cover");
    preview(0, &["--votes-from", &votes, &env.repository()]);
}

#[test]
fn a_preview_of_a_file_against_itself_warns() {
    const WARNING: &str = "the preview has compared nothing";
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");
    let repository = env.repository();

    for (current, new) in [(&[][..], "quorate.toml"), (&["--policy", "quorate.toml"], "./quorate.toml")] {
        let run = env.quorate(&[&["status", &repository, "--new-policy", new], current].concat());
        run.exits(0).notes(WARNING).notes("Give a copy from before your change as `--policy`");
    }

    std::fs::copy(env.path("quorate.toml"), env.path("equal.toml")).unwrap();
    assert!(!env.quorate(&["status", "--new-policy", "equal.toml"]).exits(0).stderr.contains(WARNING));
}

#[test]
fn a_failed_read_is_shown_and_is_no_success() {
    let env = TestEnv::start().with_one_platform();
    env.bed.registry.add_fault(Fault::manifest_unknown().path("tags/list").times(1));
    assert_eq!(run_status(&env, 0, &[])["complete"], false);

    env.release_version("1.0.0", "10");
    let second = env.release_version("1.1.0", "20");

    env.bed.registry.add_fault(Fault::status(403).path(&second.images[0].manifest_digest));
    let report = run_status(&env, 3, &[]);
    assert_eq!(list_states(&report), json!([[null, "unreadable"], ["1.0.0", "released"]]));
    assert_eq!(report["complete"], false);

    env.bed.registry.add_fault(Fault::status(403).path("tags/list"));
    assert_eq!(run_status(&env, 3, &["--new-policy", "quorate.toml"])["complete"], false);
}

#[test]
fn other_reports_name_the_version() {
    let env = TestEnv::start().with_one_platform();
    let first = env.release_version("1.0.0", "10");
    let waiting = env.candidate_with_one_vote("refs/tags/v1.1.0", "20");
    let latest = env.reference("latest");
    let containers = json!([{"name": "a", "image": latest}, {"name": "b", "image": waiting.reference}]);
    env.write("pod.json", json!({"kind": "Pod", "spec": {"containers": containers}}).to_string());

    for (command, expected) in [
        (vec!["promote", &waiting.reference], "`latest` stays on 1.0.0"),
        (vec!["verify", &latest, &waiting.reference], "1 of 2 images approved"),
        (vec!["inspect", &latest], "vote of github, v1.0.0"),
        (vec!["audit", "pod.json"], "latest (version 1.0.0)"),
        (vec!["audit", "pod.json"], "basement (version 1.1.0)"),
    ] {
        let text = env.quorate(&command).stdout;
        assert!(text.contains(expected), "{command:?}: {text}");
    }

    let verified = env.quorate(&["verify", &latest]).exits(0).stdout;
    assert_eq!(verified.matches(&first.digest).count(), 1, "{verified}");
}
