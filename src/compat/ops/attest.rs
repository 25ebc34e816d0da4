//! The released signatures of `ops::attest`.

use std::path::PathBuf;

use quorate_clients::registry::Registry;
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_report::attest::AttestOutcome;
use quorate_system::messages::TextCallback;
use quorate_types::error::Error;
use quorate_types::oci::{Reference, Repository, Slot, Tag};
use quorate_verify::attestation::{AcceptedSigner, BuildPredicate, NamedTrusts, SigstoreTrust};
use quorate_verify::policy::{AgreementLevel, Policy};

pub use self::attest_builds as run;
use super::sign::SigningSetup;
use crate::ops::attest::signed_bundle::{SignedVoteRequest, attach_signed_vote};
use crate::ops::attest::{VoteContext, VoteOptions, VoteRequest, sign_new_votes};

/// The builds to attest, and where their votes go.
#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
pub struct AttestRequest {
    /// An index with an image for each build, or the manifest of one platform.
    pub image: Reference,
    /// The builds, one for each system.
    pub builds: Vec<BuildPredicate>,
    /// The repository in which votes are stored. It may differ from the repository of the image.
    pub store: Repository,
    /// The slot of the votes in registries without the referrers API.
    pub slot: Slot,
    /// The part of the build result that builders must agree on.
    pub agree: AgreementLevel,
    /// Whether to sign a dissent for each build that differs from the pushed image. The other builds then get no vote.
    pub record_dissent: bool,
    /// Whether to also sign votes for contracts.
    pub votes: bool,
    /// Whether to sign a statement again that this signer has signed before.
    pub again: bool,
    /// Whether to attach the votes to the image.
    pub attach: bool,
    /// A file to write the bundle to.
    pub bundle_out: Option<PathBuf>,
    /// With `Some`, a layer is not downloaded if this machine's cache has its content. With `None`, every compressed
    /// layer is downloaded. The tags have no effect.
    pub reuse_from: Option<Vec<Tag>>,
}

impl From<&AttestRequest> for VoteRequest {
    fn from(request: &AttestRequest) -> Self {
        Self {
            image: request.image.clone(),
            builds: request.builds.clone(),
            vote_repository: request.store.clone(),
            slot: request.slot.clone(),
            agreement: request.agree,
            sign_for_contracts: request.votes,
            options: VoteOptions {
                record_dissent: request.record_dissent,
                sign_again: request.again,
                attach: request.attach,
                vote_file: request.bundle_out.clone(),
                use_layer_cache: request.reuse_from.is_some(),
            },
        }
    }
}

/// Attests the builds, if all of them match the pushed image. `warn` gets warnings before votes are attached.
///
/// # Errors
/// If the request is wrong, or if the image, a signing service or the registry fails.
pub async fn attest_builds(
    registry: &Registry,
    signing: &SigningSetup<'_>,
    request: &AttestRequest,
    warn: impl Fn(&str),
) -> Result<Vec<AttestOutcome>, Error> {
    let context = VoteContext { registry, signing: signing.into(), policy: None, policy_trusts: None };
    let image = fetch_required_manifest(registry, &request.image).await?;
    sign_new_votes(
        context,
        &request.into(),
        &image,
        async |_: &Policy| Ok(NamedTrusts::default()),
        &TextCallback(warn),
    )
    .await
}

/// A bundle that was signed elsewhere and is to be attached.
pub struct AttachBundleRequest<'a> {
    /// The image to attach the bundle to.
    pub image: Reference,
    /// The signed bundle.
    pub bundle: Vec<u8>,
    /// Whether to attach the bundle even if another one of this signer has the same statement.
    pub again: bool,
    /// The repository in which votes are stored. It may differ from the repository of the image.
    pub store: Repository,
    /// The accepted signers, each with its trust settings.
    pub may_sign: Vec<(&'a AcceptedSigner, &'a SigstoreTrust)>,
    /// The policy, which names the slot of the builder.
    pub policy: Option<&'a Policy>,
    /// Replaces the slot from the policy. Without both, the slot is named after the builder.
    pub slot: Option<Slot>,
}

/// Attaches a bundle that was signed elsewhere, after verifying it and comparing it with the pushed image.
/// `warn` gets warnings before that.
///
/// # Errors
/// If the bundle is invalid or is for another image, or if the registry fails.
pub async fn attach_signed_bundle(
    registry: &Registry,
    request: &AttachBundleRequest<'_>,
    warn: impl Fn(&str),
) -> Result<AttestOutcome, Error> {
    let request = SignedVoteRequest {
        image: request.image.clone(),
        bundle: request.bundle.clone(),
        attach_again: request.again,
        vote_repository: request.store.clone(),
        accepted_signers: request.may_sign.clone(),
        policy: request.policy,
        slot: request.slot.clone(),
    };
    attach_signed_vote(registry, &request, &TextCallback(warn)).await
}
