//! This crate has no code, only dependencies.
//!
//! Cargo gives a dependency the features that the selected packages need. So `cargo test -p CRATE` would compile most
//! dependencies a second time, with fewer features than `cargo test`. A crate avoids that with this one as a dev-dependency.
