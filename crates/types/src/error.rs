//! Errors for people: what failed, why, and what to do next.

use std::error::Error as StdError;
use std::fmt;
use std::sync::Arc;

use crate::hint::Hint;
use crate::printed_command::{PrintedCommand, UserOptions};
use crate::reason::ErrorCode;
use crate::url_login::remove_logins_from_text;

/// How the standard library ends the message of `EMFILE` on Linux and macOS. Many causes are only kept as text.
const TOO_MANY_OPEN_FILES: &str = "(os error 24)";
const OPEN_FILES_HINT: &str = "raise the limit of open files, for example with `ulimit -n 10240`. A container has \
    `--ulimit nofile=10240`, and a systemd unit has `LimitNOFILE=10240`";

/// An error with its causes and hints. A refusal is an error too, next to its report.
///
/// Its message, hints and [causes](Self::causes) have no login of a URL, so each format can print them.
#[derive(Debug, Clone)]
pub struct Error {
    kind: ErrorKind,
    message: String,
    /// Clones share the cause, so it keeps its type.
    source: Option<Arc<dyn StdError + Send + Sync>>,
    hints: Vec<Hint>,
    /// The text of `hints`, which [`Self::hint_text`] lends.
    joined_hints: String,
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
            hints: Vec::new(),
            joined_hints: String::new(),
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

    /// Sets the hint: what to do next. It replaces earlier hints.
    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        self.with_hints(vec![hint.into().into()])
    }

    /// Sets a hint that ends with a command.
    #[doc(hidden)]
    #[must_use]
    pub fn hint_with_command(self, start: &str, command: PrintedCommand) -> Self {
        self.with_hints(vec![Hint::with_command(start, command)])
    }

    /// Adds a hint after the earlier ones.
    #[doc(hidden)]
    #[must_use]
    pub fn add_hint(mut self, hint: impl Into<Hint>) -> Self {
        let mut hints = std::mem::take(&mut self.hints);
        hints.push(hint.into());
        self.with_hints(hints)
    }

    /// Sets a hint if there is none.
    #[doc(hidden)]
    #[must_use]
    pub fn or_hint(self, hint: &str) -> Self {
        if self.hints.is_empty() { self.hint(hint) } else { self }
    }

    /// Adds the hints of another error.
    #[doc(hidden)]
    #[must_use]
    pub fn add_hints_of(self, other: &Self) -> Self {
        other.hints().into_iter().fold(self, Self::add_hint)
    }

    /// Adds a cause, and its hints.
    #[doc(hidden)]
    #[must_use]
    pub fn wrap(self, cause: Self) -> Self {
        self.add_hints_of(&cause).caused_by(cause)
    }

    /// Changes each hint.
    #[doc(hidden)]
    #[must_use]
    pub fn map_hints(mut self, change: impl FnMut(Hint) -> Hint) -> Self {
        let hints = std::mem::take(&mut self.hints).into_iter().map(change).collect();
        self.with_hints(hints)
    }

    /// Gives the commands in the hints the options of the user.
    #[doc(hidden)]
    #[must_use]
    pub fn with_user_options(self, options: &UserOptions) -> Self {
        self.map_hints(|hint| hint.with_user_options(options))
    }

    fn with_hints(self, hints: Vec<Hint>) -> Self {
        let joined_hints = hints.iter().map(Hint::to_string).collect::<Vec<_>>().join("\n");
        Self { hints, joined_hints, ..self }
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

    /// The hints: what to do next. Each begins a new line.
    pub fn hint_text(&self) -> Option<&str> {
        if self.is_out_of_open_files() {
            return Some(OPEN_FILES_HINT);
        }
        Some(self.joined_hints.as_str()).filter(|text| !text.is_empty())
    }

    /// Each hint, beginning with the hint of the step that failed.
    #[doc(hidden)]
    pub fn hints(&self) -> Vec<Hint> {
        if self.is_out_of_open_files() { vec![OPEN_FILES_HINT.into()] } else { self.hints.clone() }
    }

    /// Each step can run out of open files, and its own hint would then blame a file or the network.
    fn is_out_of_open_files(&self) -> bool {
        self.kind != ErrorKind::No && self.to_string_with_causes().contains(TOO_MANY_OPEN_FILES)
    }

    /// The message, its causes and its hints as one text, for a warning.
    #[doc(hidden)]
    pub fn to_string_with_hints(&self) -> String {
        let hints = self.hints().into_iter().map(|hint| hint.to_string());
        [self.to_string_with_causes()].into_iter().chain(hints).collect::<Vec<_>>().join("; ")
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
    fn each_layer_adds_its_hint_and_each_command_gets_the_options() {
        let inner =
            Error::undecided("inner").hint_with_command("run ", PrintedCommand::new("verify", "app:1"));
        let outer = Error::undecided("outer").wrap(inner).or_hint("unused").add_hint("or wait");
        assert_eq!(outer.hint_text(), Some("run quorate verify app:1\nor wait"));

        let option = crate::printed_command::CommandOption { name: "--policy", value: Some("p".to_owned()) };
        let completed = outer.with_user_options(&UserOptions::new(vec![option], |_, _| true));
        assert_eq!(completed.hint_text(), Some("run quorate verify app:1 --policy p\nor wait"));
        assert_eq!(
            completed.to_string_with_hints(),
            "outer: inner; run quorate verify app:1 --policy p; or wait"
        );
        assert_eq!(completed.hint("only this").hints(), ["only this".into()]);
    }

    #[test]
    fn text_that_looks_like_a_missing_option_is_not_replaced() {
        let typed = Hint::with_missing_option("if so, ", "--adopt", "a".to_owned());
        let error = Error::refusal("refused").add_hint(typed.to_string()).add_hint(typed);

        let advise = |name, value: &str| Some(format!("run it with {name}={value}"));
        let replaced = error.map_hints(|hint| hint.replace_missing_option(advise));
        assert_eq!(
            replaced.hint_text(),
            Some("if so, add this option:\n--adopt a\nif so, run it with --adopt=a")
        );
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
    fn the_debug_output_of_a_hint_has_no_login() {
        let text = "check `https://ci:secret@r.example/app`, or run ";
        let error =
            Error::undecided("failed").hint_with_command(text, PrintedCommand::new("verify", "app:1"));

        let printed = format!("{:?}", error.add_hint(text));
        assert!(printed.contains("r.example/app") && !printed.contains("secret"), "{printed}");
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
