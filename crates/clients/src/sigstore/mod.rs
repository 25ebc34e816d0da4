//! Clients of the Sigstore services, signing keys and trusted roots.
//!
//! ```text
//! fulcio ← oidc              a certificate, in exchange for the identity of a CI job
//! signer ← key_source        a private key from a file or a variable
//! program                    a key in a KMS or an HSM
//! log, tsa                   log entries and timestamps for a signature
//! pending_bundle             signed bundles that are not attached yet
//! reader                     reads the entries of a log
//! signing_config, trust      the signing services and the trusted root
//! policy_trusts              all trusts of a policy
//! ```
//!
//! All requests go through [`crate::http::service::ServiceClient`].

pub mod fulcio;
mod key_source;
pub mod log;
pub mod oidc;
pub mod pending_bundle;
pub mod policy_trusts;
pub mod program;
pub mod reader;
pub mod signer;
pub mod signing_config;
pub mod trust;
pub mod tsa;
pub mod witness;
