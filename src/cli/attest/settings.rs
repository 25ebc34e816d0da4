//! The plain settings of `attest`.

use std::path::Path;

use quorate_clients::sigstore::signer::KeySource;

use crate::cli::policy_loader::PolicyRequest;
use crate::cli::signing::SigningArgs;
use crate::cli::trust::TrustArgs;
use crate::ops::attest::own_builds::AttestOptions;

/// What the user has decided about a vote.
pub(super) struct AttestSettings<'a> {
    pub(super) policy: PolicyRequest<'a>,
    pub(super) options: AttestOptions,
    /// `None` if the identity of the job signs.
    pub(super) key: Option<&'a KeySource>,
    pub(super) passphrase_variable: &'a str,
    pub(super) only_public_source: bool,
    /// The file with votes to attach, instead of signing new ones.
    pub(super) signed_votes: Option<&'a Path>,
    /// The file with the key that has signed them.
    pub(super) public_key: Option<&'a Path>,
    pub(super) trust: &'a TrustArgs,
    pub(super) signing: &'a SigningArgs,
}
