//! Release logs and `monitor`.

mod merkle;
mod monitor;
mod monitor_search;
mod release_log;
mod release_log_copies;
mod release_log_env;
mod release_log_proofs;
mod release_log_retries;
mod release_log_start;
mod release_log_tags;
