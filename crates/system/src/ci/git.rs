//! The checkout that a build was made from, as git reports it.
//!
//! This module runs `git`, because a parser of `.git` would get worktrees, submodules, replaced objects and
//! ownership wrong. It uses no shell, and a timeout.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use quorate_verify::attestation::CommitHash;
use tokio::process::Command;

use crate::process::{ProgramError, ProgramRun, append_up_to, new_command};
use crate::program_messages::describe_messages;
use crate::signing_variables::list_signing_variables;

/// A `git` process that takes longer is killed.
const GIT_TIMEOUT: Duration = Duration::from_secs(20);
/// The most bytes read from the output of `git`.
const MAX_GIT_OUTPUT_BYTES: usize = 64 * 1024;
/// The most bytes read for a file of a commit: as many as for a file on disk.
const MAX_COMMITTED_FILE_BYTES: usize = 4 << 20;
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
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn find_current_checkout() -> Result<Option<GitCheckout>, String> {
    if !is_in_checkout().await? {
        return Ok(None);
    }

    let head = read_git_line(&["rev-parse", "--verify", "HEAD^{commit}"]).await?;
    let status = run_git(&LIST_CHANGES_ARGUMENTS).await?;
    if !status.is_success {
        return Err(status.describe_failure());
    }

    Ok(Some(GitCheckout {
        head: head
            .parse()
            .map_err(|error: quorate_verify::attestation::predicate::CommitHashError| error.to_string())?,
        changed: !status.stdout.is_empty(),
        git_ref: find_git_line(&["symbolic-ref", "--quiet", "HEAD"]).await?,
        origin: find_origin_url().await?,
    }))
}

/// Whether git can read a repository from the current folder. If not, no search for a commit or a ref has a result.
pub async fn has_repository() -> bool {
    run_git(&["rev-parse", "--git-dir"]).await.is_ok_and(|output| output.is_success)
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
    let run = run_git(&["merge-base", "--is-ancestor", ancestor.as_str(), commit.as_str()]).await;
    run.is_ok_and(|output| output.is_success)
}

/// The output of a [command](new_git_command) that must not use the network, not even in a partial clone.
pub(crate) async fn read_offline(git: &mut Command) -> Result<Vec<u8>, String> {
    // Before version 2.44, git ignores `GIT_NO_LAZY_FETCH`. An empty list allows no protocol.
    let run = ProgramRun::new(git.env("GIT_ALLOW_PROTOCOL", ""), GIT_TIMEOUT);
    let output = Box::pin(run.capture_output(MAX_COMMITTED_FILE_BYTES))
        .await
        .map_err(|error| format!("`git` {error}"))?;

    if output.status.success() {
        Ok(output.stdout)
    } else {
        Err(format!("`git` failed: {}", describe_messages(&String::from_utf8_lossy(&output.stderr))))
    }
}

/// Like [`read_offline`], as text without its last line end.
pub(crate) async fn read_offline_text(arguments: &[&str]) -> Result<String, String> {
    let output = read_offline(&mut new_git_command(arguments)).await?;
    Ok(String::from_utf8_lossy(&output).trim_end_matches('\n').to_owned())
}

/// The commit of an annotated tag, if `id` is the ID of such a tag in the current checkout.
pub(super) async fn find_commit_of_tag_object(id: &CommitHash) -> Option<CommitHash> {
    find_commit_by_hash(id.as_str()).await.filter(|commit| commit != id)
}

/// Whether the full or short `hash` is the ID of an annotated tag of `commit`. A shallow checkout may lack that object, so
/// `git_ref` is also looked up at the remote `origin`.
pub async fn is_tag_object_of(hash: &str, commit: &CommitHash, git_ref: Option<&str>) -> bool {
    if let Ok(found) = read_git_line(&["rev-parse", "--verify", &format!("{hash}^{{commit}}")]).await {
        return found == commit.as_str();
    }

    let Some(tag) = git_ref.filter(|name| name.starts_with("refs/tags/")) else { return false };
    let tagged_commit = format!("{tag}^{{}}");
    let Ok(listed) = run_git(&["ls-remote", "origin", tag, &tagged_commit]).await else { return false };
    let is_listed = |id: &str, name: &str| {
        let mut refs = listed.stdout.lines().filter_map(|line| line.split_once('\t'));
        refs.any(|(listed_id, listed_name)| listed_name == name && listed_id.starts_with(id))
    };
    is_listed(hash, tag) && is_listed(commit.as_str(), &tagged_commit)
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
pub(super) async fn list_changed_files() -> Vec<String> {
    let text = run_git(&LIST_CHANGES_ARGUMENTS).await.map_or_default(|status| status.stdout);
    text.lines().filter_map(|line| line.get(3..)).map(str::to_owned).collect()
}

/// The relative path to the top folder of the current checkout, such as `../`. It is empty in the top folder.
///
/// `None` outside a checkout, or if `git` is not installed. The checkout may have no commit yet.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn find_checkout_root() -> Result<Option<PathBuf>, String> {
    if !is_in_checkout().await? {
        return Ok(None);
    }

    let relative = run_git(&["rev-parse", "--show-cdup"]).await?;
    if relative.is_success {
        Ok(Some(relative.stdout.trim_end_matches(['\r', '\n']).into()))
    } else {
        Err(relative.describe_failure())
    }
}

