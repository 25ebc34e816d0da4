//! The types that all parts of `quorate` share: OCI documents, hashes, errors, reason codes and limits.
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
// No I/O and no clock: see `crates/clippy.toml`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods, clippy::disallowed_types))]

pub mod auth_challenge;
pub mod encoding;
pub mod error;
pub mod fields;
pub mod git_address;
pub mod glob;
pub mod hint;
pub mod json_text;
pub mod limits;
pub mod nix;
pub mod oci;
pub mod path;
pub mod policy_change;
pub mod printed_command;
pub mod reason;
pub mod text;
pub mod url_login;

/// How much of an invalid text an error message repeats.
const MAX_QUOTED_CHARS: usize = 100;
