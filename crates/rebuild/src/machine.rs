//! Runs one build, within limits of time and disk space.

use std::fs;
use std::path::Path;
use std::time::Duration;

use jiff::SignedDuration;
use quorate_clients::credentials::pull_login::PullLogin;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::git_address::GitHost;
use quorate_types::oci::Digest;

use crate::build_log::{find_nix_error, find_script_failure};
use crate::build_order::{BuildOrder, checkout_shell};
use crate::failure_hint::{find_hint_in_log, find_missing_script};
use crate::id_mapping::IdMapping;
use crate::job::{RebuildJob, ResultRefScope};
use crate::log_writer::run_logged;
use crate::nix::{FlakeRecipe, LocationEffect};
use crate::output::BuildFolder;
use crate::programs::run_for_text;
use crate::removal::{discard_folder, force_remove_folder, warn_if_not_removed};
use crate::requirements::{describe_noexec_fix, require_program};
use crate::sandbox::Sandbox;
use crate::unwritable_path_error;

/// How an image is built. The owner of the machine chooses it, never a vote.
#[derive(Debug)]
pub enum BuildRecipe {
    /// An output of the flake.
    Flake(FlakeRecipe),
    /// A shell command.
    Command(String),
}

/// The build settings of this machine.
#[derive(Debug)]
pub struct BuildMachine {
    pub recipe: BuildRecipe,
    /// `None` in a container or job without secrets.
    pub sandbox: Option<Sandbox>,
    /// Further hosts from which submodules and LFS files are fetched.
    pub git_hosts: Vec<GitHost>,
    pub pull_login: Option<PullLogin>,
    pub timeout: Duration,
    /// No build starts with less free disk space. A build is stopped at a tenth of it.
    pub min_free_gb: u64,
}

impl BuildMachine {
    /// Changes with each setting that can change the result of a build. The state stores it, so a change of its text repeats
    /// all unfinished builds.
    pub fn fingerprint(&self) -> Digest {
        let recipe = match &self.recipe {
            BuildRecipe::Flake(flake) => flake.describe_settings(),
            BuildRecipe::Command(script) => {
                let has_ids =
                    self.sandbox.iter().any(|sandbox| matches!(sandbox.ids, Some(IdMapping::Subordinate(_))));
                let hosts: Vec<String> = self.git_hosts.iter().map(GitHost::to_string).collect();
                format!("Command({script:?}) {has_ids} {hosts:?} {}", self.pull_login.is_some())
            }
        };

        let sandbox =
            self.sandbox.as_ref().map(|sandbox| (sandbox.network, &sandbox.mounts, &sandbox.variables));
        Digest::of(format!("{recipe} {sandbox:?} {:?}", self.timeout).as_bytes())
    }

    /// The git refs for which the result of one build is valid.
    pub fn result_scope(&self) -> ResultRefScope {
        match self.recipe {
            BuildRecipe::Flake(..) => ResultRefScope::AllRefs,
            BuildRecipe::Command(_) => ResultRefScope::OneRef,
        }
    }

    /// The folder of a job's `flake.nix`, from the top of the checkout. Empty for the top, and for a command.
    pub fn find_flake_folder(&self, job: &RebuildJob) -> String {
        let BuildRecipe::Flake(flake) = &self.recipe else { return String::new() };
        let installable = flake.select_installable(job.system, job.target.as_deref());
        installable.map_or_default(|found| found.for_system(job.system).folder().to_owned())
    }

    /// Checks that this machine can build, isolated from the key.
    pub async fn check(&self, messages: &dyn Messages) -> Result<(), Error> {
        require_program("git", "git")?;
        match (&self.sandbox, &self.recipe) {
            (None, _) => Ok(()),
            (Some(sandbox), BuildRecipe::Flake(..)) => FlakeRecipe::check_isolation(sandbox).await,
            (Some(sandbox), BuildRecipe::Command(_)) => {
                sandbox.check_isolation().await?;
                if let Some(IdMapping::Unusable { fix }) = &sandbox.ids {
                    messages.warn(&format!("builds get no subordinate IDs, so most Dockerfiles fail: {fix}"));
                }
                Ok(())
            }
        }
    }

    /// Checks that the results of this machine may get a vote.
    pub async fn check_for_votes(&self) -> Result<(), Error> {
        match self.recipe {
            BuildRecipe::Flake(_) => FlakeRecipe::check_version().await,
            BuildRecipe::Command(_) => Ok(()),
        }
    }

    /// Removes the paths that Nix may not use in this run, before any program reads them.
    pub fn prepare(&self, messages: &dyn Messages) -> Result<(), Error> {
        match &self.recipe {
            BuildRecipe::Flake(flake) => flake.restrict_store(messages),
            BuildRecipe::Command(_) => Ok(()),
        }
    }

    /// Removes a folder with builds, or renames it with a warning. Subordinate IDs may own its files.
    pub async fn remove_folder(&self, folder: &Path, messages: &dyn Messages) -> Result<(), Error> {
        if force_remove_folder(folder).is_ok() {
            return Ok(());
        }
        // If this fails, the removal names the cause.
        let _ = self.take_ownership(folder).await;
        discard_folder(folder, messages)
    }

