//! `quorate nar-hash`.

use std::path::PathBuf;

use clap::Args;

use super::command::{Command, Finished};
use super::help::{HelpPage, NETWORK};
use super::option_files::shown;
use super::session::Session;
use crate::error::Error;
use crate::image::tree;
use crate::report::nar_hash::NarHashReport;

/// Print the narHash of a path
///
/// The result is the same as of `nix hash path`. For a link such as the `result` of `nix build`, give the store path to
/// which it points.
#[derive(Args)]
#[command(after_help = "Example:\n  quorate nar-hash \"$(readlink -f result)\"")]
pub(super) struct Arguments {
    /// File, folder or symbolic link
    path: PathBuf,
}

impl Command for Arguments {
    const HELP: &[HelpPage] = &[HelpPage::new("nar-hash", &["path"]).without(&[NETWORK])];

    async fn run(&self, _: &Session) -> Result<Finished, Error> {
        let hash = tree::nar_hash(&self.path).map_err(|error| {
            Error::invalid_request(format!("cannot hash `{}`", shown(&self.path))).caused_by(error)
        })?;
        Ok(Finished::success(NarHashReport { path: shown(&self.path), hash }))
    }
}
