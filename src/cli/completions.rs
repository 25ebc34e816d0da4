//! `quorate completions`.

use clap::{Args, CommandFactory as _};
use clap_complete::Shell;

use super::Cli;
use super::command::{Command, Finished, RunSettings};
use super::help::{HelpPage, JOB, NETWORK};
use super::session::Session;
use crate::error::Error;
use crate::report::completions::CompletionScript;

/// Print completions for a shell
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate completions bash > ~/.local/share/bash-completion/completions/quorate
  quorate completions fish > ~/.config/fish/completions/quorate.fish
  quorate completions zsh > ~/.zfunc/_quorate      # with ~/.zfunc in $fpath")]
pub(super) struct Arguments {
    /// Shell
    shell: Shell,
}

impl Command for Arguments {
    const HELP: &[HelpPage] = &[HelpPage::new("completions", &["shell"]).without(&[NETWORK, JOB])];

    fn settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { shows_progress: false, ..defaults }
    }

    async fn run(&self, _: &Session) -> Result<Finished, Error> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut Cli::command(), "quorate", &mut script);
        let script = String::from_utf8_lossy(&script).into_owned();
        Ok(Finished::success(CompletionScript { shell: self.shell.to_string(), script }))
    }
}
