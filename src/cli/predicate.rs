//! `quorate predicate`.

use clap::Args;

use super::build::BuildArguments;
use super::command::{Command, Finished};
use super::help::HelpPage;
use super::session::Session;
use super::timeouts;
use crate::error::Error;
use crate::report::predicate::PredicateReport;

/// Print the predicate of a vote, for another signing tool
///
/// The type of the predicate is `https://quorate.dev/predicates/build/v1`. The subject of the in-toto statement must be the
/// manifest of the platform, named by its repository without a tag. The build is not compared with an image.
#[derive(Args)]
#[command(after_help = "\
Example:
  quorate predicate --builder garnix --system x86_64-linux --result ./result > predicate.json")]
pub(super) struct Arguments {
    #[command(flatten)]
    build: BuildArguments,
}

impl Command for Arguments {
    const HELP: &[HelpPage] = &[HelpPage::new("predicate", &["builder", "system", "result"])];

    async fn run(&self, session: &Session) -> Result<Finished, Error> {
        let build = self.build.build(&session.registry(timeouts::TRANSFER)?, session.printer).await?;
        let json = build
            .to_predicate()
            .map_err(|why| Error::invalid_request(format!("these values do not make a valid vote: {why}")))?;
        Ok(Finished::success(PredicateReport(json)))
    }
}
