//! Starts the programs of Nix without the secrets of this machine.

use std::path::PathBuf;

use quorate_system::process::keep_only_variables;
use tokio::process::Command;

use crate::machine_view::{BindMount, command_with_view};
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
    let mut nix = command_without_secrets("nix", sandbox, &[]);
    nix.args(FEATURE_OPTIONS);
    nix
}

/// Nix evaluates a flake outside of its sandbox, and copies each local file that the flake fetches to the store. A derivation
/// can read variables of Nix through `impureEnvVars`.
pub(super) fn command_without_secrets(
    program: &str,
    sandbox: Option<&Sandbox>,
    mounts: &[BindMount],
) -> Command {
    let mut command = match (sandbox, mounts) {
        (None, []) => command_with_umask(program),
        _ => command_with_view(program, sandbox.map_or(&[], |sandbox| &sandbox.secrets), mounts),
    };
    keep_only_variables(&mut command, |name| {
        name.starts_with("NIX_")
            || name.starts_with("XDG_")
            || ["HOME", "TMPDIR"].contains(&name)
            || NETWORK_VARIABLES.contains(&name)
    });
    command
}
