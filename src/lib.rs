//! `quorate` promotes container images that a quorum of independent builders agrees on.
//!
//! # Verify an image
//!
//! [`Verifier`] makes the check of `quorate verify`. Its errors are [`quorate::error::Error`](error::Error).
//! For other tasks, run the program with `--output json`.
//!
//! ```no_run
//! use quorate::Verifier;
//! use quorate::error::Error;
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Error> {
//!     let verifier = Verifier::load("quorate.toml").await?;
//!     // A refusal is an error. The result names the approved image by its digest.
//!     let image = verifier.verify("ghcr.io/acme/app:1.4.2").await?;
//!     println!("deploy {image}");
//!     Ok(())
//! }
//! ```
//!
//! # Stability
//!
//! The items on these pages keep working. Crates such as `quorate-verify` are internal.
//!
//! # Glossary
//!
//! | term | meaning |
//! |---|---|
//! | builder | an entry of the policy, recognized by its key or certificate |
//! | operator | the organisation behind one or more builders |
//! | bundle | a signed statement with the proofs of its time, as bytes (`Bundle`) |
//! | attestation | a statement whose signature, log entry and time are verified (`Attestation`) |
//! | vote | an attestation of a builder of the policy. It is counted, or rejected with a reason |
//! | group | all votes on one build: same commit, sequence, source and target |
//! | quorum | how many operators must agree, for every platform |
//! | dissent | a signed rejection of a build, or another result of the same build |
//! | verdict | the decision about an image (`Verdict`) |
//! | approval | what an approved verdict holds, and what moving a tag requires (`Approval`) |
//! | candidate | an image index that no release tag names yet |
//! | sequence | the order of releases: by default, the commit time |
//! | slot | a tag of a builder's own for votes, for registries without the referrers API (`Slot`) |
//! | release log | a witnessed log of releases, `[[anchor]]` in the policy (`ReleaseLog`) |
//! | offline bundle | the manifests and votes of an image in one file, written by `quorate pack` |
//! | release page | one HTML file that verifies an offline bundle in a browser (`crates/page`) |
//!
//! The rules for tags, `status` and `publish` also use these terms:
//!
//! | term | meaning |
//! |---|---|
//! | line | the versions that share their first numbers, and the tag that follows them, such as `1.4` or `1` |
//! | usual version | a version that is neither a build number such as `812`, nor the date of a nightly build |
//! | channel | a moving tag without a version in its name, such as `latest` or `edge` |
//! | alarm | a release tag that `verify` refuses, which `status` prints with ✗ |
//! | mark | a tag with ✗, in the report of `publish` |
//! | excuse | why a refused tag needs no alarm: its release is withdrawn, or older than the quorum |
//! | older than the quorum | lower than the first version that a quorum has released |
//! | remedy | a step that resolves an alarm, with its command |
//! | build repository | the repository to which CI and the builders push |
//! | public repository | the repository that users pull, to which only the publisher pushes |
//! | offer | a release tag of the build repository, which `publish` judges in order to publish it |
//! | ceiling | the release of a moving tag in the build repository. `publish` does not move the public tag beyond it |
//! | held tag | a public tag that stays below a published version because of its ceiling |

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

// Only for `main.rs` and the quickstart.
#[cfg_attr(not(internal_docs), doc(hidden))]
pub mod cli;
#[cfg(test)]
mod generated;
mod ops;
mod verifier;

pub use quorate_types::oci::Reference;
pub use verifier::Verifier;

/// The errors of [`Verifier`].
pub mod error {
    pub use quorate_types::error::{Error, ErrorKind};
}

/// Installs ring as the source of cryptography for signatures, and for TLS unless the process has a TLS provider. To be
/// called once before anything else; further calls do nothing. [`Verifier`] calls it.
///
/// ```
/// rustls::crypto::ring::default_provider().install_default().expect("the first provider");
/// quorate::init()?;
/// # Ok::<(), quorate::error::Error>(())
/// ```
///
/// # Errors
/// If the process has installed another provider for the `sigstore-*` crates.
pub fn init() -> Result<(), error::Error> {
    quorate_clients::install_crypto_providers()
}
