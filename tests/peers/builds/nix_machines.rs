//! The machines of a project with a flake: a git host, a registry, and one Nix machine after another.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_support::flake_project::find_folder_of_nix;
use quorate_support::git_server::GitServer;
use quorate_support::peers::process::path_with_programs;
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::{ProgramOutput, clean_command, quorate_program, run_git};
use tempfile::TempDir;

use super::nix::nix_variables;
use crate::jobs::hosted_runner::{DOCKER_HUB, HostedRunner};

/// The folder of the project's own checkout, which the git host serves.
pub(super) const CHECKOUT: &str = "forge/acme/app";

pub(super) struct NixMachines {
    folder: TempDir,
    pub(super) forge: GitServer,
    pub(super) registry: RealRegistry,
    /// The variables of every machine.
    pub(super) variables: Vec<(&'static str, OsString)>,
}

impl NixMachines {
    /// Derivations use the programs of this machine, because there is no nixpkgs. `tools` are further programs.
    pub(super) fn start(registry: &Path, nix: &Path, tools: &[&Path]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let checkout = folder.path().join(CHECKOUT);
        fs::create_dir_all(&checkout).unwrap();
        let forge = GitServer::start(&folder.path().join("forge"));
        run_git(&checkout, &["init", "--quiet", "--initial-branch=main"]);
        run_git(&checkout, &["remote", "add", "origin", &forge.url("acme/app")]);

        let [places @ .., (_, settings)] = nix_variables(&folder.path().join("nix"));
        let tools: Vec<String> = tools.iter().map(|tool| tool.display().to_string()).collect();
        let settings = format!(
            "{settings}sandbox = true\nsandbox-paths = /bin /usr /lib /lib64? {}\n\
             extra-platforms = x86_64-linux aarch64-linux\n",
            tools.join(" ")
        );
        let mut variables: Vec<_> = places.into_iter().map(|(name, value)| (name, value.into())).collect();
        variables.extend([
            ("NIX_CONFIG", settings.into()),
            ("PATH", path_with_programs(&folder.path().join("bin"), &[quorate_program(), nix])),
            ("HOME", folder.path().join("home").into()),
            // The tests reach no cache, and need little disk space.
            ("QUORATE_REBUILD_CACHE", "none".into()),
            ("QUORATE_MIN_FREE", "1".into()),
            ("QUORATE_MOUNT", find_folder_of_nix().into()),
        ]);

        let registry = RealRegistry::start_distribution(registry, &RegistryAccess::Open);
        let machines = Self { folder, forge, registry, variables };
        machines.switch_machine();
        machines
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
    }

    /// Commits all files of a repository, and returns the commit.
    pub(super) fn commit(&self, repository: &str) -> String {
        // `run_git` has a fixed date, and `rebuild` leaves out old tags.
        self.run(
            repository,
            "git add --all; git -c user.name=a -c user.email=a@r.example commit --message=a",
        )
        .exits(0);
        run_git(&self.path(repository), &["rev-parse", "HEAD"])
    }

    /// Continues on a machine with an empty Nix store, an empty home folder, and no folder `job`.
    pub(super) fn switch_machine(&self) {
        let folders = ["nix", "home", "job"].map(|name| self.path(name));
        run_successfully(clean_command("mkdir").arg("-p").args(&folders));
        run_successfully(clean_command("chmod").args(["-R", "u+w"]).args(&folders));
        run_successfully(clean_command("rm").arg("-r").args(&folders));
        fs::create_dir(self.path("home")).unwrap();
    }

    /// Like [`Self::switch_machine`], for a job on GitHub. Add the variables of the result to each command of the job.
    pub(super) fn switch_to_github(&self, git_tag: &str, commit: &str) -> HostedRunner {
        self.switch_machine();
        let server = format!("http://{}", self.forge.host());
        HostedRunner::github(&self.path("home"), DOCKER_HUB).with_github_job(&server, git_tag, commit)
    }

    /// Clones a ref into the folder `job`, as `actions/checkout` does.
    pub(super) fn check_out(&self, git_ref: &str) {
        let url = self.forge.url("acme/app");
        run_git(&self.path(""), &["clone", "--quiet", "--depth=1", "--branch", git_ref, &url, "job"]);
    }

    pub(super) fn shell(&self, folder: &str, script: &str) -> Command {
        let mut shell = clean_command("bash");
        shell.args(["-ec", script]).current_dir(self.path(folder));
        shell.env_clear().envs(self.variables.iter().cloned());
        shell
    }

    pub(super) fn run(&self, folder: &str, script: &str) -> ProgramOutput {
        ProgramOutput::from_command(&mut self.shell(folder, script))
    }
}

impl Drop for NixMachines {
    /// Store paths are read-only.
    fn drop(&mut self) {
        let _ = clean_command("chmod").args(["-R", "u+w"]).arg(self.path("")).status();
    }
}
