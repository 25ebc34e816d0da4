//! `quorate compare`.

use std::path::Path;

use clap::Args;
use quorate_clients::registry::{Access, Registry};
use quorate_image::ImageLocation;
use quorate_report::compare as report;
use quorate_storage::build_output::BuildOutput;
use quorate_types::error::Error;

use super::command::{CliCommand, CommandOutput};
use super::help::HelpPage;
use super::session::CommandSession;
use super::timeouts;
use super::value_parsers::parse_image_name;
use crate::ops::compare::{CompareSource, compare_images};

/// Show why two images differ
///
/// Compares the configurations and the files in all layers. Lists unexplained files first, and then each cause with the
/// line that fixes it. Compression does not matter. This needs no policy and no votes.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate compare ./one.tar ./two.tar
  quorate compare ghcr.io/acme/app:1.4.2 oci:./rebuilt")]
pub(super) struct CompareArgs {
    /// Image in a registry, `oci:PATH` in a layout, or the result of a build
    #[arg(value_name = "IMAGE", value_parser = parse_compare_source)]
    one: CompareSource,
    /// Other image
    #[arg(value_name = "OTHER", value_parser = parse_compare_source)]
    other: CompareSource,
}

/// An image, or a build result if such a path exists.
fn parse_compare_source(text: &str) -> Result<CompareSource, String> {
    let is_path = text.starts_with(['.', '/']) || Path::new(text).exists();
    match parse_image_name::<ImageLocation>(text) {
        Ok(place) if !is_path => Ok(CompareSource::Place(place)),
        Err(why) if !is_path && !text.contains("-archive:") => Err(why),
        _ => text.parse().map(|built: BuildOutput| CompareSource::Built(built)),
    }
}

impl CliCommand for CompareArgs {
    const HELP: &[HelpPage] = &[HelpPage::new("compare", &["one", "other"])];

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let registry = session.registry_client(timeouts::TRANSFER_SECONDS)?;
        for source in [&self.one, &self.other] {
            announce_pull_access(&registry, source)?;
        }

        let compared = compare_images(&registry, &self.one, &self.other).await?;
        if compared.iter().all(report::has_same_content) {
            return Ok(CommandOutput::success(report::CompareReport(compared)));
        }

        let error = Error::refusal("the images differ")
            .hint("remove the causes, and compare again; `quorate explain CODE` describes a cause");
        Ok(CommandOutput::new(report::CompareReport(compared), Some(error)))
    }
}

fn announce_pull_access(registry: &Registry, source: &CompareSource) -> Result<(), Error> {
    if let CompareSource::Place(ImageLocation::Registry(reference)) = source {
        registry.announce_access(&reference.repository, Access::Pull)?;
    }
    Ok(())
}
