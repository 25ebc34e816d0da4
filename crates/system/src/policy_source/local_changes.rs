//! Changes to the policy that the checkout has, and that the commit in use lacks. One of them can be a withdrawal that its
//! author believes to apply (invariant 9).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_types::error::Error;
use quorate_verify::attestation::CommitHash;

use super::commit_files::{CommitFile, CommitFiles, PathEnd};
use super::git_error::to_git_error;
use super::named_commit::split_remote_branch;
use crate::{files, git};

/// A change to the policy, or to a file that it names.
pub enum LocalChange {
    /// The file on the disk has it.
    Uncommitted(PathBuf),
    /// A commit of this local branch has it.
    Unpushed(String),
}

/// `git_ref` is the full ref of the `used` commit. Branches only count if that is a ref of a remote.
pub(super) async fn list_local_changes(
    used: CommitFiles<'_>,
    git_ref: Option<&str>,
    paths: &[PathBuf],
) -> Result<Vec<LocalChange>, Error> {
    let mut changes = Vec::new();
    for path in paths {
        if is_uncommitted(used, path).await? {
            changes.push(LocalChange::Uncommitted(path.clone()));
        }
    }

    let Some(git_ref) = git_ref.filter(|git_ref| git_ref.starts_with("refs/remotes/")) else {
        return Ok(changes);
    };
    let Some((remote, used_branch)) = split_remote_branch(git_ref).await.map_err(to_git_error)? else {
        return Ok(changes);
    };
    let current = git::find_git_line(&["symbolic-ref", "--quiet", "HEAD"]).await.map_err(to_git_error)?;
    let current = current.as_deref().and_then(|name| name.strip_prefix("refs/heads/"));

    for branch in current.into_iter().chain([used_branch]).collect::<BTreeSet<&str>>() {
        let Some(tip) = git::find_commit_of_ref(&format!("refs/heads/{branch}")).await else { continue };
        let pushed_refs = [git_ref, &format!("refs/remotes/{remote}/{branch}")];
        if tip != *used.hash() && has_unpushed_change(used, &tip, pushed_refs, paths).await? {
            changes.push(LocalChange::Unpushed(branch.to_owned()));
        }
    }
    Ok(changes)
}

/// Whether the file on the disk differs both from the `used` commit and from the checked-out commit.
async fn is_uncommitted(used: CommitFiles<'_>, path: &Path) -> Result<bool, Error> {
    // A link to a pipe would block the read.
    let Some(Ok(on_disk)) = path.is_file().then(|| files::read_file(path)) else { return Ok(false) };
    let on_disk = String::from_utf8_lossy(&on_disk);
    let is_equal = |file: CommitFile| match file {
        // Git may convert the ends of lines in a checkout.
        CommitFile::Content(bytes) => String::from_utf8_lossy(&bytes).lines().eq(on_disk.lines()),
        CommitFile::Outside(_) => true,
        CommitFile::Missing | CommitFile::TooLarge => false,
    };
    if is_equal(used.read(path).await?) {
        return Ok(false);
    }

    let Some(head) = git::find_head_commit().await else { return Ok(true) };
    Ok(!is_equal(CommitFiles::in_checkout(used.checkout, &head).read(path).await?))
}

/// Whether the commit `tip` has changed one of the files since it left the remote's history, and the remote has another content.
async fn has_unpushed_change(
    used: CommitFiles<'_>,
    tip: &CommitHash,
    pushed_refs: [&str; 2],
    paths: &[PathBuf],
) -> Result<bool, Error> {
    let Some((base, pushed)) = find_last_pushed_commit(used.hash(), tip, pushed_refs).await? else {
        return Ok(false);
    };
    if base == *tip {
        return Ok(false);
    }

    // The IDs are enough, because a partial clone may lack the content. A file that cannot be found may differ.
    let find = async |commit: &CommitHash, path: &Path| {
        CommitFiles::in_checkout(used.checkout, commit).follow_path(path).await.ok()
    };
    for path in paths {
        let own = find(tip, path).await;
        // A forge can merge a change as another commit.
        let known = [Some(used.follow_path(path).await?), find(&base, path).await, find(&pushed, path).await];
        let is_known = own.is_some() && known.contains(&own);
        if !is_known && !matches!(own, Some(PathEnd::Missing { .. })) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The last commit in the history of `tip` that the remote has, and the remote's commit that shows this. `None` if the remote has
/// them all.
async fn find_last_pushed_commit(
    used: &CommitHash,
    tip: &CommitHash,
    pushed_refs: [&str; 2],
) -> Result<Option<(CommitHash, CommitHash)>, Error> {
    // The checkout can lack the fetched commit. Its last fetch then shows what it has pushed.
    let mut pushed = Vec::from_iter(git::find_commit_by_hash(used.as_str()).await);
    for git_ref in pushed_refs {
        pushed.extend(git::find_commit_of_ref(git_ref).await);
    }
    for commit in pushed {
        let base =
            git::find_git_line(&["merge-base", tip.as_str(), commit.as_str()]).await.map_err(to_git_error)?;
        if let Some(Ok(base)) = base.map(|base| base.parse()) {
            return Ok(Some((base, commit)));
        }
    }

    // A clone of one commit has no such ref. The last line is the commit at which the local history begins.
    let list = ["rev-list", "--boundary", tip.as_str(), "--not", "--remotes", "--tags", "--"];
    let commits = git::read_offline_text(&list).await.map_err(to_git_error)?;
    let first =
        commits.lines().last().and_then(|line| line.trim_start_matches('-').parse::<CommitHash>().ok());
    Ok(first.map(|first| (first.clone(), first)))
}
