//! Advice to change the policy. Its reader may have made that change, and forgotten to push or fetch it.

use std::fmt;

use crate::error::Error;
use crate::reason::Reason;

const REMINDER: &str = "if the policy is already changed, push and fetch it";

/// A hint that advises a change of the policy, with the lines that its reader can copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyHint {
    advice: String,
    lines: Option<String>,
}

impl PolicyHint {
    pub fn new(advice: impl Into<String>) -> Self {
        Self { advice: advice.into(), lines: None }
    }

    /// Adds lines for the policy, or a command.
    #[must_use]
    pub fn with_lines(self, lines: impl Into<String>) -> Self {
        Self { lines: Some(lines.into()), ..self }
    }

    /// The text with the reminder, which precedes the lines so that they stay fit to copy.
    pub fn format_with_reminder(&self) -> String {
        Self { advice: remind_of_changed_policy(&self.advice), lines: self.lines.clone() }.to_string()
    }
}

/// The text without the reminder.
impl fmt::Display for PolicyHint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.advice)?;
        self.lines.iter().try_for_each(|lines| write!(f, ":\n{lines}"))
    }
}

/// Adds the reminder to the end of `advice`. For advice with lines to copy, use [`PolicyHint`].
pub fn remind_of_changed_policy(advice: &str) -> String {
    format!("{advice} ({REMINDER})")
}

impl Error {
    /// Adds a hint that advises a change of the policy.
    #[doc(hidden)]
    #[must_use]
    pub fn hint_policy_change(self, advice: &str) -> Self {
        self.hint(remind_of_changed_policy(advice))
    }

    /// Adds a hint that advises a change of the policy, and ends with lines to copy.
    #[doc(hidden)]
    #[must_use]
    pub fn hint_policy_lines(self, advice: &str, lines: &str) -> Self {
        self.hint(PolicyHint::new(advice).with_lines(lines).format_with_reminder())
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

#[cfg(test)]
mod tests {
    use super::PolicyHint;

    #[test]
    fn the_reminder_precedes_the_lines_to_copy() {
        let reminded = "add it (if the policy is already changed, push and fetch it)";
        let hint = PolicyHint::new("add it");
        assert_eq!(hint.format_with_reminder(), reminded);

        let hint = hint.with_lines("quorum = 2");
        assert_eq!(hint.format_with_reminder(), format!("{reminded}:\nquorum = 2"));
        assert_eq!(hint.to_string(), "add it:\nquorum = 2");
    }
}
