//! `quorate completions`.

use clap::Args;
use clap_complete::Shell;
use quorate_report::completions::CompletionScript;
use quorate_types::error::Error;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::{CI_JOB_OPTIONS, HelpPage, NETWORK_OPTIONS};
use super::session::CommandSession;

/// Print completions for a shell
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate completions bash > ~/.local/share/bash-completion/completions/quorate
  quorate completions fish > ~/.config/fish/completions/quorate.fish
  quorate completions zsh > ~/.zfunc/_quorate      # with ~/.zfunc in $fpath")]
pub(super) struct CompletionsArgs {
    /// Shell
    shell: Shell,
}

impl CliCommand for CompletionsArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("completions", &["shell"]).hide_options(&[NETWORK_OPTIONS, CI_JOB_OPTIONS])];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { shows_progress: false, ..defaults }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut (session.build_command)(), "quorate", &mut script);
        let script = String::from_utf8_lossy(&script).into_owned();
        Ok(CommandOutput::success(CompletionScript { shell: self.shell.to_string(), script }))
    }
}
