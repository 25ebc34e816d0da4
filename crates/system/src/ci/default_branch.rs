//! The policy on the default branch, as the checkout last fetched it. The checkout of a git tag has an earlier policy.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::Policy;

use super::git;
use crate::files;

/// Each file costs a run of `git`, and a policy names about one for each key.
const MAX_POLICY_FILES: usize = 256;

/// How the policy in the current folder compares with the default branch.
pub struct BranchComparison {
    /// The short names of the copies of the default branch that have its latest policy. There is none if the checkout lacks
    /// that branch. There are two if the remote and the local branch have diverged, and have both changed the policy.
    pub branches: Vec<String>,
    /// An entry for each of these branches that has later changes.
    pub outdated: Vec<OutdatedPolicy>,
}

/// A policy in the current folder that lacks later changes of the default branch.
pub struct OutdatedPolicy {
    /// The short name of the default branch, such as `origin/main`.
    pub branch: String,
    /// The last commit of the default branch.
    pub commit: CommitHash,
    /// Whether the checkout shares a commit with the branch. If not, the policy of the branch may be the older one.
    pub has_common_commit: bool,
    /// The path of the policy below the top folder of the checkout.
    pub path_in_checkout: PathBuf,
    /// The relative path to the top folder of the checkout.
    pub checkout_root: PathBuf,
    /// The policy on the default branch, or why it cannot be read.
    pub later: Result<Policy, String>,
}

/// A local or remote-tracking branch.
struct Branch {
    short_name: String,
    commit: CommitHash,
}

/// The content of the policy, and of the files that it names, in one commit. `None` if the commit lacks a file.
type PolicyFiles = BTreeMap<String, Option<Vec<u8>>>;

/// Compares the policy `name` in the current folder, and the files that it names, with the default branch. It uses no
/// network. `None` outside a checkout.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn compare_with_default_branch(name: &str) -> Result<Option<BranchComparison>, String> {
    let Some(checkout_root) = git::find_checkout_root().await? else { return Ok(None) };

    let mut comparison = BranchComparison { branches: Vec::new(), outdated: Vec::new() };
    for branch in list_default_branches(name).await? {
        comparison.branches.push(branch.short_name.clone());
        comparison.outdated.extend(find_outdated_policy(name, branch, checkout_root.clone()).await?);
    }
    Ok(Some(comparison))
}

/// `None` if the policy `name` has all changes of the branch.
async fn find_outdated_policy(
    name: &str,
    branch: Branch,
    checkout_root: PathBuf,
) -> Result<Option<OutdatedPolicy>, String> {
    let Branch { short_name: branch, commit } = branch;

    // A shallow clone may have no common commit. Then each difference counts as a later change.
    let base = git::find_git_line(&["merge-base", "HEAD", commit.as_str()]).await?;
    if base.as_deref() == Some(commit.as_str()) {
        return Ok(None);
    }

    let (later, later_files) = read_policy_at(commit.as_str(), name).await?;
    if !lacks_later_change(&later_files, base.as_deref()).await? {
        return Ok(None);
    }

    let folder = git::find_git_line(&["rev-parse", "--show-prefix"]).await.ok().flatten();
    let path_in_checkout = Path::new(&folder.unwrap_or_default()).join(name);
    let has_common_commit = base.is_some();
    Ok(Some(OutdatedPolicy { branch, commit, has_common_commit, path_in_checkout, checkout_root, later }))
}

/// The copies of the default branch that have its latest policy. That branch is `origin/HEAD`, or else `main` or `master`.
async fn list_default_branches(policy_name: &str) -> Result<Vec<Branch>, String> {
    // Only `git clone` is sure to create `origin/HEAD`. A CI job often has only the branches of the remote.
    let cloned = git::find_origin_default_branch().await?;

    for name in [cloned.as_deref().unwrap_or("HEAD"), "main", "master"] {
        match (find_remote_branch(name).await, find_branch("refs/heads", name.to_owned()).await) {
            (Some(remote), Some(local)) => return select_later_branches(remote, local, policy_name).await,
            (Some(only), None) | (None, Some(only)) => return Ok(vec![only]),
            (None, None) => {}
        }
    }
    Ok(Vec::new())
}

/// The branch at `origin`, or at `upstream` if `origin` is a fork that only lags behind. A fork with commits of its own may be
/// another project, with another policy.
async fn find_remote_branch(name: &str) -> Option<Branch> {
    let origin = find_branch("refs/remotes", format!("origin/{name}")).await?;
    match find_branch("refs/remotes", format!("upstream/{name}")).await {
        Some(upstream) if git::is_ancestor(&origin.commit, &upstream.commit).await => Some(upstream),
        _ => Some(origin),
    }
}

async fn find_branch(namespace: &str, short_name: String) -> Option<Branch> {
    let commit = git::find_commit_of_ref(&format!("{namespace}/{short_name}")).await?;
    Some(Branch { short_name, commit })
}

/// Those of two copies of a branch that have changes to the policy which the other lacks, or else the remote one.
async fn select_later_branches(
    remote: Branch,
    local: Branch,
    policy_name: &str,
) -> Result<Vec<Branch>, String> {
    // In a shallow clone, a local branch without a common commit is usually left from an earlier fetch.
    let base = git::find_git_line(&["merge-base", remote.commit.as_str(), local.commit.as_str()]).await?;
    let Some(base) = base.filter(|base| base != local.commit.as_str()) else { return Ok(vec![remote]) };

    let (_, base_files) = read_policy_at(&base, policy_name).await?;
    let (_, remote_files) = read_policy_at(remote.commit.as_str(), policy_name).await?;
    let (_, local_files) = read_policy_at(local.commit.as_str(), policy_name).await?;
    Ok(if local_files == base_files || local_files == remote_files {
        vec![remote]
    } else if remote_files == base_files {
        vec![local]
    } else {
        vec![remote, local]
    })
}

/// The policy in a commit, or why it cannot be read, and the files that were read for it.
async fn read_policy_at(commit: &str, name: &str) -> Result<(Result<Policy, String>, PolicyFiles), String> {
    let content = git::read_file_at(commit, name).await?;
    let mut read = PolicyFiles::from([(name.to_owned(), content.clone())]);
    let Some(text) = content.and_then(|bytes| String::from_utf8(bytes).ok()) else {
        return Ok((Err(format!("it has no text file `{name}`")), read));
    };

    // The parser cannot wait for `git`, so it starts again after each file that it has asked for.
    loop {
        let mut wanted = None;
        let parsed = Policy::parse(&text, |file| match read.get(file) {
            Some(Some(bytes)) => Ok(bytes.clone()),
            // A file can be outside the checkout, or ignored by git.
            Some(None) => files::read_file(Path::new(file)).map_err(|error| error.to_string()),
            None => {
                wanted = Some(file.to_owned());
                Err(format!("the policy names more than {MAX_POLICY_FILES} files"))
            }
        });

        let Some(file) = wanted.filter(|_| read.len() <= MAX_POLICY_FILES) else {
            return Ok((parsed.map_err(|error| error.to_string()), read));
        };
        let content = git::read_file_at(commit, &file).await?;
        read.insert(file, content);
    }
}

/// Whether the branch has changed one of these files since `base`, and the current folder has another content.
async fn lacks_later_change(later_files: &PolicyFiles, base: Option<&str>) -> Result<bool, String> {
    for (name, later) in later_files {
        if files::read_file(Path::new(name)).ok() == *later {
            continue;
        }

        let earlier = match base {
            Some(base) => git::read_file_at(base, name).await?,
            None => None,
        };
        if earlier != *later {
            return Ok(true);
        }
    }
    Ok(false)
}
