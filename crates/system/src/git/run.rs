//! One run of git. It has one locale, asks nothing, and ends with all its children when its future is dropped.

use std::process::{Output, Stdio};
use std::time::Duration;

use tokio::process::Command;

use super::failure::GitFailure;
use crate::foreground::UserTerminal;
use crate::process::{ProgramError, ProgramRun, append_up_to, new_command};
use crate::signing_variables::list_signing_variables;

/// A question about a repository on this machine fails after this time.
const OFFLINE_TIMEOUT: Duration = Duration::from_secs(20);
/// The most bytes read for a file of a commit: as many as for a file on disk.
const MAX_COMMITTED_FILE_BYTES: usize = 4 << 20;
/// Git fails if it prints more text. This is enough for 200,000 refs.
const MAX_TEXT_BYTES: usize = 24 << 20;

/// Keep git, ssh and the credential manager from asking. `GIT_ASKPASS` stays, because Jenkins passes a login through it.
const WITHOUT_PROMPTS: [(&str, &str); 3] =
    [("GIT_TERMINAL_PROMPT", "0"), ("SSH_ASKPASS_REQUIRE", "force"), ("GCM_INTERACTIVE", "never")];

/// One run of a command that starts git. The command can be run again.
#[must_use]
pub struct GitRun<'a>(ProgramRun<'a>);

impl<'a> GitRun<'a> {
    /// A run that is part of a larger step, whose time limit drops it.
    pub fn new(git: &'a mut Command) -> Self {
        Self::with_variables_of(git.envs(WITHOUT_PROMPTS))
    }

    /// A short run that must not use the network, not even in a partial clone.
    pub(crate) fn offline(git: &'a mut Command) -> Self {
        // Before version 2.44, git ignores `GIT_NO_LAZY_FETCH`. An empty list allows no protocol.
        Self::new(git.env("GIT_ALLOW_PROTOCOL", "")).with_time_limit(OFFLINE_TIMEOUT)
    }

    /// A run that can ask for a password, as the user's own git would.
    pub(super) fn on_terminal(git: &'a mut Command, terminal: UserTerminal) -> Self {
        for name in WITHOUT_PROMPTS.map(|(name, _)| name).into_iter().chain(["SSH_ASKPASS"]) {
            match std::env::var_os(name) {
                Some(value) => git.env(name, value),
                None => git.env_remove(name),
            };
        }
        Self(Self::with_variables_of(git).0.with_terminal(terminal))
    }

    fn with_variables_of(git: &'a mut Command) -> Self {
        // The end of git does not end `git remote-http`, so the run needs a group.
        Self(ProgramRun::until_dropped(git.env("LC_ALL", "C").stderr(Stdio::piped())).in_own_group())
    }

    pub(super) fn with_time_limit(self, time_limit: Duration) -> Self {
        Self(self.0.with_time_limit(time_limit))
    }

    /// For a run whose exit code and messages are its result.
    pub async fn read_messages(self) -> Result<Output, GitFailure> {
        Ok(Box::pin(self.0.stream_output(|_| Ok(()))).await?)
    }

    /// Passes stdout to `consume`, whose error ends the run.
    pub async fn stream_output(
        self,
        mut consume: impl FnMut(&[u8]) -> Result<(), ProgramError> + Send,
    ) -> Result<(), GitFailure> {
        // Without `dyn`, the program would contain the runner once for each caller.
        let consume: &mut (dyn FnMut(&[u8]) -> Result<(), ProgramError> + Send) = &mut consume;
        let output = Box::pin(self.0.stream_output(consume)).await?;
        if output.status.success() { Ok(()) } else { Err(GitFailure::from_output(&output)) }
    }

    async fn read_bytes(self, max_bytes: usize) -> Result<Vec<u8>, GitFailure> {
        let mut stdout = Vec::new();
        self.stream_output(|chunk| append_up_to(max_bytes, &mut stdout, chunk)).await?;
        Ok(stdout)
    }

    pub async fn read_text(self) -> Result<String, GitFailure> {
        Ok(String::from_utf8_lossy(&self.read_bytes(MAX_TEXT_BYTES).await?).into_owned())
    }

    /// For a run that ends each record with a zero byte. Only the records that `should_keep` accepts count for the limit.
    pub async fn read_records(self, should_keep: fn(&[u8]) -> bool) -> Result<Vec<Vec<u8>>, GitFailure> {
        let mut records = Vec::new();
        let mut record = Vec::new();
        let mut room = MAX_TEXT_BYTES;

        self.stream_output(|chunk| {
            for part in chunk.split_inclusive(|byte| *byte == 0) {
                append_up_to(room, &mut record, part)?;
                if record.pop_if(|byte| *byte == 0).is_some() {
                    if should_keep(&record) {
                        room -= record.len() + 1;
                        records.push(record.clone());
                    }
                    record.clear();
                }
            }
            Ok(())
        })
        .await?;
        Ok(records)
    }
}

/// The output of an [offline](GitRun::offline) run.
pub(crate) async fn read_offline(git: &mut Command) -> Result<Vec<u8>, GitFailure> {
    GitRun::offline(git).read_bytes(MAX_COMMITTED_FILE_BYTES).await
}

/// Like [`read_offline`] in the current folder, as text without its last line end.
pub(crate) async fn read_offline_text(arguments: &[&str]) -> Result<String, GitFailure> {
    let output = read_offline(&mut new_git_command(arguments)).await?;
    Ok(String::from_utf8_lossy(&output).trim_end_matches('\n').to_owned())
}

/// Git without a pager, a file system monitor, signature checks, replaced commits and the means to sign.
pub(crate) fn new_git_command(arguments: &[&str]) -> Command {
    let settings = ["core.fsmonitor=false", "core.useReplaceRefs=false", "log.showSignature=false"];

    let mut git = new_command("git");
    git.args(["--no-optional-locks", "--no-replace-objects", "--no-pager"])
        .args(settings.into_iter().flat_map(|setting| ["-c", setting]))
        .args(trust_checkout_of_gitlab_job().into_iter().flatten())
        .args(arguments)
        .env("GIT_NO_LAZY_FETCH", "1");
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

/// The variable with which `git init` creates a repository for objects with IDs like this one, whatever git's default is.
pub fn object_format_variable(object_id: &str) -> (&'static str, &'static str) {
    const SHA256_DIGITS: usize = 64;
    ("GIT_DEFAULT_HASH", if object_id.len() == SHA256_DIGITS { "sha256" } else { "sha1" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::git::GitFailureKind;

    #[tokio::test]
    async fn only_kept_output_counts_for_the_limit() {
        let mut zeros = new_command("head");
        zeros.args(["-c", &(MAX_TEXT_BYTES + 1).to_string(), "/dev/zero"]);

        let refused = GitRun::new(&mut zeros).read_text().await.unwrap_err();
        assert_eq!(refused.kind(), GitFailureKind::TooMuchOutput);
        assert!(GitRun::new(&mut zeros).read_records(|_| false).await.unwrap().is_empty());
    }
}
