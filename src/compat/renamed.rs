//! The released names of items that have another name today, in one file for each module.
//!
//! A public module imports its old names with one line. An old method calls the new one.

#[cfg(feature = "cli")]
mod admission;
#[cfg(feature = "cli")]
mod ci;
#[cfg(feature = "cli")]
mod credentials;
#[cfg(feature = "cli")]
mod files;
#[cfg(feature = "cli")]
mod http;
#[cfg(feature = "cli")]
mod image;
#[cfg(feature = "cli")]
mod interrupt;
#[cfg(feature = "cli")]
pub(crate) mod ops;
#[cfg(feature = "cli")]
mod registry;
pub(crate) mod report;
#[cfg(feature = "cli")]
mod sigstore;
#[cfg(feature = "cli")]
mod terminal;
