//! Runs git: with the logins of the user to fetch, and without any settings to write files.

use std::path::Path;
use std::time::Duration;

use quorate_system::git::{GitRemote, GitRun, object_format_variable};
use quorate_system::process::keep_only_variables;
use quorate_types::error::Error;
use tokio::process::Command;

use crate::programs::command_with_umask;
use crate::removal::force_remove_folder;

/// Git hosts also serve the commits of pull requests, under other refs.
pub(crate) const FETCHED_REFS: [&str; 2] = ["+refs/heads/*:refs/heads/*", "+refs/tags/*:refs/tags/*"];

/// Git without settings, so that no filter or hook runs, and no line ends change.
pub(crate) fn isolated_git_command() -> Command {
    let mut git = command_with_umask("git");
    keep_only_variables(&mut git, |_| false);
    git.env("GIT_CONFIG_NOSYSTEM", "1");
    // The tools of a build may read `.git` themselves, and not know a newer format.
    git.env("GIT_DEFAULT_REF_FORMAT", "files");
    git
}

/// [`isolated_git_command`] in a working tree.
pub(crate) fn isolated_git_command_in(folder: &Path) -> Command {
    let mut git = isolated_git_command();
    git.current_dir(folder);
    git
}

/// Git with the logins and settings of the user, for a bare repository.
pub(crate) fn git_command_with_user_settings(repository: &Path) -> Command {
    let mut git = command_with_umask("git");
    git.arg("--git-dir").arg(repository).args(["-c", "gc.autoDetach=false"]);
    git
}

/// `git init` for a repository that can hold objects with IDs like `object_id`.
pub(crate) fn init_command(object_id: &str) -> Command {
    let mut git = isolated_git_command();
    git.envs([object_format_variable(object_id)]).args(["init", "--quiet", "--template="]);
    git
}

/// Replaces `folder` with an empty bare repository for objects with IDs like `object_id`.
pub(crate) async fn reset_bare_repository(folder: &Path, object_id: &str) -> Result<(), Error> {
    force_remove_folder(folder)?;
    read_git_text(init_command(object_id).arg("--bare").arg(folder)).await.map(drop)
}

/// The way to the source and its submodules, for fetches into `repository`.
pub(crate) async fn connect_to_remotes(repository: &Path, time_limit: Duration) -> GitRemote {
    GitRemote::with_settings_of(git_command_with_user_settings(repository), time_limit).await
}

/// Runs git without a network, and returns its output.
pub(crate) async fn read_git_text(git: &mut Command) -> Result<String, Error> {
    Ok(GitRun::new(git).read_text().await?)
}

/// Like [`read_git_text`], for a command that ends each record with a zero byte.
pub(crate) async fn read_git_records(
    git: &mut Command,
    should_keep: fn(&[u8]) -> bool,
) -> Result<Vec<String>, Error> {
    let records = GitRun::new(git).read_records(should_keep).await?;
    Ok(records.iter().map(|record| String::from_utf8_lossy(record).into_owned()).collect())
}

/// The keys and values of a file of the commit in git's configuration format. Empty if the commit lacks the file.
pub(crate) async fn read_committed_git_config(
    folder: &Path,
    file: &str,
) -> Result<Vec<(String, String)>, Error> {
    if read_git_text(isolated_git_command_in(folder).args(["ls-files", "--", file])).await?.is_empty() {
        return Ok(Vec::new());
    }

    let list = ["config", "--no-includes", "--null", "--list", "--blob", &format!("HEAD:{file}")];
    let entries = read_git_records(isolated_git_command_in(folder).args(list), |_| true).await?;
    let pairs = entries.iter().filter_map(|entry| entry.split_once('\n'));
    Ok(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
}

/// The value of a key. As in git, the last one applies.
pub(crate) fn find_git_setting<'a>(settings: &'a [(String, String)], key: &str) -> Option<&'a str> {
    settings.iter().rev().find(|(found, _)| found == key).map(|(_, value)| value.as_str())
}
