//! The plan of the scheduled job, and the images that it reads. `tests/vectors/scheduled-jobs.toml` has its rules.

use quorate_bed::image::INDEX;
use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::{Release, TestEnv, commit_at};
use serde_json::{Value, json};

use super::steps::{
    dissent, list_rows, list_states, push_index_without_votes, run_printed_command, run_status,
    start_with_line_tags,
};

const PLAN: [&str; 5] = ["status", "-o", "json", "--scheduled-job", "git-"];

/// The version, the action, and the tags or the cause of each task.
fn plan_job(env: &TestEnv, variables: &[(&str, &str)]) -> Vec<String> {
    let report = env.quorate_with(&PLAN, variables).exits(0).json();
    let tasks = list_rows(&report).iter().filter(|row| row["job"]["action"] != "none").map(|row| {
        let job = &row["job"];
        let tags: Vec<_> = job["tags"].as_array().unwrap().iter().filter_map(Value::as_str).collect();
        let rest = job["cause"].as_str().map_or(tags.join(","), str::to_owned);
        format!("{} {} {rest}", row["version"].as_str().unwrap(), job["action"].as_str().unwrap())
    });
    tasks.collect()
}

/// Writes the git tags of these versions and sequences, and returns the variable that names the file.
fn write_git_tags(env: &TestEnv, git_tags: &[(&str, &str)]) -> [(&'static str, &'static str); 1] {
    let lines =
        git_tags.iter().map(|(version, sequence)| format!("{}\trefs/tags/v{version}\n", commit_at(sequence)));
    env.write("git-tags", lines.collect::<Vec<_>>().concat());
    [("QUORATE_FORGE_TAGS", "git-tags")]
}

fn was_read(env: &TestEnv, release: &Release) -> bool {
    env.bed
        .registry
        .requests()
        .iter()
        .any(|request| request.path.contains(&release.images[0].manifest_digest))
}

#[test]
fn only_the_commit_of_a_git_tag_is_released() {
    let env = TestEnv::start().with_one_platform();
    env.approved_version("1.0.0", "10");
    env.approved_version("1.1.0", "20");
    env.approved_version("1.1.0", "30");
    env.approved_version("2.0.0", "40");

    let git_tags = write_git_tags(&env, &[("1.0.0", "10"), ("1.1.0", "20")]);
    let expected = [
        "2.0.0 skip git-tag-missing",
        "1.1.0 skip git-tag-missing",
        "1.1.0 promote 1.1.0,latest",
        "1.0.0 promote 1.0.0,latest",
    ];
    assert_eq!(plan_job(&env, &git_tags), expected);
    assert_eq!(plan_job(&env, &[])[0], "2.0.0 promote 2.0.0,latest");

    let report = env.quorate_with(&PLAN, &git_tags).exits(0).stdout;
    assert!(!report.contains("quorate promote"), "{report}");
    assert!(run_status(&env, 0, &[])["next"].is_string());

    env.write("git-tags", "fatal: repository not found\n");
    env.quorate_with(&PLAN, &git_tags).exits(2).fails_with("is not a list of git tags");
}

#[test]
fn a_mistyped_git_tag_of_the_same_commit_gets_no_tag() {
    let env = TestEnv::start().with_one_platform();
    let candidate = env.approved_version("1.1.0", "10");
    for builder in ["github", "garnix"] {
        env.vote(&candidate, builder, "refs/tags/v1.0.1", "10");
    }
    let expected = ["1.1.0 promote 1.1.0,latest", "1.0.1 skip git-tag-missing"];
    assert_eq!(plan_job(&env, &write_git_tags(&env, &[("1.1.0", "10")])), expected);
}

