//! The policy on the default branch, as the checkout last fetched it. The checkout of a git tag has an earlier policy.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::Policy;

use super::commit_files::{CheckoutFolders, CommitFile, CommitFiles};
use super::committed_policy::parse_with_files;
use super::git;
use super::named_commit::{NamedCommit, split_remote_branch};
use super::remote_branch::FetchedCommit;
use crate::files;

/// How the policy in the current folder compares with the default branch.
pub struct BranchComparison {
    /// The copies of the default branch that have its latest policy. There is none if the checkout lacks
    /// that branch. There are two if the remote and the local branch have diverged, and have both changed the policy.
    pub branches: Vec<Branch>,
    /// Whether `branches` has both `main` and `master`. A contributor may have pushed one of them, so neither is advised.
    pub is_ambiguous: bool,
    /// An entry for each of these branches that has later changes.
    pub outdated: Vec<OutdatedPolicy>,
}

/// A policy in the current folder that lacks later changes of the default branch.
pub struct OutdatedPolicy {
    /// The short name of the default branch, such as `origin/main`.
    pub branch: String,
    /// Whether the checkout shares a commit with the branch. If not, the policy of the branch may be the older one.
    pub has_common_commit: bool,
    /// The policy on the default branch, or why it cannot be read.
    pub later: Result<Policy, String>,
}

/// A local or remote-tracking branch.
pub struct Branch {
    pub short_name: String,
    pub commit: CommitHash,
}

/// The policy, and the files that it names, in one commit.
type PolicyFiles = BTreeMap<PathBuf, CommitFile>;

/// Compares the policy at `path`, and the files that it names, with the default branch. It uses no
/// network. `None` outside a checkout.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn compare_with_default_branch(path: &Path) -> Result<Option<BranchComparison>, String> {
    let Some(checkout) = CheckoutFolders::find().await? else { return Ok(None) };

    let candidates = list_candidates(&checkout, path).await?;
    let is_ambiguous = candidates.len() > 1;
    let branches: Vec<Branch> = candidates.into_iter().flatten().collect();

    let mut outdated = Vec::new();
    for branch in &branches {
        outdated.extend(find_outdated_policy(&checkout, path, branch).await?);
    }
    Ok(Some(BranchComparison { branches, is_ambiguous, outdated }))
}

/// `None` if the policy at `path` has all changes of the branch.
async fn find_outdated_policy(
    checkout: &CheckoutFolders,
    path: &Path,
    branch: &Branch,
) -> Result<Option<OutdatedPolicy>, String> {
    // A shallow clone may have no common commit. Then each difference counts as a later change.
    let base = find_common_commit("HEAD", &branch.commit).await?;
    if base.as_ref() == Some(&branch.commit) {
        return Ok(None);
    }

    let (later, later_files) = read_policy_at(checkout.at(&branch.commit), path).await;
    if !lacks_later_change(&later_files, base.as_ref().map(|base| checkout.at(base))).await {
        return Ok(None);
    }
    Ok(Some(OutdatedPolicy { branch: branch.short_name.clone(), has_common_commit: base.is_some(), later }))
}

async fn find_common_commit(one: &str, other: &CommitHash) -> Result<Option<CommitHash>, String> {
    Ok(git::find_git_line(&["merge-base", one, other.as_str()]).await?.and_then(|base| base.parse().ok()))
}

/// The copies of the default branch that have its latest policy. Empty if two branches could be meant.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn list_default_branches(checkout: &CheckoutFolders, policy: &Path) -> Result<Vec<Branch>, String> {
    let mut candidates = list_candidates(checkout, policy).await?;
    Ok(candidates.pop().filter(|_| candidates.is_empty()).unwrap_or_default())
}

/// The latest copies of each branch that can be the default branch: `origin/HEAD`, or else `main` and `master`.
async fn list_candidates(checkout: &CheckoutFolders, policy: &Path) -> Result<Vec<Vec<Branch>>, String> {
    // Only `git clone` is sure to create `origin/HEAD`. A CI job often has only the branches of the remote.
    if let Some(name) = git::find_origin_default_branch().await?
        && !(name == "master" && may_master_be_renamed().await)
    {
        let copies = list_latest_copies(checkout, &name, policy).await?;
        if !copies.is_empty() {
            return Ok(vec![copies]);
        }
    }

    let mut candidates = Vec::new();
    for name in ["main", "master"] {
        candidates.push(list_latest_copies(checkout, name, policy).await?);
    }
    candidates.retain(|copies| !copies.is_empty());
    candidates.dedup_by_key(|copies| copies.iter().map(|copy| copy.commit.clone()).collect::<Vec<_>>());
    Ok(candidates)
}

/// Whether `origin/main` continues or replaces `origin/master`. After a rename, `git fetch` leaves `origin/HEAD` as it was.
async fn may_master_be_renamed() -> bool {
    let Some(main) = git::find_commit_of_ref("refs/remotes/origin/main").await else { return false };
    let Some(master) = git::find_commit_of_ref("refs/remotes/origin/master").await else { return true };
    git::is_ancestor(&master, &main).await
}

async fn list_latest_copies(
    checkout: &CheckoutFolders,
    name: &str,
    policy: &Path,
) -> Result<Vec<Branch>, String> {
    match (find_remote_branch(name).await, find_branch("refs/heads", name.to_owned()).await) {
        (Some(remote), Some(local)) => Box::pin(select_later_branches(checkout, remote, local, policy)).await,
        (remote, local) => Ok(remote.or(local).into_iter().collect()),
    }
}

