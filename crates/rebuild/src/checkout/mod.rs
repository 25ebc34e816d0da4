//! Completes a checkout as the CI jobs do: submodules, LFS files and file modes.
//!
//! The commit names the addresses of its submodules and LFS files, so each host is checked first. The user's git only
//! fetches into empty bare repositories, where it reads no setting of the commit. Git without settings writes the files.

mod lfs;
mod submodules;

use std::path::{Path, PathBuf};

use quorate_system::git::{GitFailure, GitRemote};
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::git_address::{GitAddress, GitAddressError, GitHost};

use crate::git::reset_bare_repository;
use crate::programs::{command_with_umask, run_for_text};
use crate::removal::force_remove_folder;

/// The working tree of the project or of a submodule.
pub(crate) struct WorkingTree {
    pub(crate) folder: PathBuf,
    /// The path in the project, with a final `/`. Empty for the project.
    pub(crate) prefix: String,
    pub(crate) commit: String,
    /// The repository that has the commit. Its address may be unusable if the commit needs no other files.
    pub(crate) origin: Result<GitAddress, GitAddressError>,
    /// The user's own working tree of this repository. It may have files that are not pushed yet.
    pub(crate) own_copy: Option<PathBuf>,
}

/// The settings with which one checkout is completed.
pub(crate) struct CheckoutCompletion<'a> {
    pub(crate) remote: &'a GitRemote,
    /// The hosts of the source, and those of `--git-host`.
    pub(crate) hosts: Vec<GitHost>,
    /// The folder for one bare repository at a time.
    pub(crate) staging: PathBuf,
    /// Whether the build gets the LFS files, instead of their pointers.
    pub(crate) has_lfs_files: bool,
    pub(crate) messages: &'a dyn Messages,
}

impl CheckoutCompletion<'_> {
    /// Fails if an LFS file or a submodule cannot be fetched.
    pub(crate) async fn complete(&self, project: WorkingTree) -> Result<(), Error> {
        let root = project.folder.clone();
        let mut trees = vec![project];
        while let Some(tree) = trees.pop() {
            if self.has_lfs_files {
                self.add_lfs_files(&tree).await?;
            }
            trees.extend(self.add_submodules(&tree).await?);
        }

        // A default ACL or a set-group-ID folder overrides the umask.
        run_for_text(command_with_umask("chmod").args(["-R", "u=rwX,go=rX,a-s"]).arg(root)).await?;
        force_remove_folder(&self.staging)
    }

    /// The address that a file of `tree` names for `description`, if this builder may fetch from it.
    fn resolve_allowed(
        &self,
        tree: &WorkingTree,
        reference: &str,
        description: &str,
    ) -> Result<GitAddress, Error> {
        let resolved = match &tree.origin {
            Ok(origin) => origin.resolve(reference),
            Err(error) => reference.parse().map_err(|_| *error),
        };
        let address = resolved.map_err(|error| {
            Error::invalid_request(format!("cannot use the address of {description}")).caused_by(error).hint(
                "write a URL or `user@host:path`; a relative address needs a source in one of these forms",
            )
        })?;

        let is_local_tree = tree.origin.as_ref().is_ok_and(|origin| origin.host().is_none());
        match address.host() {
            Some(host) if self.hosts.iter().any(|allowed| allowed.covers(host)) => Ok(address),
            Some(host) => Err(Error::invalid_request(format!(
                "{description} would be fetched from another host: `{address}`"
            ))
            .hint(format!("if this builder may contact that host, add `--git-host {host}`"))),
            None if is_local_tree => Ok(address),
            None => Err(Error::invalid_request(format!(
                "{description} would be read from this machine: `{address}`"
            ))
            .hint("the project must name an address on a git host")),
        }
    }

    /// Replaces the bare repository with an empty one that can hold `commit`.
    async fn reset_staging(&self, commit: &str) -> Result<&Path, Error> {
        reset_bare_repository(&self.staging, commit).await?;
        Ok(&self.staging)
    }
}

/// The error for a failed fetch. The messages of git can contain the login of the address.
fn redacted_fetch_error(description: &str, address: &GitAddress, failure: &GitFailure) -> Error {
    let exposed = address.to_url_with_login();
    let login = exposed.split_once("://").and_then(|(_, rest)| rest.split_once('@')).map(|(login, _)| login);

    let mut cause = failure.to_string();
    if let Some(login) = login {
        cause = cause.replace(&format!("{login}@"), "");
    }
    let error = Error::undecided(format!("cannot fetch {description} from `{address}`")).caused_by(cause);
    failure.advise().into_iter().fold(error, Error::add_hint)
}