#[test]
fn the_options_of_the_job_change_its_plan() {
    let env = TestEnv::start().with_one_platform();
    push_index_without_votes(&env, "latest");
    let earlier = env.tag_digest("latest").unwrap();
    let adopt = ("QUORATE_ADOPT", earlier.as_str());
    env.approved_version("1.0.0", "10");

    assert_eq!(plan_job(&env, &[]), ["1.0.0 fail refused"]);
    env.quorate(&["status", "--scheduled-job", "git-"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
-        -        -    0 (2 needed)  unapproved  latest
  2 votes are missing on linux/amd64: github, garnix or basement
  ✗ `latest` names an unapproved image
1.0.0    4a44dc1  -    2 (2 needed)  refused     git-10
  tag-unverified: `latest` names sha256:aaaaaaaaaaaa… (it has no votes)
  the scheduled job fails: 1.0.0 is approved, but cannot be promoted
    (tag-unverified: `latest` names sha256:aaaaaaaaaaaa… (it has no votes))

this command shows the next step:
quorate promote server1.example/acme/app@sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb \
  --expect-commit 4a44dc15364204a80fe80e9039455cc160828182 --dry-run
--- exit code 0

"#]]);
    assert_eq!(plan_job(&env, &[adopt]), ["1.0.0 promote 1.0.0,latest"]);
    assert_eq!(plan_job(&env, &[("QUORATE_PROMOTE_TAG", "1.0.0")]), ["1.0.0 promote 1.0.0"]);
    assert_eq!(plan_job(&env, &[adopt, ("QUORATE_QUORUM", "3")]), [""; 0]);

    env.move_tag_by_hand("2.0.0", &earlier);
    assert_eq!(plan_job(&env, &[adopt]), ["1.0.0 promote 1.0.0"]);

    let invalid = [("QUORATE_QUORUM", "many")];
    env.quorate_with(&PLAN, &invalid).exits(2).fails_with("a variable of `promote` is invalid");
    env.quorate_with(&["status"], &invalid).exits(0);
}

#[test]
fn the_job_adopts_only_the_previous_release() {
    let env = start_with_line_tags();
    let adopt = [("QUORATE_ADOPT", "previous")];
    push_index_without_votes(&env, "latest");
    env.approved_version("1.4.2", "10");
    assert_eq!(plan_job(&env, &adopt), ["1.4.2 fail refused"]);
    env.quorate_with(&PLAN, &adopt).exits(0).stdout.find("--adopt previous --dry-run").unwrap();

    env.move_tag_by_hand("1.4.1", "latest");
    assert_eq!(plan_job(&env, &[]), ["1.4.2 fail refused"]);
    assert_eq!(plan_job(&env, &adopt), ["1.4.2 promote 1,1.4.2,latest"]);

    env.move_tag_by_hand("2.0.0", "latest");
    assert_eq!(plan_job(&env, &adopt), ["1.4.2 fail refused"]);
}

#[test]
fn a_tag_behind_a_release_fails_the_job_with_the_choices_of_status() {
    let env = start_with_line_tags();
    let good = env.release_version("1.4.0", "10");
    let bad = env.release_version("1.5.0", "20");
    let worse = env.release_version("1.6.0", "30");
    env.promote(&good, &["--tag", "latest,1", "--allow-rollback"]).exits(0);
    env.approved_version("1.4.1", "40");
    assert_eq!(plan_job(&env, &[]), ["1.4.1 promote 1,1.4.1,latest"]);
    env.end_rollback_marks();
    assert_eq!(plan_job(&env, &[]), ["1.4.1 promote 1.4.1", "1.6.0 fail tags-behind"]);

    let list_details = |remedies: &Value| -> Vec<Value> {
        remedies.as_array().unwrap().iter().map(|remedy| remedy["detail"].clone()).collect()
    };
    let of_job = list_details(&list_rows(&run_status(&env, 0, &PLAN[3..]))[1]["job"]["remedies"]);
    assert_eq!(of_job.len(), 2);
    let of_status = list_details(&run_status(&env, 0, &[])["repositories"][0]["remedies"]);
    assert_eq!(of_job, of_status);

    env.withdraw(&worse);
    assert_eq!(plan_job(&env, &[]), ["1.4.1 promote 1.4.1", "1.5.0 fail tags-behind"]);
    env.withdraw(&bad);
    assert_eq!(plan_job(&env, &[]), ["1.4.1 promote 1,1.4.1,latest"]);
}

#[test]
fn a_job_that_writes_no_version_tag_leaves_the_release_to_a_person() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");
    env.approved_version("1.1.0", "20");

    let only_latest = [("QUORATE_PROMOTE_TAG", "latest")];
    assert_eq!(plan_job(&env, &only_latest), ["1.1.0 skip no-version-tag"]);
    env.quorate_with(&["status", "--scheduled-job", "git-"], &only_latest).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state             tags
1.1.0    f5ca38f  -    2 (2 needed)  ready to promote  git-20
  lacks `1.1.0` and `latest`
  the scheduled job warns: 1.1.0 is skipped: the job writes no version tag, so
    moving `latest` could undo a rollback
1.0.0    4a44dc1  -    2 (2 needed)  released          latest, 1.0.0

to release it, run:
quorate promote server1.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa \
  --expect-commit f5ca38f748a1d6eaf726b8a42fb575c3c71f1864 --tag latest
--- exit code 0

"#]]);
}

#[test]
fn an_interrupted_first_release_is_completed() {
    let env = start_with_line_tags();
    env.promote(&env.approved_version("1.0.0", "10"), &["--tag", "1.0.0"]).exits(0);
    assert_eq!(plan_job(&env, &[]), ["1.0.0 promote 1,latest"]);
}

#[test]
fn a_corrected_release_ends_the_failure_for_a_dissent() {
    let env = TestEnv::start().with_one_platform();
    let newest = env.release_version("2.0.0", "10");
    dissent(&env, &env.approved_version("1.4.3", "20"), "1.4.3", "20");
    assert_eq!(plan_job(&env, &[]), ["1.4.3 fail dissent"]);
    env.quorate(&["status", "--scheduled-job", "git-"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state     tags
2.0.0    4a44dc1  -    2 (2 needed)  released  latest, 2.0.0
1.4.3    f5ca38f  -    2 (2 needed)  dissent   git-20
  a builder dissents: basement
  the scheduled job fails: a builder dissents about 1.4.3

to give up this version, withdraw it. This command edits the policy (if the
  policy is already changed, push and fetch it):
quorate policy withdraw server1.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

resolve the dissent. This command shows the dissent:
quorate verify server1.example/acme/app@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa \
  --explain-dissent --expect-commit f5ca38f748a1d6eaf726b8a42fb575c3c71f1864
--- exit code 0

"#]]);

    let remedies = list_rows(&run_status(&env, 0, &PLAN[3..]))[0]["job"]["remedies"].clone();
    run_printed_command(&env, &remedies[0]["command"]).exits(1).fails_with("a builder dissents");
    run_printed_command(&env, &format!("{} --dry-run", remedies[1]["command"].as_str().unwrap()).into())
        .exits(0);

    // No moving tag points to this fix.
    env.release_version("1.4.4", "30");
    assert_eq!(plan_job(&env, &[]), ["1.4.3 skip replaced"]);
    dissent(&env, &newest, "2.0.0", "10");
    assert_eq!(plan_job(&env, &[]), ["1.4.3 skip replaced", "2.0.0 fail dissent"]);
}

#[test]
fn an_idle_run_reads_few_releases_and_fewer_under_a_limit_on_pulls() {
    let env = TestEnv::start().with_one_platform().with_rules("tag = [{ name = \"{version}\", rule = \"immutable\" }, { name = \"{major}.{minor}\", rule = \"newest\" }, \
         { name = \"latest\", rule = \"newest\" }]");
    let releases = [("1.0.0", "10"), ("1.0.1", "20"), ("1.1.0", "30")];
    let git_tags = write_git_tags(&env, &releases);
    let [replaced, older_line, newest] =
        releases.map(|(version, sequence)| env.release_version(version, sequence));
    let of_branch = env.candidate_with_one_vote("refs/heads/main", "40");
    env.move_tag_by_hand(&format!("git-{}", commit_at("40")), &of_branch.digest);

    let list_read = || {
        env.bed.registry.clear_requests();
        assert_eq!(plan_job(&env, &git_tags), [""; 0]);
        [&replaced, &older_line, &newest, &of_branch].map(|release| was_read(&env, release))
    };
    assert_eq!(list_read(), [false, true, true, true]);
    assert_eq!(run_status(&env, 0, &PLAN[3..])["complete"], json!(false));

    let head = CannedResponse::status(200)
        .header("Content-Type", INDEX)
        .header("Docker-Content-Digest", &newest.digest)
        .header("ratelimit-limit", "200;w=21600")
        .header("ratelimit-remaining", "200;w=21600");
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(head)).method("HEAD").path("manifests/latest"));
    assert_eq!(list_read(), [false, false, true, false]);
}

#[test]
fn a_final_version_is_found_on_the_index_of_its_pre_release() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.0.0", "10");
    let candidate = env.release_version("1.1.0-rc.1", "20");
    for builder in ["github", "garnix"] {
        env.vote(&candidate, builder, "refs/tags/v1.1.0", "20");
    }

    let git_tags = write_git_tags(&env, &[("1.1.0-rc.1", "20"), ("1.1.0", "20")]);
    for variables in [&git_tags[..], &[]] {
        assert_eq!(plan_job(&env, variables), ["1.1.0 promote 1.1.0,latest"]);
    }
}

