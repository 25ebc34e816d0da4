//! The commit that `--policy-ref` names.
//!
//! Git prefers a git tag to a branch or a short hash with the same name. The author of a release can create git tags, so
//! git never gets the name to interpret (invariant 9).
//!
//! A git tag needs `refs/tags/`, and a name with two meanings is refused. A name that begins with a remote never means
//! a local branch.

use quorate_types::error::Error;
use quorate_types::printed_command::quote_for_shell;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;

use super::git_error::to_git_error;
use crate::git::{self, GitFailure};

/// Git prints no shorter hashes.
const MIN_HASH_DIGITS: usize = 7;

/// One meaning of a name.
pub struct NamedCommit {
    pub(super) commit: CommitHash,
    /// The full ref, unless the name is a hash.
    pub(super) git_ref: Option<String>,
    /// As the user has typed it.
    name: String,
}

impl NamedCommit {
    /// The commit of a branch that has this full ref.
    pub(super) fn of_branch(git_ref: &str, commit: CommitHash) -> Self {
        let name = git_ref.strip_prefix("refs/heads/").unwrap_or(git_ref).to_owned();
        Self { commit, git_ref: Some(git_ref.to_owned()), name }
    }

    /// The commit of a branch, a hash or a full ref. Fails unless the name has exactly one meaning.
    pub(super) async fn resolve(name: &str) -> Result<Self, Error> {
        let mut meanings = list_commits_with_hash(name).await.map_err(to_git_error)?;
        let remote_branch = split_remote_branch(name).await.map_err(to_git_error)?;
        for git_ref in list_possible_refs(name, remote_branch.is_some()) {
            let Some(git_ref) = follow_head(git_ref).await.map_err(to_git_error)? else { continue };
            let commit = git::find_commit_of_ref(&git_ref).await;
            meanings.extend(commit.map(|commit| Self {
                commit,
                git_ref: Some(git_ref),
                name: name.to_owned(),
            }));
        }

        let shown = to_printable_line(name);
        if meanings.len() > 1 {
            let options: Vec<String> = meanings
                .iter()
                .map(|one| format_option(one.git_ref.as_deref().unwrap_or(one.commit.as_str())))
                .collect();
            return Err(Error::invalid_request(format!("`{shown}` means more than one branch or commit"))
                .hint(format!("use the full name: {}", options.join(" or "))));
        }

        match meanings.pop() {
            Some(only) => Ok(only),
            None => Err(Error::invalid_request(format!("this checkout has no branch or commit `{shown}`"))
                .hint(advise_on_unknown_name(name, remote_branch.is_some()).await)),
        }
    }

    /// The name, unless it is a hash.
    pub fn branch_name(&self) -> Option<&str> {
        self.git_ref.as_ref().map(|_| self.name.as_str())
    }

    /// The upstream of a local branch, such as `origin/main`, if it has commits that the branch lacks.
    pub async fn find_later_upstream(&self) -> Option<String> {
        let branch = self.git_ref.as_deref().filter(|git_ref| git_ref.starts_with("refs/heads/"))?;
        let upstream =
            git::read_offline_text(&["for-each-ref", "--format=%(upstream)", branch]).await.ok()?;

        let is_behind = !git::is_ancestor(&git::find_commit_of_ref(&upstream).await?, &self.commit).await;
        is_behind.then(|| upstream.strip_prefix("refs/remotes/").unwrap_or(&upstream).to_owned())
    }
}

/// The remote and the branch in a name such as `origin/main`. `origin` always counts as a remote, because hints print it.
pub(super) async fn split_remote_branch(name: &str) -> Result<Option<(&str, &str)>, GitFailure> {
    let name = name.strip_prefix("refs/remotes/").unwrap_or(name);
    let remotes = git::read_offline_text(&["remote"]).await?;

    Ok(remotes.lines().chain(["origin"]).find_map(|remote| {
        let branch = name.strip_prefix(remote)?.strip_prefix('/')?;
        Some((name.get(..remote.len())?, branch))
    }))
}

/// The branch that a ref such as `refs/remotes/origin/HEAD` points to, or any other ref as it is. `None` for a pushed branch
/// that is called `HEAD`.
async fn follow_head(git_ref: String) -> Result<Option<String>, GitFailure> {
    if git_ref.ends_with("/HEAD") {
        return git::find_git_line(&["symbolic-ref", "--quiet", &git_ref]).await;
    }
    Ok(Some(git_ref))
}

fn list_possible_refs(name: &str, begins_with_remote: bool) -> Vec<String> {
    if name.starts_with("refs/") {
        vec![name.to_owned()]
    } else if begins_with_remote {
        // A contributor can push a branch `origin/main`, which is a local branch in its clones.
        vec![format!("refs/remotes/{name}")]
    } else if name.to_ascii_lowercase().parse::<CommitHash>().is_ok() {
        // Hints print whole hashes. If the commit is not fetched yet, no branch may replace it.
        Vec::new()
    } else {
        vec![format!("refs/heads/{name}"), format!("refs/remotes/{name}")]
    }
}

async fn list_commits_with_hash(start: &str) -> Result<Vec<NamedCommit>, GitFailure> {
    let mut commits = Vec::new();
    if start.len() < MIN_HASH_DIGITS || !start.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(commits);
    }

    let objects = git::read_offline_text(&["rev-parse", &format!("--disambiguate={start}")]).await?;
    for id in objects.lines() {
        // An annotated git tag has a hash too.
        if git::read_offline_text(&["cat-file", "-t", id]).await? == "commit" {
            commits.extend(id.parse().ok().map(|commit| NamedCommit {
                commit,
                git_ref: None,
                name: start.to_owned(),
            }));
        }
    }
    Ok(commits)
}

/// It prints no option for a git tag with this name, because that git tag may be a trap.
async fn advise_on_unknown_name(name: &str, begins_with_remote: bool) -> String {
    if begins_with_remote {
        return "add `--fetch-policy`, which reads that branch from the remote".to_owned();
    }
    if git::find_commit_of_ref(&format!("refs/remotes/origin/{name}")).await.is_some() {
        return format!("for the branch of the remote, use {}", format_option(&format!("origin/{name}")));
    }

    "`--policy-ref` takes a branch such as `origin/main`, or a hash. A git tag needs `refs/tags/`, and lets its author choose \
     the policy. For the default branch of `origin`, replace the option with `--fetch-policy`"
        .to_owned()
}

fn format_option(name: &str) -> String {
    format!("`--policy-ref {}`", quote_for_shell(&to_printable_line(name)))
}
