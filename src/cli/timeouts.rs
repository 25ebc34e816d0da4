//! The defaults of `--timeout`, in seconds. The table in the manual is generated from them.

/// A command, or a step of `promote`, that transfers no layers.
pub(crate) const CHECK: u64 = 60;
/// A command, or a step of `promote` or `rebuild`, that may transfer layers.
pub(crate) const TRANSFER: u64 = 600;
/// The check of all images of a cluster.
pub(crate) const AUDIT: u64 = 600;
/// Work on release logs. Witnesses can be slow.
pub(crate) const ANCHOR: u64 = 120;
/// Reading all new log entries.
pub(crate) const MONITOR: u64 = 3_600;
/// The check of an image on a node. By default, containerd stops an image verifier after 10 seconds and ignores its output.
pub(crate) const NODE: u64 = 8;
