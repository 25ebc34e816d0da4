//! `promote` and `status` only ask for a vote, and only wait for one, if it can help.

use std::process::Stdio;
use std::time::Duration;

use quorate_support::waiting::wait_for_message;
use quorate_support::{Release, TestEnv};
use serde_json::Value;
use snapbox::str;

use super::steps::tag_result;

const GIT_TAG: &str = "refs/tags/v1.0.0";

fn start(rules: &str) -> TestEnv {
    TestEnv::start().with_one_platform().with_rules(rules)
}

fn read_status(env: &TestEnv) -> Value {
    env.quorate(&["status", "-o", "json"]).exits(0).json()
}

/// Sets a limit on the age of votes that all votes so far exceed.
fn expire_votes(env: &TestEnv, limit: &str) {
    env.add_rules(&format!("{limit} = '1s'"));
    std::thread::sleep(Duration::from_secs(2));
}

#[test]
fn the_needed_vote_is_from_another_jurisdiction_and_for_the_counted_build() {
    let env = start("distinct_by = 'jurisdiction'\nrefs = ['main']");
    for (builder, jurisdiction) in [("github", "US"), ("garnix", "US"), ("basement", "CH")] {
        env.add_builder_fields(builder, &format!("jurisdiction = '{jurisdiction}'"));
    }
    let release = env.candidate_with_one_vote("refs/heads/main", "10");
    env.quorate(&["promote", &release.reference]).shows(str![[r#"
--- stdout
✗ not promoted: votes are missing  server1.example/acme/app
  commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  1 (2 needed)  ✓ counted  · missing  · missing

votes are needed for git ref refs/heads/main, commit 4a44dc153642

basement has not reported: it may be stopped, too old for the policy, or not listed
--- stderr
error: 1 vote is missing on linux/amd64, from another jurisdiction: basement

hint: repeat the job of a missing builder, or read the output of its `rebuild`; `quorate explain missing` has more. If the votes are in another repository, such as the origin of a mirror, add `--votes-from REPOSITORY`
--- exit code 1

"#]]);

    env.vote(&release, "basement", "refs/heads/main", "10");
    env.promote(&release, &[]).exits(0);
}

#[test]
fn a_rejected_build_gets_no_other_name() {
    let env = start("refs = ['v*']\ntargets = ['app']");
    let release = env.assemble_commit("10");
    let promote = || env.quorate(&["promote", &release.reference, "--ref", GIT_TAG]);
    promote().shows(str![[r#"
--- stdout
✗ not promoted: votes are missing  server1.example/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  0 (2 needed)  · missing  · missing  · missing

votes are needed for git ref refs/tags/v1.0.0, target app
--- stderr
error: 2 votes are missing on linux/amd64: github, garnix or basement

hint: no builder of the policy has voted for this image: repeat their jobs, or read the output of their `rebuild`. If the votes are in another repository, such as the origin of a mirror, add `--votes-from REPOSITORY`
--- exit code 1

"#]]);

    env.attest_platforms(&release, "github", &["--target", "debug", "--ref", "refs/heads/feature"]).exits(0);
    promote().shows(str![[r#"
--- stdout
✗ not promoted: votes are missing  server1.example/acme/app
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github      garnix     basement
linux/amd64  0 (2 needed)  ✗ rejected  · missing  · missing

linux/amd64 github: target-not-allowed: `target` is "debug"
--- stderr
error: 2 votes are missing on linux/amd64: garnix or basement; rejected: github (target-not-allowed)

hint: fix the rejected votes; `quorate explain CODE` has the cause and the fix of each code in the report
--- exit code 1

"#]]);
}

#[test]
fn each_format_states_the_needed_build_and_prints_no_vote() {
    let env = start("targets = ['app', 'cuda']");
    let release = env.assemble_commit("10");
    let vote = |builder, target| {
        env.attest_platforms(&release, builder, &["--target", target, "--ref", GIT_TAG]).exits(0);
    };
    let report_in_each_format = || {
        ["promote", "verify"].map(|command| {
            let summary = env.path("summary.md");
            env.write("summary.md", "");
            let job = [("GITHUB_ACTIONS", "true"), ("GITHUB_STEP_SUMMARY", summary.to_str().unwrap())];
            let text =
                env.quorate_with(&[command, &release.reference, "--report", "report.html"], &job).exits(1);
            let read = |path| std::fs::read_to_string(path).unwrap().replace('\\', "");
            [text.stdout + &text.stderr, read(summary), read(env.path("report.html"))]
                .map(|report| report.split_whitespace().collect::<Vec<_>>().join(" "))
        })
    };

    vote("github", "cuda");
    for report in report_in_each_format().concat() {
        let facts = "votes are needed for git ref refs/tags/v1.0.0, commit 5f1c2d9e8b7a, target cuda";
        assert!(report.contains(facts) && report.contains("linux/amd64: garnix or basement"), "{report}");
        assert!(!report.contains("quorate attest"), "{report}");
    }

    // One vote against another is a tie.
    vote("garnix", "app");
    for report in report_in_each_format().concat() {
        assert!(report.contains("votes are needed for git ref refs/tags/v1.0.0, commit"), "{report}");
        assert!(!report.contains("target cuda") && !report.contains("target app"), "{report}");
    }
}

#[test]
fn explain_has_the_steps_for_a_vote_by_hand() {
    start("").quorate(&["explain", "missing"]).shows(str![[r#"
--- stdout
missing: The builder has no vote for this platform.
  cause: the builder is late or down, its votes are in another repository, or a
         clean-up deleted them
  fix:   repeat the builder's job, or read the output of its `rebuild`, which
         may have refused the source. For an older release, `rebuild` needs
         `--since any`, or `IMAGE:VERSION` if it is withdrawn, and another
         builder's valid vote. If the votes are in another repository, name it
         with `--votes-from`. If the builder is down, keep the quorum, and let a
         spare builder vote: run `quorate key generate` on another trusted
         machine, add the key with `quorate policy add-builder`, roll out the
         policy, and run `quorate rebuild` there, with the same `--signed-by`
         and `--on-branch`. With `hear_all`, a spare does not help. A vote by
         hand checks no source, so only the builder's owner can decide on it:
         check out the git tag or the commit in the report, build it as the job
         does, and run `quorate attest IMAGE --result FILE` with the builder's
         usual signing options, and the `--target` in the report. `--again`
         renews an expired vote
--- exit code 0

"#]]);
}

#[test]
fn status_has_no_next_command_for_the_images_from_before_the_first_vote() {
    let env = start("");
    env.push("0.9.0", "amd64", "old");
    env.move_tag_by_hand("latest", "0.9.0");

    assert_eq!(read_status(&env)["next"], Value::Null);
    env.quorate(&["status"]).shows(str![[r#"
--- stdout
server1.example/acme/app
version  commit  age  votes  state    tags
-        -       -    -      refused  latest, 0.9.0
  not-an-index: it is one image without an index, and the policy does not have
    `single = true` for it
  ✗ `latest` and `0.9.0` name an unapproved image

`latest` has no approved release to return to. Get the votes for a candidate,
  and plan its promotion:
quorate promote server1.example/acme/app:CANDIDATE --dry-run
--- exit code 0

"#]]);
}

#[test]
fn no_command_waits_for_a_vote_that_cannot_help() {
    let env = start("hear_all = true");
    let release = env.candidate_with_one_vote(GIT_TAG, "10");
    let waiting = env.promote(&release, &[]).exits(1).notes("garnix and basement");
    assert_eq!(waiting.json()["pending"], true);
    assert!(read_status(&env)["next"].as_str().unwrap().contains("promote"));

    for (rules, hint) in [
        ("min_sequence = 11", "release a newer commit"),
        ("since = { 'linux/arm64' = 10 }", "from `since` to `optional`"),
        ("hear_all = true", "has no valid key now"),
    ] {
        env.set_rules(rules);
        env.add_builder_fields("basement", "revoked = { from = 2020-01-01T00:00:00Z }");

        let run = env
            .quorate(&["promote", &release.reference, "--ref", GIT_TAG, "--wait", "30s"])
            .exits(1)
            .fails_with(hint);
        assert!(!run.stderr.contains("waiting") && !run.stdout.contains("quorate attest"), "{rules}");
        assert_eq!(env.promote(&release, &["--ref", GIT_TAG]).json()["pending"], false, "{rules}");
        assert_eq!(read_status(&env)["next"], Value::Null, "{rules}");
    }
}

#[test]
fn a_taken_version_is_reported_before_the_wait() {
    const TAKEN: &str = "the immutable tag `1.0.0` already points to another image";
    let env = start("");
    let first = env.release_version("1.0.0", "10");
    let moved = env.candidate_with_one_vote(GIT_TAG, "20");
    let promote = ["promote", &moved.reference, "--ref", GIT_TAG, "--wait", "10m"];

    let mut waiting = env.command(&promote).stderr(Stdio::piped()).spawn().unwrap();
    wait_for_message(&mut waiting, TAKEN);
    waiting.kill().unwrap();
    waiting.wait().unwrap();
    env.quorate(&promote[..4]).shows(str![[r#"
--- stdout
✗ not promoted: votes are missing  server1.example/acme/app
  version 1.0.0, commit f5ca38f748a1, sequence 20
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  1 (2 needed)  ✓ counted  · missing  · missing

`latest` stays on 1.0.0
--- stderr
error: the immutable tag `1.0.0` already points to another image, so this image needs a new version; 1 vote is missing on linux/amd64

hint: create a git tag with a new version; more votes do not move an immutable tag
--- exit code 1

"#]]);
    env.quorate(&["status"]).shows(str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state     tags
1.0.0    f5ca38f  -    1 (2 needed)  waiting   git-20
  the immutable tag `1.0.0` already points to another image, so this image needs
    a new version
1.0.0    4a44dc1  -    2 (2 needed)  released  latest, 1.0.0
--- exit code 0

"#]]);

    let next = env.candidate_with_one_vote("refs/tags/v1.1.0", "25");
    assert_eq!(env.promote(&moved, &["--ref", GIT_TAG]).json()["pending"], false);
    assert_eq!(env.promote(&next, &["--ref", "v1.1.0"]).json()["pending"], true);

    env.withdraw(&first);
    env.quorate(&promote[..4]).exits(1).fails_with(TAKEN);
}

#[test]
fn each_other_image_takes_a_version_in_the_advice_and_in_the_plan() {
    type Holder = fn(&TestEnv) -> Release;
    let holders: [Holder; 4] = [
        |env| env.assemble_commit("10"),
        |env| env.candidate_with_one_vote(GIT_TAG, "10"),
        |env| env.approved_ref(GIT_TAG, "10"),
        |env| {
            let disputed = env.approved_ref(GIT_TAG, "10");
            env.dissent(&disputed, "basement", GIT_TAG, "10");
            disputed
        },
    ];

    for holder in holders {
        let env = start("");
        let holder = holder(&env);
        let moved = env.candidate_with_one_vote(GIT_TAG, "20");
        env.vote(&moved, "github", "refs/heads/main", "20");
        let promote = || env.promote(&moved, &["--ref", GIT_TAG]).exits(1).json();
        assert_eq!(promote()["pending"], true);

        env.move_tag_by_hand("1.0.0", &holder.digest);
        assert_eq!(promote()["pending"], false);
        let status = read_status(&env).to_string();
        assert!(status.contains("`1.0.0` already points to another image"), "{status}");
        assert!(!status.contains(&format!("promote {}", moved.reference)), "{status}");

        env.vote(&moved, "garnix", GIT_TAG, "20");
        assert_eq!(tag_result(&promote(), "1.0.0")["reason"], "tag-immutable");
    }
}

#[test]
fn expired_votes_are_renewed_and_choose_no_facts() {
    let env = start("");
    let release = env.approved_version("1.0.0", "10");
    expire_votes(&env, "max_age");

    let run = env.quorate(&["promote", &release.reference]).exits(1).fails_with("renew their votes");
    assert!(!run.stdout.contains("needed for"), "{}", run.stdout);
}

#[test]
fn votes_that_are_too_old_for_verify_get_a_renewal_and_no_rollback() {
    let env = start("");
    let old = env.release_version("1.0.0", "10");
    env.release_version("1.1.0", "20");
    expire_votes(&env, "verify_max_age");
    env.quorate(&["status"]).shows(str![[r#"
--- stdout
server1.example/acme/app
version  commit   age  votes         state       tags
1.1.0    f5ca38f  -    0 (2 needed)  unapproved  latest, 1.1.0, git-20
  2 votes are missing on linux/amd64: basement; rejected: github (too-old),
    garnix (too-old)
  ✗ `latest` and `1.1.0` name an unapproved image
1.0.0    4a44dc1  -    0 (2 needed)  unapproved  1.0.0, git-10
  2 votes are missing on linux/amd64: basement; rejected: github (too-old),
    garnix (too-old)
  ✗ `1.0.0` names an unapproved image

if `1.1.0` is no release, or you give it up, remove only this tag. The registry
  must permit deletions. Other tools may delete the image with all its tags:
regctl tag delete server1.example/acme/app:1.1.0

`1.1.0` and 2 more tags have votes that are older than `verify_max_age`. For
  each release in use, have its builders build it again, and renew their votes.
  For `1.1.0`, 2 votes are missing on linux/amd64: basement; rejected: github
  (too-old), garnix (too-old). This command shows the votes:
quorate verify server1.example/acme/app:1.1.0
--- exit code 0

"#]]);

    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let rollback = ["--tag", "latest", "--allow-rollback"];
    let refused = env.promote(&old, &[&rollback[..], &["--record", "--key", "gate.key"]].concat()).exits(2);
    assert!(!refused.stderr.contains("environment"), "{}", refused.stderr);
    refused.notes("gets no record").notes("the votes are older than `verify_max_age`");
    assert_ne!(env.tag_digest("latest"), Some(old.digest.clone()));

    env.promote(&old, &rollback)
        .exits(0)
        .notes("`verify` refuses `latest`, because the votes are older than `verify_max_age`");
}

#[test]
fn the_tag_of_a_lower_environment_is_judged_by_its_own_quorum() {
    let env = start(
        "tag = [{ name = 'staging', rule = 'forward', environment = 'staging' }, \
         { name = 'latest', rule = 'newest', environment = 'production' }]",
    );
    env.edit_policy("quorum = 2", "environments = { staging = 1, production = 2 }");
    let release = env.release_with_one_vote(GIT_TAG, "10");
    env.move_tag_by_hand("latest", "git-10");

    let text = env.quorate(&["promote", &release.reference, "--environment", "production"]).exits(1).stdout;
    assert!(
        text.contains("`staging` stays on 1.0.0\n`latest` stays on 1.0.0, which is not approved\n"),
        "{text}"
    );
}

#[test]
fn one_vote_for_a_released_version_does_not_make_status_ask_for_a_new_one() {
    let env = start("");
    env.release_version("1.0.0", "10");
    let release = env.candidate_with_one_vote("refs/tags/v0.9.0", "20");
    env.vote(&release, "garnix", GIT_TAG, "20");

    let status = env.quorate(&["status"]).exits(0).stdout;
    assert!(status.contains("git-20") && !status.contains("needs a new version"), "{status}");
}

#[test]
fn an_environment_that_a_revocation_has_put_out_of_reach_is_no_wrong_option() {
    let env = start("");
    env.edit_policy("quorum = 2", "environments = { staging = 1, production = 3 }");
    env.add_rules("tag = [{ name = 'staging', rule = 'forward', environment = 'staging' }]");
    env.add_builder_fields("garnix", "revoked = 'compromised'");
    let release = env.candidate_with_one_vote(GIT_TAG, "10");

    let promote = |option, value| env.quorate(&["promote", &release.reference, option, value]);
    promote("--environment", "production").exits(1).notes("too few builders have a key");
    promote("--quorum", "4").exits(2).notes("`--quorum 4` can never be met").notes("needs further operators");
}
