//! `quorate nar-hash`.

use std::path::PathBuf;

use clap::Args;
use quorate_report::nar_hash::NarHashReport;
use quorate_storage::tree;
use quorate_types::error::Error;

use super::command::{CliCommand, CommandOutput};
use super::help::{HelpPage, NETWORK_OPTIONS};
use super::option_files::format_path;
use super::session::CommandSession;

/// Print the narHash of a path
///
/// The result is the same as of `nix hash path`. For a link such as the `result` of `nix build`, give the store path to
/// which it points.
#[derive(Args)]
#[command(after_help = "Example:\n  quorate nar-hash \"$(readlink -f result)\"")]
pub(super) struct NarHashArgs {
    /// File, folder or symbolic link
    path: PathBuf,
}

impl CliCommand for NarHashArgs {
    const HELP: &[HelpPage] = &[HelpPage::new("nar-hash", &["path"]).hide_options(&[NETWORK_OPTIONS])];

    async fn run(&self, _: &CommandSession) -> Result<CommandOutput, Error> {
        let hash = tree::compute_nar_hash(&self.path).map_err(|error| {
            Error::invalid_request(format!("cannot hash `{}`", format_path(&self.path))).caused_by(error)
        })?;
        Ok(CommandOutput::success(NarHashReport { path: format_path(&self.path), hash }))
    }
}
