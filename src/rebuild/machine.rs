//! Runs one build, within limits of time and disk space.

use std::fs;
use std::path::Path;
use std::time::Duration;

use jiff::SignedDuration;
use tokio::process::Command;

use super::flake_build::{FlakeBuild, Repetition};
use super::job::{Job, ResultScope};
use super::mirror::Mirror;
use super::nix::Nix;
use super::output::{BuildFolder, remove};
use super::programs::{command, logged, text};
use super::sandbox::{LIMITS_HINT, Sandbox};
use super::unwritable;
use crate::error::Error;
use crate::image::built::Built;
use crate::oci::Digest;

const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How much of the end of a failed build's log is shown.
const SHOWN_LOG_BYTES: u64 = 400;
const MB: u64 = 1_000_000;
const GB: u64 = 1_000 * MB;

/// How an image is built. The owner of the machine chooses it, never a vote.
#[derive(Debug)]
pub(crate) enum Recipe {
    /// A package of the flake: this one, or else the target.
    Flake(Nix, Option<String>),
    /// A shell command.
    Command(String),
}

/// Why a job is built. This decides which outputs in the Nix store a flake may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Attempt {
    /// The first build may use all outputs that this machine has built.
    First,
    /// The first build after `--retry` deletes these outputs.
    Retry,
    /// The second build repeats their derivations, and compares the outputs.
    Second,
}

/// The build settings of this machine.
#[derive(Debug)]
pub(crate) struct Machine {
    pub(crate) recipe: Recipe,
    /// `None` in a container or job without secrets.
    pub(crate) sandbox: Option<Sandbox>,
    pub(crate) timeout: Duration,
    /// No build starts with less free disk space. A build is stopped at a tenth of it.
    pub(crate) min_free_gb: u64,
}

impl Machine {
    /// Changes with each setting that can change the result of a build.
    pub(crate) fn fingerprint(&self) -> Digest {
        let sandbox =
            self.sandbox.as_ref().map(|sandbox| (sandbox.network, &sandbox.mounts, &sandbox.variables));
        Digest::of(format!("{:?} {sandbox:?} {:?}", self.recipe, self.timeout).as_bytes())
    }

    /// The git refs for which the result of one build is valid.
    pub(crate) fn result_scope(&self) -> ResultScope {
        match self.recipe {
            Recipe::Flake(..) => ResultScope::AllRefs,
            Recipe::Command(_) => ResultScope::OneRef,
        }
    }

    /// Checks that builds are isolated from the key.
    pub(crate) async fn check_isolation(&self) -> Result<(), Error> {
        match (&self.sandbox, &self.recipe) {
            (None, _) => Ok(()),
            (Some(sandbox), Recipe::Flake(..)) => Nix::check_sandbox(sandbox).await,
            (Some(sandbox), Recipe::Command(_)) => sandbox.check().await,
        }
    }

    /// Checks that there is enough disk space to start a build.
    pub(crate) fn check_space(&self, builds: &Path) -> Result<(), Error> {
        self.require_space(builds, self.min_free_gb.saturating_mul(GB))
    }

