//! The released library paths of the parts of `quorate` that do no I/O. The library `quorate` offers these modules under
//! the same paths, and its front page has an example.
//!
//! This crate only lists items, and the list does not grow. The code is in internal crates such as `quorate-verify`.

// No I/O and no clock: see `crates/clippy.toml`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods, clippy::disallowed_types))]

pub mod anchor;
pub mod attestation;
pub mod cluster;
pub mod error;
pub mod monitor;
pub mod nix;
pub mod oci;
pub mod policy;
pub mod project;
pub mod reason;
pub mod tlog;

mod archive_comparison;
mod cluster_install;
mod cluster_review;
