//! A dissent needs only its signature, and one builder cannot end it.

use quorate_support::{AMD64, ARM64, COMMIT, OTHER_COMMIT, OTHER_NAR_HASH, Release, TestEnv, describe_cell};
use serde_json::Value;

/// A release with two logged votes, under a policy that requires a log. `basement` signs without a log.
fn release_with_unlogged_statement(options: &[&str], config: Option<&str>) -> (TestEnv, Release) {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);

    let config = config.unwrap_or(&release.images[0].config_digest);
    let options = [&["--transparency", "none"], options].concat();
    env.attest_as(&release.reference, "basement", AMD64.1, config, &options).exits(0);
    (env, release)
}

fn release_with_unlogged_dissent() -> (TestEnv, Release) {
    release_with_unlogged_statement(&["--record-dissent"], Some(&format!("sha256:{}", "1".repeat(64))))
}

fn verify(env: &TestEnv, image: &str, exit_code: i32) -> Value {
    env.quorate(&["verify", image, "-o", "json"]).exits(exit_code).json()
}

fn describe_basement(report: &Value) -> String {
    describe_cell(report, "linux/amd64", "basement")
}

/// Waives the statements of `basement` in a report.
fn waive_dissent(env: &TestEnv, report: &Value) {
    let statement = report["platforms"][0]["cells"][2]["statements"][0].as_str().unwrap();
    let waiver = format!(
        "[[waive]]\nstatement = \"{statement}\"\nreason = \"a mistake\"\nuntil = 2200-01-01T00:00:00Z\n"
    );
    env.add_rules(&waiver);
}

#[test]
fn a_dissent_needs_no_log() {
    let (env, release) = release_with_unlogged_dissent();
    assert_eq!(describe_basement(&verify(&env, &release.reference, 1)), "dissent signed-dissent");
    env.quorate(&["promote", &release.reference]).exits(1);

    let (env, release) =
        release_with_unlogged_statement(&["--record-dissent", "--nar-hash", OTHER_NAR_HASH], None);
    assert_eq!(describe_basement(&verify(&env, &release.reference, 1)), "dissent content-differs");
}

#[test]
fn an_agreeing_vote_without_a_log_neither_counts_nor_blocks() {
    let (env, release) = release_with_unlogged_statement(&[], None);
    assert_eq!(describe_basement(&verify(&env, &release.reference, 0)), "rejected log-missing");

    env.attest(&release, "basement", ARM64.1, &[]).exits(0);
    env.quorate(&["verify", &release.reference, "--quorum", "3"]).exits(1);
    env.edit_policy("quorum = 2", "quorum = 2\nhear_all = true");
    verify(&env, &release.reference, 1);
}

#[test]
fn only_a_waiver_or_a_revocation_ends_a_dissent_without_a_log() {
    let (env, release) = release_with_unlogged_dissent();
    for (line, expected) in [
        ("until = 2020-01-01T00:00:00Z", "dissent signed-dissent"),
        ("revoked = { from = 2200-01-01T00:00:00Z }", "dissent signed-dissent"),
        ("revoked = { from = 2020-01-01T00:00:00Z }", "rejected key-revoked"),
        ("revoked = \"compromised\"", "rejected key-compromised"),
    ] {
        let keys = format!("keys = [{{ key = \"basement.key.pub\", {line} }}]");
        env.write_policy(env.policy_text(2).replace("key = \"basement.key.pub\"", &keys));
        let exit_code = i32::from(expected.starts_with("dissent"));
        assert_eq!(describe_basement(&verify(&env, &release.reference, exit_code)), expected, "{line}");
    }

    env.reset_policy();
    waive_dissent(&env, &verify(&env, &release.reference, 1));
    assert_eq!(describe_basement(&verify(&env, &release.reference, 0)), "waived waived");
}

