//! The settings of `monitor`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use jiff::SignedDuration;
use quorate_types::oci::Repository;
use quorate_verify::monitor::{MonitorState, SignatureRecord};
use url::Url;

/// The inputs of `monitor`.
pub(crate) struct MonitorRequest {
    /// The state of the last run.
    pub(crate) state: Option<MonitorState>,
    /// The first entry to read in a log that is not in the state. The default is the end of the log.
    pub(crate) from: Option<u64>,
    /// URLs by log name, which override the URLs in the trusted root.
    pub(crate) addresses: BTreeMap<String, Url>,
    /// Checkpoints from other monitors. The current trees must be consistent with them.
    pub(crate) checkpoints: Vec<String>,
    /// The operators' record of their own signatures.
    pub(crate) record: SignatureRecord,
    /// Repositories to search in addition to the repositories of the policy.
    pub(crate) places: Vec<Repository>,
    /// How long other builders have to agree with an attached vote.
    pub(crate) patience: SignedDuration,
    /// The delay before a second search for a missing signature. Builders attach a vote shortly after logging
    /// it.
    pub(crate) settle: Duration,
    /// Whether this is a first run, in which logs without state are expected.
    pub(crate) first: bool,
    /// The file to save the state to while logs are read.
    pub(crate) progress: Option<PathBuf>,
}
