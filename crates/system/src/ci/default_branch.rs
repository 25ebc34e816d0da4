//! The policy on the default branch, as the checkout last fetched it. The checkout of a git tag has an earlier policy.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::Policy;

use super::git;
use crate::files;

/// Each file costs a run of `git`, and a policy names about one for each key.
const MAX_POLICY_FILES: usize = 256;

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

/// The content of the policy, and of the files that it names, in one commit. `None` if the commit lacks a file.
type PolicyFiles = BTreeMap<String, Option<Vec<u8>>>;

/// Compares the policy `name` in the current folder, and the files that it names, with the default branch. It uses no
/// network. `None` if the policy has all changes of the branch, or if there is no checkout with such a branch.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn find_outdated_policy(name: &str) -> Result<Option<OutdatedPolicy>, String> {
    let Some(checkout_root) = git::find_checkout_root().await? else { return Ok(None) };
    let Some((branch, commit)) = find_default_branch().await? else { return Ok(None) };

    // A shallow clone may have no common commit. Then each difference counts as a later change.
    let base = git::find_git_line(&["merge-base", "HEAD", commit.as_str()]).await?;
    if base.as_deref() == Some(commit.as_str()) {
        return Ok(None);
    }

    let (later, later_files) = read_policy_at(&commit, name).await?;
    if !lacks_later_change(&later_files, base.as_deref()).await? {
        return Ok(None);
    }

    let folder = git::find_git_line(&["rev-parse", "--show-prefix"]).await.ok().flatten();
    let path_in_checkout = Path::new(&folder.unwrap_or_default()).join(name);
    let has_common_commit = base.is_some();
    Ok(Some(OutdatedPolicy { branch, commit, has_common_commit, path_in_checkout, checkout_root, later }))
}

/// The short name and the last commit of `origin/HEAD`, or else of `main` or `master`.
async fn find_default_branch() -> Result<Option<(String, CommitHash)>, String> {
    const REMOTE_HEAD: &str = "refs/remotes/origin/HEAD";

    if let Some(commit) = git::find_commit_of_ref(REMOTE_HEAD).await {
        let target = git::find_git_line(&["symbolic-ref", "--quiet", "--short", REMOTE_HEAD]).await?;
        return Ok(Some((target.unwrap_or_else(|| "origin/HEAD".to_owned()), commit)));
    }

    // Only `git clone` is sure to create `origin/HEAD`. A CI job often has only the branches of the remote.
    for name in ["main", "master"] {
        let local = git::find_commit_of_ref(&format!("refs/heads/{name}")).await;
        let remote = git::find_commit_of_ref(&format!("refs/remotes/origin/{name}")).await;
        match (local, remote) {
            (Some(local), Some(remote)) if git::is_ancestor(&remote, &local).await => {
                return Ok(Some((name.to_owned(), local)));
            }
            (_, Some(remote)) => return Ok(Some((format!("origin/{name}"), remote))),
            (Some(local), None) => return Ok(Some((name.to_owned(), local))),
            (None, None) => {}
        }
    }
    Ok(None)
}

/// The policy in a commit, or why it cannot be read, and the files that were read for it.
async fn read_policy_at(
    commit: &CommitHash,
    name: &str,
) -> Result<(Result<Policy, String>, PolicyFiles), String> {
    let content = git::read_file_at(commit.as_str(), name).await?;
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
        let content = git::read_file_at(commit.as_str(), &file).await?;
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
