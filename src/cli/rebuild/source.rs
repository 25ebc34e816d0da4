//! The options of `rebuild` that check the source of a release.

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_rebuild::signer_keys::SignerKeys;
use quorate_rebuild::source_check::SourceRequirements;
use quorate_types::error::Error;
use quorate_verify::branch_pattern::BranchPattern;
use quorate_verify::policy::{Glob, Policy};

use crate::cli::value_parsers::{PATH_SEPARATORS, SeparatedList, flatten_lists, list_parser, parse_path};
use crate::ops::rebuild::RebuildProject;

#[derive(Args)]
#[command(next_help_heading = "Checks of the source")]
#[group(conflicts_with = "check")]
pub(super) struct SourceCheckArgs {
    /// Build only git tags that these keys have signed
    ///
    /// May be repeated. The file has SSH keys, in the format of git's allowed signers, or `OpenPGP` keys. For a branch, the
    /// commit must be signed.
    #[arg(long, value_name = "FILE", value_parser = list_parser(PATH_SEPARATORS, parse_path), env = "QUORATE_SIGNED_BY")]
    signed_by: Vec<SeparatedList<PathBuf>>,

    /// Build only commits that this branch contains
    ///
    /// For example `main` or `release/*`. May be repeated. Protect these branches on the forge first. `*` matches no slash, except for sources on gitlab.com. `**` matches any text.
    #[arg(long, value_name = "PATTERN", env = "QUORATE_ON_BRANCH")]
    on_branch: Vec<SeparatedList<String>>,
}

impl SourceCheckArgs {
    pub(super) async fn read_requirements(&self, state: &Path) -> Result<SourceRequirements, Error> {
        let key_files = flatten_lists(&self.signed_by);
        let signers =
            if key_files.is_empty() { None } else { Some(SignerKeys::read(&key_files, state).await?) };

        let names = flatten_lists(&self.on_branch);
        if names.iter().any(String::is_empty) {
            return Err(
                Error::invalid_request("`--on-branch` is empty").hint("give it a value, or leave it out")
            );
        }

        let branches = names.iter().map(|name| BranchPattern::new(name)).collect();
        Ok(SourceRequirements { signers, branches })
    }

    /// Whether each git tag that the policy and `--ref` allow can get this builder's vote.
    pub(super) fn admits_unchecked_git_tags(
        &self,
        projects: &[RebuildProject],
        policy: Option<&Policy>,
    ) -> bool {
        let builds_git_tags = |project: &RebuildProject| {
            let rules = policy.map(|policy| policy.rules_for_repository(&project.repository));
            allows_git_tags(project.refs.iter().map(Glob::as_str))
                && rules.is_none_or(|rules| {
                    rules.iter().any(|rule| allows_git_tags(rule.refs.iter().map(String::as_str)))
                })
        };
        self.signed_by.is_empty() && self.on_branch.is_empty() && projects.iter().any(builds_git_tags)
    }

    /// A policy keeps the former name of a git repository in `sources`, and a stranger may own that name now. So the
    /// branches of only one source count.
    pub(super) fn require_one_source(
        &self,
        projects: &[RebuildProject],
        policy: Option<&Policy>,
    ) -> Result<(), Error> {
        let Some(policy) = policy.filter(|_| !self.on_branch.is_empty()) else { return Ok(()) };

        for RebuildProject { repository, .. } in projects {
            let is_fetched = |source: &&str| {
                projects.iter().any(|other| {
                    other.repository == *repository && other.source_uri.as_deref() == Some(source)
                })
            };
            for rule in policy.rules_for_repository(repository) {
                let sources: Vec<&str> = rule.sources.iter().map(String::as_str).filter(is_fetched).collect();
                if sources.len() > 1 {
                    return Err(Error::invalid_request(format!(
                        "`--on-branch` needs one git repository, but `{repository}` has several sources: {}",
                        sources.join(", ")
                    ))
                    .hint(format!("name the image and its current source: `{repository} --source URL`")));
                }
            }
        }
        Ok(())
    }
}

/// Whether a git tag can match these patterns, as it can match `refs/tags/v*` or `refs/*`. An empty list allows each ref.
fn allows_git_tags<'a>(mut patterns: impl ExactSizeIterator<Item = &'a str>) -> bool {
    const GIT_TAGS: &str = "refs/tags/";

    patterns.len() == 0
        || patterns.any(|pattern| {
            pattern.starts_with(GIT_TAGS)
                || pattern.split_once('*').is_some_and(|(start, _)| GIT_TAGS.starts_with(start))
        })
}
