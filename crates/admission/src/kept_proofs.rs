//! The proofs from release logs that a cluster keeps together with the votes on an image.

use quorate_clients::registry::Registry;
use quorate_judge::image_parts::fetch_attached_proofs;
use quorate_judge::log_check::{
    collect_log_proofs, collect_repository_names, fetch_release_log, parse_log_proofs,
};
use quorate_types::oci::media_type::LOG_PROOF;
use quorate_types::oci::pack::{ImagePart, ImageParts};
use quorate_verify::policy::{Policy, ReleaseLogRule, Verdict};
use quorate_verify::release_log::log::verify_release_proof;
use quorate_verify::tlog::InclusionProof;

/// The log proofs among the parts of an image.
pub(super) fn log_proof_parts(parts: &ImageParts) -> impl Iterator<Item = &ImagePart> {
    parts.children.values().filter(|part| part.media_type == LOG_PROOF)
}

/// Adds log proofs for an image to its parts: the attached ones, or else new ones from the logs. A mirror often lacks the
/// attachments.
///
/// Nothing is read if the parts already prove the image for each log of the policy. Only valid proofs
/// are added, because they are kept and never expire.
pub(super) async fn add_log_proofs(
    registry: &Registry,
    policy: &Policy,
    verdict: &Verdict,
    parts: &mut ImageParts,
) {
    let repository = &verdict.repository;
    let names = collect_repository_names(policy, verdict);
    let known_proofs = collect_log_proofs(parts);
    let proves = |proof: &InclusionProof, log_rule: &ReleaseLogRule| {
        verify_release_proof(proof, verdict.digest, &names, log_rule).is_ok()
    };

    let mut unproven_anchors = policy.release_logs_for(repository);
    unproven_anchors.retain(|log_rule| !known_proofs.iter().any(|proof| proves(proof, log_rule)));
    if unproven_anchors.is_empty() {
        return;
    }

    // If a read fails, the proofs are read again when they are needed.
    let attached = fetch_attached_proofs(registry, repository, parts.digest()).await.ok().flatten();
    let attached = attached.map_or_default(parse_log_proofs);

    for log_rule in unproven_anchors {
        let mut proof_text = attached.iter().find(|proof| proves(proof, log_rule)).map(ToString::to_string);
        if proof_text.is_none()
            && verdict.approval().is_some()
            && let Ok(log) = fetch_release_log(registry, log_rule).await
        {
            let proof =
                log.find_index(verdict.digest, &names).and_then(|index| log.inclusion_proof(index as u64));
            proof_text = proof.filter(|proof| proves(proof, log_rule)).map(|proof| proof.to_string());
        }

        if let Some(proof_text) = proof_text {
            parts.add_child(ImagePart { media_type: LOG_PROOF.to_owned(), bytes: proof_text.into_bytes() });
        }
    }
}
