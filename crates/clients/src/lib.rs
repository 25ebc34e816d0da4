//! The clients of registries, Sigstore services, Kubernetes and Ethereum nodes, with their logins.
//!
//! Each request goes through [`http`]. Other crates can only write the tag of an image through
//! [`registry::tag_writer`].
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod credentials;
#[cfg(feature = "anchor-evm")]
pub mod ethereum;
pub mod http;
pub mod kubernetes;
pub mod notify;
pub mod parallel;
pub mod registry;
pub mod sigstore;

use quorate_types::error::Error;
use quorate_verify::attestation::provider::install_ring_provider;

/// Installs ring for signatures, and for TLS unless the process has a TLS provider. Further calls do nothing.
///
/// # Errors
/// If the process has installed another provider for the `sigstore-*` crates.
pub fn install_crypto_providers() -> Result<(), Error> {
    // An error only means that the caller has chosen a provider, which then serves our connections too.
    let _ = new_tls_provider().install_default();
    install_ring_provider()
}

/// The algorithms of `ring` for TLS.
#[allow(
    deprecated,
    reason = "it lacks post-quantum algorithms, but `deny.toml` allows no other crypto library"
)]
pub fn new_tls_provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}
