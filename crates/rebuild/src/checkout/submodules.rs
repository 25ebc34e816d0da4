//! Adds the submodules of one working tree, as `git submodule update --init --depth 1` does.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use quorate_system::git::{GitFailure, GitRemote, GitRun};
use quorate_types::error::Error;
use quorate_types::git_address::GitAddress;

use super::{CheckoutCompletion, WorkingTree, redacted_fetch_error};
use crate::git::{
    FETCHED_REFS, find_git_setting, git_command_with_user_settings, isolated_git_command,
    isolated_git_command_in, read_committed_git_config, read_git_records, read_git_text,
};

/// How `git ls-files --stage` begins the line of a submodule.
const SUBMODULE_MODE: &str = "160000 ";

/// An entry of `.gitmodules`, and the commit that the tree has at its path.
struct Submodule<'a> {
    /// `submodule.NAME`.
    section: &'a str,
    path: &'a str,
    url: &'a str,
    commit: &'a str,
}

impl CheckoutCompletion<'_> {
    /// Returns the working trees of the submodules.
    pub(super) async fn add_submodules(&self, tree: &WorkingTree) -> Result<Vec<WorkingTree>, Error> {
        let entries = list_submodule_entries(&tree.folder).await?;
        if entries.is_empty() {
            return Ok(Vec::new());
        }

        let settings = read_committed_git_config(&tree.folder, ".gitmodules").await?;
        let mut added = Vec::new();
        // An entry is `MODE COMMIT STAGE`, a tab, and the path.
        for (fields, path) in entries.iter().filter_map(|entry| entry.split_once('\t')) {
            let description = format!("the submodule `{}{path}`", tree.prefix);
            let commit = fields.split(' ').nth(1).unwrap_or_default();
            let submodule = match Submodule::find(&settings, path, commit) {
                None => Err("`.gitmodules` has no URL for it"),
                Some(found)
                    if find_git_setting(&settings, &format!("{}.update", found.section)) == Some("none") =>
                {
                    Err("`.gitmodules` sets `update = none`")
                }
                Some(found) => Ok(found),
            };

            match submodule {
                Ok(submodule) => {
                    self.fetch_submodule(tree, &submodule, &description).await?;
                    added.push(self.check_out_submodule(tree, &submodule, &description).await?);
                }
                Err(why) => self.messages.note(&format!("{description} stays empty, because {why}")),
            }
        }
        Ok(added)
    }

    /// Fetches the commit of a submodule into the bare repository.
    async fn fetch_submodule(
        &self,
        parent: &WorkingTree,
        submodule: &Submodule<'_>,
        description: &str,
    ) -> Result<(), Error> {
        let Submodule { url, commit, .. } = *submodule;
        let staging = self.reset_staging(commit).await?;
        let is_copied = match submodule.find_own_copy(parent) {
            Some(own) => fetch_commit(self.remote, staging, own.as_os_str(), commit, true).await.is_ok(),
            None => false,
        };
        if !is_copied {
            let address = self.resolve_allowed(parent, url, description)?;
            fetch_from_address(self.remote, staging, &address, commit, description).await?;
        }
        Ok(())
    }

    async fn check_out_submodule(
        &self,
        parent: &WorkingTree,
        submodule: &Submodule<'_>,
        description: &str,
    ) -> Result<WorkingTree, Error> {
        let Submodule { path, url, commit, .. } = *submodule;
        submodule
            .check_out(&parent.folder, &self.staging)
            .await
            .map_err(|error| Error::undecided(format!("cannot check out {description}")).caused_by(error))?;

        Ok(WorkingTree {
            folder: parent.folder.join(path),
            prefix: format!("{}{path}/", parent.prefix),
            commit: commit.to_owned(),
            origin: parent.origin.as_ref().map_or_else(|_| url.parse(), |origin| origin.resolve(url)),
            own_copy: submodule.find_own_copy(parent),
        })
    }
}

