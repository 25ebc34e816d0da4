//! Why a run of git has failed. Git has one exit code for most failures, so its messages are read here, and only here.

use std::io;
use std::process::Output;

use quorate_types::error::Error;

use crate::process::ProgramError;
use crate::program_messages::describe_messages;

/// The exit code of a shell that does not find the program.
const EXIT_CODE_NOT_FOUND: i32 = 127;
const NOT_INSTALLED: &str = "`git` is not installed, or not on PATH";
const FOREIGN_OWNER: &str = "the checkout belongs to another user, and git reads it only after `git config --global \
    --add safe.directory \"$PWD\"` in its top folder";

/// The first row with a phrase of the messages applies. GitHub answers 403 for a rate limit, so that row precedes the logins.
const PHRASES: [(GitFailureKind, &[&str]); 8] = [
    (GitFailureKind::RateLimit, &["returned error: 429", "rate limit"]),
    (
        GitFailureKind::Login,
        &[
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
        ],
    ),
    (GitFailureKind::Stalled, &["Operation too slow"]),
    (GitFailureKind::Outage, &["returned error: 5"]),
    (GitFailureKind::DumbProtocol, &["dumb http"]),
    (GitFailureKind::UnadvertisedObject, &["unadvertised object"]),
    (GitFailureKind::NoRepository, &["not a git repository"]),
    (GitFailureKind::ForeignOwner, &["dubious ownership"]),
];
/// The words of curl differ with its library for TLS.
const CERTIFICATE_PHRASES: [&str; 2] = ["certificate", "CA cert"];

/// A run of git without a result. Its text has no login.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{text}")]
pub struct GitFailure {
    kind: GitFailureKind,
    text: String,
    is_answer: bool,
}

/// The causes of a [`GitFailure`] that callers tell apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GitFailureKind {
    NotInstalled,
    TemporaryFolder,
    TooMuchOutput,
    /// The time limit of the run is over.
    Timeout,
    NoRepository,
    /// The checkout belongs to another user, as with a folder that is mounted into a container.
    ForeignOwner,
    /// The remote needs a login, or has refused it. Forges also answer so for a repository that does not exist.
    Login,
    Certificate,
    RateLimit,
    /// The remote has answered with an error of its own.
    Outage,
    /// The remote has stopped sending.
    Stalled,
    DumbProtocol,
    /// The remote only sends the objects of its refs.
    UnadvertisedObject,
    Other,
}

impl GitFailure {
    pub(crate) fn new(kind: GitFailureKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into(), is_answer: false }
    }

    /// A failure that git itself has not reported, such as an output that cannot be used.
    pub(crate) fn other(text: impl Into<String>) -> Self {
        Self::new(GitFailureKind::Other, text)
    }

    /// `output` is that of a run whose exit code is not 0.
    pub(super) fn from_output(output: &Output) -> Self {
        let stderr = String::from_utf8_lossy(&output.stderr);
        if output.status.code() == Some(EXIT_CODE_NOT_FOUND) {
            return Self::new(GitFailureKind::NotInstalled, NOT_INSTALLED);
        }

        let kind = classify_messages(&stderr);
        let text = match kind {
            GitFailureKind::ForeignOwner => FOREIGN_OWNER.to_owned(),
            _ => format!("`git` failed: {}", describe_messages(&stderr)),
        };
        Self { kind, text, is_answer: true }
    }

    pub fn kind(&self) -> GitFailureKind {
        self.kind
    }

    /// Whether git has run to its end. For many questions, an exit code other than 0 then means "no".
    pub fn is_answer(&self) -> bool {
        self.is_answer
    }

    /// Whether a later request can succeed. After a refused login, it can get the account or this machine blocked.
    pub(crate) fn can_pass(&self) -> bool {
        use GitFailureKind::{ForeignOwner, NoRepository, Other, Outage, RateLimit, Stalled, Timeout};
        matches!(self.kind, RateLimit | Outage | Stalled | Timeout | NoRepository | ForeignOwner | Other)
    }

    /// The next step, if neither the address of the remote nor the login for it has caused the failure.
    pub fn advise(&self) -> Option<&'static str> {
        Some(match self.kind {
            GitFailureKind::NotInstalled => "install git",
            GitFailureKind::TemporaryFolder => "set TMPDIR to a folder in which this user can write",
            GitFailureKind::Timeout => "if the connection is slow, raise `--timeout`",
            GitFailureKind::RateLimit => "the remote limits its requests, so run the command again later",
            GitFailureKind::Outage | GitFailureKind::Stalled => {
                "the remote seems to be down, so run the command again later"
            }
            _ => return None,
        })
    }
}

impl From<ProgramError> for GitFailure {
    fn from(error: ProgramError) -> Self {
        let kind = match &error {
            ProgramError::NotStarted(cause) if cause.kind() == io::ErrorKind::NotFound => {
                return Self::new(GitFailureKind::NotInstalled, NOT_INSTALLED);
            }
            ProgramError::NotStarted(_) | ProgramError::Broken(_) => GitFailureKind::Other,
            ProgramError::TooMuchOutput(_) => GitFailureKind::TooMuchOutput,
            ProgramError::Timeout(_) => GitFailureKind::Timeout,
        };
        Self::new(kind, format!("`git` {error}"))
    }
}

impl From<GitFailure> for Error {
    fn from(failure: GitFailure) -> Self {
        match failure.kind {
            GitFailureKind::NotInstalled => Self::invalid_request(failure.text),
            _ => Self::undecided(failure.text),
        }
    }
}

fn classify_messages(stderr: &str) -> GitFailureKind {
    let row = PHRASES.iter().find(|(_, phrases)| phrases.iter().any(|phrase| stderr.contains(phrase)));
    match row {
        Some((kind, _)) => *kind,
        None if mentions_certificate(stderr) => GitFailureKind::Certificate,
        None => GitFailureKind::Other,
    }
}

fn mentions_certificate(stderr: &str) -> bool {
    // The name of a host or repository can have the word too.
    let is_address = |word: &&str| word.contains(['/', '@']) || word.trim_end_matches('.').contains('.');
    let words: Vec<&str> = stderr.split_whitespace().filter(|word| !is_address(word)).collect();
    let text = words.join(" ");
    CERTIFICATE_PHRASES.iter().any(|phrase| text.contains(phrase))
}

#[cfg(test)]
mod tests {
    use super::GitFailureKind::{Certificate, Login, Other, Outage, RateLimit, Stalled};
    use super::*;

    #[test]
    fn the_cause_decides_the_kind_and_the_address_does_not() {
        for (cause, kind) in [
            ("The requested URL returned error: 503", Outage),
            ("The requested URL returned error: 429", RateLimit),
            ("The requested URL returned error: 403", Login),
            ("The requested URL returned error: 403\nremote: You have exceeded a rate limit.", RateLimit),
            ("Operation too slow. Less than 1 bytes/sec transferred the last 30 seconds", Stalled),
            ("Could not resolve host: certificates.example", Other),
            ("server certificate verification failed. CAfile: none CRLfile: none", Certificate),
            ("SSL certificate problem: self-signed certificate", Certificate),
            ("Problem with the SSL CA cert (path? access rights?)", Certificate),
        ] {
            let address = "https://certificates.example/acme/certificate-manager/";
            assert_eq!(
                classify_messages(&format!("fatal: unable to access '{address}': {cause}")),
                kind,
                "{cause}"
            );
        }
    }
}
