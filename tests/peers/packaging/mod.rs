//! The published files of `quorate`.

pub(crate) mod man_pages;
mod pinned_copy;
pub(crate) mod publish;
