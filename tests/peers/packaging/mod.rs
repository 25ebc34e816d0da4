//! The published files of `quorate`.

pub(crate) mod man_pages;
pub(crate) mod publish;
