//! The released names of renamed items of `glob`.

use crate::glob::Glob;

impl Glob {
    /// The released name of [`Self::is_superset_of`].
    pub fn covers(&self, other: &Self) -> bool {
        self.is_superset_of(other)
    }

    /// The released name of [`Self::overlaps`].
    pub fn meets(&self, other: &Self) -> bool {
        self.overlaps(other)
    }
}
