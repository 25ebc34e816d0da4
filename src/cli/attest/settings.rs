//! The plain settings of `attest`.

use std::path::Path;

use quorate_clients::sigstore::signer::KeySource;

use crate::cli::policy_loader::PolicyRequest;
use crate::cli::signing::SigningArgs;
use crate::cli::trust::TrustArgs;
use crate::ops::attest::own_builds::AttestOptions;

/// What the user has decided about a vote.
pub(in crate::cli) struct AttestSettings<'a> {
    pub(in crate::cli) policy: PolicyRequest<'a>,
    pub(in crate::cli) options: AttestOptions,
    /// `None` if the identity of the job signs.
    pub(in crate::cli) key: Option<&'a KeySource>,
    pub(in crate::cli) passphrase_variable: &'a str,
    pub(in crate::cli) only_public_source: bool,
    /// The file with votes to attach, instead of signing new ones.
    pub(in crate::cli) signed_votes: Option<&'a Path>,
    /// The file with the key that has signed them.
    pub(in crate::cli) public_key: Option<&'a Path>,
    pub(in crate::cli) trust: &'a TrustArgs,
    pub(in crate::cli) signing: &'a SigningArgs,
}
