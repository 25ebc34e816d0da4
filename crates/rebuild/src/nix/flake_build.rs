//! Builds an output of a flake, in the sandbox of Nix.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::path::Path;

use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::nix::Installable;
use quorate_types::printed_command::quote_for_shell;
use tokio::process::Command;

use super::NO_FLAKE_HINT;
use super::handover::{hand_over, take_from_old_store};
use super::machine_store::{CheckedInputs, foreign_path_error};
use super::needed_files::list_git_logins;
use super::store::{NixStore, StoreKind};
use crate::build_log::read_nix_error;
use crate::build_order::{BuildAttempt, BuildOrder};
use crate::failure_hint::find_nix_hint;
use crate::git::{isolated_git_command_in, read_git_records, read_git_text};
use crate::log_writer::{run_logged, run_logged_in_full};
use crate::machine_view::give_to_user_of_view;
use crate::output::{BuildFolder, read_marker};
use crate::programs::run_for_text;
use crate::removal::force_remove_folder;
use crate::unwritable_path_error;

/// A longer line of the log of an evaluation is read in parts.
const MAX_LOG_LINE_BYTES: u64 = 64 << 10;
/// An old Nix would run the user's filter for Git LFS. A current one gives the flake the pointer files.
const WITHOUT_LFS_FILTER: [(&str, &str); 2] = [("filter.lfs.process", ""), ("filter.lfs.required", "false")];

/// Like `nix build`, this takes the output that the attribute selects, or else `out`. A text stands for the output that it names.
const PRINT_DERIVATION: &str = r#"p: if builtins.isAttrs p
  then p.drvPath + "^" + (if p.outputSpecified or false then p.outputName else "out")
  else let context = builtins.getContext p; drv = builtins.head (builtins.attrNames context);
    in drv + "^" + builtins.head context.${drv}.outputs"#;

/// The settings of the git that Nix runs in a checkout.
pub(super) struct PreparedCheckout(Vec<(String, String)>);

impl PreparedCheckout {
    /// `is_isolated`: whether Nix runs in a sandbox. Git refuses a repository of another user.
    pub(super) async fn prepare(
        installable: &Installable,
        folder: &BuildFolder,
        is_isolated: bool,
    ) -> Result<Self, Error> {
        let checkout = folder.source_folder();
        let mut settings = point_at_submodules(installable, &checkout).await?;
        settings.extend(WITHOUT_LFS_FILTER.map(|(key, value)| (key.to_owned(), value.to_owned())));
        if is_isolated {
            give_to_user_of_view(&checkout).map_err(unwritable_path_error(&checkout))?;
        }
        Ok(Self(settings))
    }
}

/// One build of an output in one store.
#[derive(Clone)]
pub(super) struct FlakeBuild<'a> {
    store: &'a NixStore<'a>,
    /// The output as the owner of the machine has named it.
    written: &'a Installable,
    installable: Installable,
    folder: &'a BuildFolder,
    may_build_remotely: bool,
    checkout: &'a PreparedCheckout,
    /// `DERIVATION^OUTPUT`, once another store has evaluated the flake.
    derivation: Option<String>,
}

impl<'a> FlakeBuild<'a> {
    pub(super) async fn new(
        store: &'a NixStore<'a>,
        written: &'a Installable,
        order: &BuildOrder<'_>,
        folder: &'a BuildFolder,
        checkout: &'a PreparedCheckout,
    ) -> Self {
        let installable = written.for_system(order.system);
        // In a build that is compared with another build of this machine, a remote builder would return its stored output.
        let may_build_remotely = order.job.is_some() && order.attempt != BuildAttempt::Second;
        let build =
            Self { store, written, installable, folder, may_build_remotely, checkout, derivation: None };

        if let Some(installable) = written.as_nested_package(order.system) {
            let nested = Self { installable, ..build.clone() };
            if run_for_text(nested.flake_command("eval").args(["--apply", "_: null"])).await.is_ok() {
                return nested;
            }
        }
        build
    }

    pub(super) fn store(&self) -> &'a NixStore<'a> {
        self.store
    }

    /// Evaluates the output, and prints the path of its derivation.
    pub(super) fn derivation_command(&self) -> Command {
        let mut evaluate = self.flake_command("eval");
        evaluate.args(["--raw", "--apply", "output: output.drvPath"]);
        evaluate
    }

