//! A reason code, with what was found.

use quorate_types::reason::Reason;
use quorate_types::text::truncate_explanation;

/// A problem of the image itself, which further votes cannot fix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The reason code.
    pub reason: Reason,
    /// What was found, in words.
    pub detail: String,
}

impl Refusal {
    pub(super) fn with_truncated_detail(self) -> Self {
        Self { detail: truncate_explanation(self.detail), ..self }
    }
}