#[test]
fn a_deleted_version_neither_holds_up_nor_hides_the_other_version_of_its_commit() {
    const SKIPPED: &str = "1.43.0 skip git-tag-missing";
    for builders in [&["github"][..], &["github", "garnix"]] {
        let env = start_with_line_tags();
        let earlier = env.release_version("1.4.2", "10");
        let fix = env.approved_version("1.4.3", "20");
        for builder in builders {
            env.vote(&fix, builder, "refs/tags/v1.43.0", "20");
        }
        let unknown_to_git = (builders.len() == 2).then_some("1.43.0 promote 1,1.4.3,1.43.0,latest");
        assert_eq!(plan_job(&env, &[]), unknown_to_git.as_slice());

        let git_tags = write_git_tags(&env, &[("1.4.2", "10"), ("1.4.3", "20")]);
        assert_eq!(plan_job(&env, &git_tags), [SKIPPED, "1.4.3 promote 1,1.4.3,latest"]);
        env.promote(&fix, &["--tag", "1,1.4.3,latest"]).exits(0);
        assert_eq!(plan_job(&env, &git_tags), [SKIPPED]);

        env.promote(&earlier, &["--tag", "latest", "--allow-rollback"]).exits(0);
        env.end_rollback_marks();
        assert_eq!(plan_job(&env, &git_tags), [SKIPPED, "1.4.3 fail tags-behind"]);
        let report = env.quorate_with(&PLAN, &git_tags).exits(0).json();
        let remedies =
            [&list_rows(&report)[1]["job"], &report["repositories"][0]].map(|owner| &owner["remedies"]);
        for remedy in remedies.into_iter().flat_map(|list| list.as_array().unwrap()) {
            let policy = env.read_policy();
            run_printed_command(&env, &remedy["command"]).exits(0);
            env.write_policy(policy);
        }
        assert_eq!([env.tag_digest("latest"), env.tag_digest("1.43.0")], [Some(fix.digest.clone()), None]);

        dissent(&env, &fix, "1.4.3", "20");
        assert_eq!(plan_job(&env, &git_tags), [SKIPPED, "1.4.3 fail dissent"]);
    }
}

