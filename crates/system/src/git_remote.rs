//! The git tags of another repository. Git reads them with the logins and settings of the user, and never prompts.

use std::process::Stdio;
use std::time::Duration;

use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::remove_url_logins;
use quorate_verify::policy::plan::forge_tags::ForgeTags;

use crate::process::{ProgramRun, new_command};

/// Enough for 100,000 annotated git tags.
const MAX_LISTING_BYTES: usize = 16 << 20;
/// The most characters of a message of git that an error repeats.
const MAX_MESSAGE_CHARS: usize = 300;

/// Runs `git ls-remote --tags`. A list that is cut off is an error, because its missing git tags would look deleted.
pub async fn fetch_git_tags(url: &str, time_limit: Duration) -> Result<ForgeTags, Error> {
    let mut git = new_command("git");
    git.args(["ls-remote", "--tags", "--", url])
        .env("LC_ALL", "C")
        .env("GIT_TERMINAL_PROMPT", "0")
        .env("SSH_ASKPASS_REQUIRE", "force")
        .stderr(Stdio::piped());

    let output = ProgramRun::new(&mut git, time_limit).capture_output(MAX_LISTING_BYTES).await;
    let output = output.map_err(|error| Error::undecided(format!("`git` {error}")))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let first_line = remove_url_logins(stderr.lines().next().unwrap_or_default());
        let message: String = to_printable_line(&first_line).chars().take(MAX_MESSAGE_CHARS).collect();
        return Err(Error::undecided(format!("`git` failed: {message}")));
    }

    let listing = String::from_utf8_lossy(&output.stdout).parse::<ForgeTags>();
    listing.map_err(|error| Error::undecided("`git` printed no list of git tags").caused_by(error))
}
