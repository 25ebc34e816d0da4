//! Whether a policy on the disk belongs to the checked-out release, which must not judge itself (invariant 9).

use std::path::Path;

use quorate_verify::attestation::CommitHash;

use super::checkout::{CheckoutFolders, has_git_folder};
use crate::ci::{git, origin};

/// The git tag at which the current checkout is detached, if `policy` is one of its tracked files. `None` also if the default
/// branch is at that commit, and if `git` is not installed.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn find_git_tag_of_policy(policy: &Path) -> Result<Option<String>, String> {
    if !has_git_folder() {
        return Ok(None);
    }
    let Some(checkout) = CheckoutFolders::find().await? else { return Ok(None) };
    if git::find_git_line(&["symbolic-ref", "--quiet", "HEAD"]).await?.is_some()
        || !is_tracked(&checkout, policy).await
    {
        return Ok(None);
    }

    let Some(head) = git::find_head_commit().await else { return Ok(None) };
    // Some jobs fetch only the commit of their git tag.
    let of_job = origin::find_git_tag_of_job().await.filter(|job| job.commit == head).map(|job| job.name);
    let of_checkout = git::list_tags_of_head(&head).await.pop();
    let of_checkout = of_checkout.as_deref().and_then(|git_ref| git_ref.strip_prefix("refs/tags/"));
    let Some(git_tag) = of_job.or(of_checkout.map(str::to_owned)) else { return Ok(None) };

    Ok((!is_default_branch_at(&head).await?).then_some(git_tag))
}

/// Whether the checkout tracks the path, or the file to which its links lead. A further checkout inside it has its own files.
async fn is_tracked(checkout: &CheckoutFolders, path: &Path) -> bool {
    let Ok(target) = path.canonicalize() else { return false };
    if target.starts_with(&checkout.root) && !checkout.contains(&target) {
        return false;
    }

    for path in [path, &target] {
        let mut list = git::new_git_command(&["--literal-pathspecs", "ls-files", "--error-unmatch", "--"]);
        if git::read_offline(list.arg(path)).await.is_ok() {
            return true;
        }
    }
    false
}

/// A contributor can push a branch `master` beside `main`, so each branch that could be the default must be at the commit.
async fn is_default_branch_at(commit: &CommitHash) -> Result<bool, String> {
    let branches = list_default_branch_commits().await?;
    for copies in &branches {
        if !copies.contains(commit) {
            return Ok(false);
        }
        for other in copies.iter().filter(|other| *other != commit) {
            if !git::is_ancestor(other, commit).await {
                return Ok(false);
            }
        }
    }
    Ok(!branches.is_empty())
}

/// For each branch that could be the default branch: its commit as last fetched from `origin`, and its local commit.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn list_default_branch_commits() -> Result<Vec<Vec<CommitHash>>, String> {
    // Only `git clone` is sure to record that branch, and after a rename of `master`, `git fetch` leaves the record as it was.
    let recorded = git::find_origin_default_branch().await?.filter(|name| name != "master");
    let names = recorded.as_deref().map_or(vec!["main", "master"], |name| vec![name]);

    let mut branches = Vec::new();
    for name in names {
        let remote = git::find_commit_of_ref(&format!("refs/remotes/origin/{name}")).await;
        let local = git::find_commit_of_ref(&format!("refs/heads/{name}")).await;
        branches.push(remote.into_iter().chain(local).collect::<Vec<_>>());
    }
    branches.retain(|copies| !copies.is_empty());
    Ok(branches)
}
