//! The released paths and signatures. CONTRIBUTING.md states what they promise. The program uses nothing from here.
//!
//! - `edge` and `webhook` list the released items of private modules. `http`, `kept_votes` and `wrappers` have their
//!   functions that today's code no longer needs.
//! - `ops` and `report` complete the public modules of these names, which import each part with one line.

#[cfg(feature = "cli")]
pub mod edge;
#[cfg(feature = "cli")]
mod http;
#[cfg(feature = "cli")]
mod kept_votes;
#[cfg(feature = "cli")]
pub(crate) mod ops;
pub(crate) mod renamed;
pub(crate) mod report;
#[cfg(feature = "cli")]
pub mod webhook;
#[cfg(feature = "cli")]
mod wrappers;
