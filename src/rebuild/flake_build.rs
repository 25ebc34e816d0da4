//! Builds a package of a flake, in the sandbox of Nix.

use std::path::PathBuf;

use quorate_types::error::Error;
use tokio::process::Command;

use super::build_log::read_log_tail;
use super::nix::{NO_FLAKE_HINT, NixSettings, nix_command, nix_store_command};
use super::nix_store::{DerivationClosure, check_closure_origin, has_input_addressed_outputs};
use super::output::BuildFolder;
use super::programs::{run_for_text, run_logged};
use super::sandbox::Sandbox;

/// A part of the message of Nix about a second output that differs. Through the daemon, the exit code does not show this.
const NOT_DETERMINISTIC_MESSAGE: &str = "may not be deterministic";
/// How much of the end of the log is searched for that message.
const SEARCHED_LOG_BYTES: u64 = 4 << 10;
/// A remote builder would return the output that it already has.
const NO_REMOTE_BUILDERS: [&str; 3] = ["--option", "builders", ""];

/// The result of building a flake for the second time.
pub(super) enum SecondBuildResult {
    /// The output of the last derivation. All earlier derivations had the same outputs as before.
    Output(PathBuf),
    /// This derivation had another output.
    UnstableStep(String),
    /// Nix cannot list all derivations of the build.
    Impossible,
}

/// An attribute of the flake in the checkout of a build.
pub(super) struct FlakeBuild<'a> {
    pub(super) nix: &'a NixSettings,
    pub(super) folder: &'a BuildFolder,
    pub(super) attribute: &'a str,
    pub(super) sandbox: Option<&'a Sandbox>,
}

impl FlakeBuild<'_> {
    /// Builds the attribute, and returns its store path. The link in the folder keeps it in the store.
    pub(super) async fn build(&self) -> Result<PathBuf, Error> {
        self.build_with_out_link(&[]).await.map_err(|error| self.hint_at_missing_flake(error))?;
        self.check_store_path_origins().await?;
        Ok(self.linked_output())
    }

    /// Deletes the outputs that this machine has built for the attribute, and then builds it.
    ///
    /// Nix keeps an output that is still in use. If the image differs, [`Self::repeat_derivations`] checks such an output.
    pub(super) async fn delete_outputs_and_build(&self) -> Result<PathBuf, Error> {
        let derivations =
            self.list_derivations(&[]).await.map_err(|error| self.hint_at_missing_flake(error))?;

        for derivation in derivations {
            let closure = DerivationClosure::query(&derivation).await?;
            let outputs = closure.locally_built_outputs(self.nix).await?;
            for output in outputs.iter().rev() {
                let _ =
                    run_logged(nix_store_command(None).args(["--delete", output]), &self.folder.log_path())
                        .await;
            }
        }

        self.build().await
    }

    /// Repeats each derivation that this machine has built for the attribute, in this run or an earlier one.
    pub(super) async fn repeat_derivations(&self) -> Result<SecondBuildResult, Error> {
        let derivations = self.list_derivations(&[]).await?;
        // A derivation that the evaluation imports need not be an input of the result.
        let without_imports = ["--no-eval-cache", "--option", "allow-import-from-derivation", "false"];
        if self.list_derivations(&without_imports).await.is_err() {
            return Ok(SecondBuildResult::Impossible);
        }

        for final_step in &derivations {
            if !has_input_addressed_outputs(final_step).await {
                return Ok(SecondBuildResult::Impossible);
            }
            for step in
                DerivationClosure::query(final_step).await?.locally_built_derivations(self.nix).await?
            {
                if step != *final_step && !self.is_reproducible(&step).await? {
                    return Ok(SecondBuildResult::UnstableStep(step));
                }
            }
            self.realise(final_step, &[]).await?;
        }

        // `--rebuild` only repeats the last derivation. `--keep-failed` keeps a different output as `PATH.check`.
        let built = self
            .build_with_out_link(&[&["--rebuild", "--keep-failed"][..], &NO_REMOTE_BUILDERS].concat())
            .await;
        if built.is_err() && self.has_logged_difference() {
            let different = self.folder.first_store_path().map(|path| format!("{}.check", path.display()));
            return Ok(match different.map(PathBuf::from).filter(|path| path.exists()) {
                Some(different) => SecondBuildResult::Output(different),
                None => SecondBuildResult::UnstableStep(derivations.join(" ")),
            });
        }
        built?;

        self.check_store_path_origins().await?;
        Ok(SecondBuildResult::Output(self.linked_output()))
    }

    /// Builds a derivation again, and compares its outputs with the outputs in the store.
    async fn is_reproducible(&self, derivation: &str) -> Result<bool, Error> {
        // `--check` needs all outputs, and the garbage collector may have deleted some.
        self.realise(derivation, &[]).await?;
        match self.realise(derivation, &[&["--check"][..], &NO_REMOTE_BUILDERS].concat()).await {
            Err(_) if self.has_logged_difference() => Ok(false),
            checked => checked.map(|()| true),
        }
    }

    fn hint_at_missing_flake(&self, error: Error) -> Error {
        if self.folder.source_folder().join("flake.nix").exists() { error } else { error.hint(NO_FLAKE_HINT) }
    }

    fn has_logged_difference(&self) -> bool {
        read_log_tail(&self.folder.log_path(), SEARCHED_LOG_BYTES)
            .is_ok_and(|end| end.contains(NOT_DETERMINISTIC_MESSAGE))
    }

    async fn check_store_path_origins(&self) -> Result<(), Error> {
        for derivation in self.list_derivations(&[]).await? {
            check_closure_origin(self.nix, &derivation).await?;
        }
        Ok(())
    }

    fn linked_output(&self) -> PathBuf {
        let link = self.folder.store_link();
        link.read_link().unwrap_or(link)
    }

    async fn list_derivations(&self, options: &[&str]) -> Result<Vec<String>, Error> {
        let paths = run_for_text(self.flake_command(&["path-info", "--derivation"]).args(options)).await?;
        Ok(paths.lines().map(str::to_owned).collect())
    }

    async fn build_with_out_link(&self, options: &[&str]) -> Result<(), Error> {
        let mut build = self.flake_command(&["build"]);
        run_logged(
            build.args(options).arg("--out-link").arg(self.folder.store_link()),
            &self.folder.log_path(),
        )
        .await
    }

    async fn realise(&self, derivation: &str, options: &[&str]) -> Result<(), Error> {
        let mut realise = nix_store_command(self.sandbox);
        self.restrict_caches_and_sandbox(realise.args(["--realise", derivation]).args(options));
        run_logged(&mut realise, &self.folder.log_path()).await
    }

    fn flake_command(&self, subcommand: &[&str]) -> Command {
        let mut nix = nix_command(self.sandbox);
        nix.current_dir(self.folder.source_folder()).args(subcommand);
        nix.args([&format!(".#{}", self.attribute), "--no-update-lock-file"]);
        nix.args(["--option", "accept-flake-config", "false", "--option", "pure-eval", "true"]);
        self.restrict_caches_and_sandbox(&mut nix);
        nix
    }

    /// Limits a command to the allowed caches, and to the sandbox of Nix.
    fn restrict_caches_and_sandbox(&self, command: &mut Command) {
        command.args(["--option", "substituters", &self.nix.caches.join(" ")]);
        if self.sandbox.is_some() {
            command.args(["--option", "sandbox", "true", "--option", "sandbox-fallback", "false"]);
        }
    }
}
