//! `quorate man`.

use std::path::{Path, PathBuf};

use clap::Args;
use clap_mangen::Man;
use quorate_report::man::{ManPage, ManReport};
use quorate_system::files;
use quorate_types::error::Error;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::{CI_JOB_OPTIONS, HelpPage, NETWORK_OPTIONS};
use super::option_files::format_path;
use super::session::CommandSession;

/// Print or write manual pages
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate man | man -l -
  quorate man ~/.local/share/man/man1")]
pub(super) struct ManArgs {
    /// Write the pages of all commands to this folder
    #[arg(value_name = "DIR")]
    folder: Option<PathBuf>,
}

impl CliCommand for ManArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("man", &["folder"]).hide_options(&[NETWORK_OPTIONS, CI_JOB_OPTIONS])];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { shows_progress: false, ..defaults }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let command = (session.build_documented_command)();

        let Some(folder) = &self.folder else {
            let (name, page) = render_man_page(&command)?;
            let text = String::from_utf8_lossy(&page).into_owned();
            return Ok(CommandOutput::success(ManReport(vec![ManPage { file: name, text: Some(text) }])));
        };

        let write_error = |path: &Path, error: std::io::Error| {
            Error::invalid_request(format!("cannot write `{}`", format_path(path))).caused_by(error)
        };
        std::fs::create_dir_all(folder).map_err(|error| write_error(folder, error))?;

        let mut written = Vec::new();
        let mut pending_commands = vec![&command];
        while let Some(command) = pending_commands.pop() {
            let (name, page) = render_man_page(command)?;
            let file = folder.join(name);
            files::write_file(&file, &page).map_err(|error| write_error(&file, error))?;
            written.push(format_path(&file));
            pending_commands.extend(command.get_subcommands());
        }

        written.sort();
        let pages = written.into_iter().map(|file| ManPage { file, text: None }).collect();
        Ok(CommandOutput::success(ManReport(pages)))
    }
}

/// The file name and the content of a command's page.
fn render_man_page(command: &clap::Command) -> Result<(String, Vec<u8>), Error> {
    // With an empty date, readers would show the source as the date.
    let man = Man::new(command.clone()).date(" ").source(concat!("quorate ", env!("CARGO_PKG_VERSION")));

    let mut page = Vec::new();
    man.render(&mut page).map_err(|error| Error::undecided("cannot write the page").caused_by(error))?;
    Ok((man.get_filename(), page))
}