#[test]
fn a_deleted_version_below_its_correction_is_skipped_too() {
    const SKIPPED: &str = "1.4.3 skip git-tag-missing";
    for builders in [&["github"][..], &["github", "garnix"]] {
        let env = start_with_line_tags();
        env.release_version("1.4.2", "10");
        let feature = env.approved_version("1.5.0", "20");
        for builder in builders {
            env.vote(&feature, builder, "refs/tags/v1.4.3", "20");
        }

        let git_tags = write_git_tags(&env, &[("1.4.2", "10"), ("1.5.0", "20")]);
        assert_eq!(plan_job(&env, &git_tags), ["1.5.0 promote 1,1.5.0,latest", SKIPPED]);
        env.promote(&feature, &["--tag", "1,1.5.0,latest"]).exits(0);
        assert_eq!(plan_job(&env, &git_tags), [SKIPPED]);
        assert!(!env.quorate_with(&PLAN, &git_tags).stdout.contains("quorate promote"));
    }
}

#[test]
fn a_released_version_without_its_git_tag_is_not_skipped() {
    let env = TestEnv::start().with_one_platform();
    let shared = env.release_version("1.4.3", "10");
    for builder in ["github", "garnix"] {
        env.vote(&shared, builder, "refs/tags/v1.5.0", "10");
    }
    env.promote(&shared, &[]).exits(0);
    assert_eq!(plan_job(&env, &write_git_tags(&env, &[("1.5.0", "10")])), [""; 0]);
}

