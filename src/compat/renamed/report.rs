//! The released names of renamed items of `report`.

pub(crate) mod verdict {
    pub use crate::report::verdict::VerdictNoteCode as Note;
}
