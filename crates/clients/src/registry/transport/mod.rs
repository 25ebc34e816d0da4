//! Sends one request to a registry: logins, limits, retries, and the meaning of its response.

mod absence;
mod auth;
pub(super) mod concurrency;
pub(super) mod error_document;
pub(super) mod host;
mod late_content;
mod mirrors;
pub(super) mod own_queues;
mod patience;
pub(super) mod payload;
pub(super) mod pull_limit;
pub(super) mod queues;
pub(super) mod realm;
pub(super) mod relayed_blob;
pub(super) mod request;
mod request_limit;
pub(super) mod response;
pub(super) mod send;
pub(super) mod silence;
mod token_scopes;
pub(super) mod write_record;
