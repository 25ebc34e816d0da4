//! Converts errors of the registry client to errors of a run.

use std::error::Error as StdError;
use std::time::Duration;

use super::error::RegistryError;

impl From<RegistryError> for quorate_types::error::Error {
    fn from(error: RegistryError) -> Self {
        let hint = error.hint();
        let message = format!("the registry request failed ({})", error.reason());
        let outcome = if error.is_outage() { Self::outage(message) } else { Self::undecided(message) };
        outcome.caused_by(error).hint(hint)
    }
}

/// Whether the registry returned more data than a limit allows.
pub(crate) fn is_registry_limit_error(error: &quorate_types::error::Error) -> bool {
    let source = error.source().and_then(|source| source.downcast_ref());
    matches!(source, Some(RegistryError::TooLarge { .. } | RegistryError::TooMany { .. }))
}

/// Whether a registry denied access, in the error or in one of its causes.
pub(crate) fn is_denied(error: &quorate_types::error::Error) -> bool {
    let mut causes =
        std::iter::successors(error.source(), |&cause: &&(dyn StdError + 'static)| cause.source());
    causes.any(|cause| matches!(cause.downcast_ref(), Some(RegistryError::Denied { .. })))
}

/// The pause that a registry requires with `Retry-After`, if its rate limit caused the error.
pub(crate) fn find_retry_after(error: &quorate_types::error::Error) -> Option<Duration> {
    let mut causes =
        std::iter::successors(error.source(), |&cause: &&(dyn StdError + 'static)| cause.source());
    causes.find_map(|cause| match cause.downcast_ref() {
        Some(RegistryError::Throttled { retry_after, .. }) => *retry_after,
        _ => None,
    })
}

/// Whether a registry refused a manifest, because it lacks a blob or manifest that this manifest names.
pub(crate) fn is_unknown_content(error: &quorate_types::error::Error) -> bool {
    error.source().and_then(|source| source.downcast_ref()).is_some_and(super::manifest::is_unknown_blob)
}
