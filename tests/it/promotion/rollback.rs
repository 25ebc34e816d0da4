//! A fix after a rollback without a mark: no tag goes from an approved release to one that the request does not name.

use std::process::Stdio;

use quorate_support::waiting::wait_for_message;
use quorate_support::{ProgramOutput, Release, TestEnv};
use snapbox::str;

use super::steps::{LINE_RULES, list_writes, promote_traced, promote_without_effect, tag_result};

/// `latest` and `1` are back on 1.4.3. Returns that release, the broken 1.5.0, and the approved fix 1.4.4.
fn start_after_rollback() -> (TestEnv, [Release; 3]) {
    let env = TestEnv::start().with_one_platform().with_rules(LINE_RULES);
    let good = env.release_version("1.4.3", "10");
    let broken = env.release_version("1.5.0", "20");
    env.promote(&good, &["--allow-rollback"]).exits(0);
    env.end_rollback_marks();

    let fix = env.approved_version("1.4.4", "30");
    (env, [good, broken, fix])
}

/// Runs the line of a hint that begins with this command.
fn run_printed(env: &TestEnv, refused: &ProgramOutput, start: &str) -> ProgramOutput {
    let line = refused.stderr.lines().find(|line| line.starts_with(start)).unwrap();
    env.quorate(&line.split(' ').skip(1).collect::<Vec<_>>()).exits(0)
}

#[test]
fn a_fix_is_refused_until_the_newer_release_is_withdrawn() {
    let (env, [_, _, fix]) = start_after_rollback();
    let refused = promote_without_effect(&env, &fix, &[]).shows(str![[r#"
--- stdout
✗ not promoted: `1` cannot move  server1.example/acme/app
  version 1.4.4, commit 624b60c58c9d, sequence 30
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✗ 1       cannot move: `1.5.0` is a newer release, and `1` may have been rolled
    back from it (tag-behind)
· 1.4     stays on 1.4.3, because `1` cannot move
· 1.4.4   not written, because `1` cannot move
✗ latest  cannot move: `1.5.0` is a newer release, and `latest` may have been
    rolled back from it (tag-behind)
--- stderr
note: using the policy `quorate.toml`
error: no tag moved, because `1` cannot move (tag-behind)

hint: if `1.5.0` is broken, withdraw it, merge that change, and promote again (if the policy is already changed, push and fetch it):
quorate policy withdraw server1.example/acme/app@sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
if `1.5.0` is good, promote it first:
quorate promote server1.example/acme/app:1.5.0 --tag 1 --tag latest
to release now, and leave the other tags where they are, use:
--tag 1.4,1.4.4
--- exit code 1

"#]]);

    run_printed(&env, &refused, "quorate policy withdraw");
    env.promote(&fix, &[]).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(fix.digest));
}

#[test]
fn a_fix_follows_the_printed_promotion_of_the_newer_release() {
    let (env, [_, newer, fix]) = start_after_rollback();
    run_printed(&env, &env.promote(&fix, &[]).exits(1), "quorate promote");

    env.promote(&fix, &[]).exits(0);
    assert_eq!([env.tag_digest("1.4"), env.tag_digest("latest")], [Some(fix.digest), Some(newer.digest)]);
}

#[test]
fn a_fix_gets_its_own_tags_and_the_next_release_gets_all() {
    let (env, [good, _, fix]) = start_after_rollback();
    let refused = env.promote(&fix, &[]).exits(1);
    let option: Vec<_> = refused.stderr.lines().last().unwrap().split(' ').collect();

    env.promote(&fix, &option).exits(0);
    assert_eq!([env.tag_digest("1.4"), env.tag_digest("latest")], [Some(fix.digest), Some(good.digest)]);

    let next = env.release_version("1.5.1", "40");
    assert_eq!(env.tag_digest("latest"), Some(next.digest));
}

#[test]
fn a_waiting_fix_outlasts_the_writes_of_a_parallel_job() {
    let (env, [_, newer, fix]) = start_after_rollback();
    env.promote(&fix, &["--wait", "1s"]).exits(1).notes("(tag-behind)");

    let mut command = env.command(&["promote", &fix.reference, "--wait", "90s"]);
    let mut waiting =
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    wait_for_message(&mut waiting, "is behind a newer release");
    for tag in ["1", "latest"] {
        env.move_tag_by_hand(tag, &newer.digest);
    }

    ProgramOutput::wait_for(waiting).exits(0);
    assert_eq!([env.tag_digest("1.4.4"), env.tag_digest("latest")], [Some(fix.digest), Some(newer.digest)]);
}

#[test]
fn a_fix_does_not_undo_the_return_to_a_release_without_votes() {
    let env = TestEnv::start().with_one_platform();
    env.release_version("1.5.0", "20");
    let old = env.assemble_commit("10");
    for tag in ["1.4.3", "latest"] {
        env.move_tag_by_hand(tag, &old.digest);
    }

    let fix = env.approved_version("1.4.4", "30");
    let report = promote_traced(&env, &fix, &["--adopt", "previous"]).exits(1).json();
    assert_eq!(tag_result(&report, "latest")["reason"], "tag-behind");
    assert_eq!(list_writes(&env), [""; 0]);
}
