//! `quorate resolve`.

use clap::Args;
use quorate_clients::registry::{Access, Registry};
use quorate_report::resolve::ResolveReport;
use quorate_storage::images::missing_image_error;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Reference, TagOrDigest};
use quorate_types::reason::ErrorCode;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::session::CommandSession;
use super::timeouts;
use super::value_parsers::parse_image_name;

/// Print the digest of an image
///
/// The digest is computed from the manifest that the registry returns. Use `quorate verify` to check the image.
#[derive(Args)]
#[command(after_help = "Example:\n  quorate resolve ghcr.io/acme/app:1.4.2")]
pub(super) struct ResolveArgs {
    /// Image, by tag or digest
    #[arg(value_parser = parse_image_name::<Reference>)]
    image: Reference,
}

impl CliCommand for ResolveArgs {
    const HELP: &[HelpPage] = &[HelpPage::new("resolve", &["image"])];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        defaults.or_time_limit(timeouts::CHECK_SECONDS)
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let registry = session.registry_client(timeouts::CHECK_SECONDS)?;
        registry.announce_access(&self.image.repository, Access::Pull)?;

        let Some(found) = registry.fetch_manifest(&self.image).await? else {
            return Err(explain_absence(&registry, &self.image).await);
        };
        let manifest = Descriptor::from_content(&found.media_type, &found.bytes);
        Ok(CommandOutput::success(ResolveReport { repository: self.image.repository.clone(), manifest }))
    }
}

/// The error for a 404. Scripts act on its code, so the 404 of a proxy must not get it.
async fn explain_absence(registry: &Registry, image: &Reference) -> Error {
    let error = missing_image_error(image);
    match registry.confirm_missing_image(image).await {
        Ok(true) if matches!(image.target, TagOrDigest::Tag(_)) => error
            .with_code(ErrorCode::ImageAbsent)
            .hint("check the reference. If the project has never pushed this tag, `promote` needs no `--adopt` for it"),
        Ok(true) => error.with_code(ErrorCode::ImageAbsent),
        Ok(false) => error,
        Err(cause) => error.caused_by(Error::from(cause)),
    }
}
