//! `quorate` promotes container images that a quorum of independent builders agrees on.
//!
//! # Verify an image
//!
//! This is the use of the library that we recommend. For other tasks, run the program with `--output json`.
//!
//! ```
//! use std::path::Path;
//!
//! use quorate::attestation::{NamedTrusts, SigstoreTrust};
//! use quorate::edge::{files, registry};
//! use quorate::oci::Repository;
//! use quorate::ops::verify::{self, VerifyRequest, VerifySource};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # std::env::set_current_dir("tests/released/stored/f11bfe7")?;
//! quorate::init()?;
//! let policy = files::policy(Path::new("quorate.toml"))?;
//!
//! // The trusted root, with the logs and witnesses that the policy requires.
//! let rule = policy.trusts().get(NamedTrusts::DEFAULT).ok_or("the policy has no default trust")?;
//! let root = std::fs::read("trusted_root.json")?;
//! let trust = SigstoreTrust::with_operators(&root, rule.transparency.clone(), &rule.operators)?;
//! let trusts = NamedTrusts::from_default_trust(if rule.only_v2 { trust.require_rekor_v2() } else { trust });
//!
//! // The votes come from a file of `quorate pack`. `VerifySource::Registry` reads them from the registry.
//! let bundle = files::pack(Path::new("pack.json"))?;
//! let repository: Repository = "registry.example/acme/app".parse()?;
//! let request = VerifyRequest {
//!     image: repository.at_digest(bundle.digest()),
//!     source: VerifySource::Pack(bundle),
//!     evidence_from: Vec::new(),
//!     bundles: Default::default(),
//!     platforms: Default::default(),
//!     raised: None,
//!     commit: None,
//!     explain: false,
//! };
//!
//! // A refusal is not an error: it is a verdict without an approval.
//! let client = registry::Registry::new(registry::Options::default())?;
//! let verified = verify::run(&client, &policy, &trusts, &request).await?;
//! let approval = verified.verdict.approval().ok_or("the image is refused")?;
//! assert_eq!(approval.quorum().get(), 2);
//! # Ok(())
//! # }
//! ```
//!
//! # Stability
//!
//! The items that versions up to 0.2.0 documented keep working, and this list does not grow. Crates such as
//! `quorate-verify` are internal.
//!
//! # Glossary
//!
//! | term | meaning |
//! |---|---|
//! | builder | an entry of the policy, recognized by its key or certificate |
//! | operator | the organisation behind one or more builders |
//! | bundle | a signed statement with the proofs of its time, as bytes ([`attestation::Bundle`]) |
//! | attestation | a statement whose signature, log entry and time are verified ([`attestation::Attestation`]) |
//! | vote | an attestation of a builder of the policy. It is counted, or rejected with a reason |
//! | group | all votes on one build: same commit, sequence, source and target |
//! | quorum | how many operators must agree, for every platform |
//! | dissent | a signed rejection of a build, or another result of the same build |
//! | verdict | the decision about an image ([`policy::Verdict`]) |
//! | approval | what an approved verdict holds, and what moving a tag requires ([`policy::Approval`]) |
//! | candidate | an image index that no release tag names yet |
//! | sequence | the order of releases: by default, the time of the commit |
//! | slot | a tag of a builder's own for votes, for registries without the referrers API ([`oci::Slot`]) |
//! | release log | a witnessed log of releases, `[[anchor]]` in the policy ([`anchor::ReleaseLog`]) |
//! | offline bundle | the manifests and votes of an image in one file, written by `quorate pack` |
//! | release page | one HTML file that verifies an offline bundle in a browser (`crates/page`) |

#[cfg(feature = "cli")]
mod admission;
#[cfg(feature = "cli")]
mod ci;
#[cfg(feature = "cli")]
pub mod cli;
#[cfg(feature = "cli")]
mod clock;
mod compat;
#[cfg(feature = "cli")]
mod credentials;
#[cfg(feature = "anchor-evm")]
mod ethereum;
#[cfg(feature = "cli")]
mod files;
#[cfg(all(test, feature = "cli"))]
mod generated;
#[cfg(feature = "cli")]
mod http;
#[cfg(feature = "cli")]
mod image;
#[cfg(feature = "cli")]
mod interrupt;
#[cfg(feature = "cli")]
mod kubernetes;
#[cfg(feature = "cli")]
mod notify;
#[cfg(feature = "cli")]
pub mod ops;
#[cfg_attr(not(feature = "cli"), allow(dead_code, reason = "only the program fills a page"))]
#[doc(hidden)]
pub mod page;
#[cfg(feature = "cli")]
mod process;
#[cfg(feature = "cli")]
mod progress;
#[cfg(feature = "cli")]
mod rebuild;
#[cfg(feature = "cli")]
mod registry;
#[cfg_attr(not(feature = "cli"), allow(dead_code, reason = "only the program uses it"))]
pub mod report;
#[cfg(feature = "cli")]
mod sigstore;
#[cfg(feature = "cli")]
mod sync;
#[cfg(feature = "cli")]
mod terminal;

#[cfg(feature = "cli")]
pub use compat::{edge, webhook};
pub use quorate_core::{
    anchor, attestation, cluster, error, monitor, nix, oci, policy, project, reason, tlog,
};

/// Installs ring as the one source of cryptography: for TLS, and for the verifier. To be called
/// once before anything else; further calls do nothing.
///
/// # Errors
/// When something else in the process was installed in its place.
pub fn init() -> Result<(), error::Error> {
    use std::sync::OnceLock;
    static INSTALLED: OnceLock<bool> = OnceLock::new();

    let installed = INSTALLED.get_or_init(|| {
        #[cfg(feature = "cli")]
        let tls = rustls::crypto::ring::default_provider().install_default().is_ok();
        #[cfg(not(feature = "cli"))]
        let tls = true;
        let hashes = sigstore_crypto::install_default_provider(&attestation::provider::RING).is_ok();
        tls && hashes
    });

    if *installed {
        Ok(())
    } else {
        Err(error::Error::undecided("another cryptographic provider is installed in this process"))
    }
}
