//! The released names of renamed items of `monitor`.

use jiff::{SignedDuration, Timestamp};

use crate::monitor::SignedDigest;
use crate::monitor::record::SignatureRecord;
use crate::monitor::state::{MonitorState, OpenSignature, OpenSignatureStatus, TreeProgress};
use crate::monitor::watch::{BuilderSignature, BuilderWatchList};

pub(crate) mod entry {
    pub use crate::monitor::entry::{LogEntrySigner as By, SignedDigest as Signed, parse_log_entry as read};
}

pub(crate) mod gossip {
    pub use crate::monitor::gossip::extract_checkpoints as checkpoints;
}

pub(crate) mod root {
    pub use crate::monitor::{
        BuilderWatchList as Watch, MonitorState as State, OpenSignature as Open, SignatureRecord as Record,
        SignedDigest as Signed, TreeProgress as Tree,
    };
}

pub(crate) mod record {
    pub use crate::monitor::record::SignatureRecord as Record;
}

pub(crate) mod state {
    pub use crate::monitor::state::{
        MAX_OPEN_SIGNATURES as MAX_OPEN, MonitorState as State, OpenSignature as Open,
        OpenSignatureStatus as Standing, TreeProgress as Tree,
    };
}

pub(crate) mod watch {
    pub use crate::monitor::watch::{
        BuilderSignature as Found, BuilderWatchList as Watch, WatchedSigner as Who,
    };
}

impl SignatureRecord {
    /// The released name of [`Self::add_file_text`].
    pub fn add(&mut self, text: &str) -> Result<(), String> {
        self.add_file_text(text)
    }

    /// The released name of [`Self::contains`].
    pub fn has(&self, signed: SignedDigest) -> bool {
        self.contains(signed)
    }
}

impl OpenSignature {
    /// The released name of [`Self::status`].
    pub fn standing(&self, now: Timestamp, time_to_agree: SignedDuration) -> OpenSignatureStatus {
        self.status(now, time_to_agree)
    }
}

impl MonitorState {
    /// The released name of [`Self::find_tree`].
    pub fn tree(&self, log: &str, origin: &str) -> Option<&TreeProgress> {
        self.find_tree(log, origin)
    }
}

impl BuilderWatchList {
    /// The released name of [`Self::find_builder_signature`].
    pub fn find(&self, entry: &[u8]) -> Option<BuilderSignature> {
        self.find_builder_signature(entry)
    }
}
