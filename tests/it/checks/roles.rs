//! A role of `docs/concepts/security.md` uses its powers, and tries what it cannot do. `tests/threats.md` lists all roles.

use std::fs;

use quorate_support::webhook_client::pod_with_image;
use quorate_support::{TestEnv, describe_cell};
use serde_json::Value;

const GIT_TAG: &str = "refs/tags/v1.4.2";

/// Asserts that `verify` refuses a tag, because only one vote counts. Returns the report.
#[track_caller]
fn assert_one_vote(env: &TestEnv, tag: &str) -> Value {
    let report = env.quorate(&["verify", &env.reference(tag), "-o", "json"]).exits(1).json();
    assert_eq!(report["verdict"], "short", "{report:#}");
    assert_eq!(report["platforms"][0]["have"], 1, "{report:#}");
    report
}

/// The registry stores the signature, and the trusted log and timestamp authority confirm it.
#[test]
fn a_logged_and_timestamped_signature_of_a_stranger_is_no_vote() {
    let env = TestEnv::start().with_one_platform();
    let release = env.candidate_with_one_vote(GIT_TAG, "1");
    let genuine_key = fs::read(env.path("garnix.key")).unwrap();
    env.quorate(&["key", "generate", "stranger.key"]).exits(0);
    fs::copy(env.path("stranger.key"), env.path("garnix.key")).unwrap();
    env.edit_policy("garnix.key.pub", "stranger.key.pub");
    env.vote(&release, "garnix", GIT_TAG, "1");
    env.move_tag_by_hand("latest", &release.digest);
    env.quorate(&["verify", &env.reference("latest")]).exits(0);

    env.reset_policy();
    assert_eq!(assert_one_vote(&env, "latest")["ignored"][0]["reason"], "signer-unknown");

    env.write("garnix.key", genuine_key);
    env.vote(&release, "garnix", GIT_TAG, "1");
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
}

#[test]
fn a_compromised_job_cannot_vote_as_another_builder() {
    let env = TestEnv::start().with_one_platform();
    let release = env.candidate_with_one_vote(GIT_TAG, "1");
    // In the job's own policy, its key belongs to `garnix`.
    fs::copy(env.path("github.key"), env.path("garnix.key")).unwrap();
    env.edit_policy("garnix.key.pub", "github.key.pub");
    env.edit_policy("github.key.pub", "garnix.key.pub");
    env.vote(&release, "garnix", GIT_TAG, "1");
    env.move_tag_by_hand("latest", &release.digest);

    env.reset_policy();
    let report = assert_one_vote(&env, "latest");
    assert_eq!(describe_cell(&report, "linux/amd64", "garnix"), "rejected builder-claim");

    env.vote(&release, "basement", GIT_TAG, "1");
    env.quorate(&["verify", &env.reference("latest")]).exits(0);
}

#[test]
fn the_tags_and_the_record_of_a_promote_job_approve_nothing() {
    let env = TestEnv::start().with_one_platform();
    let release = env.candidate_with_one_vote(GIT_TAG, "1");
    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    env.write("lax.toml", env.policy_text(1));

    let report = env.promote(&release, &["--policy=lax.toml", "--record", "--key=gate.key"]).exits(0).json();
    assert_eq!(report["record"]["action"], "attached");
    for tag in ["1.4.2", "latest"] {
        assert_one_vote(&env, tag);
    }
}

#[test]
fn an_old_job_with_the_current_policy_undoes_no_release_and_no_withdrawal() {
    let env = TestEnv::start().with_one_platform();
    let old = env.release_version("1.4.2", "1");
    let new = env.release_version("1.5.0", "2");

    env.approve(&old, GIT_TAG, "1");
    env.promote(&old, &[]).exits(0);
    assert_eq!(env.tag_digest("latest").as_ref(), Some(&new.digest));

    env.withdraw(&new);
    env.promote(&old, &[]).exits(0);
    env.bed.registry.clear_requests();
    env.promote(&new, &[]).exits(1).notes("(withdrawn)");
    assert!(env.bed.registry.writes().is_empty());
    assert_eq!(env.tag_digest("latest"), Some(old.digest));
}

#[test]
fn an_exemption_of_a_cluster_releases_nothing() {
    let env = TestEnv::start().with_one_platform();
    let release = env.candidate_with_one_vote(GIT_TAG, "1");
    let (repository, digest) = (env.repository(), &release.digest);
    let exemption = format!(
        "repository = '{repository}'\ndigest = '{digest}'\nreason = 'urgent'\nuntil = 2100-01-01T00:00:00Z"
    );
    env.write("cluster.toml", format!("version = 1\nmode = 'enforce'\n[[exempt]]\n{exemption}\n"));
    env.write("pod.json", pod_with_image(&format!("{repository}@{digest}")).to_string());
    let run = |arguments: &[&str]| env.quorate_with(arguments, &[("QUORATE_CLUSTER", "cluster.toml")]);

    env.bed.registry.clear_requests();
    run(&["audit", "pod.json"]).exits(0);
    for command in ["verify", "promote"] {
        assert_eq!(run(&[command, &release.reference, "-o", "json"]).exits(1).json()["verdict"], "short");
    }
    assert!(env.bed.registry.writes().is_empty());
}

#[test]
fn a_pinned_digest_covers_the_policy_and_only_the_files_that_it_names() {
    let env = TestEnv::start().with_one_platform();
    let release = env.approved_version("1.4.2", "1");
    let verify =
        |pin: &str| env.quorate(&["verify", &release.reference, "--policy-digest", pin, "-o", "json"]);
    let verify_after_change = |file: &str| {
        let report = verify("any").exits(0).json();
        let pin = report["policy"]["digest"].as_str().unwrap();
        verify(pin).exits(0);

        let original = fs::read_to_string(env.path(file)).unwrap();
        env.write(file, format!("{original}\n"));
        let output = verify(pin);
        env.write(file, original);
        output
    };

    // So far, the trusted root comes from a variable.
    verify_after_change("root.json").exits(0);

    env.append_to_policy("[trust.default]\ntrusted_root = 'root.json'\n");
    for file in ["quorate.toml", "garnix.key.pub", "root.json"] {
        verify_after_change(file).exits(2).notes("not the pinned");
    }
}
