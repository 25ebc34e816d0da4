//! Finds out whether this machine can build in a Nix store of its own.

use std::path::Path;

use quorate_system::clock;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use tempfile::TempDir;

use super::changed_paths::read_change_time;
use super::folder::NixFolder;
use super::installation::find_daemon_socket;
use super::sandbox_paths::SandboxPaths;
use super::store::{EarlierStore, NixStore, StoreKind};
use super::store_location::shows_store_location;
use crate::id_mapping::is_root;
use crate::programs::run_for_text;
use crate::requirements::describe_noexec_fix;
use crate::unwritable_path_error;

/// Builds a derivation that needs no program, and prints the paths of its input and of itself. `NAME` is replaced, so that
/// the store does not have its output.
const TRIAL_BUILD: &str = r#"let trial = derivation {
  name = "NAME"; system = "builtin"; builder = "builtin:buildenv";
  derivations = ""; manifest = builtins.toFile "NAME" ""; allowSubstitutes = false;
}; in builtins.seq (builtins.readDir trial) "${trial.manifest}\n${trial.drvPath}""#;

/// The store for all builds of one run.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a separate fact about this machine's Nix")]
pub(super) struct StoreChoice {
    pub(super) kind: StoreKind,
    /// Why this machine cannot have [`StoreKind::Own`].
    pub(super) obstacle: Option<String>,
    /// Whether only the daemon may write to [`StoreKind::Machine`].
    pub(super) needs_daemon: bool,
    /// Whether a store also passes on the outputs of content-addressed derivations, without a signature.
    has_content_addressed_derivations: bool,
    /// Whether Nix makes hard links of inputs that are one file, as version 2.8 does.
    pub(super) links_input_files: bool,
    /// Whether Nix shows a flake where the store is, as versions before 2.27 do.
    pub(super) shows_location: bool,
    pub(super) sandbox_paths: SandboxPaths,
    /// The place for temporary files, if the steps of a build cannot start programs in the state folder.
    pub(super) executable_folder: Option<TempDir>,
}

impl StoreChoice {
    /// A store that may only supply signed paths and downloads. Empty if it would also supply the outputs of builds.
    pub(super) fn list_untrusted_store(&self, folder: NixFolder) -> Vec<EarlierStore> {
        Vec::from_iter(
            (!self.has_content_addressed_derivations).then_some(EarlierStore { folder, is_trusted: false }),
        )
    }

    /// Chooses `own_store` if it works. Otherwise, the store of the machine is used after a warning.
    pub(super) async fn make(
        own_store: &NixStore<'_>,
        is_for_vote: bool,
        messages: &dyn Messages,
    ) -> Result<Self, Error> {
        let installation = own_store.installation;
        let setting = |name| installation.find_setting(name).unwrap_or_default();
        let features = setting("experimental-features");
        let noexec_fix = describe_noexec_fix(own_store.folder.path());
        let executable_folder = noexec_fix.as_ref().map(|_| tempfile::tempdir()).transpose();
        let in_machine_store = Self {
            kind: StoreKind::Machine,
            obstacle: None,
            // A run that signs must not let a flake change the programs of the machine. For root, Nix runs as `nobody`.
            needs_daemon: own_store.sandbox.is_some() && (is_for_vote || is_root()),
            has_content_addressed_derivations: features.split(' ').any(|name| name == "ca-derivations"),
            links_input_files: false,
            shows_location: false,
            sandbox_paths: SandboxPaths::default(),
            executable_folder: executable_folder.map_err(unwritable_path_error(&std::env::temp_dir()))?,
        };

        let trial = if is_for_vote && own_store.caches.has_named_key() && installation.has_remote_builders() {
            Err("Nix has remote builders: `NIX_CONFIG='builders ='` turns them off".to_owned())
        } else if let Some(fix) = noexec_fix {
            Err(fix)
        } else {
            try_store(own_store).await
        };
        let obstacle = match trial {
            Ok(links_input_files) => {
                return Ok(Self {
                    kind: StoreKind::Own,
                    links_input_files,
                    shows_location: shows_store_location(own_store).await?,
                    sandbox_paths: SandboxPaths::resolve(setting("sandbox-paths"), messages).await,
                    ..in_machine_store
                });
            }
            Err(obstacle) => obstacle,
        };

        // The Nix daemon ignores the options of an untrusted user.
        let sandbox = setting("sandbox");
        if own_store.sandbox.is_some() && sandbox != "true" {
            let (risk, alternative) = if is_for_vote {
                (
                    "the key",
                    "; or use two containers: `--build-only DIR` without the key, then `--sign-only DIR`",
                )
            } else {
                ("the files of this machine", "")
            };
            let problem = format!("Nix has `sandbox = {sandbox}`, so a build could read {risk}");
            return Err(Error::invalid_request(problem)
                .caused_by(format!("`rebuild` cannot have a Nix store of its own, because {obstacle}"))
                .hint(format!("set `sandbox = true` in nix.conf{alternative}")));
        }
        if in_machine_store.needs_daemon && find_daemon_socket().is_none() {
            let problem = "`rebuild` cannot have a Nix store of its own, and without a Nix daemon, a flake could change the store of the machine";
            return Err(Error::invalid_request(problem).caused_by(obstacle).hint(
                "remove that cause, or start the daemon. Or use two containers: `--build-only DIR` without the key, then `--sign-only DIR`",
            ));
        }

        let deleted = if is_for_vote {
            "paths of an unknown origin that they need"
        } else {
            "only the outputs of this check"
        };
        messages.warn(&format!(
            "flakes are built in the Nix store of the machine, and {deleted} are deleted from it. A store of \
             `rebuild` is not possible, because {obstacle}"
        ));

        Ok(Self { obstacle: Some(obstacle), ..in_machine_store })
    }
}

/// Builds in a store. Returns whether Nix has linked the input, or why the store cannot be used.
async fn try_store(store: &NixStore<'_>) -> Result<bool, String> {
    let trial = TRIAL_BUILD.replace("NAME", &format!("trial-{}", clock::now().as_nanosecond()));
    let mut evaluate = store.nix_command(&["eval", "--quiet", "--raw", "--impure", "--expr", &trial]);
    evaluate.args(["--option", "allow-import-from-derivation", "true"]);
    let paths = run_for_text(&mut evaluate)
        .await
        .map_err(|error| format!("a trial build in it failed: {}", error.causes().join(": ")))?;

    // The input was written before the derivation.
    let change_time = |path| store.locate(Path::new(path)).metadata().ok().as_ref().map(read_change_time);
    Ok(paths.split_once('\n').is_some_and(|(input, derivation)| change_time(input) > change_time(derivation)))
}
