//! The released names of methods in `monitor`.

use jiff::{SignedDuration, Timestamp};

use crate::monitor::SignedDigest;
use crate::monitor::record::SignatureRecord;
use crate::monitor::state::{MonitorState, OpenSignature, OpenSignatureStatus, TreeProgress};
use crate::monitor::watch::{BuilderSignature, BuilderWatchList};

#[doc(hidden)]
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

#[doc(hidden)]
impl OpenSignature {
    /// The released name of [`Self::status`].
    pub fn standing(&self, now: Timestamp, time_to_agree: SignedDuration) -> OpenSignatureStatus {
        self.status(now, time_to_agree)
    }
}

#[doc(hidden)]
impl MonitorState {
    /// The released name of [`Self::find_tree`].
    pub fn tree(&self, log: &str, origin: &str) -> Option<&TreeProgress> {
        self.find_tree(log, origin)
    }
}

#[doc(hidden)]
impl BuilderWatchList {
    /// The released name of [`Self::find_builder_signature`].
    pub fn find(&self, entry: &[u8]) -> Option<BuilderSignature> {
        self.find_builder_signature(entry)
    }
}
