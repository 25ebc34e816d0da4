//! Signed statements about images: parsed (`Bundle`), then verified (`Attestation`).
//!
//! [`Bundle::parse`] checks only the form of a bundle. [`verify::verify_attestation`] checks signature, certificate, log
//! entries and timestamps. Nothing else returns an [`Attestation`].

mod authorities;
pub mod bundle;
pub mod envelope;
pub mod identity;
pub mod key;
pub mod log_entry;
pub mod observed;
pub mod operators;
pub mod pem;
pub mod predicate;
pub mod provenance;
pub mod provider;
mod rekor_v2;
pub mod signer;
pub mod source;
pub mod statement;
pub mod summary;
#[cfg(test)]
mod tests;
pub mod trust;
mod trusted_root;
mod url_login;
pub mod verify;
pub mod witness;

pub use bundle::{Bundle, RawBundle};
pub use identity::{CertificateClaim, CertificateIdentity, SubjectAlternativeName};
pub use key::PublicKey;
pub use observed::{MonitoredLog, TreeHead};
pub use operators::LogOperators;
pub use predicate::{BuildContent, BuildPredicate, BuildRemarks, CommitHash};
pub use provenance::Provenance;
pub use quorate_types::url_login::remove_url_logins;
pub use signer::{AcceptedSigner, CertificateMatcher, Signer};
pub use source::to_source_uri;
pub use statement::{Statement, StatementClaim};
pub use summary::{VerificationSummary, VerifierId};
pub use trust::{NamedTrusts, SigstoreTrust, TransparencyRequirement};
pub use verify::{Attestation, BundleRejection};
pub use witness::{LogKey, Witness, WitnessQuorum};
