//! The hash of a Nix store path, which each vote states, and the description of a Nix build.

pub mod base32;
pub mod hash;
mod installable;

pub use hash::NarHash;
pub use installable::{Installable, InstallableError, Installables, SYSTEM_PLACEHOLDER};
