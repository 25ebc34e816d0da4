//! The command that `init` writes for ko, and the manual's recipe for `goreleaser`, in the build step of GitHub's runner.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use libtest_mimic::Trial;
use quorate_support::peers::process::path_with_programs;
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, TestEnv, build_image, clean_command, quorate_program, run_git};

use super::tutorial::parse_yaml;
use crate::jobs::hosted_runner::{DOCKER_HUB, HostedRunner};
use crate::jobs::manual::read_printed_block;

const JOB_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.github/actions/build/build.sh");
/// A program without imports, so that Go only compiles its runtime.
const PROGRAM: &str =
    "package main\n\nvar version, commit, date string\n\nfunc main() { println(version, commit, date) }\n";
/// A wrapper for `go` with one cache for all builds. For `go run`, it starts the installed ko instead of compiling it.
const GO_SCRIPT: &str = r#"#!/bin/sh
export GOCACHE='@CACHE@'
if [ "$1" != run ]; then exec '@GO@' "$@"; fi
shift 2
exec ko "$@"
"#;
const GORELEASER_SETTINGS: &str = "version: 2
builds:
  - binary: app
    targets: [linux_amd64_v1, linux_arm_6]
    env: [CGO_ENABLED=0]
    flags: [-trimpath, -buildvcs=false]
    ldflags: -s -w -X main.version={{.Version}} -X main.commit={{.Commit}} -X main.date={{.CommitDate}}
";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("go_tools::two_jobs_get_one_image_from_ko", [Peer::Go, Peer::Ko], build_with_ko),
        peers.trial(
            "go_tools::the_recipe_gives_the_programs_of_goreleaser",
            [Peer::Go, Peer::Goreleaser, Peer::Buildkit],
            follow_goreleaser_recipe,
        ),
    ]
}

/// A Go project in the folder `app`.
struct GoProject {
    env: TestEnv,
    search_path: std::ffi::OsString,
    /// Such as `go1.26.3`.
    go_version: String,
}

impl GoProject {
    fn new(go: &Path, tools: &[&Path]) -> Self {
        let env = TestEnv::start();
        let search_path = path_with_programs(&env.path("bin"), tools);
        let cache = concat!(env!("CARGO_TARGET_TMPDIR"), "/go-cache");
        env.write("bin/go", GO_SCRIPT.replace("@CACHE@", cache).replace("@GO@", go.to_str().unwrap()));
        fs::set_permissions(env.path("bin/go"), fs::Permissions::from_mode(0o755)).unwrap();
        let version =
            run_successfully(clean_command(go).args(["env", "GOVERSION"]).current_dir(env.folder()));

        run_git(env.folder(), &["init", "--quiet", "--initial-branch=main", "app"]);
        run_git(&env.path("app"), &["remote", "add", "origin", "https://github.com/acme/app"]);
        env.write("app/go.mod", "module app.example/app\n\ngo 1.24.0\n");
        env.write("app/main.go", PROGRAM);
        Self { env, search_path, go_version: String::from_utf8(version).unwrap().trim().to_owned() }
    }

    /// Runs `init` in a project whose old workflow has this step. Returns its output, and the command that the new jobs
    /// run.
    fn init(&self, old_step: &str) -> (String, String) {
        fs::create_dir_all(self.env.path("app/.github/workflows")).unwrap();
        let old =
            format!("on: {{ push: {{ tags: [v*] }} }}\njobs:\n  image:\n    steps:\n      - {old_step}\n");
        self.env.write("app/.github/workflows/old.yml", old);
        self.commit();

        let mut init =
            self.env.command(&["init", "--offline", "--platform=amd64", "--image", &self.env.repository()]);
        init.args(["--transparency=none", "--public-key=../github.key.pub"]).env_remove("QUORATE_POLICY");
        let output = ProgramOutput::from_command(init.current_dir(self.env.path("app"))).exits(0);

        let workflow = fs::read_to_string(self.env.path("app/.github/workflows/release-images.yml")).unwrap();
        let build = parse_yaml(&workflow)["jobs"]["images"]["with"]["build"].as_str().unwrap().to_owned();
        (output.stdout + &output.stderr, build)
    }

    fn commit(&self) {
        run_git(&self.env.path("app"), &["add", "--all"]);
        run_git(&self.env.path("app"), &["commit", "--quiet", "--message", "a"]);
        run_git(&self.env.path("app"), &["tag", "--force", "v1.4.2"]);
    }