/// If `named` is a remote branch such as `origin/main`: the local `main`, if it has unpushed changes to the policy.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn find_unpushed_policy(
    checkout: &CheckoutFolders,
    named: &NamedCommit,
    policy: &Path,
) -> Result<Option<Branch>, String> {
    let Some(git_ref) = &named.git_ref else { return Ok(None) };
    let Some((remote, branch)) = split_remote_branch(git_ref).await? else { return Ok(None) };
    let Some(local) = find_branch("refs/heads", branch.to_owned()).await else { return Ok(None) };

    // The checkout can lack the commit of `--fetch-policy`. Its last fetch then shows what it has pushed.
    let known = git::find_commit_by_hash(named.commit.as_str()).await;
    let Some(pushed) = known.or(git::find_commit_of_ref(git_ref).await) else { return Ok(None) };

    let remote = Branch { short_name: format!("{remote}/{branch}"), commit: pushed.clone() };
    let later = select_later_branches(checkout, remote, local, policy).await?;
    Ok(later.into_iter().find(|copy| copy.commit != pushed))
}

/// If `origin` is a fork that only lags behind: the branch at `upstream`, if it has later changes to the policy.
pub async fn find_later_policy_of_upstream(
    checkout: &CheckoutFolders,
    fetched: &FetchedCommit,
    policy: &Path,
) -> Option<Branch> {
    let upstream = find_branch("refs/remotes", format!("upstream/{}", fetched.branch)).await?;
    if fetched.remote() != "origin" || !git::is_ancestor(&fetched.commit, &upstream.commit).await {
        return None;
    }

    let (_, own_files) = read_policy_at(fetched.files(checkout), policy).await;
    let (_, later_files) = read_policy_at(checkout.at(&upstream.commit), policy).await;
    (!are_known_to_be_equal(&own_files, &later_files)).then_some(upstream)
}

/// The branch at `origin`, or at `upstream` if `origin` is a fork that only lags behind. A fork with commits of its own may be
/// another project, with another policy.
async fn find_remote_branch(name: &str) -> Option<Branch> {
    let Some(origin) = find_branch("refs/remotes", format!("origin/{name}")).await else {
        // The remote can have another name.
        let remote =
            git::find_git_line(&["config", "--get", &format!("branch.{name}.remote")]).await.ok()??;
        return find_branch("refs/remotes", format!("{remote}/{name}")).await;
    };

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
    checkout: &CheckoutFolders,
    remote: Branch,
    local: Branch,
    policy: &Path,
) -> Result<Vec<Branch>, String> {
    // In a shallow clone, a local branch without a common commit is usually left from an earlier fetch.
    let base = find_common_commit(remote.commit.as_str(), &local.commit).await?;
    let Some(base) = base.filter(|base| *base != local.commit) else { return Ok(vec![remote]) };

    let (_, base_files) = read_policy_at(checkout.at(&base), policy).await;
    let (_, remote_files) = read_policy_at(checkout.at(&remote.commit), policy).await;
    let (_, local_files) = read_policy_at(checkout.at(&local.commit), policy).await;
    Ok(
        if are_known_to_be_equal(&local_files, &base_files)
            || are_known_to_be_equal(&local_files, &remote_files)
        {
            vec![remote]
        } else if base == remote.commit || are_known_to_be_equal(&remote_files, &base_files) {
            vec![local]
        } else {
            vec![remote, local]
        },
    )
}

fn are_known_to_be_equal(one: &PolicyFiles, other: &PolicyFiles) -> bool {
    one.keys().eq(other.keys())
        && one.values().zip(other.values()).all(|(one, other)| one.is_known_to_equal(other))
}

/// The policy in a commit, or why it cannot be read, and the files that were read for it.
async fn read_policy_at(commit: CommitFiles<'_>, path: &Path) -> (Result<Policy, String>, PolicyFiles) {
    let file = commit.read(path).await;
    let text = match &file {
        CommitFile::Content(bytes) => String::from_utf8(bytes.clone()).ok(),
        CommitFile::Outside(_) | CommitFile::Missing | CommitFile::TooLarge => None,
        CommitFile::Unreadable(why) => {
            return (Err(why.clone()), PolicyFiles::from([(path.to_owned(), file)]));
        }
    };
    let mut read = PolicyFiles::from([(path.to_owned(), file)]);
    let Some(text) = text else {
        return (Err(format!("it has no text file `{}`", path.display())), read);
    };

    let (parsed, named) = parse_with_files(commit, path, &text, |name, file| match file {
        CommitFile::Content(bytes) => Ok(bytes.clone()),
        // This policy approves nothing, and its withdrawals must also count if git ignores a key file.
        _ => files::read_file(&path.with_file_name(name)).map_err(|error| error.to_string()),
    })
    .await;
    read.extend(named.into_iter().map(|(name, file)| (path.with_file_name(name), file)));
    (parsed.map_err(|error| error.to_string()), read)
}

/// Whether the branch has changed one of these files since `base`, and the current folder has another content.
async fn lacks_later_change(later_files: &PolicyFiles, base: Option<CommitFiles<'_>>) -> bool {
    for (path, later) in later_files {
        let current = files::read_file(path).map_or(CommitFile::Missing, CommitFile::Content);
        if current.is_known_to_equal(later) {
            continue;
        }

        let earlier = match base {
            Some(base) => base.read(path).await,
            None => CommitFile::Missing,
        };
        if !earlier.is_known_to_equal(later) {
            return true;
        }
    }
    false
}
