//! The released names of renamed items of `error`.

use std::error::Error as StdError;

use crate::error::Error;

pub(crate) mod root {
    pub use crate::error::ErrorKind as Kind;
}

impl Error {
    /// The released name of [`Self::refusal`].
    pub fn no(message: impl Into<String>) -> Self {
        Self::refusal(message)
    }

    /// The released name of [`Self::invalid_request`].
    pub fn request(message: impl Into<String>) -> Self {
        Self::invalid_request(message)
    }

    /// The released name of [`Self::caused_by`].
    #[must_use]
    pub fn because(self, source: impl Into<Box<dyn StdError + Send + Sync>>) -> Self {
        self.caused_by(source)
    }

    /// The released name of [`Self::duplicate`].
    #[must_use]
    pub fn repeated(&self) -> Self {
        self.duplicate()
    }

    /// The released name of [`Self::hint_text`].
    pub fn next(&self) -> Option<&str> {
        self.hint_text()
    }
}
