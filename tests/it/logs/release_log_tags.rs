//! A logged promotion protects the tags that it writes (invariant 40).

use quorate_bed::Fault;
use quorate_support::{ProgramOutput, Release};

use super::release_log_env::ReleaseLogEnv;

const MAIN: &str = "refs/heads/main";
const EDGE_RULES: &str = "tag = [
  { name = '{version}', rule = 'immutable' },
  { name = 'latest', rule = 'newest' },
  { name = 'edge', rule = 'forward', refs = ['refs/heads/main'] },
]";
const WARNING: &str = "may miss a rollback";

fn start_with_rules(rules: &str) -> ReleaseLogEnv {
    let log_env = ReleaseLogEnv::start();
    log_env.env.add_rules(rules);
    log_env
}

/// 1.0.0 is released. 1.1.0 is approved, but was only logged for `staging`.
fn start_with_staged_release() -> (ReleaseLogEnv, Release, Release) {
    let log_env = start_with_rules(
        "tag = [
          { name = '{version}', rule = 'immutable' },
          { name = 'latest', rule = 'newest' },
          { name = 'staging', rule = 'forward', environment = 'staging' },
        ]",
    );
    log_env.env.edit_policy("quorum = 2", "environments = { staging = 1, production = 2 }");
    let old = log_env.env.approved_version("1.0.0", "10");
    let new = log_env.env.approved_version("1.1.0", "20");
    log_env.promote(&old, &[]).exits(0);
    log_env.promote(&new, &["--tag", "staging"]).exits(0);
    (log_env, old, new)
}

/// Promotes with the key, and returns the action for each entry.
#[track_caller]
fn promote_without_warning(log_env: &ReleaseLogEnv, release: &Release, more: &[&str]) -> Vec<String> {
    let output = log_env.promote(release, &[more, &["-o", "json"]].concat()).exits(0);
    assert!(!output.stderr.contains(WARNING), "{}", output.stderr);
    let report = output.json();
    report["anchored"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["action"].as_str().unwrap().to_owned())
        .collect()
}

#[track_caller]
fn run_printed_promotion(log_env: &ReleaseLogEnv, output: &ProgramOutput) {
    let command = output.stderr.lines().find(|line| line.starts_with("quorate promote")).unwrap();
    let command = command.replace("KEY_FILE", "releases.key");
    let repeated = log_env.env.quorate(&command.split(' ').skip(1).collect::<Vec<_>>()).exits(0);
    assert!(!repeated.stderr.contains(WARNING), "{}", repeated.stderr);
}

#[track_caller]
fn assert_rollback_is_refused(log_env: &ReleaseLogEnv, tag: &str, older: &Release) {
    assert_eq!(log_env.verify(tag)["verdict"], "met");
    log_env.env.move_tag_by_hand(tag, &older.digest);
    assert_eq!(log_env.refusal_reason(tag), "tag-outdated");
}

#[test]
fn a_tagged_commit_of_a_branch_gets_an_entry_for_each_tag() {
    let log_env = start_with_rules(EDGE_RULES);
    let env = &log_env.env;
    let old = env.approved_ref(MAIN, "10");
    assert_eq!(promote_without_warning(&log_env, &old, &[]), ["added"]);

    let fix = env.approved_version("1.0.1", "20");
    env.approve(&fix, MAIN, "20");
    assert_eq!(promote_without_warning(&log_env, &fix, &["--dry-run"]), ["planned"; 2]);
    assert_eq!(promote_without_warning(&log_env, &fix, &[]), ["added"; 2]);
    assert_eq!(promote_without_warning(&log_env, &fix, &[]), ["already"]);
    assert_rollback_is_refused(&log_env, "edge", &old);

    // `latest` has a version, so a further entry for `main` does not outdate it.
    let candidate = env.approved_version("2.0.0-rc.1", "30");
    env.approve(&candidate, MAIN, "30");
    assert_eq!(promote_without_warning(&log_env, &candidate, &[]), ["added"; 2]);
    assert_rollback_is_refused(&log_env, "edge", &fix);
    assert_rollback_is_refused(&log_env, "latest", &old);
}

#[test]
fn another_spelling_of_one_builder_hides_no_version() {
    for spelling in ["refs/tags/v1.1.0+x", "refs/tags/v1.1"] {
        let log_env = start_with_rules(EDGE_RULES);
        let old = log_env.env.approved_version("1.0.0", "10");
        log_env.promote(&old, &[]).exits(0);

        let fix = log_env.env.candidate_with_one_vote(spelling, "20");
        log_env.env.vote(&fix, "garnix", "refs/tags/v1.1.0", "20");
        promote_without_warning(&log_env, &fix, &[]);
        assert_rollback_is_refused(&log_env, "latest", &old);
    }
}

