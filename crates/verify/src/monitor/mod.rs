//! Finds the signatures of builders in transparency logs.
//!
//! ```text
//! checkpoint, tiles → tree      proves that a log is append-only and complete
//! entry → watch                 finds the signatures of builders
//! state                         progress, and signatures that are not accounted for
//! ```

pub mod gossip;
pub mod record;
pub mod repositories;
pub mod state;
pub mod watch;

pub use record::SignatureRecord;
pub use state::{MonitorState, OpenSignature, TreeProgress};
pub use watch::BuilderWatchList;

pub use crate::attestation::log_entry::{self as entry, SignedDigest};
