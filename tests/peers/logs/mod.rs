//! Real transparency logs and witnesses.

pub(crate) mod log_proofs;
pub(crate) mod monitor;
pub(crate) mod rekor_v1;
pub(crate) mod release_log;
pub(crate) mod witnesses;
