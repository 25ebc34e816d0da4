//! A project with a git repository and a first builder, `github`. The builder `basement` rebuilds its releases.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use crate::{AMD64, ProgramOutput, SOURCE, TestEnv, run_git, without_root};

pub struct UpstreamProject {
    pub env: TestEnv,
    /// Whether real Nix builds. Its store and its pipes in the folder of the test need one account for both builders.
    pub builds_flakes: bool,
}

impl UpstreamProject {
    /// The policy requires two votes for `linux/amd64`, from one source and for the target `app`.
    #[expect(clippy::new_without_default, reason = "it starts servers")]
    pub fn new() -> Self {
        let env = TestEnv::start();
        run_git(env.folder(), &["init", "--quiet", "--initial-branch", "main", "origin"]);
        let (origin, address) = (env.path("origin"), SOURCE.trim_start_matches("git+"));
        env.write(".gitconfig", format!("[url \"{}\"]\ninsteadOf = {address}\n", origin.display()));
        fs::create_dir(env.path("bin")).unwrap();
        let upstream = Self { env, builds_flakes: false };
        let rule = format!("]\noptional = [\"linux/arm64\"]\nsources = [\"{SOURCE}\"]\ntargets = [\"app\"]");
        upstream.env.edit_policy(", \"linux/arm64\"]", &rule);
        upstream
    }

