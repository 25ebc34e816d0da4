//! The released names of items that have another name today, in one file for each module.
//!
//! A public module imports its old names with one line. An old method calls the new one.

pub(crate) mod ops;
