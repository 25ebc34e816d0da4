//! Requests to another git repository, such as for its git tags. Git uses the logins and settings of the user, and never prompts.

use std::process::{Output, Stdio};
use std::time::Duration;

use quorate_types::error::Error;
use quorate_verify::policy::plan::forge_tags::ForgeTags;
use tokio::process::Command;

use crate::clock;
use crate::process::{ProgramError, ProgramRun, new_command};
use crate::program_messages::describe_messages;

/// Enough for 100,000 annotated git tags.
const MAX_LISTING_BYTES: usize = 16 << 20;
/// The pause before each further attempt.
const RETRY_PAUSES: [Duration; 3] = [Duration::from_secs(1), Duration::from_secs(2), Duration::from_secs(4)];
/// Git has one exit code for all failures. After these messages, further attempts can get the account or this machine blocked.
const LOGIN_FAILURES: [&str; 11] = [
    "Authentication failed",
    "could not be found or you don't have permission",
    "could not read Password",
    "could not read Username",
    "Host key verification failed",
    "Permission denied",
    "Repository not found",
    "returned error: 401",
    "returned error: 403",
    "unable to get password",
    "/' not found",
];
/// The words of curl differ with its library for TLS.
const CERTIFICATE_FAILURES: [&str; 2] = ["certificate", "CA cert"];

/// The answer of a git repository.
pub struct GitListing {
    pub tags: ForgeTags,
    /// Whether the repository has neither a branch nor a git tag.
    pub is_empty: bool,
}

/// Lists the git tags. All attempts together take at most `time_limit`.
pub async fn fetch_git_tags(url: &str, time_limit: Duration) -> Result<GitListing, Error> {
    retry_outages(time_limit, || run_ls_remote(url, time_limit)).await
}

/// Repeats an attempt whose error can pass by itself. All attempts together take at most `time_limit`.
pub(crate) async fn retry_outages<T, Attempt: Future<Output = Result<T, Error>>>(
    time_limit: Duration,
    attempt: impl Fn() -> Attempt,
) -> Result<T, Error> {
    let start = clock::monotonic_now();
    let mut result = attempt().await;

    for pause in RETRY_PAUSES {
        let time_left = time_limit.saturating_sub(clock::age_of(start) + pause);
        if !result.as_ref().is_err_and(Error::is_awaitable) || time_left.is_zero() {
            break;
        }

        tokio::time::sleep(pause).await;
        // If the time is over, the earlier error tells more than a timeout.
        result = tokio::time::timeout(time_left, attempt()).await.unwrap_or(result);
    }
    result
}

pub(crate) fn is_login_failure(messages: &str) -> bool {
    LOGIN_FAILURES.iter().any(|failure| messages.contains(failure))
}

pub(crate) fn is_certificate_failure(messages: &str) -> bool {
    // The name of a host or repository can have the word too.
    let is_address = |word: &&str| word.contains(['/', '@']) || word.trim_end_matches('.').contains('.');
    let words: Vec<&str> = messages.split_whitespace().filter(|word| !is_address(word)).collect();
    CERTIFICATE_FAILURES.iter().any(|failure| words.join(" ").contains(failure))
}

/// The output of a request that asks the user nothing. `GIT_ASKPASS` stays, because Jenkins passes a login through it.
pub(crate) async fn run_with_remote(git: &mut Command, time_limit: Duration) -> Result<String, Error> {
    git.env("GCM_INTERACTIVE", "never").env("SSH_ASKPASS_REQUIRE", "force").env("SSH_ASKPASS", "false");

    // The end of git does not end `git remote-http`.
    match ProgramRun::new(git, time_limit).in_own_group().capture_output(MAX_LISTING_BYTES).await {
        Ok(output) => check_success(&output),
        Err(error @ ProgramError::Timeout(_)) => Err(Error::undecided(format!("`git` {error}"))
            .hint("if the connection is slow, raise `--timeout`")
            .into_awaitable()),
        Err(error) => Err(Error::undecided(format!("`git` {error}"))),
    }
}

/// Returns stdout.
fn check_success(output: &Output) -> Result<String, Error> {
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }

    let messages = describe_messages(&String::from_utf8_lossy(&output.stderr));
    let error = Error::undecided(format!("`git` failed: {messages}"));
    let is_lasting =
        is_login_failure(&messages) || is_certificate_failure(&messages) || messages.contains("dumb http");
    Err(if is_lasting { error } else { error.into_awaitable() })
}

/// Over HTTP, git also takes a web page without line breaks for an empty repository.
pub(crate) fn check_is_not_web_page(listing: &str, url: &str) -> Result<(), Error> {
    if listing.is_empty() && (url.starts_with("https://") || url.starts_with("http://")) {
        let message = "the answer has no branch and no git tag: it may be a web page, such as the login page of a proxy";
        return Err(Error::undecided(message).into_awaitable());
    }
    Ok(())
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
    let listing = check_success(&output.map_err(|error| Error::undecided(format!("`git` {error}")))?)?;
    check_is_not_web_page(&listing, url)?;
    let is_empty = listing.is_empty();

    let tag_lines: Vec<&str> = listing.lines().filter(|line| !line.contains("\trefs/heads/")).collect();
    let tags = tag_lines.join("\n").parse::<ForgeTags>();
    let tags =
        tags.map_err(|error| Error::undecided("`git` printed no list of git tags").caused_by(error))?;
    Ok(GitListing { tags, is_empty })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_of_a_repository_for_certificates_is_no_certificate_failure() {
        let fails_with = |cause: &str| {
            let address = "https://certificates.example/acme/certificate-manager/";
            is_certificate_failure(&format!("fatal: unable to access '{address}': {cause}"))
        };

        assert!(!fails_with("The requested URL returned error: 503"));
        assert!(!fails_with("Could not resolve host: certificates.example"));
        assert!(fails_with("server certificate verification failed. CAfile: none CRLfile: none"));
        assert!(fails_with("SSL certificate problem: self-signed certificate"));
        assert!(fails_with("Problem with the SSL CA cert (path? access rights?)"));
    }
}
