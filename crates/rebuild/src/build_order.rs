//! What one build must do, whether it runs a command or a flake.

use quorate_types::error::Error;
use quorate_types::oci::NixSystem;
use quorate_verify::attestation::CommitHash;
use tokio::process::Command;

use crate::job::RebuildJob;
use crate::mirror::GitMirror;
use crate::output::{BuildFolder, to_result_variable};
use crate::programs::command_with_umask;
use crate::sandbox::{BuildConditions, Sandbox};

/// Why a job is built. This decides which outputs in the Nix store a flake may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BuildAttempt {
    /// The first build may use all outputs that `rebuild` has built.
    First,
    /// The first build after `--retry` uses no outputs of earlier runs.
    Retry,
    /// The second build uses no built output of the first.
    Second,
}

/// One build of a commit.
pub struct BuildOrder<'a> {
    pub mirror: &'a GitMirror,
    pub git_ref: &'a str,
    pub commit: &'a CommitHash,
    pub committer_time: u64,
    pub system: NixSystem,
    /// The target and the result of the other builders. `None` for `--check`.
    pub job: Option<&'a RebuildJob>,
    pub attempt: BuildAttempt,
    pub conditions: BuildConditions,
}

/// A shell in the checkout. The script is its next argument.
pub(crate) async fn checkout_shell(
    sandbox: Option<&Sandbox>,
    folder: &BuildFolder,
    conditions: BuildConditions,
) -> Result<Command, Error> {
    if let Some(sandbox) = sandbox {
        return sandbox.shell_command(folder, conditions, None).await;
    }

    let mut shell = command_with_umask("sh");
    shell
        .arg("-euc")
        .current_dir(folder.source_folder())
        .env("RESULT", to_result_variable(&folder.source_folder(), &folder.image_path()));
    shell.envs(folder.login_variables(&folder.login()));
    Ok(shell)
}