#[test]
fn the_ref_of_one_builder_outdates_no_other_tag() {
    for stated in [MAIN, "refs/tags/v9.0.0"] {
        let log_env = start_with_rules(
            "tag = [
              { name = 'latest', rule = 'newest', refs = ['refs/heads/main', 'refs/tags/v*'] },
              { name = 'preview', rule = 'forward', refs = ['refs/heads/*', 'refs/tags/v*'] },
            ]",
        );
        let old = log_env.env.approved_ref(MAIN, "10");
        log_env.promote(&old, &[]).exits(0);

        let preview = log_env.env.candidate_with_one_vote(stated, "20");
        log_env.env.vote(&preview, "garnix", "refs/heads/new-feature", "20");
        promote_without_warning(&log_env, &preview, &["--tag", "preview"]);
        assert_eq!(log_env.verify("latest")["verdict"], "met");
        assert_rollback_is_refused(&log_env, "preview", &old);
    }
}

#[test]
fn no_entry_outdates_a_tag_that_skips_a_pre_release() {
    let log_env = start_with_rules(EDGE_RULES);
    let old = log_env.env.approved_ref(MAIN, "10");
    log_env.promote(&old, &[]).exits(0);

    let candidate = log_env.env.approved_version("1.0.0-rc.1", "20");
    log_env.env.approve(&candidate, MAIN, "20");
    log_env
        .promote(&candidate, &[])
        .exits(0)
        .notes("may miss a rollback of `edge`")
        .notes("no ref of the votes fits");
    assert_eq!(log_env.env.tag_digest("latest"), Some(old.digest));
    assert_eq!(log_env.verify("latest")["verdict"], "met");
}

#[test]
fn without_the_key_a_promotion_warns_and_prints_its_remedy() {
    let (log_env, old, new) = start_with_staged_release();
    let promote = || log_env.env.quorate(&["promote", &new.reference, "--tag", "1.1.0,latest", "--quiet"]);
    let output = promote().shows(snapbox::str![[r#"
--- stdout
✓ promoted  server1.example/acme/app
  version 1.1.0, commit f5ca38f748a1, sequence 20
  environment production
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing
linux/arm64  2 (2 needed)  ✓ counted  ✓ counted  · missing

= release log server1.example/acme/app: entry 1 of 2, witnessed 0000-00-00T00:00:00Z
✓ 1.1.0   new
✓ latest  1.0.0 → 1.1.0
--- stderr
warning: `verify` may miss a rollback of `latest`: the log `server1.example/acme/app` has no entry of this release that counts for such a tag. To add one, run:
quorate promote server1.example/acme/app:git-20 --tag 1.1.0 --tag latest --release-log-key KEY_FILE
--- exit code 0

"#]]);
    assert_eq!(log_env.env.tag_digest("latest").as_ref(), Some(&new.digest));

    run_printed_promotion(&log_env, &output);
    assert_eq!(promote().exits(0).stderr, "");

    let registry = &log_env.env.bed.registry;
    registry.add_fault(Fault::status(403).path(&log_env.log_tag("log")));
    promote().exits(0).notes("could not be read, and may need a further entry");
    registry.clear_faults();
    assert_rollback_is_refused(&log_env, "latest", &old);
}

#[test]
fn a_tag_that_goes_to_a_newer_release_is_protected_too() {
    for has_key in [true, false] {
        let (log_env, old, new) = start_with_staged_release();
        let env = &log_env.env;
        let fix = env.approved_version("1.0.1", "30");
        log_env.promote(&fix, &["--tag", "1.0.1"]).exits(0);
        env.promote(&new, &["--tag", "1.1.0"]).exits(0);

        // From an approved release, `latest` would not move on.
        let unvoted = env.assemble_commit("5");
        env.move_tag_by_hand("latest", &unvoted.digest);

        let tags = ["--tag", "1.0.1,latest", "--adopt", &unvoted.digest];
        if has_key {
            assert_eq!(promote_without_warning(&log_env, &fix, &tags), ["already", "added"]);
        } else {
            run_printed_promotion(&log_env, &env.promote(&fix, &tags).exits(0).notes(WARNING));
        }
        assert_eq!(env.tag_digest("latest"), Some(new.digest));
        assert_rollback_is_refused(&log_env, "latest", &fix);
        assert_eq!(env.tag_digest("1.0.0"), Some(old.digest));
    }
}
