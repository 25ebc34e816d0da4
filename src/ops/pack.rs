//! `pack`: writes an offline bundle, which is one file with the manifests and votes of an image.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_clients::registry::Registry;
use quorate_report::pack::{OfflineBundleSummary, PackReport};
use quorate_report::verdict::VerdictNoteCode;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::media_type::LOG_PROOF;
use quorate_types::oci::pack::ImagePart;
use quorate_types::oci::{Digest, Manifest, Reference, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::{CommitHash, NamedTrusts};
use quorate_verify::policy::{Policy, RequiredQuorum, VerdictOutcome, VerdictPurpose};

use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::image_parts::{fetch_required_manifest, verify_bundle_signer};
use quorate_judge::log_check::{RegistryLogSource, ReleaseLogCheck, check_release_logs};
use quorate_judge::requirements::{build_requirements, refuse_quorum_below_policy};

/// An offline bundle to make.
#[derive(Debug)]
pub(crate) struct PackRequest {
    /// The image. A tag is resolved once.
    pub(crate) image: Reference,
    /// Further repositories from which votes are read.
    pub(crate) votes_from: Vec<Repository>,
    /// Stricter requirements than those of the policy.
    pub(crate) raised_quorum: Option<RequiredQuorum>,
    /// The commit that the image must be built from.
    pub(crate) commit: Option<CommitHash>,
    /// Whether to attach the offline bundle to the image.
    pub(crate) attach: bool,
}

/// Makes an offline bundle, if the votes in it meet the quorum. `write_bundle` gets its content before anything is written to the
/// registry. `note` receives the limits of the check.
///
/// # Errors
/// If nothing was decided, or the offline bundle is too large or could not be stored.
pub(crate) async fn pack_image(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    request: &PackRequest,
    pinned_tag: Option<Tag>,
    write_bundle: impl FnOnce(&[u8]) -> Result<(), Error>,
    note: impl FnOnce(VerdictNoteCode),
) -> Result<PackReport, Error> {
    let repository = &request.image.repository;
    let expected = build_requirements(
        policy,
        &request.image.repository,
        request.raised_quorum.as_ref(),
        request.commit.clone(),
        VerdictPurpose::Verify,
    )?;
    // An offline bundle is verified by digest, so its tag can only be checked here.
    let name = ImageName { reference: request.image.clone(), pinned_tag };
    let expected = expected.with_tag_of(&name);

    let context =
        &JudgingContext::new(registry, policy, trusts, &request.votes_from, VotePurpose::LastingResult);
    let image = fetch_required_manifest(registry, &request.image).await?;
    let (mut parts, mut skipped) = context.fetch_image_parts(repository.into(), image).await?;

    // Bundles of unknown signers decide nothing, and could fill the file.
    let is_from_known_signer =
        |_: &Digest, bytes: &mut Arc<[u8]>| verify_bundle_signer(bytes, policy, trusts).is_ok();
    parts.bundles.retain(is_from_known_signer);
    // A bundle that the registry withholds may have been a dissent.
    skipped.retain(|one| one.reason == Reason::BundleWithheld);

    let judged =
        context.judge_parts(repository.into(), &mut parts, &skipped, BTreeMap::new(), &expected).await?;
    if judged.is_approved_without_origin() {
        note(VerdictNoteCode::OriginUnread);
    }
    let verdict = judged.verdict;
    refuse_quorum_below_policy(policy, repository, &expected, &verdict)?;

    // Judging may have added bundles from other repositories.
    parts.bundles.retain(is_from_known_signer);
    if !matches!(verdict.outcome, VerdictOutcome::Met(_)) {
        return Ok(PackReport { verdict, packed: None });
    }

    let source = RegistryLogSource::new(context);
    let ReleaseLogCheck { verdict, .. } =
        check_release_logs(&source, policy, name.resolved_tag(), verdict).await?;
    if verdict.approval().is_none() {
        return Ok(PackReport { verdict, packed: None });
    }

    for proof in source.collect_offline_proofs(policy, &verdict).await? {
        parts
            .add_child(ImagePart { media_type: LOG_PROOF.to_owned(), bytes: proof.to_string().into_bytes() });
    }
    let pack: Manifest = parts.to_offline_bundle().map_err(|error| {
        let reason = error.reason();
        Error::refusal(format!(
            "`{}@{}` does not fit into an offline bundle ({reason})",
            repository, verdict.digest
        ))
        .caused_by(error)
        .hint("verify the image in its registry")
    })?;

    write_bundle(pack.bytes())?;
    let tag = if request.attach {
        Some(registry.attach_pack(repository, verdict.digest, &pack).await?)
    } else {
        None
    };

    let packed = OfflineBundleSummary {
        digest: pack.digest(),
        size: pack.bytes().len(),
        bundles: parts.bundles.len(),
        tag,
    };
    Ok(PackReport { verdict, packed: Some(packed) })
}