#[test]
fn a_late_version_is_found_below_a_released_version_of_its_commit() {
    let env = TestEnv::start().with_one_platform();
    let shared = env.release_version("1.5.0", "10");
    env.move_tag_by_hand(&format!("git-{}", commit_at("10")), &shared.digest);
    env.release_version("1.6.0", "20");
    for builder in ["github", "garnix"] {
        env.vote(&shared, builder, "refs/tags/v1.4.3", "10");
    }

    let git_tags = write_git_tags(&env, &[("1.4.3", "10"), ("1.5.0", "10"), ("1.6.0", "20")]);
    assert_eq!(plan_job(&env, &git_tags), ["1.5.0 promote 1.4.3"]);
}

#[test]
fn a_version_tag_without_a_rule_protects_an_adopted_image_and_hides_no_candidate() {
    let env = start_with_line_tags();
    push_index_without_votes(&env, "latest");
    let earlier = env.tag_digest("latest").unwrap();
    let adopt = [("QUORATE_ADOPT", earlier.as_str())];
    env.move_tag_by_hand("v1.9.1", &env.approved_version("1.9.1", "10").digest);
    assert_eq!(plan_job(&env, &adopt), ["1.9.1 promote 1,1.9.1,latest"]);

    env.move_tag_by_hand("v2.0.0", &earlier);
    assert_eq!(plan_job(&env, &adopt), ["1.9.1 promote 1,1.9.1"]);
}

#[test]
fn each_candidate_tag_of_a_corrected_version_keeps_its_row() {
    let env = TestEnv::start().with_one_platform();
    let fix = env.approved_version("1.4.3", "10");
    env.vote(&fix, "github", "refs/tags/v1.43.0", "10");
    for suffix in ["", "-v1.4.3", "-v1.43.0"] {
        env.move_tag_by_hand(&format!("git-{}{suffix}", commit_at("10")), &fix.digest);
    }

    assert_eq!(list_states(&run_status(&env, 0, &[])), json!([["1.43.0", "waiting"], ["1.4.3", "ready"]]));
    assert_eq!(plan_job(&env, &[]), [""; 0]);
    let expected = ["1.43.0 skip git-tag-missing", "1.4.3 promote 1.4.3,latest"];
    assert_eq!(plan_job(&env, &write_git_tags(&env, &[("1.4.3", "10")])), expected);
}

#[test]
fn a_corrected_version_gets_the_index_of_its_own_job() {
    for [own, mistaken] in [["", "-v1.43.0"], ["-v1.4.3", ""]] {
        for own_is_original in [true, false] {
            let env = TestEnv::start().with_one_platform();
            let fix = env.approved_version("1.4.3", "10");
            env.vote(&fix, "github", "refs/tags/v1.43.0", "10");
            let [own, mistaken] = [own, mistaken].map(|suffix| format!("git-{}{suffix}", commit_at("10")));
            let (original, copy) = if own_is_original { (&own, &mistaken) } else { (&mistaken, &own) };
            env.move_tag_by_hand(original, &fix.digest);
            env.tag_annotated_copy(copy, &fix.digest, "another index");

            let report = env.quorate_with(&PLAN, &write_git_tags(&env, &[("1.4.3", "10")])).exits(0).json();
            let promoted = list_rows(&report).iter().filter(|row| row["job"]["action"] == "promote");
            let digests: Vec<_> = promoted.map(|row| &row["digest"]).collect();
            assert_eq!(digests, [&json!(env.tag_digest(&own))]);
        }
    }
}

#[test]
fn the_remedy_of_the_job_covers_each_version_that_git_has() {
    let env = start_with_line_tags();
    let earlier = env.release_version("1.4.2", "10");
    let shared = env.approved_version("1.4.3", "20");
    for (builder, version) in
        ["github", "garnix"].into_iter().flat_map(|name| [(name, "2.0.0"), (name, "20.0.0")])
    {
        env.vote(&shared, builder, &format!("refs/tags/v{version}"), "20");
    }
    env.promote(&shared, &["--tag", "1,1.4.3,2,2.0.0,latest"]).exits(0);
    env.move_tag_by_hand("1", &earlier.digest);

    let git_tags = write_git_tags(&env, &[("1.4.2", "10"), ("1.4.3", "20"), ("2.0.0", "20")]);
    let report = env.quorate_with(&PLAN, &git_tags).exits(0).json();
    let failed = list_rows(&report).iter().find(|row| row["job"]["action"] == "fail").unwrap();
    let mut commands = failed["job"]["remedies"].as_array().unwrap().iter().map(|remedy| &remedy["command"]);
    run_printed_command(&env, commands.find(|command| command.to_string().contains("promote")).unwrap())
        .exits(0);
    assert_eq!([env.tag_digest("1"), env.tag_digest("20.0.0")], [Some(shared.digest), None]);
}