/// The URL of the remote `origin`.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn find_origin_url() -> Result<Option<String>, String> {
    find_origin_url_in(".").await
}

/// The URL of the remote `origin` of the checkout in `folder`. If it has several URLs, git fetches from the first.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn find_origin_url_in(folder: &str) -> Result<Option<String>, String> {
    let urls = run_git(&["-C", folder, "config", "--null", "--get-all", "remote.origin.url"]).await?;
    match urls.stdout.split('\0').find(|url| !url.is_empty()) {
        Some(url) if url.contains('\n') => Err("the URL of `origin` has several lines".to_owned()),
        first => Ok(first.map(str::to_owned)),
    }
}

/// The default branch of `origin`, if `git clone` has recorded it.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn find_origin_default_branch() -> Result<Option<String>, String> {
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

/// The commit of a tag in another repository. `None` if that repository has no such tag.
pub async fn fetch_remote_tag_commit(url: &str, tag: &str) -> Result<Option<CommitHash>, String> {
    let name = format!("refs/tags/{tag}");
    let peeled = format!("{name}^{{}}");
    let output = run_git(&["ls-remote", "--", url, &name, &peeled]).await?;
    if !output.is_success {
        return Err(output.describe_failure());
    }

    // A pattern also matches the end of a longer name, such as that of a branch.
    let find = |wanted: &str| {
        output.stdout.lines().filter_map(|line| line.split_once('\t')).find(|(_, name)| *name == wanted)
    };
    let commit = find(&peeled).or_else(|| find(&name)).map(|(commit, _)| commit.parse::<CommitHash>());
    commit.transpose().map_err(|error| error.to_string())
}

/// The variable with which `git init` creates a repository for objects with IDs like this one, whatever git's default is.
pub fn object_format_variable(object_id: &str) -> (&'static str, &'static str) {
    const SHA256_DIGITS: usize = 64;
    ("GIT_DEFAULT_HASH", if object_id.len() == SHA256_DIGITS { "sha256" } else { "sha1" })
}

/// The only line that matches `pattern` in a file of another repository.
pub async fn grep_remote_file(url: &str, commit: &CommitHash, file: &str, pattern: &str) -> Option<String> {
    let folder = tempfile::tempdir().ok()?;
    let repository = format!("--git-dir={}", folder.path().to_str()?);
    let mut init = new_git_command(&[&repository, "init", "--quiet", "--bare"]);
    read_offline(init.envs([object_format_variable(commit.as_str())])).await.ok()?;
    run_git(&[&repository, "fetch", "--quiet", "--depth=1", "--", url, commit.as_str()]).await.ok()?;

    let plain = ["-h", "--no-line-number", "--no-column", "--no-color"];
    read_git_line(
        &[&[&repository, "grep"][..], &plain, &["-e", pattern, commit.as_str(), "--", file]].concat(),
    )
    .await
    .ok()
}

/// The git tags of the checkout, newest first. None if git does not list them.
pub async fn list_git_tags() -> Vec<String> {
    // The last sort key takes precedence.
    let newest_first = ["for-each-ref", "--sort=-version:refname", "--sort=-creatordate", "--count=100"];
    let listed = run_git(&[&newest_first[..], &["--format=%(refname:strip=2)", "refs/tags"]].concat()).await;
    let text = listed.map_or_default(|listed| listed.stdout);
    text.lines().map(str::to_owned).collect()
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
    output.map_or_default(|output| output.stdout).lines().map(str::to_owned).collect()
}

/// Whether the current folder is in a checkout; `false` if `git` is not installed.
async fn is_in_checkout() -> Result<bool, String> {
    let Some(inside) = try_run_git(&["rev-parse", "--is-inside-work-tree"]).await? else { return Ok(false) };
    if !inside.is_success {
        // For other errors, such as a checkout that belongs to another user, the answer is unknown.
        return if inside.stderr.contains("not a git repository") {
            Ok(false)
        } else {
            Err(inside.describe_failure())
        };
    }

    Ok(inside.single_line()? == "true")
}

