//! The errors of the policy file, and the checks that all its tables share.

use crate::text::is_hidden;

/// Why a policy is refused.
#[derive(Debug, thiserror::Error)]
pub enum PolicyError {
    /// Not TOML, an unknown field, or a field of the wrong type. The message shows the position.
    #[error("{0}")]
    Toml(#[from] toml::de::Error),
    /// A table with an invalid or contradictory value.
    #[error("{}{place}: {why}", .line.map(|line| format!("line {line}: ")).unwrap_or_default())]
    Rule {
        /// The line on which the table begins. The first line is 1.
        line: Option<usize>,
        /// The table, such as `[[builder]] garnix`.
        place: String,
        /// The problem.
        why: String,
    },
}

/// The line that contains the byte at offset `at`. The first line is 1.
pub(crate) fn line_of(text: &str, at: usize) -> Option<usize> {
    text.get(..at).map(|before| before.matches('\n').count() + 1)
}

pub(crate) fn rule(place: &str, why: impl Into<String>) -> PolicyError {
    PolicyError::Rule { line: None, place: place.to_owned(), why: why.into() }
}

impl PolicyError {
    /// Adds the line of the table to the error.
    pub(crate) fn on(self, at: Option<usize>) -> Self {
        match self {
            Self::Rule { place, why, .. } => Self::Rule { line: at, place, why },
            toml @ Self::Toml(_) => toml,
        }
    }
}

/// Checks a name for output: it must be short, printable and not empty.
pub(super) fn name(place: &str, what: &str, name: &str) -> Result<(), PolicyError> {
    text(place, what, name, 100)
}

/// Checks a text for output: it must be printable, not empty, and have at most `max_bytes`.
pub(crate) fn text(place: &str, what: &str, text: &str, max_bytes: usize) -> Result<(), PolicyError> {
    if text.trim() != text || text.is_empty() || text.len() > max_bytes || text.chars().any(is_hidden) {
        return Err(rule(
            place,
            format!("`{what}` must have 1 to {max_bytes} printable characters, without spaces at the ends"),
        ));
    }
    Ok(())
}
