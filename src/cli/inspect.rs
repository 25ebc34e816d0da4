//! `quorate inspect`.

use std::path::PathBuf;

use clap::Args;

use super::command::{Command, Finished, RunSettings};
use super::help::HelpPage;
use super::session::Session;
use super::timeouts;
use super::trust::TrustArguments;
use super::typed::named;
use crate::error::Error;
use crate::files;
use crate::oci::Reference;
use crate::ops::inspect::{Request, run};
use crate::registry::Access;
use crate::report::inspect as report;

/// Show an image with its platforms, votes and other attachments
///
/// With `--policy`, all votes are verified. Only `quorate verify` checks whether the image is approved.
#[derive(Args)]
#[command(after_help = "\
Example:
  quorate inspect ghcr.io/acme/app:1.4.2 --policy quorate.toml")]
pub(super) struct Arguments {
    /// Image, by tag or digest
    #[arg(value_parser = named::<Reference>)]
    image: Reference,
    /// Verify the votes with this policy file
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    trust: TrustArguments,
}

impl Command for Arguments {
    const HELP: &[HelpPage] = &[HelpPage::new("inspect", &["image", "policy"])];

    fn settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { media_type: report::MEDIA_TYPE, ..defaults.or_time_limit(timeouts::CHECK) }
    }

    async fn run(&self, session: &Session) -> Result<Finished, Error> {
        let policy = self.policy.as_deref().map(files::policy).transpose()?;
        let verified = policy.is_some();
        let registry = session.registry(timeouts::CHECK)?;
        let trusts = match &policy {
            Some(policy) => Some(self.trust.load_for(policy, &registry, session).await?),
            None => None,
        };
        registry.announce_access(&self.image.repository, Access::Pull)?;
        let found = run(&registry, &Request { image: self.image.clone(), policy, trusts }).await?;
        let note = "the votes are not verified; add `--policy FILE` to verify them";
        Ok(Finished::success(found).with_notes((!verified).then(|| note.to_owned())))
    }
}
