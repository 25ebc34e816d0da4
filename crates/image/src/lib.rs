//! The formats in which builds leave their images, and the assembly of an index.
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
// No I/O and no clock: see `crates/clippy.toml`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods, clippy::disallowed_types))]

pub mod annotations;
pub mod attachment;
pub mod choice;
pub mod decompress;
pub mod handover;
pub mod hashing;
pub mod nix;
pub mod place;
pub mod release;
mod zstd;

pub use annotations::Annotations;
pub use place::{ImageLocation, ImageStore};
