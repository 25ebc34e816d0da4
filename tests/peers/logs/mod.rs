//! Real transparency logs and witnesses.

pub(crate) mod log_proofs;
pub(crate) mod monitor;
pub(crate) mod release_log;
pub(crate) mod witnesses;
