//! A project whose releases real Nix builds. The store of the machine is the folder `nix/store`.
//!
//! Each derivation sees the folder `machine` as `/machine`. Its files stand for the hardware, or for an attacker.
//! That folder is read-only under `rebuild`, so a derivation can only write to its pipes.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::upstream::UpstreamProject;
use crate::{AMD64, ARM64, ProgramOutput, clean_command};

/// The architecture and the Nix system of this machine.
pub const OWN_PLATFORM: (&str, &str) = if cfg!(target_arch = "aarch64") { ARM64 } else { AMD64 };

pub struct FlakeProject {
    pub upstream: UpstreamProject,
    /// The settings of Nix, for both builders.
    nix_config: String,
    /// The pipe `machine/steps`, to which each derivation writes its name.
    steps: File,
}

impl FlakeProject {
    /// The policy requires two votes for the platform of this machine.
    #[expect(clippy::new_without_default, reason = "it starts servers")]
    pub fn new() -> Self {
        let upstream = UpstreamProject { builds_flakes: true, ..UpstreamProject::new() };
        upstream.env.edit_policy("amd64\"]\noptional = [\"linux/arm64", OWN_PLATFORM.0);
        fs::create_dir(upstream.env.path("machine")).unwrap();

        let nix_config = format!(
            "experimental-features = nix-command flakes\nbuild-users-group =\nsubstituters =\nflake-registry =\n\
             sandbox = true\nsandbox-paths = /bin /usr /lib /lib64? /etc/alternatives? /machine={}\n",
            upstream.env.path("machine").display()
        );
        let steps = create_pipe(&upstream.env.path("machine/steps"));
        Self { upstream, nix_config, steps }
    }

    /// Adds a line to `nix.conf`. `$PWD` is the folder of the test.
    pub fn configure_nix(&mut self, line: &str) {
        let folder = self.upstream.env.folder().to_str().unwrap();
        writeln!(self.nix_config, "{}", line.replace("$PWD", folder)).unwrap();
    }

    pub fn add_nix2container(&mut self, program: &Path) {
        self.configure_nix(&format!("extra-sandbox-paths = /tools/nix2container={}", program.display()));
    }

    /// Writes a flake with these packages. They can use the functions of `flake_project.nix`.
    pub fn write_flake(&self, packages: &str) {
        self.write_flake_in(".", "", packages);
    }

    pub fn write_flake_in(&self, folder: &str, inputs: &str, packages: &str) {
        let env = &self.upstream.env;
        let system = OWN_PLATFORM.1;
        fs::create_dir_all(env.path("origin").join(folder)).unwrap();
        env.write(&format!("origin/{folder}/tools.nix"), include_str!("flake_project.nix"));
        env.write(
            &format!("origin/{folder}/flake.nix"),
            format!(
                "{{ inputs = {{ {inputs} }};\n\
                 outputs = inputs: {{ packages.{system} = with import ./tools.nix \"{system}\"; rec {{\n{packages}\n}}; }}; }}"
            ),
        );
    }

    /// Gives a command the Nix of this machine.
    pub fn with_nix(&self, mut command: Command) -> Command {
        for (name, folder) in [("STORE", "store"), ("STATE", "var"), ("LOG", "log"), ("CONF", "conf")] {
            command.env(format!("NIX_{name}_DIR"), self.upstream.env.path("nix").join(folder));
        }
        command.env("NIX_CONFIG", &self.nix_config).env("QUORATE_MOUNT", find_folder_of_nix());
        command.env("QUORATE_REBUILD_CACHE", "none").env("QUORATE_BUILD_PLATFORM", OWN_PLATFORM.1);
        command
    }

    pub fn shell_command(&self, script: &str) -> Command {
        self.with_nix(self.upstream.rebuilder_command("sh".as_ref(), &["-euc", script]))
    }

    /// Runs a script that must succeed.
    pub fn run_shell(&self, script: &str) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.shell_command(script)).exits(0)
    }

    /// The first builder builds the package `app` in the store of the machine, pushes it, and votes. Returns the commit.
    pub fn release(&self, tag: &str) -> String {
        let commit = self.upstream.commit_and_tag(tag);
        self.run_shell("nix build ./origin#app --out-link first");
        self.publish_first_build(&commit, tag);
        commit
    }

    /// Pushes the link `first`, votes for it, and removes the link.
    pub fn publish_first_build(&self, commit: &str, tag: &str) {
        self.upstream.publish(commit, &["first"]);
        self.upstream.vote(commit, &format!("refs/tags/{tag}"), "first", &[]);
        fs::remove_file(self.upstream.env.path("first")).unwrap();
        self.take_steps();
    }

    /// The derivations that ran since the last call.
    pub fn take_steps(&self) -> String {
        // The pipe has no end, so this byte marks one.
        (&self.steps).write_all(&[0]).unwrap();
        let steps = BufReader::new(&self.steps).split(0).next().unwrap().unwrap();
        let steps = String::from_utf8(steps).unwrap();
        steps.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    pub fn list_warnings(run: &ProgramOutput) -> Vec<&str> {
        run.stderr.lines().filter(|line| line.contains("warning")).collect()
    }

    pub fn rebuild_command(&self, more: &[&str]) -> Command {
        self.with_nix(self.upstream.rebuild_command(more))
    }

    pub fn rebuild(&self, more: &[&str]) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.rebuild_command(more))
    }

    /// Commits the files, and runs `rebuild --check`. No other build must match, so the paths begin with `/nix/store`.
    pub fn check(&self, more: &[&str]) -> ProgramOutput {
        self.upstream.git(&["add", "--all"]);
        self.upstream.git(&["commit", "--quiet", "--allow-empty", "--message", "Check"]);
        let mut check =
            self.with_nix(self.upstream.rebuild_command_without_key(&[&["--check"], more].concat()));
        let env = &self.upstream.env;
        check.env_remove("NIX_STORE_DIR");
        check.current_dir(env.path("origin")).env("QUORATE_REBUILD_STATE", env.path("state"));
        ProgramOutput::from_command(&mut check)
    }
}

/// The installation of the Nix on `PATH`, for `--mount`. A newer Nix is in the cache of the gate, with its libraries.
pub fn find_folder_of_nix() -> PathBuf {
    let path = std::env::var_os("PATH").unwrap();
    let nix = std::env::split_paths(&path).find_map(|folder| folder.join("nix").canonicalize().ok());
    nix.unwrap().ancestors().nth(2).unwrap().to_owned()
}

/// A named pipe. While the result is open, other programs open the pipe without waiting.
pub fn create_pipe(path: &Path) -> File {
    assert!(clean_command("mkfifo").arg(path).status().unwrap().success());
    File::options().read(true).write(true).open(path).unwrap()
}

impl Drop for FlakeProject {
    /// Store paths are read-only.
    fn drop(&mut self) {
        let _ = clean_command("chmod").args(["-R", "u+w"]).arg(self.upstream.env.folder()).status();
    }
}
