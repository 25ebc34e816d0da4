//! Finds the signatures of builders in transparency logs.

pub use quorate_verify::monitor::{
    BuilderWatchList, MonitorState, OpenSignature, SignatureRecord, SignedDigest, TreeProgress,
};
#[doc(hidden)]
pub use quorate_verify::monitor::{
    BuilderWatchList as Watch, MonitorState as State, OpenSignature as Open, SignatureRecord as Record,
    SignedDigest as Signed, TreeProgress as Tree,
};

/// Extracts the signed digest and the signers from a log entry.
pub mod entry {
    pub use quorate_verify::monitor::entry::{LogEntrySigner, SignedDigest, parse_log_entry};
    #[doc(hidden)]
    pub use quorate_verify::monitor::entry::{
        LogEntrySigner as By, SignedDigest as Signed, parse_log_entry as read,
    };
}

/// Checkpoints that other monitors received.
pub mod gossip {
    pub use quorate_verify::monitor::gossip::extract_checkpoints;
    #[doc(hidden)]
    pub use quorate_verify::monitor::gossip::extract_checkpoints as checkpoints;
}

/// An operator's record of its own signatures: the digests that `attest` prints.
pub mod record {
    #[doc(hidden)]
    pub use quorate_verify::monitor::record::SignatureRecord as Record;
    pub use quorate_verify::monitor::record::{FIELDS, SignatureRecord};
}

/// The state file of `monitor`: its progress in each log, and signatures that are not accounted for. It has no
/// secrets.
pub mod state {
    pub use quorate_verify::monitor::state::{
        MAX_OPEN_SIGNATURES, MonitorState, OpenSignature, OpenSignatureStatus, TreeProgress,
    };
    #[doc(hidden)]
    pub use quorate_verify::monitor::state::{
        MAX_OPEN_SIGNATURES as MAX_OPEN, MonitorState as State, OpenSignature as Open,
        OpenSignatureStatus as Standing, TreeProgress as Tree,
    };
}

/// Matches log entries against the builders of a policy.
pub mod watch {
    pub use quorate_verify::monitor::watch::{BuilderSignature, BuilderWatchList, WatchedSigner};
    #[doc(hidden)]
    pub use quorate_verify::monitor::watch::{
        BuilderSignature as Found, BuilderWatchList as Watch, WatchedSigner as Who,
    };
}
