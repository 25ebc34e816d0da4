//! HTTP for registries, Sigstore services, notifications and the servers of a cluster.
//!
//! ```text
//! service ─ secret_url                 requests to servers other than registries, and their errors
//! client ─ deadline, plain_http        the connections and the time limit of a run
//!   └─ pool ─ address                  name resolution
//!        └─ certificates, authorities  which servers are trusted
//! proxy                                which requests go through a proxy
//! retry                                which failures are repeated, and when
//! body, traffic, tls                   bodies of limited size; transferred bytes; TLS errors
//! ```

pub(crate) mod address;
pub(crate) mod authorities;
mod body;
mod certificates;
mod client;
pub(crate) mod deadline;
pub mod plain_http;
mod pool;
pub(crate) mod proxy;
pub(crate) mod retry;
mod secret_url;
pub mod service;
pub mod tls;

pub(crate) use body::BodyError;
pub use body::read_body;
pub use client::{HttpClient, HttpOptions, REQUEST_TIMEOUT};
pub use pool::client_builder;
pub(crate) use pool::{ClientSetupError, ConnectionRoute, TLS_SETUP_HINT};
pub use secret_url::SecretUrl;
