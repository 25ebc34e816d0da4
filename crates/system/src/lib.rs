//! The machine on which `quorate` runs: files, other programs, the clock, signals, and the CI job.
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod ci;
pub mod clock;
pub mod files;
pub mod foreground;
pub mod git;
pub mod interrupt;
pub mod messages;
pub mod open_files;
pub mod policy_source;
pub mod process;
pub mod program_messages;
pub mod progress;
pub mod recently_used;
mod signals;
mod signing_variables;
pub mod sync;
