//! A copy of the branches and tags of a git repository.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::process::Command;

use super::programs::{command, hash_output, text};
use crate::attestation::Commit;
use crate::error::Error;
use crate::oci::Digest;
use crate::process::keep_variables;

const FETCH_TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// Git hosts also serve the commits of pull requests, under other refs.
const FETCHED_REFS: [&str; 2] = ["+refs/heads/*:refs/heads/*", "+refs/tags/*:refs/tags/*"];
/// The name and time of a ref, and the ID and time of its commit. `*` follows an annotated tag.
const REF_FORMAT: &str = "--format=%(refname) %(creatordate:unix) \
    %(if)%(*objectname)%(then)%(*objectname) %(*committerdate:unix)%(else)%(objectname) %(committerdate:unix)%(end)";

/// A branch or a tag.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct GitRef {
    /// The time of an annotated tag, or else of the commit.
    pub(crate) created: i64,
    pub(crate) name: String,
    pub(crate) commit: Commit,
    pub(crate) committer_time: u64,
}

impl GitRef {
    /// Parses a line in `REF_FORMAT`. `None` for a tag that names no commit.
    fn parse(line: &str) -> Option<Self> {
        let [name, created, commit, time] = line.split(' ').collect::<Vec<_>>().try_into().ok()?;
        Some(Self {
            name: name.to_owned(),
            created: created.parse().ok()?,
            commit: commit.parse().ok()?,
            committer_time: time.parse().ok()?,
        })
    }

    pub(crate) fn is_tag(&self) -> bool {
        self.name.starts_with("refs/tags/")
    }
}

/// A bare repository that has just been fetched.
pub(crate) struct Mirror {
    folder: PathBuf,
    pub(crate) refs: BTreeSet<GitRef>,
    /// The tags that were created or moved since the last fetch.
    pub(crate) new_tags: Vec<String>,
}

impl Mirror {
    /// Fetches a repository into the locked state folder. Git uses the logins and settings of the user.
    pub(crate) async fn fetch(state: &Path, url: &str) -> Result<Self, Error> {
        let folder = state.join("git").join(Digest::of(url.as_bytes()).hex());
        remove_locks(&folder);
        text(local_git().args(["init", "--quiet", "--bare", "--template="]).arg(&folder)).await?;
        let before = refs(&folder).await?;
        let mut fetch = command("git");
        fetch.arg("--git-dir").arg(&folder).env("GIT_TERMINAL_PROMPT", "0");
        fetch
            .args(["-c", "gc.autoDetach=false", "fetch", "--quiet", "--prune", "--no-tags", "--", url])
            .args(FETCHED_REFS);
        let fetched = tokio::time::timeout(FETCH_TIMEOUT, text(&mut fetch)).await;
        fetched.unwrap_or_else(|_| Err(Error::undecided("git took longer than 30 minutes"))).map_err(
            |error| {
                // The URL may contain a login.
                Error::undecided("cannot fetch the source")
                    .because(error)
                    .hint("check that `git clone` works for this user; `--source URL` names another address")
            },
        )?;
        let refs = refs(&folder).await?;
        let new_tags = refs.difference(&before).filter(|new| new.is_tag() && !before.is_empty());
        let new_tags = new_tags.map(|new| new.name.clone()).collect();
        Ok(Self { folder, refs, new_tags })
    }

    /// Makes a shallow checkout of a commit, with only one ref, as CI jobs do.
    pub(super) async fn checkout(&self, git_ref: &str, commit: &Commit, folder: &Path) -> Result<(), Error> {
        text(local_git().args(["init", "--quiet", "--template="]).arg(folder)).await?;
        let fetch = ["fetch", "--quiet", "--depth=1", "--no-tags", "--update-head-ok", "--"];
        text(
            local_git()
                .current_dir(folder)
                .args(fetch)
                .arg(&self.folder)
                .arg(format!("+{git_ref}:{git_ref}")),
        )
        .await?;
        let checkout = ["checkout", "--quiet", "--force", "--detach", commit.as_str()];
        text(local_git().current_dir(folder).args(checkout)).await.map(drop)
    }

    /// The digest of `flake.lock`, if the commit has this file.
    pub(crate) async fn flake_lock(&self, commit: &Commit) -> Option<Digest> {
        let file = format!("{commit}:flake.lock");
        hash_output(local_git().arg("--git-dir").arg(&self.folder).args(["cat-file", "blob", &file]))
            .await
            .ok()
    }
}

/// Git without settings, so that no filter or hook runs, and no line ends change.
fn local_git() -> Command {
    let mut git = command("git");
    keep_variables(&mut git, |_| false);
    git.env("GIT_CONFIG_NOSYSTEM", "1");
    git
}

async fn refs(folder: &Path) -> Result<BTreeSet<GitRef>, Error> {
    let lines = text(local_git().arg("--git-dir").arg(folder).args(["for-each-ref", REF_FORMAT])).await?;
    Ok(lines.lines().filter_map(GitRef::parse).collect())
}

/// Removes the lock files of a git process that was killed. No ref has a name that ends in `.lock`.
fn remove_locks(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_locks(&path);
        } else if path.extension().is_some_and(|extension| extension == "lock") {
            let _ = fs::remove_file(path);
        }
    }
}
