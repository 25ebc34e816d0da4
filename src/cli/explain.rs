//! `quorate explain`.

use clap::Args;

use super::command::{Command, Finished, RunSettings};
use super::help::{HelpPage, JOB, NETWORK};
use super::session::Session;
use crate::error::Error;
use crate::report::explain::ExplainReport;

/// Explain a reason code: its meaning, cause and fix
#[derive(Args)]
#[command(after_help = "Example:\n  quorate explain log-missing")]
pub(super) struct Arguments {
    /// The code. Without it, all codes are listed
    #[arg(value_name = "CODE")]
    code: Option<String>,
}

impl Command for Arguments {
    const HELP: &[HelpPage] = &[HelpPage::new("explain", &["code"]).without(&[NETWORK, JOB])];

    fn settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { shows_progress: false, ..defaults }
    }

    async fn run(&self, _: &Session) -> Result<Finished, Error> {
        let report = match &self.code {
            None => ExplainReport::list_all(),
            Some(code) => ExplainReport::find(code).ok_or_else(|| {
                Error::invalid_request(format!("there is no reason code `{code}`"))
                    .hint("`quorate explain` lists all codes")
            })?,
        };
        Ok(Finished::success(report))
    }
}
