//! The released paths and signatures of `ops`.

pub use super::webhook::admit;
#[cfg(feature = "anchor-evm")]
pub use crate::ops::contract_votes as counted;
