//! Errors for people: what failed, why, and what to do next.

use std::error::Error as StdError;
use std::fmt;
use std::sync::Arc;

use crate::printed_command::{PrintedCommand, UserOptions};
use crate::reason::ErrorCode;
use crate::url_login::remove_logins_from_text;

/// How the standard library ends the message of `EMFILE` on Linux and macOS. Many causes are only kept as text.
const TOO_MANY_OPEN_FILES: &str = "(os error 24)";
const OPEN_FILES_HINT: &str = "raise the limit of open files, for example with `ulimit -n 10240`. A container has \
    `--ulimit nofile=10240`, and a systemd unit has `LimitNOFILE=10240`";

/// An error with its causes and a hint. A refusal is an error too, next to its report.
///
/// Its message, hint and [causes](Self::causes) have no login of a URL, so each format can print them.
#[derive(Debug, Clone)]
pub struct Error {
    kind: ErrorKind,
    message: String,
    /// Clones share the cause, so it keeps its type.
    source: Option<Arc<dyn StdError + Send + Sync>>,
    hint: Option<String>,
    /// The command in the hint, until it has the options of the user.
    command: Option<Box<PrintedCommand>>,
    condition: Option<ErrorCondition>,
    code: Option<ErrorCode>,
    is_awaitable: bool,
}

/// A situation that callers handle differently from other errors of its kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ErrorCondition {
    Outage,
    NotFound,
}

/// The kind of an error, from which the exit code follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// A check refused the request. Exit code 1.
    No,
    /// The request is invalid: arguments, a reference, a policy or a key file. Exit code 2.
    Request,
    /// The check or the work could not be finished. Trying again may help. Exit code 3.
    Undecided,
    /// The user or the system interrupted the run. Exit code 130.
    Interrupted,
}