    /// Makes this user the owner of all files that a build has left in a folder.
    async fn take_ownership(&self, folder: &Path) -> Result<(), Error> {
        match self.sandbox.as_ref().and_then(|sandbox| sandbox.command_as_owner("chown")) {
            Some(mut chown) => run_for_text(chown.args(["-hR", "0:0"]).arg(folder)).await.map(drop),
            None => Ok(()),
        }
    }

    /// Builds a commit in a fresh checkout. After a failure, only the log is left in the folder.
    pub async fn build(
        &self,
        order: &BuildOrder<'_>,
        folder: &BuildFolder,
        messages: &dyn Messages,
    ) -> Result<Option<LocationEffect>, Error> {
        self.remove_folder(folder.path(), messages).await?;
        fs::create_dir_all(folder.out_folder()).map_err(unwritable_path_error(folder.path()))?;

        let disk_is_full = self.wait_for_full_disk(folder.path());
        let built = tokio::select! {
            built = Box::pin(self.run_recipe(order, folder, messages)) => built,
            error = disk_is_full => Err(error),
            () = tokio::time::sleep(self.timeout) => {
                let limit = SignedDuration::try_from(self.timeout).unwrap_or_default();
                Err(Error::undecided(format!("the build took longer than {limit:#}")).hint("raise `--build-timeout`"))
            }
        };

        // On a full disk, the build cannot write the cause to its log.
        let built =
            built.map_err(|error| self.require_space_to_continue(folder.path()).err().unwrap_or(error));

        warn_if_not_removed(self.remove_folder(&folder.scratch_folder(), messages).await, messages);
        if let BuildRecipe::Flake(flake) = &self.recipe {
            warn_if_not_removed(flake.remove_temporary_files(messages), messages);
        }
        let Err(error) = built else { return built };

        warn_if_not_removed(self.remove_folder(&folder.out_folder(), messages).await, messages);
        Err(match self.find_cause_in_log(&folder.last_log_lines()) {
            Some(cause) if error.causes().is_empty() => error.caused_by(cause),
            _ => error,
        })
    }

    fn find_cause_in_log<'a>(&self, log: &'a [String]) -> Option<&'a str> {
        let last_line = log.iter().map(String::as_str).rfind(|line| !line.starts_with("hint: "));
        match self.recipe {
            BuildRecipe::Flake(_) => find_nix_error(log).or(last_line),
            BuildRecipe::Command(_) => find_script_failure(log).map(|(error, _)| error).or(last_line),
        }
    }

    async fn run_recipe(
        &self,
        order: &BuildOrder<'_>,
        folder: &BuildFolder,
        messages: &dyn Messages,
    ) -> Result<Option<LocationEffect>, Error> {
        order.mirror.checkout(order.git_ref, order.commit, &folder.source_folder()).await?;
        let complete_checkout = |has_lfs_files| {
            order.mirror.complete_checkout(order.commit, folder, &self.git_hosts, has_lfs_files, messages)
        };

        match &self.recipe {
            BuildRecipe::Command(script) => {
                complete_checkout(true).await?;
                self.run_command(script, order, folder).await.map(|()| None)
            }
            BuildRecipe::Flake(flake) => {
                let target = order.job.and_then(|job| job.target.as_deref());
                let installable = flake.select_installable(order.system, target)?;
                if installable.has_submodules() {
                    complete_checkout(false).await?;
                } else {
                    order.mirror.add_origin(&folder.source_folder()).await?;
                }
                flake.build(&installable, order, folder, self.sandbox.as_ref(), messages).await
            }
        }
    }

    async fn run_command(
        &self,
        script: &str,
        order: &BuildOrder<'_>,
        folder: &BuildFolder,
    ) -> Result<(), Error> {
        if let Some(login) = &self.pull_login {
            folder.write_login(login)?;
        }

        let mut shell = checkout_shell(self.sandbox.as_ref(), folder, order.conditions).await?;
        shell
            .env("SYSTEM", order.system.as_str())
            .env("SOURCE_REF", order.git_ref)
            .env("SOURCE_DATE_EPOCH", order.committer_time.to_string());

        if let Err(error) = run_logged(shell.arg(script), &folder.log_path()).await {
            let log = folder.last_log_lines();
            let hint = find_missing_script(script, &folder.source_folder(), &log)
                .map(|missing| describe_missing_script(missing, order))
                .or_else(|| describe_noexec_fix(folder.path()))
                .or_else(|| find_hint_in_log(&log).map(str::to_owned))
                .or_else(|| self.sandbox.as_ref()?.describe_limits(&log))
                .unwrap_or_else(|| format!("read the log `{}`", folder.log_path().display()));
            return Err(error.hint(hint));
        }

        self.take_ownership(&folder.out_folder()).await
    }
}

fn describe_missing_script(script: &str, order: &BuildOrder<'_>) -> String {
    let fix = match order.job {
        Some(_) => {
            "for a new release, such as a backport, copy the script to its branch, release a new version, and give up this \
             one with `quorate policy withdraw`. A release from before the script cannot get this vote: leave it out with \
             `--since TIME`, the commit time at which the script was added"
        }
        None => "commit the script",
    };
    format!(
        "the commit has no `{script}`: {fix}. For a flake, use the policy's `targets` or `--package NAME` instead of `--build`"
    )
}
