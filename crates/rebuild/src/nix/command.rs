//! Starts the programs of Nix without the secrets of this machine.

use std::path::{Path, PathBuf};

use quorate_system::process::keep_only_variables;
use tokio::process::Command;

use crate::machine_view::MachineView;
use crate::programs::{NETWORK_VARIABLES, command_with_umask};
use crate::sandbox::Sandbox;

pub(super) const FEATURE_OPTIONS: [&str; 2] = ["--extra-experimental-features", "nix-command flakes"];

/// The folder with which all store paths begin.
pub(super) fn store_directory() -> PathBuf {
    let named = std::env::var_os("NIX_STORE_DIR").or_else(|| std::env::var_os("NIX_STORE"));
    named.map_or_else(|| PathBuf::from("/nix/store"), PathBuf::from)
}

/// The program `nix`, with the settings of the machine.
pub(super) fn nix_command_without_store(sandbox: Option<&Sandbox>) -> Command {
    let view = sandbox.map(|sandbox| MachineView { secrets: &sandbox.secrets, ..MachineView::default() });
    let mut nix = command_without_secrets("nix", view);
    nix.args(FEATURE_OPTIONS);
    nix
}

/// Nix evaluates a flake outside of its sandbox, and copies each local file that the flake fetches to the store. A derivation
/// can read variables of Nix through `impureEnvVars`.
pub(super) fn command_without_secrets(program: &str, view: Option<MachineView<'_>>) -> Command {
    let mut command = view.map_or_else(|| command_with_umask(program), |view| view.to_command(program));
    keep_only_variables(&mut command, |name| {
        name.starts_with("NIX_")
            || name.starts_with("XDG_")
            || ["HOME", "TMPDIR"].contains(&name)
            || NETWORK_VARIABLES.contains(&name)
    });
    command
}

/// Sets the folder in which Nix remembers fetched inputs. Since version 2.25, it also reads variables of its own.
pub(super) fn use_cache_folder(command: &mut Command, folder: &Path) {
    command.env("XDG_CACHE_HOME", folder).env("NIX_CACHE_HOME", folder.join("nix"));
}