impl<'a> Submodule<'a> {
    fn find(settings: &'a [(String, String)], path: &'a str, commit: &'a str) -> Option<Self> {
        let mut with_path =
            settings.iter().rev().filter(|(key, value)| key.starts_with("submodule.") && value == path);
        let section = with_path.find_map(|(key, _)| key.strip_suffix(".path"))?;
        Some(Self { section, path, url: find_git_setting(settings, &format!("{section}.url"))?, commit })
    }

    /// The user's own working tree of the submodule.
    fn find_own_copy(&self, parent: &WorkingTree) -> Option<PathBuf> {
        parent.own_copy.as_ref().map(|own| own.join(self.path)).filter(|own| own.join(".git").exists())
    }

    /// Clones the submodule from `staging`. Without `--init`, git uses no URL of `.gitmodules`.
    async fn check_out(&self, parent: &Path, staging: &Path) -> Result<(), Error> {
        let key = format!("{}.url", self.section);
        // Git ignores the depth for a plain path.
        let url = format!("file://{}", staging.to_string_lossy().replace('%', "%25"));
        read_git_text(isolated_git_command_in(parent).args(["config", "--", &key, &url])).await?;

        let mut update = isolated_git_command_in(parent);
        update
            .env("GIT_ALLOW_PROTOCOL", "file")
            .env("GIT_LITERAL_PATHSPECS", "1")
            .env("GIT_TEMPLATE_DIR", "");
        read_git_text(update.args([
            "submodule",
            "--quiet",
            "update",
            "--checkout",
            "--depth=1",
            "--",
            self.path,
        ]))
        .await?;
        read_git_text(isolated_git_command_in(parent).args(["config", "--", &key, self.url])).await?;

        // Git skips a submodule that it cannot match with its settings.
        let repository = parent.join(self.path).join(".git");
        let head = read_git_text(
            isolated_git_command().arg("--git-dir").arg(repository).args(["rev-parse", "HEAD"]),
        )
        .await?;
        if head.trim() == self.commit { Ok(()) } else { Err(Error::undecided("it has another commit")) }
    }
}

/// The lines of `git ls-files --stage` for the submodules of a working tree.
async fn list_submodule_entries(folder: &Path) -> Result<Vec<String>, Error> {
    let mut list = isolated_git_command_in(folder);
    let is_submodule = |entry: &[u8]| entry.starts_with(SUBMODULE_MODE.as_bytes());
    read_git_records(list.args(["ls-files", "--stage", "-z"]), is_submodule).await
}

async fn fetch_from_address(
    remote: &GitRemote,
    staging: &Path,
    address: &GitAddress,
    commit: &str,
    description: &str,
) -> Result<(), Error> {
    let is_remote = address.host().is_some();
    fetch_commit(remote, staging, address.to_url_with_login().as_ref(), commit, is_remote).await.map_err(|failure| {
        redacted_fetch_error(description, address, &failure).or_hint(if is_remote {
            "check that `git clone` of this address works for this user, and that the commit is pushed"
        } else {
            "git reads a submodule on this machine only after `git config --global protocol.file.allow always`"
        })
    })
}

/// Makes `commit` the `HEAD` of a bare repository. Unless `is_checked`, git applies its own rules for the URLs of submodules.
async fn fetch_commit(
    remote: &GitRemote,
    staging: &Path,
    url: &OsStr,
    commit: &str,
    is_checked: bool,
) -> Result<(), GitFailure> {
    let fetch = |options: &[&str], refs: &[&str]| {
        let mut git = git_command_with_user_settings(staging);
        git.env("GIT_PROTOCOL_FROM_USER", if is_checked { "1" } else { "0" });
        git.args(["fetch", "--quiet", "--no-tags"]).args(options).arg("--").arg(url).args(refs);
        git
    };

    match remote.fetch(&mut fetch(&["--depth=1"], &[commit])).await {
        // Some servers only send the commits of refs.
        Err(failure) if failure.is_answer() => remote.fetch(&mut fetch(&[], &FETCHED_REFS)).await?,
        result => result?,
    }

    let set_head = ["update-ref", "--no-deref", "HEAD", commit];
    GitRun::new(isolated_git_command().arg("--git-dir").arg(staging).args(set_head))
        .read_text()
        .await
        .map(drop)
}