    /// Evaluates the output, and returns its build in the lasting store. That build evaluates nothing, and sees no checkout.
    pub(super) async fn move_to(&self, lasting: &'a NixStore<'a>) -> Result<Self, Error> {
        let (log, file) = (self.folder.log_path(), self.store.temporary_folder.join("derivation"));
        let mut evaluate = self.flake_command("eval");
        evaluate.args(["--apply", PRINT_DERIVATION, "--write-to"]).arg(&file);
        run_logged(&mut evaluate, &log).await.map_err(|error| self.add_hint(error))?;

        let paths =
            Box::pin(hand_over(self.store, lasting, &log)).await.map_err(|error| self.add_hint(error))?;
        let printed = read_marker(&file).unwrap_or_default();
        let is_handed_over = |(derivation, output): &(&str, &str)| {
            paths.contains(*derivation) && output.chars().all(|c| c.is_ascii_alphanumeric())
        };
        let (derivation, output) = printed.split_once('^').filter(is_handed_over).ok_or_else(|| {
            Error::undecided(format!("the evaluation of `{}` has given no derivation", self.installable))
        })?;

        let old = lasting.folder.of_old_store();
        if old.has_database() {
            let old = NixStore { temporary_folder: old.temporary_folder(), folder: old, ..lasting.clone() };
            // The build gets each path that cannot be copied in its usual way.
            let _ = Box::pin(take_from_old_store(&old, lasting, derivation, &log)).await;
            let _ = force_remove_folder(&old.folder.handover_folder());
        }

        // `nix eval` ignores the output in `NAME^OUTPUT`.
        let output = self.installable.attribute().split_once('^').map_or(output, |(_, written)| written);
        Ok(Self { store: lasting, derivation: Some(format!("{derivation}^{output}")), ..self.clone() })
    }

    /// Builds the output, and returns its store path.
    pub(super) async fn run(&self) -> Result<String, Error> {
        match self.store.kind {
            StoreKind::Own => self.build_in_own_store().await,
            StoreKind::Machine => self.build_in_machine_store().await,
        }
    }

    async fn build_in_own_store(&self) -> Result<String, Error> {
        let output = self.run_nix_build(&[]).await?;
        if self.is_built_here(&output).await? { Ok(output) } else { self.repeat_last_step(output).await }
    }

    async fn build_in_machine_store(&self) -> Result<String, Error> {
        let inputs = CheckedInputs::prepare(self.store, async || self.list_derivations().await).await?;

        let mut output = self.run_nix_build(&[]).await?;
        if inputs.was_in_store(&output) || !self.is_built_here(&output).await? {
            output = self.repeat_last_step(output).await?;
        }

        inputs.record_build(&output).await?;
        Ok(output)
    }

    /// A build of `--check` in the store of the machine. After `collect` has read the output, the build deletes the paths that
    /// it has made, so the next build or check makes them again.
    pub(super) async fn check_in_machine_store(
        &self,
        obstacle: &str,
        collect: impl AsyncFnOnce(&str) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let evaluate = async || self.list_derivations().await;
        let inputs = CheckedInputs::prepare_without_deleting(self.store, evaluate, obstacle).await?;

        let build = async {
            let mut output = self.run_nix_build(&[]).await?;
            if inputs.was_in_store(&output) {
                // An allowed cache has signed this output.
                self.run_nix_build(&["--rebuild"])
                    .await
                    .map_err(|_| foreign_path_error(&output, obstacle))?;
            } else if !self.is_built_here(&output).await? {
                output = self.repeat_last_step(output).await?;
            }
            inputs.check_new_paths(&output).await?;
            collect(&output).await?;
            self.remove_link()
        };
        let built = Box::pin(build).await;
        built.and(inputs.delete_new_outputs().await)
    }

    /// Lets Nix delete the output.
    fn remove_link(&self) -> Result<(), Error> {
        let link = self.store.output_link();
        fs::remove_file(&link).map_err(unwritable_path_error(&link))
    }

    async fn is_built_here(&self, output: &str) -> Result<bool, Error> {
        let entries = self.store.query_paths(&[output.to_owned()]).await?;
        Ok(entries.get(output).is_some_and(|info| info.is_built_here))
    }

    /// Builds an output that Nix did not have to build. An allowed cache may provide inputs, but never the image.
    async fn repeat_last_step(&self, output: String) -> Result<String, Error> {
        // This fetches the inputs of the step, and fails if the step has another output.
        if let Ok(output) = self.run_nix_build(&["--rebuild"]).await {
            return Ok(output);
        }

        self.remove_link()?;
        self.store.delete_paths(&[output]).await?;
        self.run_nix_build(&["--option", "substitute", "false"]).await
    }

    /// Returns the store path of the output. A link keeps it in the store until the build has ended.
    async fn run_nix_build(&self, options: &[&str]) -> Result<String, Error> {
        let link = self.store.output_link();
        let mut build = match &self.derivation {
            Some(derivation) => self.store.nix_command(&["build", derivation]),
            None => self.flake_command("build"),
        };
        build.args(options).arg("--out-link").arg(&link);
        run_logged(&mut build, &self.folder.log_path()).await.map_err(|error| self.add_hint(error))?;

        let output = link.read_link().map_err(|error| {
            Error::undecided(format!("`{}` has no default output", self.installable)).caused_by(error)
        })?;
        Ok(output.to_string_lossy().into_owned())
    }

    /// All derivations that the evaluation creates. Only its log names those from which it imports.
    async fn list_derivations(&self) -> Result<Vec<String>, Error> {
        let log = self.folder.scratch_folder().join("evaluation.log");
        let evaluated =
            run_logged_in_full(self.flake_command("path-info").args(["--derivation", "-vvv"]), &log).await;
        if let Err(error) = evaluated {
            let last_lines = read_nix_error(&log).unwrap_or_default().join("\n");
            let build_log = self.folder.log_path();
            fs::write(&build_log, last_lines).map_err(unwritable_path_error(&build_log))?;
            return Err(self.add_hint(error));
        }

        File::open(&log)
            .and_then(|file| find_instantiated_derivations(BufReader::new(file)))
            .map_err(|error| Error::undecided("cannot read the log of the evaluation").caused_by(error))
    }

