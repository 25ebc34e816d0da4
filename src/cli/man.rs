//! `quorate man`.

use std::path::{Path, PathBuf};

use clap::Args;
use clap_mangen::Man;

use super::Cli;
use super::command::{Command, Finished, RunSettings};
use super::help::{HelpPage, JOB, NETWORK};
use super::option_files::shown;
use super::session::Session;
use crate::error::Error;
use crate::files;
use crate::report::man::{ManPage, ManReport};

/// Print or write manual pages
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate man | man -l -
  quorate man ~/.local/share/man/man1")]
pub(super) struct Arguments {
    /// Write the pages of all commands to this folder
    #[arg(value_name = "DIR")]
    folder: Option<PathBuf>,
}

impl Command for Arguments {
    const HELP: &[HelpPage] = &[HelpPage::new("man", &["folder"]).without(&[NETWORK, JOB])];

    fn settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { shows_progress: false, ..defaults }
    }

    async fn run(&self, _: &Session) -> Result<Finished, Error> {
        let mut command = Cli::with_help(false).disable_help_subcommand(true);
        command.build();
        let Some(folder) = &self.folder else {
            let (name, page) = page(&command)?;
            let text = String::from_utf8_lossy(&page).into_owned();
            return Ok(Finished::success(ManReport(vec![ManPage { file: name, text: Some(text) }])));
        };
        let cannot = |path: &Path, error: std::io::Error| {
            Error::invalid_request(format!("cannot write `{}`", shown(path))).caused_by(error)
        };
        std::fs::create_dir_all(folder).map_err(|error| cannot(folder, error))?;
        let mut written = Vec::new();
        let mut rest = vec![&command];
        while let Some(command) = rest.pop() {
            let (name, page) = page(command)?;
            let file = folder.join(name);
            files::write(&file, &page).map_err(|error| cannot(&file, error))?;
            written.push(shown(&file));
            rest.extend(command.get_subcommands());
        }
        written.sort();
        let pages = written.into_iter().map(|file| ManPage { file, text: None }).collect();
        Ok(Finished::success(ManReport(pages)))
    }
}

/// The file name and the content of a command's page.
fn page(command: &clap::Command) -> Result<(String, Vec<u8>), Error> {
    let man =
        // With an empty date, readers would show the source as the date.
        Man::new(command.clone()).date(" ").source(concat!("quorate ", env!("CARGO_PKG_VERSION")));
    let mut page = Vec::new();
    man.render(&mut page).map_err(|error| Error::undecided("cannot write the page").caused_by(error))?;
    Ok((man.get_filename(), page))
}
