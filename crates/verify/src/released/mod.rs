//! The released names of methods that have another name today. Rust requires them in the crate of their type.

mod anchor;
mod attestation;
mod monitor;
mod policy;
mod tlog;