    /// A command in a new checkout on a new runner, whose home is the folder `name`. Returns the checkout too.
    fn prepare_job(&self, name: &str, program: &str) -> (Command, PathBuf) {
        let commit = run_git(&self.env.path("app"), &["rev-parse", "HEAD"]);
        let home = self.env.path(name);
        let runner =
            HostedRunner::github(&home, DOCKER_HUB).with_github_job("https://github.com", "v1.4.2", &commit);
        run_git(&home, &["clone", "--quiet", "--branch=v1.4.2", "../app", "work/app"]);

        let mut job = clean_command(program);
        runner.prepare(&mut job).env("PATH", &self.search_path).current_dir(home.join("work/app"));
        (job, home.join("work/app"))
    }

    /// Runs the build step, checks the platform of the image `result`, and returns the checkout.
    fn build(&self, name: &str, command: &str, system: &str) -> PathBuf {
        let (mut job, checkout) = self.prepare_job(name, "bash");
        job.arg(JOB_SCRIPT).envs([
            ("BUILD", command),
            ("SYSTEM", system),
            ("RESULT", "result"),
            ("KEEP", ""),
            ("OUTPUT", ""),
        ]);
        run_successfully(&mut job);

        let result = checkout.join("result");
        self.env
            .quorate(&["push", result.to_str().unwrap(), &self.env.repository(), "--platform", system])
            .exits(0);
        checkout
    }
}

fn build_with_ko([go, ko]: [&Path; 2]) {
    let project = GoProject::new(go, &[ko]);
    let (output, command) = project.init("run: ko build --bare .");

    let installed =
        include_str!("../../../.ci/conda.txt").split_whitespace().find_map(|word| word.strip_prefix("ko="));
    assert!(command.contains(&format!("go run github.com/google/ko@v{} ", installed.unwrap())), "{command}");

    // The project follows the advice of `init`.
    let words: Vec<&str> = output.split_whitespace().collect();
    assert!(
        ["`GOTOOLCHAIN=goVERSION`", "`defaultBaseImage:"].iter().all(|word| words.contains(word)),
        "{output}"
    );
    let command = command.replace("go run", &format!("GOTOOLCHAIN={} go run", project.go_version));
    let host = project.env.host();
    let base = build_image("amd64", "base").push(&host, "acme/base", "latest").unwrap();
    project.env.write("app/.ko.yaml", format!("defaultBaseImage: {host}/acme/base@{base}\n"));
    project.commit();

    // ko refuses a path with a capital letter, and a runner may have one in its temporary folder.
    let [one, other] =
        ["runner", "Runner-2"].map(|name| project.build(name, &command, "x86_64-linux").join("result"));
    project.env.quorate(&["compare", one.to_str().unwrap(), other.to_str().unwrap()]).exits(0);

    // `init` also prints how the old job can keep its build, which pushes the image itself.
    let (mut old_job, _) = project.prepare_job("old", "bash");
    let script = "ko build --bare --tags git-1-amd64 --oci-layout-path result .
        \"$0\" attest \"$KO_DOCKER_REPO:git-1-amd64\" --result result --builder github --key \"$1\" --transparency none";
    old_job.args(["-ec", script]).arg(quorate_program()).arg(project.env.path("github.key"));
    run_successfully(old_job.env("KO_DOCKER_REPO", project.env.repository()));
}

fn follow_goreleaser_recipe([go, goreleaser, buildkit]: [&Path; 3]) {
    let project = GoProject::new(go, &[goreleaser, &buildkit.join("buildkitd"), &buildkit.join("buildctl")]);
    project.env.write("app/.goreleaser.yaml", GORELEASER_SETTINGS);
    project.env.write("app/Dockerfile", "FROM scratch\nCOPY app /app\n");
    let (_, command) = project.init("run: goreleaser release");

    let recipe = read_printed_block("guides/dockerfile.md", "-X main.version")
        .replace("go1.25.5", &project.go_version);
    let script = fs::read_to_string(project.env.path("app/build-image")).unwrap();
    project
        .env
        .write("app/build-image", script.replace("\nbuildctl build", &format!("\n{recipe}buildctl build")));
    project.commit();

    let (mut old_job, old_checkout) = project.prepare_job("old", "goreleaser");
    run_git(&old_checkout, &["remote", "set-url", "origin", "https://github.com/acme/app"]);
    run_successfully(old_job.arg("build"));

    for (system, target) in [("x86_64-linux", "app_linux_amd64_v1"), ("armv6l-linux", "app_linux_arm_6")] {
        let program = fs::read(project.build(system, &command, system).join("app")).unwrap();
        assert!(program == fs::read(old_checkout.join("dist").join(target).join("app")).unwrap(), "{system}");
    }
}
