//! The released names of renamed items of `reason`.

use crate::reason::Reason;

pub(crate) mod root {
    pub use crate::reason::BuildMismatchCode as Mismatch;
}

impl Reason {
    /// The released name of [`Self::only_skips_tag`].
    pub fn is_no_failure(self) -> bool {
        self.only_skips_tag()
    }
}
