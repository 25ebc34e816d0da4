//! Judges an image without a network. `verify --offline-bundle`, `verify --layout` and the release page all call [`judge_offline`].

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::oci::media_type::LOG_PROOF;
use quorate_types::oci::pack::ImageParts;

use crate::attestation::{BundleRejection, NamedTrusts};
use crate::checked_release::{ReleaseLogCheck, format_contract_address};
use crate::gathered_image::{GatheredImage, verify_image_parts};
use crate::policy::{Policy, ReleaseExpectations, Verdict, decide};
use crate::release_log::check::ReleaseLogQuery;
use crate::tlog::InclusionProof;

/// An image to judge without a network, and the rules to judge it by.
pub struct OfflineRequest<'a> {
    pub repository: &'a Repository,
    /// The manifests, votes and release log proofs of the image.
    pub parts: &'a ImageParts,
    /// The files that could not be read as votes.
    pub skipped: Vec<BundleRejection>,
    pub policy: &'a Policy,
    pub trusts: &'a NamedTrusts,
    pub expected: &'a ReleaseExpectations,
    /// The time of the decision.
    pub now: Timestamp,
}

/// Verifies the votes and release log proofs of an image, and decides.
///
/// # Errors
/// If the policy requires a contract, or a release log for which the request has no valid proof.
pub fn judge_offline(request: OfflineRequest<'_>) -> Result<(GatheredImage, ReleaseLogCheck), Error> {
    let OfflineRequest { repository, parts, skipped, policy, trusts, expected, now } = request;
    policy.check_trusts(trusts)?;

    let gathered = verify_image_parts(repository, parts, skipped, policy, trusts);
    let verdict = decide(policy, &gathered.candidate, &gathered.evidence, now, expected);

    // A proof does not show which release a tag should name.
    let proofs = if expected.tag.is_none() { collect_log_proofs(parts) } else { Vec::new() };
    Ok((gathered, check_log_proofs(policy, &proofs, verdict)?))
}

fn check_log_proofs(
    policy: &Policy,
    proofs: &[InclusionProof],
    verdict: Verdict,
) -> Result<ReleaseLogCheck, Error> {
    if verdict.approval().is_none() {
        return Ok(ReleaseLogCheck::new(verdict));
    }

    let mut entries = Vec::new();
    let mut unreachable_logs = Vec::new();
    for log_rule in policy.release_logs_for(&verdict.repository) {
        match ReleaseLogQuery::new(policy, log_rule, &verdict).find_in_proofs(proofs) {
            Some(entry) => entries.push(entry),
            None if log_rule.may_be_missed => unreachable_logs.push(log_rule.key().name().to_owned()),
            None => {
                let why = format!("no proof shows that the log `{}` has this release", log_rule.key());
                let hint = "run `quorate pack` again with this policy, or verify the image in its registry";
                return Err(Error::outage(why).hint(hint));
            }
        }
    }

    for contract in policy.contracts_for(&verdict.repository) {
        if !contract.may_be_missed {
            return Err(Error::undecided("a contract cannot be read without a network")
                .hint("verify the image in its registry"));
        }
        unreachable_logs.push(format_contract_address(contract));
    }

    Ok(ReleaseLogCheck { entries, unreachable_logs, ..ReleaseLogCheck::new(verdict) })
}

/// The release log proofs in an offline bundle. They are not verified yet.
pub fn collect_log_proofs(parts: &ImageParts) -> Vec<InclusionProof> {
    let proofs = parts.children.values().filter(|part| part.media_type == LOG_PROOF);
    proofs.filter_map(|part| parse_log_proof(&part.bytes)).collect()
}

pub fn parse_log_proof(bytes: &[u8]) -> Option<InclusionProof> {
    std::str::from_utf8(bytes).ok()?.parse().ok()
}