    /// The text of a file. It is empty if the file does not exist.
    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.env.path(name)).unwrap_or_default()
    }

    /// Puts a shell script on the rebuilder's `PATH`.
    pub fn install_script(&self, name: &str, script: &str) {
        let path = self.env.path("bin").join(name);
        fs::write(&path, format!("#!/bin/sh\nset -eu\n{script}\n")).unwrap();
        fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
    }

    pub fn git(&self, arguments: &[&str]) -> String {
        run_git(&self.env.path("origin"), arguments)
    }

    /// Commits the files in `origin`, and returns the commit.
    pub fn commit_and_tag(&self, tag: &str) -> String {
        self.git(&["add", "--all"]);
        self.git(&["commit", "--quiet", "--allow-empty", "--message", tag]);
        self.git(&["tag", "--force", "--annotate", "--message", tag, tag]);
        self.git(&["rev-parse", "HEAD"])
    }

    /// Commits `image.tar` as `v1.0.0`, and publishes it with the first vote.
    pub fn release_image(&self, archive: &[u8]) {
        self.env.write("origin/image.tar", archive);
        let commit = self.commit_and_tag("v1.0.0");
        self.publish(&commit, &["origin/image.tar"]);
        self.vote(&commit, "refs/tags/v1.0.0", "origin/image.tar", &[]);
    }

    pub fn candidate(&self, commit: &str) -> String {
        self.env.reference(&format!("git-{commit}"))
    }

    /// Pushes and assembles the candidate of a commit.
    pub fn publish(&self, commit: &str, results: &[&str]) {
        let pushed = results.iter().map(|result| {
            let run = self.env.quorate(&["push", result, &self.env.repository(), "-o", "json"]).exits(0);
            format!("{}@{}", self.env.repository(), run.json()["image"]["digest"].as_str().unwrap())
        });
        ProgramOutput::from_command(self.env.command(&["assemble", &self.candidate(commit)]).args(pushed))
            .exits(0);
    }

    /// Votes as the first builder. `more` replaces options.
    pub fn vote(&self, commit: &str, git_ref: &str, result: &str, more: &[&str]) {
        let candidate = self.candidate(commit);
        let mut arguments = vec!["attest", &candidate, "--no-infer", "--ref", git_ref, "--result", result];
        let usual = [
            ["--builder", "github"],
            ["--key", "github.key"],
            ["--commit", commit],
            ["--sequence", "1763700000"],
            ["--source-uri", SOURCE],
            ["--target", "app"],
        ];
        arguments.extend(usual.iter().filter(|[name, _]| !more.contains(name)).flatten().chain(more));
        self.env.quorate(&arguments).exits(0);
    }

    /// A program with the settings of the rebuilder, but without its key.
    pub fn rebuilder_command(&self, program: &Path, arguments: &[&str]) -> Command {
        let mut command = self.env.script_command(program, arguments);
        let path = command.get_envs().find(|(name, _)| *name == "PATH").unwrap().1.unwrap().to_owned();
        let path = [self.env.path("bin")].into_iter().chain(std::env::split_paths(&path));
        command.env("PATH", std::env::join_paths(path).unwrap()).envs([
            ("QUORATE_BUILDER", "basement"),
            ("QUORATE_MIN_FREE", "0"),
            ("QUORATE_OUTPUT", "json"),
            ("QUORATE_REBUILD_REF", "refs/tags/*"),
            ("QUORATE_REBUILD_STATE", "state"),
            ("QUORATE_SINCE", "any"),
            ("QUORATE_BUILD_PLATFORM", AMD64.1),
        ]);
        if self.builds_flakes { without_root(command) } else { command }
    }

    pub fn rebuild_command_without_key(&self, more: &[&str]) -> Command {
        self.rebuilder_command(crate::quorate_program(), &[&["rebuild"], more].concat())
    }

    /// Runs the building half as in a container that has no key files.
    pub fn without_key_files<T>(&self, run: impl FnOnce() -> T) -> T {
        let (here, away) = (self.env.folder(), self.env.path("away"));
        let names = fs::read_dir(here).unwrap().map(|entry| entry.unwrap().file_name());
        let keys: Vec<_> = names.filter(|name| Path::new(name).extension() == Some("key".as_ref())).collect();
        let shift = |from: &Path, to: &Path| {
            for key in &keys {
                fs::rename(from.join(key), to.join(key)).unwrap();
            }
        };
        fs::create_dir_all(&away).unwrap();
        shift(here, &away);
        let result = run();
        shift(&away, here);
        result
    }

    /// Runs the building half, with the folder `builds`.
    pub fn build_only(&self, more: &[&str]) -> ProgramOutput {
        self.without_key_files(|| {
            ProgramOutput::from_command(
                &mut self.rebuild_command_without_key(&[&["--build-only", "builds"], more].concat()),
            )
        })
    }

    pub fn rebuild_command(&self, more: &[&str]) -> Command {
        self.rebuild_command_without_key(&[&["--key", "basement.key"], more].concat())
    }

    pub fn rebuild(&self, more: &[&str]) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.rebuild_command(more))
    }

    /// The paths of the manifests that the registry was asked to store, apart from the reports of a builder.
    pub fn list_stored_manifests(&self) -> Vec<String> {
        let paths = self.env.bed.registry.writes().into_iter().map(|request| request.path);
        paths.filter(|path| path.contains("/manifests/") && !path.ends_with(".report")).collect()
    }

    /// Commits a policy and the public keys. The verifier keeps its own copy, `quorate.toml` in the folder of the test.
    pub fn push_policy(&self, policy: &str) {
        self.env.write("origin/quorate.toml", policy);
        let names = fs::read_dir(self.env.folder()).unwrap().map(|entry| entry.unwrap().file_name());
        for name in names.filter(|name| Path::new(name).extension() == Some("pub".as_ref())) {
            fs::copy(self.env.folder().join(&name), self.env.path("origin").join(&name)).unwrap();
        }
        self.git(&["add", "--all"]);
        self.git(&["commit", "--quiet", "--allow-empty", "--message", "Change the policy"]);
    }

    pub fn is_approved(&self, commit: &str) -> bool {
        let run = self.env.quorate(&["verify", &self.candidate(commit)]);
        assert!(run.code < 2, "{}", run.stderr);
        run.code == 0
    }
}

/// The ref and status of each row of a report, sorted.
pub fn list_build_statuses(run: &ProgramOutput) -> Vec<String> {
    let report = run.json();
    let rows = report["builds"].as_array().unwrap().iter().map(|row| {
        let name = row["ref"].as_str().unwrap_or("-").rsplit('/').next().unwrap();
        format!("{name} {}", row["status"].as_str().unwrap())
    });
    let mut rows: Vec<String> = rows.collect();
    rows.sort();
    rows
}

/// The detail of the first row of a report.
pub fn first_build_detail(run: &ProgramOutput) -> String {
    run.json()["builds"][0]["detail"].as_str().unwrap().to_owned()
}