    fn require_space(&self, builds: &Path, bytes: u64) -> Result<(), Error> {
        let store = matches!(self.recipe, Recipe::Flake(..)).then_some(Path::new("/nix/store"));
        for folder in store.into_iter().chain([builds]) {
            let free = rustix::fs::statvfs(folder).map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize));
            if let Some(free) = free.ok().filter(|free| *free < bytes) {
                return Err(Error::undecided(format!(
                    "only {} MB are free in `{}`",
                    free / MB,
                    folder.display()
                ))
                .hint(format!("free some disk space; `--min-free` is {} GB", self.min_free_gb)));
            }
        }
        Ok(())
    }

    /// Builds a job in a fresh checkout. After a failure, only the log is left in the folder.
    pub(crate) async fn build(
        &self,
        mirror: &Mirror,
        job: &Job,
        folder: &BuildFolder,
        attempt: Attempt,
    ) -> Result<(), Error> {
        remove(folder.path())?;
        fs::create_dir_all(folder.out()).map_err(unwritable(folder.path()))?;
        let least_space = self.min_free_gb.saturating_mul(GB / 10).max(MB);
        let disk_is_full = async {
            loop {
                tokio::time::sleep(DISK_CHECK_INTERVAL).await;
                if let Err(error) = self.require_space(folder.path(), least_space) {
                    return error;
                }
            }
        };
        let built = tokio::select! {
            built = Box::pin(self.run_recipe(mirror, job, folder, attempt)) => built,
            error = disk_is_full => Err(error),
            () = tokio::time::sleep(self.timeout) => {
                let limit = SignedDuration::try_from(self.timeout).unwrap_or_default();
                Err(Error::undecided(format!("the build took longer than {limit:#}")).hint("raise `--build-timeout`"))
            }
        };
        // On a full disk, the build cannot write the cause to its log.
        let built = built.or_else(|error| self.require_space(folder.path(), least_space).and(Err(error)));
        let cleaned = remove(&folder.scratch());
        let Err(error) = built else { return cleaned };
        // The next build removes what is left.
        let _ = (remove(&folder.out()), fs::remove_file(folder.store_link()));
        Err(match folder.end_of_log(SHOWN_LOG_BYTES) {
            Ok(end) if !end.is_empty() && error.causes().is_empty() => error.because(end),
            _ => error,
        })
    }

    async fn run_recipe(
        &self,
        mirror: &Mirror,
        job: &Job,
        folder: &BuildFolder,
        attempt: Attempt,
    ) -> Result<(), Error> {
        mirror.checkout(&job.git_ref, &job.commit, &folder.source()).await?;
        match &self.recipe {
            Recipe::Command(script) => {
                let mut shell = shell(self.sandbox.as_ref(), folder).await?;
                shell
                    .env("SYSTEM", job.system.as_str())
                    .env("SOURCE_DATE_EPOCH", job.committer_time.to_string());
                let built = logged(shell.arg(script), &folder.log()).await;
                built.map_err(|error| if self.sandbox.is_some() { error.hint(LIMITS_HINT) } else { error })
            }
            Recipe::Flake(nix, package) => {
                let attribute = &attribute(package.as_ref(), job)?;
                let flake = FlakeBuild { nix, folder, attribute, sandbox: self.sandbox.as_ref() };
                let stored = match attempt {
                    Attempt::First => flake.build().await?,
                    Attempt::Retry => flake.build_again().await?,
                    Attempt::Second => match flake.repeat().await? {
                        Repetition::Output(stored) => stored,
                        Repetition::UnstableStep(derivation) => return folder.mark_unstable(&derivation),
                        Repetition::Impossible => return folder.mark_not_repeatable(),
                    },
                };
                let is_program = Built::Path(stored.clone()).is_program();
                let copy = if is_program { folder.program() } else { folder.image() };
                text(command("cp").arg("-RP").args([&stored, &copy])).await?;
                if is_program { self.print_image(&stored, folder).await } else { Ok(()) }
            }
        }
    }

    /// Runs the result of `streamLayeredImage`, which is code of the project.
    async fn print_image(&self, program: &Path, folder: &BuildFolder) -> Result<(), Error> {
        if let Some(sandbox) = &self.sandbox {
            sandbox.check().await?;
        }
        // The result of a flake is used for all refs of the commit, so the program must not find the ref.
        remove(&folder.source().join(".git"))?;
        let mut shell = shell(self.sandbox.as_ref(), folder).await?;
        logged(shell.arg("\"$PROGRAM\" >\"$RESULT\"").env("PROGRAM", program), &folder.log()).await
    }
}

/// A shell in the checkout. The script is its next argument.
async fn shell(sandbox: Option<&Sandbox>, folder: &BuildFolder) -> Result<Command, Error> {
    if let Some(sandbox) = sandbox {
        return sandbox.shell(folder).await;
    }
    let mut shell = command("sh");
    shell.arg("-euc").current_dir(folder.source()).env("RESULT", folder.image());
    Ok(shell)
}

/// The flake attribute of a job. A name with `SYSTEM` or a system in it is a whole attribute path.
fn attribute(package: Option<&String>, job: &Job) -> Result<String, Error> {
    let name = package.or(job.target.as_ref()).ok_or_else(|| {
        Error::request("the votes name no target, so the package to build is not known")
            .hint("add `--package NAME` for a flake, or `--build COMMAND`")
    })?;
    let name = name.replace("SYSTEM", job.system.as_str());
    Ok(if name.contains(job.system.as_str()) { name } else { format!("packages.{}.{name}", job.system) })
}
