//! The place of a finding in a project's files.

use std::fmt;

/// A line of a file in the checkout.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileLine {
    /// The path from the top of the checkout.
    pub path: String,
    /// The first line is 1.
    pub number: usize,
}

impl fmt::Display for FileLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.path, self.number)
    }
}
