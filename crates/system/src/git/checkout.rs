//! Questions about the current checkout. None of them uses the network.

use std::path::{Path, PathBuf};

use quorate_verify::attestation::CommitHash;

use super::failure::{GitFailure, GitFailureKind};
use super::run::{GitRun, new_git_command};
use crate::process::append_up_to;

/// The most bytes read from the output of `git`.
const MAX_GIT_OUTPUT_BYTES: usize = 64 * 1024;
/// The arguments of `git` that list changed tracked files, each as `XY PATH`.
const LIST_CHANGES_ARGUMENTS: [&str; 4] =
    ["status", "--porcelain", "--untracked-files=no", "--ignore-submodules=untracked"];

/// The checkout that contains the current folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GitCheckout {
    /// The commit that is checked out.
    pub head: CommitHash,
    /// Whether tracked files differ from the commit.
    pub changed: bool,
    /// The current branch as a full ref; `None` if no branch is checked out.
    pub git_ref: Option<String>,
    /// The URL of the remote `origin`.
    pub origin: Option<String>,
}

/// The checkout that contains the current folder; `None` outside a checkout, or if `git` is not installed.
pub async fn find_current_checkout() -> Result<Option<GitCheckout>, GitFailure> {
    if !is_in_checkout().await? {
        return Ok(None);
    }

    let head = read_git_line(&["rev-parse", "--verify", "HEAD^{commit}"]).await?;
    let changes = run_git(&LIST_CHANGES_ARGUMENTS).await?;

    Ok(Some(GitCheckout {
        head: parse_commit(&head)?,
        changed: !changes.is_empty(),
        git_ref: find_git_line(&["symbolic-ref", "--quiet", "HEAD"]).await?,
        origin: find_origin_url().await?,
    }))
}

/// Whether git can read a repository from the current folder. If not, no search for a commit or a ref has a result.
pub async fn has_repository() -> bool {
    run_git(&["rev-parse", "--git-dir"]).await.is_ok()
}

/// The commit that is checked out in the current folder, if git reports one.
pub async fn find_head_commit() -> Option<CommitHash> {
    read_git_line(&["rev-parse", "--verify", "HEAD^{commit}"]).await.ok()?.parse().ok()
}

/// The commit that a full ref names in the current checkout, if it has this ref.
pub async fn find_commit_of_ref(git_ref: &str) -> Option<CommitHash> {
    if !git_ref.starts_with("refs/") {
        return None;
    }

    // If `refs/heads/main` is missing, `git rev-parse` would take a git tag with that whole name.
    let object = read_git_line(&["show-ref", "--verify", "--hash", git_ref]).await.ok()?;
    find_commit_by_hash(&object).await
}

/// The commit that the checkout has for a full or short hash.
pub async fn find_commit_by_hash(hash: &str) -> Option<CommitHash> {
    let commit = format!("{hash}^{{commit}}");
    read_git_line(&["rev-parse", "--verify", "--end-of-options", &commit]).await.ok()?.parse().ok()
}

/// Whether the history of `commit` contains `ancestor`.
pub(crate) async fn is_ancestor(ancestor: &CommitHash, commit: &CommitHash) -> bool {
    run_git(&["merge-base", "--is-ancestor", ancestor.as_str(), commit.as_str()]).await.is_ok()
}

/// The commit of an annotated tag, if `id` is the ID of such a tag in the current checkout.
pub(crate) async fn find_commit_of_tag_object(id: &CommitHash) -> Option<CommitHash> {
    find_commit_by_hash(id.as_str()).await.filter(|commit| commit != id)
}

/// The full names of the git tags of `commit`, if it is checked out.
pub async fn list_tags_of_head(commit: &CommitHash) -> Vec<String> {
    if find_head_commit().await.as_ref() != Some(commit) {
        return Vec::new();
    }

    // In an older git, `--points-at` misses a git tag of a git tag.
    let log =
        ["log", "-1", "--format=%D", "--decorate=full", "--decorate-refs=refs/tags/", commit.as_str(), "--"];
    let line = read_git_line(&log).await.unwrap_or_default();

    let names = line.split(", ").filter_map(|entry| entry.strip_prefix("tag: "));
    let mut tags: Vec<String> = names.map(str::to_owned).collect();
    tags.sort();
    tags
}

