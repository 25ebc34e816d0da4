//! Where a policy and its files come from: the disk, a commit of the checkout, or a branch of a remote (invariant 9).
//!
//! | file | job |
//! |---|---|
//! | `checkout`, `git_error` | the folders of the current checkout, and the nearest file in them |
//! | `named_commit` | the commit that `--policy-ref` names |
//! | `remote_branch`, `remote_ref`, `remote_settings`, `fetch_error` | the last commit of a remote's branch |
//! | `later_change` | whether that branch has changed the policy since the fetch |
//! | `temporary_repository` | a repository without the settings of the checkout |
//! | `commit_files`, `line_ends` | the files of a commit |
//! | `committed_policy`, `committed_root` | the policy and the trusted root among these files |
//! | `local_changes` | changes to the policy that such a commit lacks |
//! | `project_copy`, `detour` | whether `origin` is a fork or a mirror, and whether the release has chosen the current folder |
//! | `release_checkout` | whether a file on the disk belongs to a checked-out release |

mod checkout;
mod commit_files;
mod committed_policy;
mod committed_root;
mod detour;
mod fetch_error;
mod git_error;
mod later_change;
mod line_ends;
mod local_changes;
mod named_commit;
mod project_copy;
mod release_checkout;
mod remote_branch;
mod remote_ref;
mod remote_settings;
mod temporary_repository;

use std::path::{Path, PathBuf};
use std::sync::Arc;

pub use checkout::{CheckoutFolders, find_nearest_file};
pub use commit_files::CommitFiles;
pub use committed_policy::{read_committed_policy, read_project_file};
pub use detour::{DetourKind, FolderDetour};
use jiff::Timestamp;
pub use local_changes::LocalChange;
pub use named_commit::NamedCommit;
pub use project_copy::{ProjectCopy, ProjectRemote};
use quorate_types::error::Error;
use quorate_verify::attestation::CommitHash;
pub use release_checkout::{GitTagOfPolicy, find_git_tag_of_policy, list_default_branch_commits};
pub use remote_branch::{FetchOptions, FetchedCommit};

use self::commit_files::PathEnd;
use self::remote_branch::RemoteBranch;
use self::remote_settings::GitSettings;
use crate::files::{self, PolicyWithFiles};
use crate::git;

/// The place from which a run reads its policy, the files that the policy names, and the trusted root.
pub enum PolicySource {
    Disk,
    /// A commit that the checkout, or a builder's copy of the repository, has. Reading it uses no network.
    Commit(CheckoutFolders, NamedCommit),
    /// A branch, as its remote has it now.
    Remote(Box<FetchedCommit>),
}

impl PolicySource {
    /// The commit of a branch, a hash or a full ref in the current checkout.
    pub async fn resolve(name: &str) -> Result<Self, Error> {
        let checkout = CheckoutFolders::require("--policy-ref").await?;
        Ok(Self::Commit(checkout, NamedCommit::resolve(name).await?))
    }

    /// A branch in a repository without a work tree. No path leads from its commit to the disk.
    pub fn in_bare_repository(repository: &Path, branch: &str, commit: CommitHash) -> Self {
        Self::Commit(CheckoutFolders::of_bare_repository(repository), NamedCommit::of_branch(branch, commit))
    }

    /// The last commit of a branch such as `upstream/main`, or else of the default branch of `origin`.
    pub async fn fetch(
        checkout: CheckoutFolders,
        name: Option<&str>,
        options: FetchOptions<'_>,
    ) -> Result<Self, Error> {
        let settings = GitSettings::read(&checkout).await?;
        Self::fetch_branch(RemoteBranch::select(name, checkout, settings, &options)?, &options).await
    }

    /// The default branch of `origin`, or the disk if the checkout has no remote.
    pub async fn fetch_if_cloned(
        checkout: CheckoutFolders,
        options: FetchOptions<'_>,
    ) -> Result<Self, Error> {
        let settings = GitSettings::read(&checkout).await?;
        if settings.list_remotes().next().is_none() {
            return Ok(Self::Disk);
        }
        Self::fetch_branch(RemoteBranch::select(None, checkout, settings, &options)?, &options).await
    }

    async fn fetch_branch(branch: RemoteBranch, options: &FetchOptions<'_>) -> Result<Self, Error> {
        (options.before_request)();
        Ok(Self::Remote(Box::new(Box::pin(Arc::new(branch).fetch_first()).await?)))
    }

    pub fn as_fetched(&self) -> Option<&FetchedCommit> {
        if let Self::Remote(fetched) = self { Some(fetched) } else { None }
    }

    /// `None` for the disk.
    pub fn commit_files(&self) -> Option<CommitFiles<'_>> {
        match self {
            Self::Disk => None,
            Self::Commit(checkout, named) => {
                Some(CommitFiles::in_checkout(checkout, &named.commit).with_name(named.branch_name()))
            }
            Self::Remote(fetched) => Some(CommitFiles::in_download(fetched)),
        }
    }

    /// Whether there is a file at this path from the current folder.
    pub async fn has_file(&self, path: &Path) -> Result<bool, Error> {
        Ok(match self.commit_files() {
            None => !files::is_absent(path),
            Some(commit) => !matches!(commit.follow_path(path).await?, PathEnd::Missing { .. }),
        })
    }

    pub async fn read_policy(&self, path: &Path) -> Result<PolicyWithFiles, Error> {
        match self.commit_files() {
            None => files::read_policy_with_files(path),
            Some(commit) => Box::pin(read_committed_policy(commit, path)).await,
        }
    }

    /// The content of the file in `--trusted-root` or `--tuf-root`, unless it is to be read from the disk.
    pub async fn read_root(&self, path: &Path) -> Result<Option<Vec<u8>>, Error> {
        let Some(commit) = self.commit_files() else { return Ok(None) };
        Box::pin(committed_root::read_committed_root(commit, path)).await
    }

    /// The changes to these files that the checkout has, and that this source lacks.
    pub async fn list_local_changes(&self, paths: &[PathBuf]) -> Result<Vec<LocalChange>, Error> {
        let (commit, git_ref) = match self {
            Self::Disk => return Ok(Vec::new()),
            Self::Commit(checkout, named) => {
                (CommitFiles::in_checkout(checkout, &named.commit), named.git_ref.clone())
            }
            Self::Remote(fetched) => {
                (CommitFiles::in_download(fetched), Some(format!("refs/remotes/{}", fetched.name())))
            }
        };
        Box::pin(local_changes::list_local_changes(commit, git_ref.as_deref(), paths)).await
    }

    /// For example "`origin/main`, commit 0123456789ab from 2025-11-21". `None` for the disk.
    pub async fn describe_commit(&self) -> Result<Option<String>, Error> {
        let Some(commit) = self.commit_files() else { return Ok(None) };

        let list = ["rev-list", "--no-walk", "--timestamp", commit.hash().as_str(), "--"];
        let line = commit.read_git_output(&list, None).await?;
        let seconds = String::from_utf8_lossy(&line).split(' ').next().and_then(|time| time.parse().ok());
        let time = seconds.and_then(|seconds| Timestamp::from_second(seconds).ok());
        let date = time.map_or_else(|| "an invalid date".to_owned(), |time| time.strftime("%F").to_string());

        let branch = commit.name().map_or_default(|name| format!("`{name}`, "));
        Ok(Some(format!("{branch}commit {:.12} from {date}", commit.hash().as_str())))
    }
}

/// Whether the current folder is in a checkout with the remote `origin`, as far as git can tell.
pub async fn has_origin() -> bool {
    git::find_origin_url().await.is_ok_and(|url| url.is_some())
}
