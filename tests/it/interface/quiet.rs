//! `--quiet` drops progress and notes, and no warning.

use quorate_support::{ProgramOutput, TestEnv};

use crate::builders::fake_nix::{new_project, publish_and_vote};

/// Requires the warning from a quiet run, and no note.
#[track_caller]
fn assert_quiet_warning(stderr: &str, warning: &str, command: &str) {
    let has_warning = stderr.lines().any(|line| line.starts_with("warning: ") && line.contains(warning));
    assert!(has_warning, "`{command}` lacks the warning:\n{stderr}");
    assert!(!stderr.contains("note: ") && !stderr.contains("warning: warning"), "`{command}`:\n{stderr}");
}

/// `APP` stands for the repository of the policy.
#[track_caller]
fn check_quiet_run(env: &TestEnv, command: &str, warning: &str) {
    let line = format!("{command} --quiet").replace("APP", &env.repository());
    let run = env.quorate(&line.split(' ').collect::<Vec<_>>());
    assert_quiet_warning(&run.stderr, warning, command);
}

#[test]
fn each_command_that_reads_a_policy_warns_about_it() {
    let env = TestEnv::start().with_rules("tag = [{ name = '{version}', rule = 'immutable' }]");
    env.release_version("1.0.0", "10");
    let policy = std::fs::read_to_string(env.path("quorate.toml")).unwrap();
    env.write("quorate.toml", policy + "\n[trust.spare]\ntransparency = 'none'\n");
    env.write("cluster.toml", "version = 1\nmode = 'warn'\n");
    let spec = format!("{{ containers: [{{ name: app, image: '{}' }}] }}", env.reference("1.0.0"));
    env.write(
        "pod.yaml",
        format!("{{ apiVersion: v1, kind: Pod, metadata: {{ name: web }}, spec: {spec} }}"),
    );

    for command in [
        "anchor status",
        "attest APP:1.0.0 --key github.key",
        "audit pod.yaml",
        "inspect APP:1.0.0",
        "monitor --state monitor.json",
        "pack APP:1.0.0 --out app.pack",
        "promote APP:1.0.0 --dry-run",
        "publish APP --to APP-public --dry-run",
        "status",
        "verify APP:1.0.0",
        "webhook check --cluster cluster.toml",
        &format!(
            "webhook manifests --policy quorate.toml --cluster cluster.toml --image registry.example/quorate@sha256:{:064}",
            0
        ),
    ] {
        check_quiet_run(&env, command, "`[trust.spare]` has no effect");
    }
}

#[test]
fn a_tag_that_loses_a_platform_gets_a_warning_also_in_json() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "one");
    std::fs::remove_file(env.path("quorate.toml")).unwrap();
    let assemble = |images: usize| {
        let sources = release.images.iter().take(images);
        let sources: Vec<_> =
            sources.map(|image| format!("{}@{}", env.repository(), image.manifest_digest)).collect();
        let mut arguments = vec!["assemble", "--quiet", "-o", "json", &release.reference];
        arguments.extend(sources.iter().map(String::as_str));
        ProgramOutput::from_command(env.command(&arguments).env_remove("QUORATE_POLICY")).exits(0)
    };

    let whole = assemble(2);
    assert_eq!((whole.stderr.as_str(), &whole.json()["warnings"]), ("", &serde_json::json!([])));

    let partial = assemble(1);
    assert_quiet_warning(&partial.stderr, "linux/arm64", "assemble");
    assert_eq!(partial.stderr, format!("warning: {}\n", partial.json()["warnings"][0].as_str().unwrap()));
}

#[test]
fn a_rollback_that_will_not_last_gets_a_warning() {
    let env = TestEnv::start().with_rules("tag = [{ name = 'latest', rule = 'newest' }]");
    let old = env.release_version("1.0.0", "10");
    env.release_version("1.1.0", "20");
    env.bed.registry.add_fault(quorate_bed::Fault::status(400).path(".rollback-"));
    check_quiet_run(&env, &format!("promote {} --allow-rollback", old.reference), "Only a withdrawal");
}

#[test]
fn a_second_builder_warns_without_its_progress() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let run = project.rebuild(&["--quiet", "--ref", "refs/tags/other"]);
    assert_quiet_warning(&run.stderr, "no branch or tag matches", "rebuild");
}