#[test]
fn a_disputed_version_on_the_index_of_an_approved_release_is_not_withdrawn() {
    let env = TestEnv::start().with_one_platform();
    let approved = env.release_version("1.4.2", "10");
    env.vote(&approved, "github", "refs/tags/v1.5.0", "20");
    dissent(&env, &approved, "1.5.0", "20");
    env.move_tag_by_hand("1.5.0", &approved.digest);

    assert_eq!(plan_job(&env, &[]), ["1.5.0 fail dissent"]);
    assert_eq!(find_command_to_give_up(&env), format!("regctl tag delete {}", env.reference("1.5.0")));
    env.quorate(&["status", "--scheduled-job", "git-"]).shows(snapbox::str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state     tags
1.5.0    f5ca38f  -    1 (2 needed)  dissent   1.5.0
  a builder dissents: basement
  ✗ `1.5.0` names an unapproved image
  the scheduled job fails: a builder dissents about 1.5.0
1.4.2    4a44dc1  -    2 (2 needed)  released  latest, 1.4.2

to give up this version, delete its git tag, and remove only its version tag:
regctl tag delete server1.example/acme/app:1.5.0

`1.5.0` has a dissent. If the dissent is a mistake, waive it. Otherwise, remove
  its tags, because an approved release shares its images (if the policy is
  already changed, push and fetch it). This command shows the dissent:
quorate verify server1.example/acme/app:1.5.0 --explain-dissent \
  --expect-commit f5ca38f748a1d6eaf726b8a42fb575c3c71f1864
--- exit code 0

"#]]);
}

#[test]
fn a_disputed_version_on_the_index_of_an_approved_candidate_is_not_withdrawn() {
    let env = TestEnv::start().with_one_platform();
    let approved = env.approved_version("1.6.0", "30");
    env.vote(&approved, "github", "refs/tags/v1.5.0", "20");
    dissent(&env, &approved, "1.5.0", "20");
    env.move_tag_by_hand("1.5.0", &approved.digest);

    assert_eq!(plan_job(&env, &[]), ["1.6.0 promote 1.6.0,latest", "1.5.0 fail dissent"]);
    let report = run_status(&env, 0, &PLAN[3..]).to_string();
    assert!(!report.contains("policy withdraw") && !report.contains("Otherwise, withdraw"), "{report}");
}

#[test]
fn a_disputed_version_that_only_adds_a_platform_is_withdrawn_by_its_index() {
    let env = TestEnv::start().with_one_platform().with_quorum(1).with_rules("optional = ['linux/arm64']");
    env.promote(&env.candidate_with_one_vote("refs/tags/v1.4.2", "10"), &[]).exits(0);
    let extended = env.assemble_candidate("git-20", "git-10");
    let build = ["--commit", &commit_at("20"), "--sequence", "20", "--ref", "refs/tags/v1.5.0"];
    env.attest_platforms(&extended, "github", &build).exits(0);
    env.promote(&extended, &[]).exits(0);
    dissent(&env, &extended, "1.5.0", "20");

    let lines = env.example_command(&find_command_to_give_up(&env)).output().unwrap().stdout;
    env.add_rules(&String::from_utf8(lines).unwrap());
    env.quorate(&["verify", &env.reference("1.5.0")]).exits(1).fails_with("withdrawn");
    env.quorate(&["verify", &env.reference("1.4.2")]).exits(0);
    assert!(!plan_job(&env, &[]).contains(&"1.5.0 fail dissent".to_owned()));
}

/// The last remedy of the newest release, which is disputed and shares an image with an approved release.
fn find_command_to_give_up(env: &TestEnv) -> String {
    let report = run_status(env, 0, &PLAN[3..]);
    let text = report.to_string();
    assert!(!text.contains("policy withdraw") && !text.contains("Otherwise, withdraw"), "{report:#}");
    list_rows(&report)[0]["job"]["remedies"][1]["command"].as_str().unwrap().to_owned()
}
