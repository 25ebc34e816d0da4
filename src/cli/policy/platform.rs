//! `policy add-platform`.

use std::collections::BTreeSet;

use clap::Args;
use quorate_edit::{NewPlatform, PolicyEdit};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::{NixSystem, Repository};
use quorate_verify::policy::{ImageRule, Policy};

use super::edit::EditArgs;
use super::preview::PreviewArgs;
use crate::cli::command::CommandOutput;
use crate::cli::session::CommandSession;
use crate::cli::value_parsers::parse_image_name;

/// Require a further platform for later commits
///
/// Changes the policy file. Earlier releases stay approved without the platform. Add the platform to your build before the next
/// release.
#[derive(Args)]
#[command(after_help = "Example:\n  quorate policy add-platform linux/riscv64")]
pub(super) struct AddPlatformArgs {
    /// Platform or Nix system
    #[arg(value_parser = NixSystem::from_any_name)]
    platform: NixSystem,
    /// Repository of the image, if the policy has several. Its copies get the platform too
    #[arg(long, value_name = "REPOSITORY", value_parser = parse_image_name::<Repository>, env = "QUORATE_IMAGE")]
    image: Option<Repository>,
    #[command(flatten)]
    edit: EditArgs,
    #[command(flatten)]
    preview: PreviewArgs,
}

impl AddPlatformArgs {
    pub(super) async fn add_platform(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let file = self.edit.open(session)?;
        let since = clock::now().as_second();
        let to_edit =
            |image_rule| PolicyEdit::AddPlatform(NewPlatform { image_rule, system: self.platform, since });

        let edits: Vec<_> = self.select_rules(&file.policy)?.into_iter().map(to_edit).collect();
        self.preview.edit_and_preview(&file, &edits, session).await
    }

    /// The positions of the rules for one image and its copies.
    fn select_rules(&self, policy: &Policy) -> Result<Vec<usize>, Error> {
        let rules = policy.image_rules();
        let list_rules = |image: &Repository| -> Vec<usize> {
            let own = policy.rules_for_repository(image);
            let has_image = |rule: &ImageRule| own.contains(&rule) || rule.accepted_names().contains(image);
            (0..).zip(rules).filter(|(_, rule)| has_image(rule)).map(|(position, _)| position).collect()
        };

        let positions = match &self.image {
            Some(image) => list_rules(image),
            None if rules.len() == 1 => vec![0],
            None => {
                let exact = rules.iter().filter_map(|rule| match rule.pattern() {
                    RepositoryPattern::Exact(repository) => Some(repository),
                    RepositoryPattern::Below(_) => None,
                });
                exact.map(list_rules).find(|positions| positions.len() == rules.len()).unwrap_or_default()
            }
        };
        if positions.is_empty() {
            let names: BTreeSet<_> = rules.iter().map(|rule| format!("--image {}", rule.pattern())).collect();
            return Err(Error::invalid_request(
                "it is not known which image of the policy gets the platform",
            )
            .hint(format!("use one of these options:\n{}", Vec::from_iter(names).join("\n"))));
        }
        Ok(positions)
    }
}
