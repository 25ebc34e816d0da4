//! `quorate inspect`.

use std::path::PathBuf;

use clap::Args;

use super::trust::TrustArguments;
use super::typed::named;
use super::{Finished, Global};
use crate::error::Error;
use crate::files;
use crate::oci::Reference;
use crate::ops::inspect::{Request, run};
use crate::registry::Access;
use crate::report::inspect as report;
use crate::terminal::Printer;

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

impl Arguments {
    pub(super) async fn run(&self, global: &Global, printer: Printer) -> Result<Finished, Error> {
        let policy = self.policy.as_deref().map(files::policy).transpose()?;
        let verified = policy.is_some();
        let registry = global.registry(60)?;
        let trusts = match &policy {
            Some(policy) => Some(self.trust.load_for(policy, &registry, global, printer).await?),
            None => None,
        };
        registry.announce(&self.image.repository, Access::Pull)?;
        let found = run(&registry, &Request { image: self.image.clone(), policy, trusts }).await?;
        let mut finished = Finished::yes(report::text(&found), report::json(&found));
        if !verified {
            let note = "the votes are not verified; add `--policy FILE` to verify them";
            finished.notes.push(note.to_owned());
        }
        Ok(finished)
    }
}
