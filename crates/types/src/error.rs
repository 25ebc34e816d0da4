//! Errors for people: what failed, why, and what to do next.

use std::error::Error as StdError;
use std::fmt;

/// An error with its causes and a hint. A refusal is an error too, next to its report.
#[derive(Debug)]
pub struct Error {
    kind: ErrorKind,
    message: String,
    source: Option<Box<dyn StdError + Send + Sync>>,
    hint: Option<String>,
    is_outage: bool,
    is_awaitable: bool,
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
            message: message.into(),
            source: None,
            hint: None,
            is_outage: false,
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

    /// A service is down: no connection, a timeout, 429 or 5xx. Only then do cached votes decide.
    #[doc(hidden)]
    pub fn outage(message: impl Into<String>) -> Self {
        Self { is_outage: true, ..Self::undecided(message) }
    }

    /// An interrupted run.
    pub fn interrupted(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Interrupted, message)
    }

    /// Adds the cause.
    #[must_use]
    pub fn caused_by(mut self, source: impl Into<Box<dyn StdError + Send + Sync>>) -> Self {
        self.source = Some(source.into());
        self
    }

    /// Adds a hint: what to do next.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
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
        self.is_awaitable || self.is_outage()
    }

    /// A copy of the error, for another object that it affects.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        let mut copy = Self::new(self.kind, &*self.message);
        let causes = self.causes().join(": ");
        if !causes.is_empty() {
            copy.source = Some(causes.into());
        }
        copy.hint.clone_from(&self.hint);
        copy.is_outage = self.is_outage();
        copy
    }

    /// Whether this error, or one of its causes, is an [outage](Self::outage).
    #[doc(hidden)]
    pub fn is_outage(&self) -> bool {
        let cause = self.source().and_then(|cause| cause.downcast_ref::<Self>());
        self.is_outage || cause.is_some_and(Self::is_outage)
    }

    /// The kind, from which the exit code follows.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// The hint: what to do next.
    pub fn hint_text(&self) -> Option<&str> {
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
        let mut next = self.source.as_deref().map(|source| source as &(dyn StdError + 'static));
        while let Some(cause) = next {
            // Some causes end with a line end.
            let text = cause.to_string().trim_end().to_owned();
            // Many errors repeat the text of their source.
            if !causes.last().is_some_and(|last: &String| last.ends_with(&text)) {
                causes.push(text);
            }
            next = cause.source();
        }

        causes
    }
}

impl Clone for Error {
    /// The copy has the text of each cause, but not its type.
    fn clone(&self) -> Self {
        let source = self.causes().into_iter().rev().fold(None, |source, message| {
            Some(Box::new(Self { source, ..Self::new(self.kind, message) }) as _)
        });

        Self {
            kind: self.kind,
            message: self.message.clone(),
            source,
            hint: self.hint.clone(),
            is_outage: self.is_outage(),
            is_awaitable: self.is_awaitable,
        }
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
}