#[test]
fn copies_and_offline_bundles_keep_a_dissent_without_a_log() {
    let (env, release) = release_with_unlogged_dissent();
    waive_dissent(&env, &verify(&env, &release.reference, 1));
    env.quorate(&["pack", &release.reference, "--out", "app.pack.json"]).exits(0);

    let origin = env.repository();
    let copy = format!("{origin}-copy");
    env.edit_policy(&format!("{origin:?}"), &format!("{copy:?}\nnames = [{origin:?}]"));
    let promote =
        || env.quorate(&["promote", &release.reference, "--to", &copy, "-o", "json"]).exits(0).json();
    assert_eq!(promote()["copied"]["attestations"], 5);
    assert_eq!(promote()["copied"]["attestations"], 0);

    // The waiver has ended.
    env.reset_policy();
    let image = format!("{}@{}", env.repository(), release.digest);
    env.quorate(&["verify", &image, "--offline-bundle", "app.pack.json"])
        .exits(1)
        .fails_with("a builder dissents");
}

#[test]
fn a_node_keeps_a_dissent_without_a_log() {
    let (env, release) = release_with_unlogged_dissent();
    env.install_node_settings();
    env.write("etc/cluster.toml", "version = 1\nnode = \"enforce\"\n");
    let image = format!("{}@{}", env.repository(), release.digest);
    let check =
        || env.quorate(&["node", "verify", &image, "--settings", "etc", "--keep", "var", "--log", "no-log"]);

    check().exits(1);
    env.bed.registry.add_fault(quorate_bed::Fault::status(503));
    let run = check().exits(1);
    assert!(run.stdout.contains("a builder dissents"), "{}", run.stdout);
}

#[test]
fn one_more_vote_does_not_free_a_disputed_version() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let vote = |builder: &str, commit: &str, git_ref: &str| {
        env.attest_platforms(&release, builder, &["--commit", commit, "--ref", git_ref]).exits(0);
    };
    vote("github", COMMIT, "refs/heads/main");
    vote("garnix", COMMIT, "refs/heads/main");

    let version = "refs/tags/v1.0.1";
    vote("github", OTHER_COMMIT, version);
    let dissent = ["--commit", OTHER_COMMIT, "--ref", version, "--record-dissent"];
    env.attest_as(&release.reference, "garnix", AMD64.1, &format!("sha256:{}", "1".repeat(64)), &dissent)
        .exits(0);

    let pinned = format!("{}@{}", env.reference("1.0.1"), release.digest);
    vote("github", COMMIT, version);
    assert_eq!(verify(&env, &pinned, 1)["verdict"], "dissent");
    env.quorate(&["promote", &release.reference, "--tag", "1.0.1"]).exits(1);
    assert_eq!(env.tag_digest("1.0.1"), None);

    vote("basement", COMMIT, version);
    verify(&env, &pinned, 0);
}

#[test]
fn one_vote_for_a_withdrawn_commit_does_not_free_latest() {
    let env = TestEnv::start();
    let old = env.approved_candidate("git-1", "1");
    let new = env.approved_candidate("git-2", "2");
    env.quorate(&["promote", &new.reference]).exits(0);

    let commit = "d".repeat(40);
    let withdrawal = format!(
        "[[image.withdrawn]]\nconfigs = [\"sha256:{}\"]\ncommit = \"{commit}\"\nreason = \"bad\"\n",
        "1".repeat(64)
    );
    env.add_rules(&withdrawal);
    let vote = |builder: &str| {
        env.attest_platforms(&new, builder, &["--commit", &commit, "--sequence", "1"]).exits(0);
    };

    vote("basement");
    assert_eq!(verify(&env, &env.reference("latest"), 1)["refusals"][0]["reason"], "withdrawn");
    let refused = env.quorate(&["promote", &old.reference, "-o", "json"]).exits(1).json();
    assert_eq!(refused["tags"][0]["reason"], "tag-unverified");
    assert_eq!(env.tag_digest("latest"), Some(new.digest.clone()));

    vote("garnix");
    env.quorate(&["promote", &old.reference]).exits(0);
    assert_eq!(env.tag_digest("latest"), Some(old.digest));
}
