//! The command that works, if jobs have pushed tags such as `1.4.2-amd64`.

use quorate_report::printed_command::PrintedCommand;
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_verify::policy::ImageRule;
use quorate_verify::policy::model::tag_role::{TagRole, find_tag_role};

use super::settings::AssembleSettings;
use crate::cli::pushed_tags::{PushedTags, to_candidate_tag};
use crate::cli::session::CommandSession;

impl AssembleSettings<'_> {
    /// Adds a command to the error of a request that names no platforms, or whose TARGET is a release tag.
    pub(super) async fn add_working_command(
        &self,
        error: Error,
        rules: &[&ImageRule],
        session: &CommandSession,
    ) -> Error {
        let Some(tag) = &self.target.tag else { return error };
        if rules.is_empty() && self.options.sources.platforms.is_empty() {
            return self.offer_pushed_images(error, rules, session).await;
        }

        let sources = &self.options.sources;
        let is_release_tag =
            to_candidate_tag(tag) != *tag && matches!(find_tag_role(tag, rules), TagRole::Release(_));
        if !is_release_tag || sources.has_files() {
            return error;
        }

        let uses_base_tag = sources.images.is_empty() || !sources.suffixes.is_empty();
        let base = sources.find_base_tag().ok().flatten().filter(|_| uses_base_tag);
        let command = self.to_working_command(tag, base.map(|(_, base)| base.as_str()), session);
        let command = session.format_command(
            command.with_options("--suffix", session.typed.list_values(&["--suffix", "--arch"])),
        );
        error.hint(format!(
            "`quorate promote` writes `{tag}` after the votes. Assemble the index under a candidate tag:\n{command}"
        ))
    }

    /// Adds a command for the images that the registry has, to the error of a request that names no images.
    pub(super) async fn offer_pushed_images(
        &self,
        error: Error,
        rules: &[&ImageRule],
        session: &CommandSession,
    ) -> Error {
        let sources = &self.options.sources;
        let hint = async {
            let tag = self.target.tag.as_ref().filter(|_| sources.has_no_sources())?;
            let (repository, base) = sources.find_base_tag().ok()??;
            let found = PushedTags::list(repository, session).await?.find_platform_tags(base)?;

            // The request has already looked for these tags, so a platform is missing.
            let knows_platforms = !rules.is_empty() || !self.options.sources.platforms.is_empty();
            let option = found.find_platform_option(knows_platforms);
            if option.is_none() && found.base == base.as_str() {
                return None;
            }

            let mut command = self.to_working_command(tag, Some(&found.base), session);
            if let Some((name, value)) = option {
                command = command.with_option(name, value);
            }
            Some(found.to_hint(&session.format_command(command)))
        };

        match hint.await {
            Some(hint) => error.hint(hint),
            None => error,
        }
    }

    /// This request with a candidate tag instead of a release tag, and with the images `BASE-SUFFIX`.
    fn to_working_command(&self, tag: &Tag, base: Option<&str>, session: &CommandSession) -> PrintedCommand {
        let sources = &self.options.sources;
        let candidate = to_candidate_tag(tag);
        let from_tags = match (base, sources.find_base_tag()) {
            (Some(base), Ok(Some((source, _)))) if sources.target_repository().ok() != Some(source) => {
                Some(format!("{source}:{base}"))
            }
            (Some(base), Ok(Some(_))) if base != candidate.as_str() => Some(base.to_owned()),
            _ => None,
        };

        PrintedCommand::new("assemble", format!("{}:{candidate}", self.target.store))
            .with_arguments(sources.images)
            .with_options("--from-tags", from_tags)
            .with_options("--platform", session.typed.list_values(&["--platform"]))
    }
}
