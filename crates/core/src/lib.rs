//! The decisions of `quorate`, without I/O: no files, no network, no clock, no threads.
//!
//! | module | content |
//! |---|---|
//! | [`oci`] | digests, references, platforms, indexes and manifests, as in the OCI specifications |
//! | [`nix`] | narHashes, and the images that Nix builds leave |
//! | [`attestation`] | signed statements, parsed and verified |
//! | [`policy`] | the policy file, and the decision under it |
//! | [`anchor`] | release logs: what a release comes to, and the votes that a contract counts |
//! | [`tlog`] | transparency logs: trees, proofs and witnesses |
//! | [`monitor`] | signatures in the name of builders, as logs contain them |
//! | [`project`] | the files that `init` writes |
//! | [`cluster`] | Kubernetes objects, admission reviews and `cluster.toml` |
//! | [`reason`] | reason codes |
//! | [`error`] | errors with a kind and a next step |
//!
//! The library `quorate` offers these modules under the same paths. `#[doc(hidden)]` marks what only the
//! program uses; it may change in any release.

pub mod anchor;
pub mod attestation;
pub mod cluster;
mod compat;
#[doc(hidden)]
pub mod diagnosis;
pub mod error;
#[doc(hidden)]
pub mod gathered_image;
#[doc(hidden)]
pub mod git_address;
#[doc(hidden)]
pub mod glob;
#[doc(hidden)]
pub mod limits;
pub mod monitor;
pub mod nix;
pub mod oci;
#[doc(hidden)]
pub mod offline;
pub mod policy;
pub mod project;
pub mod reason;
#[doc(hidden)]
pub mod text;
pub mod tlog;
#[doc(hidden)]
pub mod unread_votes;
