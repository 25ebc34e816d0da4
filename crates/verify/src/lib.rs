//! The verifier: from the bytes of an image and its votes to a verdict, and to the plan for its tags.
//!
//! Only this crate can create an [`attestation::Attestation`] or a [`policy::Approval`].
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
// No I/O and no clock: see `crates/clippy.toml`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods, clippy::disallowed_types))]

pub mod attestation;
pub mod branch_pattern;
pub mod checked_release;
pub mod gathered_image;
pub mod monitor;
pub mod offline;
pub mod policy;
pub mod release_log;
pub mod signers_file;
pub mod tlog;
pub mod unread_votes;
