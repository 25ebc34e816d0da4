//! The Nix of this machine: its allowed caches, its sandbox, and its programs without secrets.

use quorate_types::error::Error;
use tokio::process::Command;

use super::programs::{NETWORK_VARIABLES, command_with_umask, run_for_text};
use super::requirements::{describe_namespace_fix, require_program};
use super::sandbox::Sandbox;
use crate::process::keep_only_variables;

pub(crate) const NIXOS_CACHE: &str = "https://cache.nixos.org/";
pub(crate) const NIXOS_CACHE_KEY: &str = "cache.nixos.org-1:6NCHdD59X431o0gWypbMrAURkbJ16ZPMQFGspcDShjY=";

pub(super) const NO_FLAKE_HINT: &str = "for a project without a flake, add `--build COMMAND`";

/// The binary caches that the owner of the machine allows.
#[derive(Debug, Clone)]
pub(crate) struct NixSettings {
    pub(crate) caches: Vec<String>,
    pub(crate) cache_keys: Vec<String>,
}

impl NixSettings {
    /// Checks the settings of the machine, because the Nix daemon ignores the options of an untrusted user.
    pub(super) async fn check_sandbox(sandbox: &Sandbox) -> Result<(), Error> {
        let settings = run_for_text(nix_command(None).arg("show-config")).await;
        let settings = settings.map_err(|error| error.hint(NO_FLAKE_HINT))?;

        require_program("bwrap", "bubblewrap")?;
        run_for_text(nix_command(Some(sandbox)).arg("--version")).await.map_err(|error| {
            Error::invalid_request("this machine cannot hide the key from a flake")
                .caused_by(error)
                .hint(describe_namespace_fix())
        })?;

        match settings.lines().find(|line| line.starts_with("sandbox = ") && *line != "sandbox = true") {
            Some(line) => Err(Error::invalid_request(format!("Nix has `{line}`, so a build could read the key")).hint(
                "set `sandbox = true` in nix.conf; or use two containers: `--build-only DIR` without the key, then \
                 `--sign-only DIR`",
            )),
            None => Ok(()),
        }
    }
}

pub(super) fn nix_command(sandbox: Option<&Sandbox>) -> Command {
    let mut nix = command_without_secrets("nix", sandbox);
    nix.args(["--extra-experimental-features", "nix-command flakes"]);
    nix
}

pub(super) fn nix_store_command(sandbox: Option<&Sandbox>) -> Command {
    command_without_secrets("nix-store", sandbox)
}

/// A derivation can read variables of Nix through `impureEnvVars`.
fn command_without_secrets(program: &str, sandbox: Option<&Sandbox>) -> Command {
    let mut command = sandbox
        .map_or_else(|| command_with_umask(program), |sandbox| sandbox.command_hiding_secrets(program));
    keep_only_variables(&mut command, |name| {
        name.starts_with("NIX_")
            || name.starts_with("XDG_")
            || ["HOME", "TMPDIR"].contains(&name)
            || NETWORK_VARIABLES.contains(&name)
    });
    command
}