    fn flake_command(&self, subcommand: &str) -> Command {
        let readable = [list_git_logins(), vec![self.folder.source_folder()]].concat();
        let mut nix = NixStore { readable, ..self.store.clone() }
            .nix_command(&[subcommand, &self.installable.to_string()]);
        nix.current_dir(self.folder.source_folder()).envs(to_git_variables(&self.checkout.0));
        // A cached evaluation can depend on outputs that were deleted since.
        nix.args(["--no-update-lock-file", "--no-eval-cache"]);
        nix.args(["--option", "accept-flake-config", "false", "--option", "pure-eval", "true"]);
        if !self.may_build_remotely {
            nix.args(["--option", "builders", ""]);
        }
        nix
    }

    fn add_hint(&self, error: Error) -> Error {
        let flake = self.folder.source_folder().join(self.installable.folder()).join("flake.nix");
        if !flake.exists() {
            return error
                .hint(format!("{NO_FLAKE_HINT}; for a flake in a subfolder, `--package ./FOLDER#NAME`"));
        }

        let read_log = || format!("read the log `{}`", self.folder.log_path().display());
        let last_lines = read_nix_error(&self.folder.log_path()).unwrap_or_default();
        let hint = find_nix_hint(&last_lines).map_or_else(read_log, str::to_owned);
        if self.written.has_submodules() || files::is_absent(&self.folder.source_folder().join(".gitmodules"))
        {
            return error.hint(hint);
        }

        // With this parameter, `rebuild` fetches the submodules, and can use the login of the source.
        let folder = Path::new(".").join(self.written.folder());
        let package =
            format!("{}?submodules=1#{}", folder.components().as_path().display(), self.written.attribute());
        error.hint(format!(
            "{hint}; if the flake needs its submodules, use `--package {}`",
            quote_for_shell(&package)
        ))
    }
}

/// The paths in the lines `instantiated 'NAME' -> 'PATH'`.
fn find_instantiated_derivations(mut log: impl io::BufRead) -> io::Result<Vec<String>> {
    let mut derivations = Vec::new();
    let mut line = Vec::new();
    while (&mut log).take(MAX_LOG_LINE_BYTES).read_until(b'\n', &mut line)? > 0 {
        let text = String::from_utf8_lossy(&line);
        let named = text.rsplit_once("instantiated '").and_then(|(_, rest)| rest.split_once("' -> '/"));
        let path = named.and_then(|(_, rest)| rest.split_once(".drv'"));
        derivations.extend(path.map(|(path, _)| format!("/{path}.drv")));
        line.clear();
    }

    derivations.sort();
    derivations.dedup();
    Ok(derivations)
}

/// The settings with which git clones each submodule from the checkout.
///
/// Older versions of Nix, such as 2.8, ignore the checked-out files, and clone the refs of the checkout. So the commit gets
/// a ref. They would also resolve a relative URL against the path of the checkout.
async fn point_at_submodules(
    installable: &Installable,
    checkout: &Path,
) -> Result<Vec<(String, String)>, Error> {
    if !installable.has_submodules() {
        return Ok(Vec::new());
    }

    read_git_text(isolated_git_command_in(checkout).args(["update-ref", "refs/quorate/head", "HEAD"]))
        .await?;

    let list = ["submodule", "--quiet", "foreach", "--recursive", r#"printf '%s\0' "$name" "$PWD""#];
    let words = read_git_records(isolated_git_command_in(checkout).args(list), |_| true).await?;
    let mut settings = vec![("protocol.file.allow".to_owned(), "always".to_owned())];
    for [name, folder] in words.as_chunks().0 {
        settings.push((format!("submodule.{name}.url"), folder.clone()));
    }
    Ok(settings)
}

fn to_git_variables(settings: &[(String, String)]) -> Vec<(String, String)> {
    let mut variables = vec![("GIT_CONFIG_COUNT".to_owned(), settings.len().to_string())];
    for (number, (key, value)) in settings.iter().cloned().enumerate() {
        variables.extend([
            (format!("GIT_CONFIG_KEY_{number}"), key),
            (format!("GIT_CONFIG_VALUE_{number}"), value),
        ]);
    }
    variables
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_of_an_evaluation_names_its_derivations() {
        let log = format!(
            "evaluating file '/nix/store/a-source/flake.nix'\n{}\ninstantiated 'c' -> '/nix/store/x-c.drv'\n\
             trace: instantiated 'd' -> '--delete.drv'\ninstantiated 'b' -> '/nix/store/y-b.drv'",
            "x".repeat(100_000)
        );
        let found = find_instantiated_derivations(log.as_bytes()).unwrap();
        assert_eq!(found, ["/nix/store/x-c.drv", "/nix/store/y-b.drv"]);
    }
}