/// The tracked files that differ from the commit, for messages. Empty if `git` fails.
pub(crate) async fn list_changed_files() -> Vec<String> {
    let text = run_git(&LIST_CHANGES_ARGUMENTS).await.unwrap_or_default();
    text.lines().filter_map(|line| line.get(3..)).map(str::to_owned).collect()
}

/// The relative path to the top folder of the current checkout, such as `../`. It is empty in the top folder.
///
/// `None` outside a checkout, or if `git` is not installed. The checkout may have no commit yet.
pub async fn find_checkout_root() -> Result<Option<PathBuf>, GitFailure> {
    if !is_in_checkout().await? {
        return Ok(None);
    }

    let relative = run_git(&["rev-parse", "--show-cdup"]).await?;
    Ok(Some(relative.trim_end_matches(['\r', '\n']).into()))
}

/// The URL of the remote `origin`.
pub async fn find_origin_url() -> Result<Option<String>, GitFailure> {
    find_origin_url_in(".").await
}

/// The URL of the remote `origin` of the checkout in `folder`. If it has several URLs, git fetches from the first.
pub async fn find_origin_url_in(folder: &str) -> Result<Option<String>, GitFailure> {
    let urls = ask_git(&["-C", folder, "config", "--null", "--get-all", "remote.origin.url"]).await?;
    match urls.unwrap_or_default().split('\0').find(|url| !url.is_empty()) {
        Some(url) if url.contains('\n') => Err(GitFailure::other("the URL of `origin` has several lines")),
        first => Ok(first.map(str::to_owned)),
    }
}

/// The default branch of `origin`, if `git clone` has recorded it.
pub async fn find_origin_default_branch() -> Result<Option<String>, GitFailure> {
    let target = find_git_line(&["symbolic-ref", "--quiet", "refs/remotes/origin/HEAD"]).await?;
    Ok(target.and_then(|target| target.strip_prefix("refs/remotes/origin/").map(str::to_owned)))
}

/// The URL of the remote `origin` and the commit of the checkout in `folder`, if the remote has this commit.
pub async fn find_pushed_head(folder: &Path) -> Option<(String, String)> {
    let folder = folder.to_str()?;
    let line =
        async |arguments: &[&str]| read_git_line(&[&["-C", folder][..], arguments].concat()).await.ok();
    let url = find_origin_url_in(folder).await.ok()??;
    let commit = line(&["rev-parse", "--verify", "HEAD^{commit}"]).await?;

    let remotes = ["for-each-ref", "--count=1", "--contains", &commit, "refs/remotes/origin"];
    line(&remotes).await.map(|_| (url, commit))
}

/// The git tags of the checkout, newest first. None if git does not list them.
pub async fn list_git_tags() -> Vec<String> {
    // The last sort key takes precedence.
    let newest_first = ["for-each-ref", "--sort=-version:refname", "--sort=-creatordate", "--count=100"];
    let listed = run_git(&[&newest_first[..], &["--format=%(refname:strip=2)", "refs/tags"]].concat()).await;
    listed.unwrap_or_default().lines().map(str::to_owned).collect()
}

/// Those of the `paths` below `top` that git ignores.
pub async fn list_ignored_paths(top: &Path, paths: &[&str]) -> Vec<String> {
    list_git_lines(top, &[&["check-ignore", "--"], paths].concat()).await
}

/// Whether `git add` would stage this file, which need not exist yet: it is in a checkout, and git does not ignore it.
pub async fn would_add_file(file: &Path) -> bool {
    let Some(name) = file.file_name() else { return false };
    let folder = crate::files::parent_folder(file);
    let is_in_work_tree = list_git_lines(folder, &["rev-parse", "--is-inside-work-tree"]).await == ["true"];
    // Without the dot, git would read a leading `:` as a pattern.
    is_in_work_tree
        && list_ignored_paths(folder, &[&format!("./{}", name.to_string_lossy())]).await.is_empty()
}

