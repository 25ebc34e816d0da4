//! The request to vote for builds whose results are known. `attest` and `rebuild` both make it.

use std::path::PathBuf;

use quorate_clients::registry::Registry;
use quorate_types::oci::{Reference, Repository, Slot};
use quorate_verify::attestation::{BuildPredicate, NamedTrusts, PublicKey};
use quorate_verify::policy::{AgreementLevel, Policy};
use sigstore_crypto::KeyAlgorithm;

use crate::ops::sign::SigningContext;

/// What a builder needs for each vote.
#[derive(Clone, Copy)]
pub(crate) struct VoteContext<'a> {
    pub(crate) registry: &'a Registry,
    pub(crate) signing: SigningContext<'a>,
    pub(crate) policy: Option<&'a Policy>,
    /// The trusts of the policy, if they may require more than the trust for signing, such as a witness.
    pub(crate) policy_trusts: Option<&'a NamedTrusts>,
}

/// The builds to vote for, and where their votes go.
pub(crate) struct VoteRequest {
    /// An index with an image for each build, or the manifest of one platform.
    pub(crate) image: Reference,
    pub(crate) builds: Vec<BuildPredicate>,
    pub(crate) vote_repository: Repository,
    pub(crate) slot: Slot,
    pub(crate) agreement: AgreementLevel,
    pub(crate) sign_for_contracts: bool,
    /// Whether the votes state this repository and source, whichever further `sources` the policy has.
    pub(crate) keeps_address: bool,
    pub(crate) options: VoteOptions,
}

/// The choices of a builder that no policy makes.
#[derive(Clone)]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
pub(crate) struct VoteOptions {
    /// Signs a dissent for each build that differs from the pushed image. The other builds then get no vote.
    pub(crate) record_dissent: bool,
    pub(crate) sign_again: bool,
    pub(crate) attach: bool,
    pub(crate) vote_file: Option<PathBuf>,
    pub(crate) use_layer_cache: bool,
}

/// Whether a vote also needs a signature for the contracts of the policy. Contracts only verify P-256 keys.
pub(crate) fn needs_contract_signature(
    policy: Option<&Policy>,
    repository: &Repository,
    key: Option<&PublicKey>,
) -> bool {
    key.is_some_and(|key| key.algorithm() == KeyAlgorithm::EcdsaP256)
        && policy.is_some_and(|policy| !policy.contracts_for(repository).is_empty())
}
