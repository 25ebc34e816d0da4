//! The released names of methods that have another name today. Rust requires them in the crate of their type.

mod constructors;
mod credentials;
mod http;
mod registry;
mod sigstore;
mod tag_writes;

pub use tag_writes::write_approved;