/// The committer time of a commit, in seconds since 1970; `None` if git does not have the commit.
///
/// # Errors
/// The reason as text, when `git` fails.
pub async fn find_committer_time(commit: &CommitHash) -> Result<Option<u64>, String> {
    let commit = format!("{commit}^{{commit}}");
    // `git show` would also read the files of the parent, which a partial clone lacks.
    let list = ["rev-list", "--max-count=1", "--timestamp", &commit, "--"];
    let Some(output) = try_run_git(&list).await? else { return Ok(None) };
    if !output.is_success {
        return if output.is_owned_by_another_user() { Err(output.describe_failure()) } else { Ok(None) };
    }

    let time = output.stdout.split(' ').next().unwrap_or_default();
    time.parse().map(Some).map_err(|_| "`git rev-list` printed no time".to_owned())
}

/// What `git` printed, and whether it succeeded.
struct GitOutput {
    is_success: bool,
    stdout: String,
    stderr: String,
}

impl GitOutput {
    fn single_line(&self) -> Result<String, String> {
        match self.stdout.trim_end_matches(['\r', '\n']) {
            line if !line.is_empty() && !line.contains('\n') => Ok(line.to_owned()),
            _ => Err("`git` did not print one line".to_owned()),
        }
    }

    /// Whether git refused the checkout because it belongs to another user, as with a folder mounted into a
    /// container.
    fn is_owned_by_another_user(&self) -> bool {
        self.stderr.contains("dubious ownership")
    }

    /// The reason of a failure: the messages of `git`.
    fn describe_failure(&self) -> String {
        if self.is_owned_by_another_user() {
            return "the checkout belongs to another user, and git reads it only after `git config --global \
                    --add safe.directory \"$PWD\"` in its top folder"
                .to_owned();
        }

        format!("`git` failed: {}", describe_messages(&self.stderr))
    }
}

async fn run_git(arguments: &[&str]) -> Result<GitOutput, String> {
    try_run_git(arguments).await?.ok_or_else(|| "`git` is not installed any more".to_owned())
}

/// The only line that `git` prints; `None` if it exits with an error.
pub(crate) async fn find_git_line(arguments: &[&str]) -> Result<Option<String>, String> {
    let output = run_git(arguments).await?;
    if output.is_success { output.single_line().map(Some) } else { Ok(None) }
}

async fn read_git_line(arguments: &[&str]) -> Result<String, String> {
    let output = run_git(arguments).await?;
    if output.is_success { output.single_line() } else { Err(output.describe_failure()) }
}

/// A run of `git` without a pager, a file system monitor, signature checks, replaced commits and the means to sign.
pub(crate) fn new_git_command(arguments: &[&str]) -> Command {
    let mut git = new_command("git");
    git.args(["--no-optional-locks", "--no-replace-objects", "--no-pager"])
        .args([
            "-c",
            "core.fsmonitor=false",
            "-c",
            "core.useReplaceRefs=false",
            "-c",
            "log.showSignature=false",
        ])
        .args(trust_checkout_of_gitlab_job().into_iter().flatten())
        .args(arguments)
        .env("LC_ALL", "C")
        .env("GIT_TERMINAL_PROMPT", "0")
        .env("GIT_NO_LAZY_FETCH", "1")
        .stderr(Stdio::piped());
    for name in list_signing_variables() {
        git.env_remove(name);
    }
    git
}

/// With Docker, GitLab's runner creates the checkout as root, and only tells the git of its own container to trust it.
fn trust_checkout_of_gitlab_job() -> Option<[String; 2]> {
    let folder = std::env::var("CI_PROJECT_DIR").ok().filter(|_| std::env::var_os("GITLAB_CI").is_some())?;
    Some(["-c".to_owned(), format!("safe.directory={folder}")])
}

/// Runs `git`; `None` if it is not installed.
async fn try_run_git(arguments: &[&str]) -> Result<Option<GitOutput>, String> {
    let mut git = new_git_command(arguments);
    let mut stdout = Vec::new();
    let run = ProgramRun::new(&mut git, GIT_TIMEOUT)
        .stream_output(|chunk| append_up_to(MAX_GIT_OUTPUT_BYTES, &mut stdout, chunk));
    let (is_success, stderr) = match run.await {
        Ok(output) => (output.status.success(), output.stderr),
        // Longer output is cut off. It is enough to know that there are changes.
        Err(ProgramError::TooMuchOutput(_)) => (true, Vec::new()),
        Err(ProgramError::NotStarted(error)) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(format!("`git` {error}")),
    };

    Ok(Some(GitOutput {
        is_success,
        stdout: String::from_utf8_lossy(&stdout).into_owned(),
        stderr: String::from_utf8_lossy(&stderr).into_owned(),
    }))
}
