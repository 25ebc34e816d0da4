//! Whole reports and generated files, as users see them. They are in `tests/snapshots`.
//!
//! `SNAPSHOTS=overwrite cargo test --test it snapshots` writes them again.

use std::fmt::Write as _;
use std::path::Path;

use quorate_support::{ProgramOutput, TestEnv, build_image, hide_times};
use snapbox::Data;

use crate::builders::checkout::{Checkout, PIECES};
use crate::builders::fake_nix::{new_project, publish_and_vote};

#[track_caller]
fn assert_snapshot(name: &str, text: &str) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/snapshots/{name}.txt"));
    snapbox::assert_data_eq!(text, Data::read_from(&file, None).raw());
}

/// Replaces the values that differ between runs: digests, the port and the folder.
fn format_run(env: &TestEnv, command: &str, run: &ProgramOutput) -> String {
    let text = format!("$ quorate {command}\n{}{}# exit code {}\n\n", run.stdout, run.stderr, run.code);
    let text = text.replace(&env.host(), "HOST").replace(env.folder().to_str().unwrap(), "FOLDER");

    let mut parts = text.split("sha256:");
    let start = parts.next().unwrap().to_owned();
    parts.fold(start, |text, part| text + "DIGEST" + part.trim_start_matches(|c: char| c.is_ascii_hexdigit()))
}

/// Runs commands in which `IMAGE` stands for the repository.
fn record(env: &TestEnv, commands: &[&str]) -> String {
    let run = |command: &&str| {
        let line = command.replace("IMAGE", &env.repository());
        format_run(env, command, &env.quorate(&line.split(' ').collect::<Vec<_>>()))
    };
    commands.iter().map(run).collect()
}

#[test]
fn the_files_and_steps_of_init() {
    let key = concat!(env!("CARGO_MANIFEST_DIR"), "/policies/keys/github.pub");
    for (name, host, options) in [
        ("github-flake", "github.com", &["--package", "app-image"][..]),
        ("github-branch", "github.com", &["--branch", "main"]),
        ("gitlab", "gitlab.com", &["--package", "app-image", "--job-image", "registry.example/nix:1"]),
        ("forgejo", "codeberg.org", &["--package", "app-image", "--public-key", key]),
    ] {
        let checkout = Checkout::with_origin(&format!("git@{host}:Acme/My-App.git"));
        checkout.write("Dockerfile", "FROM scratch\nARG VERSION\n");
        let run = checkout
            .run(&[&["init", "--pieces", &PIECES.replace("github.com", host)], options].concat())
            .exits(0);

        let mut text = run.stderr;
        for file in run.stdout.lines() {
            write!(text, "\n--- {file}\n{}", checkout.read(file)).unwrap();
        }
        assert_snapshot(&format!("init-{name}"), &text);
    }
}

#[test]
fn the_reports_about_images() {
    let env = TestEnv::start();
    for (file, architecture, message) in
        [("amd64.tar", "amd64", "a"), ("arm64.tar", "arm64", "a"), ("other.tar", "amd64", "b")]
    {
        env.write(file, build_image(architecture, message).docker_archive());
    }

    let commands = [
        "push amd64.tar IMAGE:git-1 --suffix arch",
        "assemble IMAGE:git-1",
        "push arm64.tar IMAGE:git-1 --suffix arch",
        "assemble IMAGE:git-1",
        "inspect IMAGE:git-1",
        "resolve IMAGE:git-1",
        "compare ./amd64.tar ./other.tar",
    ];
    assert_snapshot("images", &record(&env, &commands));
}

#[test]
fn the_reports_of_a_release() {
    let env = TestEnv::start().with_any_version();
    let release = env.assemble_candidate("git-1", "hello");
    let promote = "promote IMAGE:git-1 --tag 1.4.2,latest";

    env.attest_all(&release, &["github"]);
    assert_snapshot(
        "waiting",
        &record(&env, &["policy check quorate.toml", "verify IMAGE:git-1", promote, "explain split-files"]),
    );

    env.attest_all(&release, &["garnix"]);
    env.write("pod.yaml", format!("{{ apiVersion: v1, kind: Pod, metadata: {{ name: web }}, spec: {{ containers: [{{ name: app, image: '{}' }}] }} }}", env.reference("1.4.2")));
    assert_snapshot("released", &record(&env, &[promote, promote, "verify IMAGE:latest", "audit pod.yaml"]));
}

#[test]
fn the_report_of_a_second_builder() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let run = project.rebuild(&["--quiet", "-o", "text"]);
    assert_snapshot("rebuild", &format_run(&project.env, "rebuild --quiet", &run));
}

#[test]
fn the_reports_about_votes() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let three_days_ago = (jiff::Timestamp::now().as_second() - 3 * 86_400).to_string();
    let attest = |builder, system| {
        env.attest(&release, builder, system, &["--sequence", &three_days_ago, "--ref", "refs/tags/v1.4.2"])
            .exits(0)
    };
    let log = format!("{}={}/api/v2", env.bed.log.origin(), env.bed.log.url());
    let monitor = ["monitor", "--state", "state.json", "--log-url", &log];
    env.quorate(&[&monitor[..], &["--first"]].concat()).exits(0);

    let mut text = format_run(&env, "attest", &attest("github", "x86_64-linux"));
    attest("github", "aarch64-linux");
    attest("garnix", "x86_64-linux");
    text += &record(&env, &["status"]);

    attest("garnix", "aarch64-linux");
    env.quorate(&["promote", &release.reference, "--tag", "1.4.2,latest"]).exits(0);
    text += &record(&env, &["status"]);
    text += &format_run(&env, "monitor", &env.quorate(&monitor));
    assert_snapshot("votes", &hide_times(&text.replace(env.bed.log.origin(), "LOG")));
}
