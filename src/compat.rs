//! The released paths and signatures. COMPATIBILITY.md states what they promise. The program uses nothing from here.
//!
//! - `edge`, `page`, `report` and `webhook` list the released items of internal crates and private modules.
//! - `wrappers` has the functions that today's code no longer needs.
//! - `ops` completes the public module of this name, which imports each part with one line.

#![allow(missing_docs, reason = "these paths are hidden, and the items have their comments")]

#[cfg(feature = "cli")]
pub mod edge;
#[cfg(feature = "cli")]
pub(crate) mod ops;
#[cfg(feature = "cli")]
pub(crate) mod renamed;
pub mod report;
#[cfg(feature = "cli")]
pub mod webhook;
#[cfg(feature = "cli")]
mod wrappers;

pub mod page {
    pub use quorate_report::page::render_view_json;
}
