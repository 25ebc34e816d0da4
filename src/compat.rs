//! The released paths and signatures. CONTRIBUTING.md states what they promise.
//!
//! `edge` and `webhook` list the released items of private modules, and `http` and `kept_votes` add functions to them.
//! Each other module here completes the public module of the same path, which imports it with one line.
//! The program itself uses nothing from here.

#[cfg(feature = "cli")]
pub mod edge;
#[cfg(feature = "cli")]
mod http;
#[cfg(feature = "cli")]
mod kept_votes;
#[cfg(feature = "cli")]
pub(crate) mod ops;
#[cfg(feature = "cli")]
pub(crate) mod ops_promote;
pub(crate) mod report;
#[cfg(feature = "cli")]
pub mod webhook;
