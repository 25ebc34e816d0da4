//! `quorate predicate`.

use clap::Args;
use quorate_report::predicate::PredicateReport;
use quorate_types::error::Error;

use super::build_args::{BuildArgs, print_derived_values};
use super::command::{CliCommand, CommandOutput};
use super::help::HelpPage;
use super::session::CommandSession;
use super::timeouts;
use crate::ops::attest::vote_content::{VoteInputs, VotedRelease};

/// Print the predicate of a vote, for another signing tool
///
/// The type of the predicate is `https://quorate.dev/predicates/build/v1`. The subject of the in-toto statement must be the
/// manifest of the platform, named by its repository without a tag. The build is not compared with an image.
#[derive(Args)]
#[command(after_help = "\
Example:
  quorate predicate --builder garnix --result ./result > predicate.json")]
pub(super) struct PredicateArgs {
    #[command(flatten)]
    build: BuildArgs,
}

impl CliCommand for PredicateArgs {
    const HELP: &[HelpPage] = &[HelpPage::new("predicate", &["builder", "system", "result"])];

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let registry = &session.registry_client(timeouts::TRANSFER_SECONDS)?;
        let inputs =
            VoteInputs::read(registry, self.build.to_stated_build(), None, VotedRelease::default()).await?;
        let builds = inputs.resolve_builds(registry, session).await?;
        print_derived_values(&self.build.to_stated_build(), &builds, None, session.printer);

        let [build] = &builds[..] else {
            return Err(Error::invalid_request("only the build of one platform is allowed here"));
        };
        let build = build.without_logins();
        for warning in build.list_query_warnings() {
            session.warn(&warning);
        }

        let json = build
            .to_predicate()
            .map_err(|why| Error::invalid_request(format!("these values do not make a valid vote: {why}")))?;
        Ok(CommandOutput::success(PredicateReport(json)))
    }
}
