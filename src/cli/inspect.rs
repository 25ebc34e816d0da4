//! `quorate inspect`.

use std::path::PathBuf;

use clap::Args;
use quorate_clients::registry::Access;
use quorate_report::inspect as report;
use quorate_types::error::Error;
use quorate_types::oci::Reference;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::policy_args::PolicyRefArg;
use super::policy_loader::PolicyNeed;
use super::session::CommandSession;
use super::timeouts;
use super::trust::TrustArgs;
use super::value_parsers::parse_image_name;
use crate::ops::inspect::{InspectRequest, inspect_image};

/// Show an image with its platforms, votes and other attachments
///
/// With `--policy`, the signatures are verified. Only `quorate verify` shows whether a vote counts.
#[derive(Args)]
#[command(after_help = "\
Example:
  quorate inspect ghcr.io/acme/app:1.4.2 --policy quorate.toml")]
pub(super) struct InspectArgs {
    /// Image, by tag or digest
    #[arg(value_parser = parse_image_name::<Reference>)]
    image: Reference,
    /// Verify the votes with this policy file
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    policy_ref: PolicyRefArg,
    #[command(flatten)]
    trust: TrustArgs,
}

impl CliCommand for InspectArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("inspect", &["image", "policy"]).with_policy(PolicyNeed::Inspect)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { media_type: report::MEDIA_TYPE, ..defaults.or_time_limit(timeouts::CHECK_SECONDS) }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let request = self.policy_ref.to_request(PolicyNeed::Inspect, self.policy.as_deref());
        let loaded = request.load_if_present(Err, session).await?;
        let is_verified = loaded.is_some();
        let registry = session.registry_client(timeouts::CHECK_SECONDS)?;
        let trusts = match &loaded {
            Some(loaded) => Some(
                self.trust.load_policy_trusts(loaded.policy(), &loaded.source, &registry, session).await?,
            ),
            None => None,
        };
        let policy = loaded.map(|loaded| loaded.files.policy);

        registry.announce_access(&self.image.repository, Access::Pull)?;
        let inspected =
            inspect_image(&registry, &InspectRequest { image: self.image.clone(), policy, trusts }).await?;

        let note = if is_verified {
            "only the signatures are checked; `quorate verify` shows which votes count"
        } else {
            "the votes are not verified; add `--policy FILE` to verify them"
        };
        Ok(CommandOutput::success(inspected).with_notes([note.to_owned()]))
    }
}
