//! Converts errors of the registry client to errors of a run.

use std::error::Error as _;
use std::time::Duration;

use quorate_types::error::Error;

use super::error::RegistryError;

impl From<RegistryError> for Error {
    fn from(error: RegistryError) -> Self {
        let hint = error.hint();
        let message = format!("the registry request failed ({})", error.reason());
        let outcome = if error.is_outage() {
            Self::outage(message)
        } else if error.is_blocked_read() {
            Self::undecided(message).into_awaitable()
        } else {
            Self::undecided(message)
        };
        outcome.caused_by(error).hint(hint)
    }
}

/// Whether the registry returned more data than a limit allows. Deeper causes do not count: they are about another object, such
/// as a release log.
pub fn is_registry_limit_error(error: &Error) -> bool {
    let source = error.source().and_then(|source| source.downcast_ref());
    matches!(source, Some(RegistryError::TooLarge { .. } | RegistryError::TooMany { .. }))
}

/// Whether a registry denied access. Its storage host gets no login, so it does not count.
pub fn is_denied(error: &Error) -> bool {
    matches!(error.find_cause(), Some(RegistryError::Denied { request_line, .. }) if request_line.redirect_origin.is_none())
}

/// Whether a read was left out to keep pulls for a release.
pub fn are_pulls_reserved(error: &Error) -> bool {
    matches!(error.find_cause(), Some(RegistryError::PullsReserved { .. }))
}

/// The pause that a registry requires with `Retry-After`, if its rate limit caused the error.
pub fn find_retry_after(error: &Error) -> Option<Duration> {
    match error.find_cause()? {
        RegistryError::Throttled { retry_after, .. } => *retry_after,
        _ => None,
    }
}

/// Whether a registry refused a manifest, because it lacks a blob or manifest that this manifest names.
pub fn is_unknown_content(error: &Error) -> bool {
    error.find_cause().is_some_and(super::distribution::manifest::is_unknown_blob)
}
