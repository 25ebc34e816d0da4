//! No tag is written on a read from before a failure. The test of `publish` is in `promotion/publish/faults.rs`.

use quorate_bed::RegistryOptions;
use quorate_support::paused_job::{FailedRequests, PausedJob};
use quorate_support::{ProgramOutput, TestEnv, build_image};

const TAG_RULES: &str =
    r#"tag = [{ name = "{version}", rule = "immutable" }, { name = "edge", rule = "forward" }]"#;

fn start_env(tag_parameters: bool) -> TestEnv {
    TestEnv::new(RegistryOptions { tag_deletion: true, tag_parameters, ..RegistryOptions::default() })
        .with_one_platform()
        .with_quorum(1)
}

/// The second job writes the candidate `git-3`.
fn assert_keeps_other_writes(
    env: &TestEnv,
    arguments: &[&str],
    tags: &[(&str, Option<&[u8]>)],
    failed: FailedRequests,
) {
    let job = PausedJob {
        env,
        registry: &env.bed.registry,
        path: "acme/app",
        tags,
        other_index: &env.read_manifest("git-3"),
        // `assemble` and `push` create no version tag under a policy that is named.
        run: &|| ProgramOutput::from_command(env.command(arguments).env_remove("QUORATE_POLICY")),
    };
    job.assert_keeps_other_writes(failed);
}

fn disturb_promote(failed: FailedRequests) {
    let env = start_env(false).with_rules(TAG_RULES);
    for sequence in ["1", "2", "3"] {
        env.candidate_with_one_vote(&format!("refs/tags/v1.4.{sequence}"), sequence);
    }

    let older = env.read_manifest("git-1");
    let promote = ["promote", &env.reference("git-2"), "--tag", "1.4.2,edge"];
    assert_keeps_other_writes(&env, &promote, &[("1.4.2", None), ("edge", Some(&older))], failed);
}

fn disturb_untag(failed: FailedRequests) {
    let env = start_env(false).with_rules(TAG_RULES);
    env.candidate_with_one_vote("refs/tags/v1.4.2", "2");
    env.assemble_commit("3");

    let candidate = env.read_manifest("git-2");
    let promote = ["promote", &env.reference("git-2"), "--tag", "1.4.2", "--untag", "pr-7"];
    assert_keeps_other_writes(&env, &promote, &[("pr-7", Some(&candidate))], failed);
}

/// With `tag_parameters`, one request writes both tags.
fn disturb_new_versions(command: &str, tag_parameters: bool, failed: FailedRequests) {
    let env = start_env(tag_parameters);
    env.assemble_commit("3");
    env.push("git-2-amd64", "amd64", "2");
    env.write("app.tar", build_image("amd64", "2").docker_archive());
    // Only without a policy do these commands write a version.
    std::fs::remove_file(env.path("quorate.toml")).unwrap();
    let (version, source) = (env.reference("1.4.2"), env.reference("git-2-amd64"));
    let operands: [&str; 2] = if command == "push" { ["app.tar", &version] } else { [&version, &source] };

    let arguments = [&[command][..], &operands, &["--tag", "1.5"]].concat();
    assert_keeps_other_writes(&env, &arguments, &[("1.4.2", None), ("1.5", None)], failed);
}

#[test]
fn promote_keeps_the_tags_that_another_job_writes_in_a_pause() {
    disturb_promote(FailedRequests::NearTheWrites);
}

#[test]
fn untag_keeps_a_tag_that_another_job_writes_in_a_pause() {
    disturb_untag(FailedRequests::NearTheWrites);
}

#[test]
fn assemble_and_push_keep_the_versions_that_another_job_writes_in_a_pause() {
    disturb_new_versions("assemble", true, FailedRequests::NearTheWrites);
    disturb_new_versions("push", false, FailedRequests::NearTheWrites);
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_no_failed_request_loses_the_write_of_another_job() {
    disturb_promote(FailedRequests::All);
    disturb_untag(FailedRequests::All);
    for command in ["assemble", "push"] {
        for tag_parameters in [false, true] {
            disturb_new_versions(command, tag_parameters, FailedRequests::All);
        }
    }
}
