//! The options of `rebuild` that check the source of a release.

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_rebuild::signer_keys::SignerKeys;
use quorate_rebuild::source_check::{RequiredBranches, SourceRequirements};
use quorate_types::error::Error;
use quorate_verify::branch_pattern::BranchPattern;

use crate::cli::value_parsers::{
    NO_REQUIREMENT, PATH_SEPARATORS, SeparatedList, flatten_lists, list_parser, parse_path,
};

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

    /// Required branch, or `any` [default: default branch]
    ///
    /// One of these branches must contain the commit, for example `main,release/*`. May be repeated. Protect these branches on the forge first. `*` matches no slash, except for sources on gitlab.com. `**` matches any text. Without this option, a branch that `--ref` or `--policy` names also counts, for its own builds.
    #[arg(long, value_name = "PATTERN", env = "QUORATE_ON_BRANCH")]
    on_branch: Vec<SeparatedList<String>>,
}

impl SourceCheckArgs {
    pub(super) async fn read_requirements(&self, state: &Path) -> Result<SourceRequirements, Error> {
        let key_files = flatten_lists(&self.signed_by);
        let signers =
            if key_files.is_empty() { None } else { Some(SignerKeys::read(&key_files, state).await?) };

        Ok(SourceRequirements { signers, branches: self.parse_branches()? })
    }

    /// Whether `--on-branch` allows a branch that any writer could create.
    pub(super) fn takes_any_branch(&self) -> bool {
        let is_any = |name: &String| {
            name == NO_REQUIREMENT || name.trim_start_matches("refs/heads/").trim_matches('*').is_empty()
        };
        flatten_lists(&self.on_branch).iter().any(is_any)
    }

    pub(super) fn parse_branches(&self) -> Result<RequiredBranches, Error> {
        let names = flatten_lists(&self.on_branch);
        if names.iter().any(String::is_empty) {
            return Err(
                Error::invalid_request("`--on-branch` is empty").hint("give it a value, or leave it out")
            );
        }

        match names.as_slice() {
            [] => Ok(RequiredBranches::Default),
            [only] if only == NO_REQUIREMENT => Ok(RequiredBranches::Any),
            _ if names.iter().any(|name| name == NO_REQUIREMENT) => {
                Err(Error::invalid_request("`--on-branch any` cannot be combined with branches")
                    .hint("for a branch with this name, write `refs/heads/any`"))
            }
            _ => Ok(RequiredBranches::Named(names.iter().map(|name| BranchPattern::new(name)).collect())),
        }
    }
}