/// Whether one of the `paths` has the attribute `export-ignore`.
pub async fn is_left_out_of_archives(top: &Path, paths: &[&str]) -> bool {
    let lines = list_git_lines(top, &[&["check-attr", "export-ignore", "--"], paths].concat()).await;
    lines.iter().any(|line| line.ends_with(": set"))
}

/// The output of git in the folder `top`, for advice. Empty if git fails.
async fn list_git_lines(top: &Path, arguments: &[&str]) -> Vec<String> {
    let output = run_git(&[&["-C", &top.to_string_lossy()], arguments].concat()).await;
    output.unwrap_or_default().lines().map(str::to_owned).collect()
}

/// Whether the current folder is in a checkout; `false` if `git` is not installed.
async fn is_in_checkout() -> Result<bool, GitFailure> {
    match read_git_line(&["rev-parse", "--is-inside-work-tree"]).await {
        Err(failure)
            if matches!(failure.kind(), GitFailureKind::NotInstalled | GitFailureKind::NoRepository) =>
        {
            Ok(false)
        }
        // For other failures, such as a checkout that belongs to another user, the answer is unknown.
        inside => Ok(inside? == "true"),
    }
}

/// The committer time of a commit, in seconds since 1970; `None` if git does not have the commit.
pub async fn find_committer_time(commit: &CommitHash) -> Result<Option<u64>, GitFailure> {
    let commit = format!("{commit}^{{commit}}");
    // `git show` would also read the files of the parent, which a partial clone lacks.
    let list = ["rev-list", "--max-count=1", "--timestamp", &commit, "--"];
    let line = match run_git(&list).await {
        Err(failure) if failure.kind() == GitFailureKind::ForeignOwner => return Err(failure),
        Err(failure) if failure.is_answer() || failure.kind() == GitFailureKind::NotInstalled => {
            return Ok(None);
        }
        line => line?,
    };

    let time = line.split(' ').next().unwrap_or_default();
    time.parse().map(Some).map_err(|_| GitFailure::other("`git rev-list` printed no time"))
}

pub(crate) fn parse_commit(hash: &str) -> Result<CommitHash, GitFailure> {
    hash.parse::<CommitHash>().map_err(|error| GitFailure::other(error.to_string()))
}

/// The only line that `git` prints; `None` if it exits with an error.
pub(crate) async fn find_git_line(arguments: &[&str]) -> Result<Option<String>, GitFailure> {
    ask_git(arguments).await?.as_deref().map(require_single_line).transpose()
}

pub(super) async fn read_git_line(arguments: &[&str]) -> Result<String, GitFailure> {
    require_single_line(&run_git(arguments).await?)
}

fn require_single_line(output: &str) -> Result<String, GitFailure> {
    match output.trim_end_matches(['\r', '\n']) {
        line if !line.is_empty() && !line.contains('\n') => Ok(line.to_owned()),
        _ => Err(GitFailure::other("`git` did not print one line")),
    }
}

/// `None` if `git` exits with an error.
async fn ask_git(arguments: &[&str]) -> Result<Option<String>, GitFailure> {
    match run_git(arguments).await {
        Err(failure) if failure.is_answer() => Ok(None),
        output => output.map(Some),
    }
}

/// The beginning of the output. That is enough to know that there are changes.
async fn run_git(arguments: &[&str]) -> Result<String, GitFailure> {
    let mut git = new_git_command(arguments);
    let mut stdout = Vec::new();
    match GitRun::offline(&mut git)
        .stream_output(|chunk| append_up_to(MAX_GIT_OUTPUT_BYTES, &mut stdout, chunk))
        .await
    {
        Err(failure) if failure.kind() != GitFailureKind::TooMuchOutput => Err(failure),
        _ => Ok(String::from_utf8_lossy(&stdout).into_owned()),
    }
}
