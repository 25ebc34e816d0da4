//! `quorate resolve`.

use clap::Args;

use super::command::{Command, Finished, RunSettings};
use super::help::HelpPage;
use super::session::Session;
use super::timeouts;
use super::typed::named;
use crate::error::Error;
use crate::oci::{Descriptor, Reference};
use crate::ops::resolve;
use crate::registry::Access;
use crate::report::resolve::ResolveReport;

/// Print the digest of an image
///
/// The digest is computed from the manifest that the registry returns. Use `quorate verify` to check the image.
#[derive(Args)]
#[command(after_help = "Example:\n  quorate resolve ghcr.io/acme/app:1.4.2")]
pub(super) struct Arguments {
    /// Image, by tag or digest
    #[arg(value_parser = named::<Reference>)]
    image: Reference,
}

impl Command for Arguments {
    const HELP: &[HelpPage] = &[HelpPage::new("resolve", &["image"])];

    fn settings(&self, defaults: RunSettings) -> RunSettings {
        defaults.or_time_limit(timeouts::CHECK)
    }

    async fn run(&self, session: &Session) -> Result<Finished, Error> {
        let registry = session.registry(timeouts::CHECK)?;
        registry.announce_access(&self.image.repository, Access::Pull)?;
        let found = resolve(&registry, &self.image).await?;
        let manifest = Descriptor::from_content(&found.media_type, &found.bytes);
        Ok(Finished::success(ResolveReport { repository: self.image.repository.clone(), manifest }))
    }
}
