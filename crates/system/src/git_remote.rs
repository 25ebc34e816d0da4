//! The git tags of another repository. Git reads them with the logins and settings of the user, and never prompts.

use std::process::Stdio;
use std::time::Duration;

use quorate_types::error::Error;
use quorate_verify::policy::plan::forge_tags::ForgeTags;

use crate::clock;
use crate::process::{ProgramRun, new_command};
use crate::program_messages::describe_messages;

/// Enough for 100,000 annotated git tags.
const MAX_LISTING_BYTES: usize = 16 << 20;
/// The pause before each further attempt.
const RETRY_PAUSES: [Duration; 3] = [Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(4)];
/// Git has one exit code for all failures. After these messages, further attempts can get the account or this machine blocked.
const LOGIN_FAILURES: [&str; 3] =
    ["Authentication failed", "Permission denied", "Host key verification failed"];

/// The answer of a git repository.
pub struct GitListing {
    pub tags: ForgeTags,
    /// Whether the repository has neither a branch nor a git tag.
    pub is_empty: bool,
}

/// Lists the git tags. All attempts together take at most `time_limit`.
pub async fn fetch_git_tags(url: &str, time_limit: Duration) -> Result<GitListing, Error> {
    let start = clock::monotonic_now();
    let mut result = run_ls_remote(url, time_limit).await;

    for pause in RETRY_PAUSES {
        let time_left = time_limit.saturating_sub(clock::age_of(start) + pause);
        if !result.as_ref().is_err_and(Error::is_awaitable) || time_left.is_zero() {
            break;
        }

        tokio::time::sleep(pause).await;
        // If the time is over, the earlier error tells more than a timeout.
        result = tokio::time::timeout(time_left, run_ls_remote(url, time_limit)).await.unwrap_or(result);
    }
    result
}

/// One attempt. A list that is cut off is an error, because its missing git tags would look deleted.
async fn run_ls_remote(url: &str, time_limit: Duration) -> Result<GitListing, Error> {
    let mut git = new_command("git");
    // The branches tell a project without git tags from an answer without any ref.
    git.args(["ls-remote", "--heads", "--tags", "--", url])
        .env("LC_ALL", "C")
        .env("GIT_TERMINAL_PROMPT", "0")
        .env("SSH_ASKPASS_REQUIRE", "force")
        .stderr(Stdio::piped());

    let output = ProgramRun::new(&mut git, time_limit).capture_output(MAX_LISTING_BYTES).await;
    let output = output.map_err(|error| Error::undecided(format!("`git` {error}")))?;
    if !output.status.success() {
        let messages = describe_messages(&String::from_utf8_lossy(&output.stderr));
        let error = Error::undecided(format!("`git` failed: {messages}"));
        let is_login_failure = LOGIN_FAILURES.iter().any(|failure| messages.contains(failure));
        return Err(if is_login_failure { error } else { error.into_awaitable() });
    }

    let listing = String::from_utf8_lossy(&output.stdout);
    let is_empty = listing.is_empty();
    // Over HTTP, git also takes a web page without line breaks for an empty repository.
    if is_empty && (url.starts_with("https://") || url.starts_with("http://")) {
        let message = "the answer has no branch and no git tag: it may be a web page, such as the login page of a proxy";
        return Err(Error::undecided(message).into_awaitable());
    }

    let tag_lines: Vec<&str> = listing.lines().filter(|line| !line.contains("\trefs/heads/")).collect();
    let tags = tag_lines.join("\n").parse::<ForgeTags>();
    let tags =
        tags.map_err(|error| Error::undecided("`git` printed no list of git tags").caused_by(error))?;
    Ok(GitListing { tags, is_empty })
}
