//! Servers for the tests of quorate. They run in the process of the test.
//!
//! | server | replaces |
//! |---|---|
//! | [`Registry`] | an OCI 1.1 registry, with or without the referrers API and credentials; Harbor; Quay |
//! | [`RekorV2`] | a Rekor v2 transparency log |
//! | [`RekorV1`] | a Rekor v1 transparency log |
//! | [`Tsa`] | an RFC 3161 timestamp authority |
//! | [`Witness`] | a witness of transparency logs |
//! | [`Issuer`] | the OpenID Connect issuer of a CI system |
//! | [`Fulcio`] | Fulcio and its certificate transparency log |
//! | [`Tuf`] | a TUF repository with the trusted root of a Sigstore instance |
//! | [`TokenService`] | a registry's external token service |
//!
//! Each server listens on a free loopback port until it is dropped. It records its requests, and a [`Fault`]
//! makes it fail. [`trusted_root()`] and [`keyless_root`] make the trusted root for these servers. [`image`]
//! makes images, and [`Tree`] makes log proofs.
//!
//! Tests that choose the order of requests, or go back to an earlier state, use a [`ManualServer`] with a
//! [`Store`] as their registry.
//!
//! This crate shares no code with quorate, and uses other cryptographic libraries. Otherwise both sides could
//! have the same fault, and no test would fail.

mod authority;
mod bed;
mod bystander;
pub mod client;
mod fault;
mod fulcio;
pub mod image;
pub mod issuer;
mod log;
mod manual_server;
mod registry;
mod rekor_v1;
mod runtime;
mod server;
mod service;
mod store;
mod tls;
mod token_service;
mod traffic;
mod trusted_root;
mod tsa;
mod tuf;
pub mod waiting;
mod witness;

pub use authority::TlsAuthority;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
pub use bed::Bed;
pub use bystander::{Bystander, ClosedPort};
pub use fault::{CannedResponse, Fault, FaultAction, Gate};
pub use fulcio::{CertificateFault, Fulcio, fulcio_authority};
pub use issuer::Issuer;
pub use log::RekorV2;
pub use log::merkle::{Hash, Tree, leaf_hash};
pub use manual_server::{Exchange, ManualServer};
pub use registry::{Auth, HarborProject, Registry, RegistryOptions, RegistryProduct};
pub use rekor_v1::RekorV1;
pub use service::{Serve, Service};
use sha2::{Digest, Sha256};
pub use store::{Resource, Store, StoreKind, StoredManifest, StoredRepository};
pub use token_service::{TokenLifetime, TokenService};
pub use traffic::{RecordedRequest, round_trip_depth};
pub use trusted_root::{keyless_root, trusted_root};
pub use tsa::Tsa;
pub use tuf::{Files, Tuf};
pub use witness::{Witness, WitnessMemory};

fn base64(bytes: impl AsRef<[u8]>) -> String {
    STANDARD.encode(bytes)
}

/// The value of the `Authorization` header for basic authentication.
fn basic_auth(user: &str, password: &str) -> String {
    format!("Basic {}", base64(format!("{user}:{password}")))
}

fn sha256(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}
