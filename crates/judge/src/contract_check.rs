//! Asks a contract on a blockchain whether it has counted the votes of a release.

use std::collections::BTreeSet;

use quorate_clients::ethereum::{AgreedBlock, to_prefixed_hex};
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::Registry;
use quorate_types::error::Error;
use quorate_types::oci::media_type::{LOG_PROOF, LOG_RECORD};
use quorate_types::oci::{Descriptor, Digest, Manifest};
use quorate_types::reason::Reason;
use quorate_verify::policy::{ContractRule, Policy, Refusal, Verdict};
use quorate_verify::release_log::check::{ReleaseLogProblem, collect_repository_names};
use quorate_verify::release_log::contract::ProvenContractState;
use quorate_verify::release_log::{ReleaseRecord, RepositoryNameHashes};
use quorate_verify::tlog;

use super::image_parts::fetch_attached_proofs;

pub const MAX_RELEASE_RECORDS: usize = 16;

/// Whether a contract has counted the votes of a release.
pub enum ContractAnswer {
    Counted,
    NotCounted,
    /// The contract cannot be reached, or is not the contract of the policy.
    Unusable(ReleaseLogProblem),
}

/// Whether a contract has counted the votes of a judged release.
///
/// # Errors
/// If the registry must be read for older records, and cannot be.
pub async fn query_contract(
    registry: &Registry,
    policy: &Policy,
    contract: &ContractRule,
    verdict: &Verdict,
) -> Result<ContractAnswer, Error> {
    let service = ServiceClient::with_client(registry.http());
    let own_roots: Vec<Digest> =
        ReleaseRecord::from_verdict(verdict).iter().map(ReleaseRecord::merkle_root).collect();

    // A yes is certain when as many endpoints as `agree` answer. Before a no, all endpoints are asked.
    if contract.agree < contract.rpc.len()
        && let Ok(block) = AgreedBlock::fetch_newest(&service, contract, true).await
        && let Ok(ProvenContractState::Stored) = block.fetch_proven_state(&own_roots).await
    {
        return Ok(ContractAnswer::Counted);
    }

    let block = match AgreedBlock::fetch_newest(&service, contract, false).await {
        Ok(block) => block,
        Err(error) => return Ok(ContractAnswer::Unusable(ReleaseLogProblem::Unavailable(error))),
    };
    match block.fetch_proven_state(&own_roots).await {
        Ok(ProvenContractState::Nothing) => {}
        answered => return Ok(to_contract_answer(contract, &block, answered)),
    }

    // The contract may have counted the same builds for another commit, or in another repository.
    let names = collect_repository_names(policy, verdict);
    let attached =
        fetch_attached_proofs(registry, &verdict.repository, verdict.digest).await?.unwrap_or_default();
    let matching = parse_release_records(attached)
        .into_iter()
        .filter(|release| is_record_of_verdict(release, &names, verdict));
    let roots: BTreeSet<Digest> =
        matching.map(|release| release.merkle_root()).filter(|root| !own_roots.contains(root)).collect();
    let roots: Vec<Digest> = roots.into_iter().take(MAX_RELEASE_RECORDS).collect();
    if roots.is_empty() {
        return Ok(to_contract_answer(contract, &block, Ok(ProvenContractState::Nothing)));
    }

    Ok(to_contract_answer(contract, &block, block.fetch_proven_state(&roots).await))
}

fn to_contract_answer(
    contract: &ContractRule,
    settled: &AgreedBlock<'_>,
    answered: Result<ProvenContractState, Error>,
) -> ContractAnswer {
    // A contract never removes a release, so an old block proves an entry as well as a new one. Each other answer may be outdated.
    if !matches!(answered, Ok(ProvenContractState::Stored))
        && let Err(error) = settled.check_age()
    {
        return ContractAnswer::Unusable(ReleaseLogProblem::Unavailable(error));
    }

    let address = to_prefixed_hex(&contract.address);
    let refused =
        |reason, detail| ContractAnswer::Unusable(ReleaseLogProblem::Refused(Refusal { reason, detail }));

    match answered {
        Ok(ProvenContractState::Stored) => ContractAnswer::Counted,
        Ok(ProvenContractState::Nothing) => ContractAnswer::NotCounted,
        Ok(ProvenContractState::Absent) => {
            let block_number = settled.number();
            refused(
                Reason::AnchorMissing,
                format!("there is no contract at {address}, as of the block {block_number}"),
            )
        }
        Ok(ProvenContractState::Other(code)) => {
            let why = format!(
                "another contract is at {address}, or one with another quorum than {}: its code has the hash {code}",
                contract.quorum
            );
            refused(Reason::AnchorInvalid, why)
        }
        Err(error) => ContractAnswer::Unusable(ReleaseLogProblem::Unavailable(error)),
    }
}

/// Whether a record is of the judged release, with all its platforms.
fn is_record_of_verdict(release: &ReleaseRecord, names: &RepositoryNameHashes, verdict: &Verdict) -> bool {
    let mut rows = verdict.platforms.iter().filter_map(|row| Some((row.system, row.digest?)));
    release.index_digest() == verdict.digest
        && release.has_name_in(names)
        && rows.all(|(system, digest)| {
            system
                .and_then(|system| release.images().get(system.as_str()))
                .is_some_and(|image| image.manifest == digest)
        })
}

/// The release records that are attached to an image, with or without a log proof.
pub fn parse_release_records(manifest: Vec<u8>) -> Vec<ReleaseRecord> {
    let layers = Manifest::parse(manifest).map_or_default(|manifest| manifest.layers);
    layers.into_iter().filter_map(parse_record_layer).collect()
}

fn parse_record_layer(layer: Descriptor) -> Option<ReleaseRecord> {
    let bytes = layer.data?;
    match layer.media_type.as_str() {
        LOG_RECORD => ReleaseRecord::parse(&bytes).ok(),
        LOG_PROOF => {
            let proof: tlog::InclusionProof = std::str::from_utf8(&bytes).ok()?.parse().ok()?;
            ReleaseRecord::parse(proof.entry()).ok()
        }
        _ => None,
    }
}
