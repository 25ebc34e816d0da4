//! Errors for people: what failed, why, and what to do next.

#[doc(hidden)]
pub use quorate_types::error::ErrorKind as Kind;
pub use quorate_types::error::{Error, ErrorKind};
