//! Slots: the part of a tag that separates the votes of different builders, for registries without the
//! referrers API.

use std::fmt;
use std::str::FromStr;

/// The part of a vote's tag that belongs to one builder: `[a-z0-9-]{1,32}`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot(String);

/// The error for a text that is not a slot.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a slot: 1 to 32 characters of a-z, 0-9 and -")]
pub struct SlotError(String);

impl Slot {
    /// The default slot of a builder: its name in lower case, with `-` for `_`, `.` and spaces.
    #[doc(hidden)]
    pub fn from_builder_name(name: &str) -> Result<Self, SlotError> {
        name.to_ascii_lowercase().replace(['_', '.', ' '], "-").parse()
    }

    /// The slot as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Slot {
    type Err = SlotError;

    fn from_str(text: &str) -> Result<Self, SlotError> {
        let is_allowed = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
        if (1..=32).contains(&text.len()) && text.bytes().all(is_allowed) {
            Ok(Self(text.to_owned()))
        } else {
            // The cut could remove the `@` by which an error recognises a login.
            Err(SlotError(
                crate::url_login::remove_url_logins(text).chars().take(crate::MAX_QUOTED_CHARS).collect(),
            ))
        }
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_have_only_characters_of_tags() {
        for good in ["a", "github", "9-x", &"a".repeat(32)] {
            assert_eq!(good.parse::<Slot>().unwrap().as_str(), good);
        }
        for bad in ["", "A", "a.b", "a_b", "a b", "a\n", "é", &"a".repeat(33)] {
            assert!(bad.parse::<Slot>().is_err(), "{bad:?} was accepted");
        }
    }
}
