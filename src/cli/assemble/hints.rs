//! The command that works, if jobs have pushed tags such as `1.4.2-amd64`.

use quorate_report::style::quote_for_shell;
use quorate_types::error::Error;
use quorate_types::oci::{NixSystem, Repository, Tag};
use quorate_verify::policy::ImageRule;
use quorate_verify::policy::model::tag::is_version_tag;

use super::{ArchSuffix, AssembleArgs};
use crate::cli::option_files::format_path;
use crate::cli::session::CommandSession;
use crate::cli::value_parsers::flatten_lists;

/// Seconds to wait for the list of tags. Without it, the error keeps its general hint.
const LIST_TIMEOUT_SECONDS: u64 = 5;

impl AssembleArgs {
    /// Adds a command to the error of a request that names no platforms, or whose TARGET is a version tag.
    pub(super) async fn add_working_command(
        &self,
        error: Error,
        rules: &[&ImageRule],
        session: &CommandSession,
    ) -> Error {
        let (Ok(repository), Some(tag)) = (self.target.repository(), &self.target.tag) else { return error };

        if rules.is_empty() && self.platforms.is_empty() && self.has_no_sources() {
            let Some(found) = self.find_platform_tags(session).await else { return error };
            let (tags, suffixes): (Vec<_>, Vec<_>) = found.into_iter().unzip();
            return error.hint(format!(
                "the registry has {}. If no other platform is still being built, run:\n{}",
                tags.join(", "),
                self.format_command(repository, tag, &suffixes)
            ));
        }

        let has_files = self.digests.is_some() || !self.descriptors.is_empty() || self.plan.is_some();
        if is_version_tag(tag) && rules.iter().any(|rule| rule.find_tag_kind(tag).is_some()) && !has_files {
            let suffixes: Vec<_> =
                flatten_lists(&self.arch).into_iter().map(|ArchSuffix(suffix)| suffix).collect();
            return error.hint(format!("`quorate promote` writes `{tag}` after the votes. Assemble the index under a candidate tag:\n{}", self.format_command(repository, tag, &suffixes)));
        }

        error
    }

    /// The tags `TAG-ARCH` that exist, each with its suffix.
    async fn find_platform_tags(&self, session: &CommandSession) -> Option<Vec<(String, String)>> {
        let (repository, base) = self.find_base_tag().ok()??;
        let listed =
            session.registry_client(LIST_TIMEOUT_SECONDS).ok()?.list_tags(repository).await.ok()??;

        let prefix = format!("{base}-");
        let mut found = Vec::new();
        for tag in &listed {
            if let Some(suffix) = tag.as_str().strip_prefix(&prefix)
                && NixSystem::from_any_name(suffix).is_ok()
            {
                found.push((format!("`{tag}`"), suffix.to_owned()));
            }
        }
        (!found.is_empty()).then_some(found)
    }

    /// This request with these architectures, and with a candidate tag instead of a version tag.
    fn format_command(&self, repository: &Repository, tag: &Tag, suffixes: &[String]) -> String {
        let candidate = if is_version_tag(tag) {
            format!("git-v{}", tag.as_str().trim_start_matches('v'))
        } else {
            tag.to_string()
        };
        let mut words = vec![format!("quorate assemble {repository}:{candidate}")];
        words.extend(self.sources.iter().map(|source| quote_for_shell(&source.to_string())));

        let uses_base_tag = self.sources.is_empty() || !suffixes.is_empty();
        if uses_base_tag && let Ok(Some((source, base))) = self.find_base_tag() {
            if source != repository {
                words.push(format!("--from-tags {source}:{base}"));
            } else if base.as_str() != candidate {
                words.push(format!("--from-tags {base}"));
            }
        }

        if !suffixes.is_empty() {
            words.push(format!("--arch {}", suffixes.join(",")));
        }
        words.extend(
            self.policy.iter().map(|path| format!("--policy {}", quote_for_shell(&format_path(path)))),
        );

        words.join(" ")
    }
}
