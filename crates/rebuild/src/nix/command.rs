//! Starts the programs of Nix without the secrets of this machine.

use std::path::{Path, PathBuf};

use quorate_system::process::keep_only_variables;
use tokio::process::Command;

use crate::programs::{NETWORK_VARIABLES, command_with_umask, find_program};

pub(super) const FEATURE_OPTIONS: [&str; 2] = ["--extra-experimental-features", "nix-command flakes"];

/// The folder with which all store paths begin.
pub(super) fn store_directory() -> PathBuf {
    let named = std::env::var_os("NIX_STORE_DIR").or_else(|| std::env::var_os("NIX_STORE"));
    named.map_or_else(|| PathBuf::from("/nix/store"), PathBuf::from)
}

/// The file of a program of Nix. A search on `PATH` skips a file that cannot start in the sandbox. It could then find an older
/// Nix, whose version was not checked.
pub(super) fn locate_nix_program(name: &str) -> PathBuf {
    find_program(name).unwrap_or_else(|| name.into())
}

/// The program `nix`, with the settings of the machine, for a command that reads no flake and no store.
pub(super) fn nix_command_without_store() -> Command {
    let mut nix = without_secrets(command_with_umask(locate_nix_program("nix")));
    nix.args(FEATURE_OPTIONS);
    nix
}

/// A derivation can read variables of Nix through `impureEnvVars`.
pub(super) fn without_secrets(mut command: Command) -> Command {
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
