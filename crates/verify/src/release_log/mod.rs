//! Release logs: witnessed logs of approved releases, from which their operators cannot remove an entry.
//!
//! ```text
//! release    one release as a record, made from a verdict
//! log        the records and checkpoints of a release log, as stored in a registry
//! check      the rules by which a log confirms an image and its tag
//! protection the entries that a moving tag needs
//! vote       builders' signatures that a smart contract can count
//! contract   calls to that contract, and proofs of its state
//! ```

pub mod check;
#[cfg(feature = "anchor-evm")]
pub mod contract;
pub mod log;
pub mod protection;
pub mod release;
#[cfg(test)]
mod tests;
pub mod vote;

pub use log::{ReleaseLog, ReleaseLogEntry, ReleaseLogError};
pub use release::{ReleaseRecord, RepositoryNameHashes};
