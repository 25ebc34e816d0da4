//! Release logs and `monitor`.

pub(crate) mod merkle;
pub(crate) mod monitor;
pub(crate) mod monitor_search;
pub(crate) mod release_log;
pub(crate) mod release_log_proofs;
