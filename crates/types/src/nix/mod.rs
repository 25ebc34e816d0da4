//! The hash of a Nix store path, which each vote states.

pub mod base32;
pub mod hash;

pub use hash::NarHash;
