//! Advice to change the policy. Its reader may have made that change, and forgotten to push or fetch it.

use crate::error::Error;
use crate::reason::Reason;

const REMINDER: &str = "if the policy is already changed, push and fetch it";

/// Adds the reminder to the end of `advice`, or before its lines to copy.
pub fn remind_of_changed_policy(advice: &str) -> String {
    match advice.split_once(":\n") {
        Some((text, lines)) => format!("{text} ({REMINDER}):\n{lines}"),
        None => format!("{advice} ({REMINDER})"),
    }
}

impl Error {
    /// Adds a hint that advises a change of the policy.
    #[doc(hidden)]
    #[must_use]
    pub fn hint_policy_change(self, advice: &str) -> Self {
        self.hint(remind_of_changed_policy(advice))
    }
}

impl Reason {
    /// The hint for an image or a tag that is refused for this reason.
    #[doc(hidden)]
    pub fn to_refusal_hint(self) -> String {
        match self {
            Self::AnchorInvalid
            | Self::NoRule
            | Self::PlatformExtra
            | Self::TagFeed
            | Self::TagOutdated
            | Self::TagPrerelease
            | Self::TagUnverified
            | Self::TagVersion => remind_of_changed_policy(self.hint()),
            _ => self.hint().to_owned(),
        }
    }
}
