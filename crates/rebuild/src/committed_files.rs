//! The files of the commit `HEAD` in the user's checkout.

use quorate_types::encoding::decode_text;
use quorate_types::error::Error;
use quorate_types::limits::MAX_DOCKERFILE_BYTES;
use tokio::process::Command;

use crate::git::read_git_text;
use crate::programs::command_with_umask;

fn git_in_checkout() -> Command {
    let mut git = command_with_umask("git");
    git.arg("--no-optional-locks");
    git
}

/// The tracked paths, from the top of the checkout, whose file names match one of the patterns.
pub async fn list_tracked_files(patterns: &[&str]) -> Result<Vec<String>, Error> {
    let patterns = patterns.iter().map(|pattern| format!(":(top,glob)**/{pattern}"));
    let paths =
        read_git_text(git_in_checkout().args(["ls-files", "-z", "--full-name", "--"]).args(patterns)).await?;
    Ok(paths.split_terminator('\0').map(str::to_owned).collect())
}

/// The symbolic links that git tracks, from the top of the checkout.
pub async fn list_tracked_links() -> Result<Vec<String>, Error> {
    let entries =
        read_git_text(git_in_checkout().args(["ls-files", "-z", "--stage", "--full-name", "--", ":/"]))
            .await?;
    let links = entries.split('\0').filter_map(|entry| entry.strip_prefix("120000 ")?.split_once('\t'));
    Ok(links.map(|(_, path)| path.to_owned()).collect())
}

/// The content of a file. `None` if the commit does not have it.
pub async fn read_committed_file(path: &str) -> Result<Option<String>, Error> {
    let list = ["--literal-pathspecs", "ls-tree", "--long", "--full-tree", "HEAD", "--", path];
    // The mode, the type, the ID and the size of the entry come before its name.
    let entry = read_git_text(git_in_checkout().args(list)).await?;
    match entry.split_whitespace().collect::<Vec<_>>()[..] {
        [_, "blob", _, size, ..] if size.parse().is_ok_and(|size: u64| size > MAX_DOCKERFILE_BYTES) => {
            Err(Error::invalid_request(format!(
                "`{path}` is larger than {} MiB, so it cannot be checked",
                MAX_DOCKERFILE_BYTES >> 20
            ))
            .hint("move a part of its content to another file"))
        }
        [_, "blob", id, ..] => {
            let content = read_git_text(git_in_checkout().args(["cat-file", "blob", id])).await?;
            Ok(Some(decode_text(content.as_bytes()).into_lossy()))
        }
        _ => Ok(None),
    }
}

/// Whether the checkout has changed or new files.
pub async fn has_uncommitted_changes() -> bool {
    let list = ["status", "--porcelain", "--ignore-submodules", "--untracked-files=normal"];
    let status = read_git_text(git_in_checkout().args(list)).await;
    // A list that is too long to read has changes, too.
    !status.is_ok_and(|status| status.is_empty())
}
