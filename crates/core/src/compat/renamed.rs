//! The released names of items that have another name today, in one file for each module.
//!
//! A public module imports its old names with one line. An old method calls the new one.

pub(crate) mod anchor;
pub(crate) mod attestation;
pub(crate) mod cluster;
pub(crate) mod error;
mod glob;
pub(crate) mod monitor;
pub(crate) mod nix;
pub(crate) mod oci;
pub(crate) mod policy;
pub(crate) mod project;
pub(crate) mod reason;
pub(crate) mod tlog;
