//! Whether a policy on the disk belongs to the checked-out release, which must not judge itself (invariant 9).

use std::path::{Path, PathBuf};

use quorate_verify::attestation::CommitHash;

use super::checkout::{CheckoutFolders, UNREADABLE_CHECKOUT, find_folder_with_git_data, resolve_folder_of};
use crate::ci::origin;
use crate::git::{self, GitFailure};

/// A checked-out git tag that has brought a policy.
pub struct GitTagOfPolicy {
    /// The name, without `refs/tags/`.
    pub name: String,
    /// The top folder of the git tag's checkout, unless the command runs in that checkout.
    pub other_checkout: Option<PathBuf>,
}

/// The git tag from which `policy` comes: that of the current checkout, or that of the CI job in another checkout.
///
/// # Errors
/// If `policy` is inside a checkout that `git` cannot read.
pub async fn find_git_tag_of_policy(policy: &Path) -> Result<Option<GitTagOfPolicy>, GitFailure> {
    match find_in_current_checkout(policy).await? {
        None => find_in_other_checkout(policy).await,
        Some(name) => Ok(Some(GitTagOfPolicy { name, other_checkout: None })),
    }
}

/// A job can check out its git tag in a folder below the current one, as with the input `path` of actions/checkout.
async fn find_in_other_checkout(policy: &Path) -> Result<Option<GitTagOfPolicy>, GitFailure> {
    let Some(job) = origin::find_git_tag_of_job().await else { return Ok(None) };
    let Ok(target) = policy.canonicalize() else { return Ok(None) };
    let Some(top) = target.ancestors().find(|folder| folder.join(".git").exists()) else { return Ok(None) };
    if find_folder_with_git_data().is_some_and(|current| current == top) {
        return Ok(None);
    }

    let read =
        async |arguments: &[&str]| git::read_offline(git::new_git_command(arguments).current_dir(top)).await;
    // This prints nothing for a commit of another project.
    let commit_of =
        async |name: &str| read(&["rev-list", "--ignore-missing", "--max-count=1", name, "--"]).await;
    let is_at_git_tag = read(&["branch", "--show-current"]).await?.is_empty()
        && commit_of("HEAD").await? == commit_of(job.commit.as_str()).await?;

    let is_of_git_tag = is_at_git_tag && is_any_tracked(top, &list_places_below(top, policy)).await?;
    Ok(is_of_git_tag.then(|| GitTagOfPolicy { name: job.name, other_checkout: Some(top.to_owned()) }))
}

/// The git tag at which the current checkout is detached, if `policy` is one of its tracked files. `None` also if the default
/// branch is at that commit.
async fn find_in_current_checkout(policy: &Path) -> Result<Option<String>, GitFailure> {
    let Some(top) = find_folder_with_git_data() else { return Ok(None) };
    let mut places = list_places_below(&top, policy);
    if places.is_empty() {
        return Ok(None);
    }

    let checkout = CheckoutFolders::find().await?.ok_or_else(|| GitFailure::other(UNREADABLE_CHECKOUT))?;
    // A file of an inner checkout is not tracked here, but a link to it can be.
    places.retain(|place| place.parent().is_some_and(|folder| checkout.contains(folder)));
    if git::find_git_line(&["symbolic-ref", "--quiet", "HEAD"]).await?.is_some()
        || !is_any_tracked(&top, &places).await?
    {
        return Ok(None);
    }

    let head = git::find_head_commit()
        .await
        .ok_or_else(|| GitFailure::other("`git` cannot read the checked-out commit"))?;
    // Some jobs fetch only the commit of their git tag.
    let of_job = origin::find_git_tag_of_job().await.filter(|job| job.commit == head).map(|job| job.name);
    let of_checkout = git::list_tags_of_head(&head).await.pop();
    let of_checkout = of_checkout.as_deref().and_then(|git_ref| git_ref.strip_prefix("refs/tags/"));
    let Some(git_tag) = of_job.or(of_checkout.map(str::to_owned)) else { return Ok(None) };

    Ok((!is_default_branch_at(&head).await?).then_some(git_tag))
}

/// The file to which `path` leads and each link in `path`, as far as they are below the folder `top`.
fn list_places_below(top: &Path, path: &Path) -> Vec<PathBuf> {
    let path = Path::new(".").join(path);
    let Ok(target) = path.canonicalize() else { return Vec::new() };
    let links = path.ancestors().filter(|place| place.is_symlink()).filter_map(resolve_folder_of);
    links.chain([target]).filter(|place| place.starts_with(top)).collect()
}

async fn is_any_tracked(top: &Path, paths: &[PathBuf]) -> Result<bool, GitFailure> {
    let mut list = git::new_git_command(&["--literal-pathspecs", "ls-files", "--"]);
    Ok(!paths.is_empty() && !git::read_offline(list.args(paths).current_dir(top)).await?.is_empty())
}

/// A contributor can push a branch `master` beside `main`, so each branch that could be the default must be at the commit.
async fn is_default_branch_at(commit: &CommitHash) -> Result<bool, GitFailure> {
    if git::find_origin_default_branch().await?.is_none() {
        // With git-flow, `main` is at the last release, and the default branch is `develop`.
        let list = ["for-each-ref", "--format=%(objectname)", "refs/remotes/origin"];
        if git::read_offline_text(&list).await?.lines().any(|other| other != commit.as_str()) {
            return Ok(false);
        }
    }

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
pub async fn list_default_branch_commits() -> Result<Vec<Vec<CommitHash>>, GitFailure> {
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