impl Error {
    /// An error of the given kind.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: remove_logins_from_text(&message.into()),
            source: None,
            hint: None,
            command: None,
            condition: None,
            code: None,
            is_awaitable: false,
        }
    }

    /// A refusal.
    pub fn refusal(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::No, message)
    }

    /// An invalid request.
    pub fn invalid_request(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Request, message)
    }

    /// A check or work that could not be finished.
    pub fn undecided(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Undecided, message)
    }

    /// A service is down: no connection, a timeout, 429 or 5xx.
    #[doc(hidden)]
    pub fn outage(message: impl Into<String>) -> Self {
        Self { condition: Some(ErrorCondition::Outage), ..Self::undecided(message) }
    }

    /// A request for an object that is known not to exist.
    #[doc(hidden)]
    pub fn not_found(message: impl Into<String>) -> Self {
        Self { condition: Some(ErrorCondition::NotFound), ..Self::invalid_request(message) }
    }

    /// An interrupted run.
    pub fn interrupted(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Interrupted, message)
    }

    /// Adds the cause.
    #[must_use]
    pub fn caused_by(mut self, source: impl Into<Box<dyn StdError + Send + Sync>>) -> Self {
        self.source = Some(Arc::from(source.into()));
        self
    }

    /// Adds a hint: what to do next.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(remove_logins_from_text(&hint.into()));
        self
    }

    /// Adds a hint that ends with a command.
    #[doc(hidden)]
    #[must_use]
    pub fn hint_with_command(self, start: &str, command: PrintedCommand) -> Self {
        let error = self.hint(format!("{start}{command}"));
        Self { command: Some(Box::new(command)), ..error }
    }

    /// Gives the command in the hint the options of the user. Callers may have added lines around it.
    #[doc(hidden)]
    #[must_use]
    pub fn with_user_options(mut self, options: &UserOptions) -> Self {
        if let (Some(command), Some(hint)) = (self.command.take(), &self.hint)
            && let Some((before, after)) = hint.rsplit_once(&command.to_string())
            && (after.is_empty() || after.starts_with('\n'))
        {
            let hint = format!("{before}{}{after}", options.format(*command));
            return self.hint(hint);
        }
        self
    }

    /// Adds the code by which scripts recognise this error.
    #[doc(hidden)]
    #[must_use]
    pub fn with_code(self, code: ErrorCode) -> Self {
        Self { code: Some(code), ..self }
    }

    /// The code by which scripts recognise this error.
    #[doc(hidden)]
    pub fn code(&self) -> Option<ErrorCode> {
        self.code
    }

    /// Marks an error that can pass by itself although no service is down, such as a tag that is not visible yet.
    #[doc(hidden)]
    #[must_use]
    pub fn into_awaitable(self) -> Self {
        Self { is_awaitable: true, ..self }
    }

    /// Whether a command that waits should try again after this error.
    #[doc(hidden)]
    pub fn is_awaitable(&self) -> bool {
        self.is_awaitable || self.is_outage() || self.find_cause().is_some_and(Self::is_awaitable)
    }

    /// Whether this error, or one of its causes, is an [outage](Self::outage).
    #[doc(hidden)]
    pub fn is_outage(&self) -> bool {
        self.condition == Some(ErrorCondition::Outage) || self.find_cause().is_some_and(Self::is_outage)
    }

    /// Whether the requested object [does not exist](Self::not_found). Causes do not count: they are about other objects.
    #[doc(hidden)]
    pub fn is_not_found(&self) -> bool {
        self.condition == Some(ErrorCondition::NotFound)
    }

    /// The outermost cause of the type `T`.
    #[doc(hidden)]
    pub fn find_cause<T: StdError + 'static>(&self) -> Option<&T> {
        self.iter_causes().find_map(|cause| cause.downcast_ref())
    }

    /// The kind, from which the exit code follows.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// The hint: what to do next.
    pub fn hint_text(&self) -> Option<&str> {
        // Each step can run out of open files, and its own hint would then blame a file or the network.
        if self.kind != ErrorKind::No && self.to_string_with_causes().contains(TOO_MANY_OPEN_FILES) {
            return Some(OPEN_FILES_HINT);
        }
        self.hint.as_deref()
    }

    /// The message and its causes as one text.
    #[doc(hidden)]
    pub fn to_string_with_causes(&self) -> String {
        [vec![self.to_string()], self.causes()].concat().join(": ")
    }

    /// The causes, outermost first.
    pub fn causes(&self) -> Vec<String> {
        let mut causes = Vec::new();
        for cause in self.iter_causes() {
            // Some causes end with a line end.
            let text = remove_logins_from_text(cause.to_string().trim_end());
            // Many errors repeat the text of their source.
            if !causes.last().is_some_and(|last: &String| last.ends_with(&text)) {
                causes.push(text);
            }
        }

        causes
    }

    fn iter_causes(&self) -> impl Iterator<Item = &(dyn StdError + 'static)> {
        std::iter::successors(self.source(), |&cause| cause.source())
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl StdError for Error {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        self.source.as_deref().map(|source| source as _)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clone_has_the_kind_the_hint_and_each_cause() {
        let error = Error::invalid_request("outer")
            .caused_by(Error::outage("middle").caused_by("inner"))
            .hint("next");
        let clone = error.clone();
        assert_eq!(
            (clone.kind(), clone.hint_text(), clone.is_outage()),
            (ErrorKind::Request, Some("next"), true)
        );
        assert_eq!(clone.to_string(), error.to_string());
        assert_eq!(clone.causes(), ["middle", "inner"]);
    }

    #[test]
    fn no_part_of_an_error_has_a_login() {
        let text = "`https://ci:secret@r.example/app@sha256:5f`";
        let error = Error::undecided(text).caused_by(text).hint(text);

        let expected = "`https://r.example/app@sha256:5f`";
        assert_eq!(error.to_string_with_causes(), format!("{expected}: {expected}"));
        assert_eq!(error.hint_text(), Some(expected));
    }

    #[test]
    fn a_clone_keeps_the_type_of_each_cause() {
        let error = Error::undecided("outer").caused_by(Error::undecided("middle").caused_by(fmt::Error));

        let clone = error.into_awaitable().clone();

        assert_eq!(clone.find_cause(), Some(&fmt::Error));
        assert!(clone.find_cause::<std::io::Error>().is_none());
        assert!(clone.is_awaitable());
    }

    #[test]
    fn too_many_open_files_replace_the_hint_of_the_step() {
        let fail_with = |code| {
            let cause = Error::outage(std::io::Error::from_raw_os_error(code).to_string());
            Error::undecided("cannot connect").caused_by(cause).hint("check the network")
        };

        assert_eq!(fail_with(24).hint_text(), Some(OPEN_FILES_HINT));
        assert_eq!(fail_with(2).hint_text(), Some("check the network"));
    }

    #[test]
    fn only_a_missing_object_is_not_found() {
        let missing = Error::not_found("no such image");

        assert_eq!((missing.is_not_found(), missing.kind()), (true, ErrorKind::Request));
        assert!(!Error::invalid_request("no such option").is_not_found());
        assert!(!Error::undecided("the log cannot be read").caused_by(missing).is_not_found());
    }
}
