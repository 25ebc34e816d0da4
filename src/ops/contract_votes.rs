//! Contracts on a blockchain that count the votes of a release.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{Context, Judged};
use super::expected::expected;
use super::gather::{AnyAttestation, GatheredImage, resolve};
use super::log_check::ContractAnswer;
use crate::anchor::check::{ReleaseLogProblem, collect_repository_names};
use crate::anchor::contract::{self, ContractCreation, ProvenContractState};
use crate::anchor::release::hash_image_leaf;
use crate::anchor::{ReleaseRecord, RepositoryNameHashes, vote};
use crate::attestation::{NamedTrusts, PublicKey, Signer};
use crate::error::Error;
use crate::ethereum::{Settled, operators, shown};
use crate::http::service::ServiceClient;
use crate::oci::media_type::{LOG_PROOF, LOG_RECORD};
use crate::oci::{Descriptor, Digest, Manifest, Reference, Repository};
use crate::policy::{ContractRule, Policy, Refusal, Verdict, VerdictPurpose, VoteStatus};
use crate::reason::Reason;
use crate::registry::Registry;
use crate::tlog;

const MAX_RECORDS: usize = 16;

/// Whether a contract has counted the votes of a judged release.
///
/// # Errors
/// If the registry must be read for older records, and cannot be.
pub(crate) async fn has(
    registry: &Registry,
    policy: &Policy,
    contract: &ContractRule,
    verdict: &Verdict,
) -> Result<ContractAnswer, Error> {
    let service = ServiceClient::with_client(registry.http());
    let own: Vec<Digest> =
        ReleaseRecord::from_verdict(verdict).iter().map(ReleaseRecord::merkle_root).collect();
    // A yes is certain when as many endpoints as `agree` answer. Before a no, all endpoints are asked.
    if contract.agree < contract.rpc.len()
        && let Ok(settled) = Settled::now(&service, contract, true).await
        && settled.young().is_ok()
        && let Ok(ProvenContractState::Stored) = settled.proven(&own).await
    {
        return Ok(ContractAnswer::Counted);
    }
    let settled = match Settled::now(&service, contract, false).await {
        Ok(settled) => settled,
        Err(error) => return Ok(ContractAnswer::Unusable(ReleaseLogProblem::Unavailable(error))),
    };
    if let Err(error) = settled.young() {
        return Ok(ContractAnswer::Unusable(ReleaseLogProblem::Unavailable(error)));
    }
    match settled.proven(&own).await {
        Ok(ProvenContractState::Nothing) => {}
        answered => return Ok(is_stored(contract, &settled, answered)),
    }
    // The contract may have counted the same builds for another commit, or in another repository.
    let names = collect_repository_names(policy, verdict);
    let attached = registry.fetch_proofs(&verdict.repository, verdict.digest).await?.unwrap_or_default();
    let matching = records(attached).into_iter().filter(|release| is_record_of(release, &names, verdict));
    let roots: BTreeSet<Digest> =
        matching.map(|release| release.merkle_root()).filter(|root| !own.contains(root)).collect();
    let roots: Vec<Digest> = roots.into_iter().take(MAX_RECORDS).collect();
    if roots.is_empty() {
        return Ok(ContractAnswer::NotCounted);
    }
    Ok(is_stored(contract, &settled, settled.proven(&roots).await))
}

fn is_stored(
    contract: &ContractRule,
    settled: &Settled<'_>,
    answered: Result<ProvenContractState, Error>,
) -> ContractAnswer {
    let address = shown(&contract.address);
    let refused =
        |reason, detail| ContractAnswer::Unusable(ReleaseLogProblem::Refused(Refusal { reason, detail }));
    match answered {
        Ok(ProvenContractState::Stored) => ContractAnswer::Counted,
        Ok(ProvenContractState::Nothing) => ContractAnswer::NotCounted,
        Ok(ProvenContractState::Absent) => {
            let at = settled.number();
            refused(Reason::AnchorMissing, format!("there is no contract at {address}, as of the block {at}"))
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
fn is_record_of(release: &ReleaseRecord, names: &RepositoryNameHashes, verdict: &Verdict) -> bool {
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
fn records(manifest: Vec<u8>) -> Vec<ReleaseRecord> {
    let layers = Manifest::parse(manifest).map(|manifest| manifest.layers).unwrap_or_default();
    let record = |layer: Descriptor| {
        let bytes = layer.data?;
        match layer.media_type.as_str() {
            LOG_RECORD => ReleaseRecord::parse(&bytes).ok(),
            LOG_PROOF => {
                let proof: tlog::InclusionProof = std::str::from_utf8(&bytes).ok()?.parse().ok()?;
                ReleaseRecord::parse(proof.entry()).ok()
            }
            _ => None,
        }
    };
    layers.into_iter().filter_map(record).collect()
}

/// A transaction that makes a contract store a release.
#[derive(Debug)]
pub struct Call {
    /// The address of the contract.
    pub to: [u8; 20],
    /// The ID of the chain.
    pub chain: u64,
    /// The call data.
    pub data: Vec<u8>,
}

/// Builds the transactions that make the contracts of a policy store a release.
///
/// The record of the release is attached to the image, so that `verify` can look it up.
///
/// # Errors
/// If nothing was decided, or too few votes are signed for contracts.
pub async fn calls(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    (image, evidence_from): (&Reference, &[Repository]),
) -> Result<(Verdict, Vec<Call>), Error> {
    let repository = &image.repository;
    let context = &Context::new(registry, policy, trusts, evidence_from);
    let expected = expected(policy, repository, None, None, VerdictPurpose::Verify)?;
    let raw = resolve(registry, image).await?;
    let subject = Descriptor::from_content(&raw.media_type, &raw.bytes);
    let Judged { gathered, verdict, .. } = context.judge((&image.repository).into(), raw, &expected).await?;
    if verdict.approval().is_none() {
        return Ok((verdict, Vec::new()));
    }
    let release = ReleaseRecord::from_verdict(&verdict).ok_or_else(|| {
        Error::invalid_request("this release has no record: too few votes state the build result")
            .hint("let as many builders as the quorum requires attest with `quorate attest`")
    })?;
    let (head, hashes) = release.first_leaf_and_image_hashes();
    let votes = votes(policy, &verdict, &gathered);
    let keys: BTreeSet<Vec<u8>> = votes.values().flatten().map(|vote| key_of(vote).to_vec()).collect();
    let keys: Vec<Vec<u8>> = keys.into_iter().collect();
    let service = ServiceClient::with_client(registry.http());
    let mut calls = Vec::new();
    for contract in policy.contracts_for(repository) {
        // A contract keeps the operators that it was created with, even if the policy has changed.
        let known: BTreeMap<Vec<u8>, Digest> =
            operators(&service, contract, &keys).await?.into_iter().collect();
        let mut parts = Vec::new();
        for (hash, system) in hashes.iter().zip(release.images().keys()) {
            let of = votes.get(hash).into_iter().flatten();
            let of: BTreeMap<&Digest, &Vec<u8>> =
                of.filter_map(|vote| Some((known.get(key_of(vote))?, vote))).collect();
            if of.len() < contract.quorum {
                let (have, need, address) = (of.len(), contract.quorum, shown(&contract.address));
                return Err(Error::refusal(format!(
                    "the contract {address} needs votes of {need} of its operators for {system}, and has {have}"
                ))
                .hint(
                    "run `quorate attest --again` with this policy and a key: certificates cannot sign for contracts",
                ));
            }
            parts.push((*hash, of.into_values().take(contract.quorum).cloned().collect()));
        }
        calls.push(Call {
            to: contract.address,
            chain: contract.chain,
            data: contract::encode_release_call(&head, &parts),
        });
    }
    attach(registry, repository, &subject, vec![release]).await?;
    Ok((verdict, calls))
}

/// Copies the release records of an image to another repository, where the contracts are asked for them.
///
/// # Errors
/// If they could not be read or written.
pub(super) async fn copy_records(
    registry: &Registry,
    from: &Repository,
    to: &Repository,
    image: &Descriptor,
) -> Result<(), Error> {
    let attached = registry.fetch_proofs(from, image.digest).await?.map(records).unwrap_or_default();
    attach(registry, to, image, attached.into_iter().take(MAX_RECORDS).collect()).await
}

/// Attaches records to an image, in addition to existing ones.
async fn attach(
    registry: &Registry,
    repository: &Repository,
    subject: &Descriptor,
    mut releases: Vec<ReleaseRecord>,
) -> Result<(), Error> {
    let before = registry.fetch_proofs(repository, subject.digest).await?;
    let known = before.clone().map(records).unwrap_or_default();
    releases.retain(|release| !known.contains(release));
    if releases.is_empty() {
        return Ok(());
    }
    let others = before.and_then(|bytes| Manifest::parse(bytes).ok()).map(|manifest| manifest.layers);
    let new = releases.iter().map(|release| {
        let record = release.to_bytes();
        Descriptor { data: Some(record.clone()), ..Descriptor::from_content(LOG_RECORD, &record) }
    });
    let layers = others.unwrap_or_default().into_iter().filter(|layer| layer.data.is_some()).chain(new);
    let manifest = Manifest::new_referrer_with_layers(LOG_PROOF, layers.collect(), subject, BTreeMap::new());
    let manifest =
        manifest.map_err(|error| Error::undecided("the record cannot be written").caused_by(error))?;
    registry.attach_proofs(repository, subject.digest, &manifest).await?;
    Ok(())
}

/// The public key in a vote for a contract, as x and y.
fn key_of(vote: &[u8]) -> &[u8] {
    vote.get(..64).unwrap_or_default()
}

/// The valid votes for contracts, for each part of a release.
fn votes(policy: &Policy, verdict: &Verdict, gathered: &GatheredImage) -> BTreeMap<Digest, Vec<Vec<u8>>> {
    let rows = verdict.platforms.iter().flat_map(|row| &row.cells);
    let counted: Vec<&str> =
        rows.filter(|cell| cell.status == VoteStatus::Counted).map(|cell| cell.builder.as_str()).collect();
    let mut votes: BTreeMap<Digest, Vec<Vec<u8>>> = BTreeMap::new();
    for proven in &gathered.verified_bundles {
        let AnyAttestation::Statement(attestation) = &proven.attestation else { continue };
        let (statement, signer) = (attestation.statement(), attestation.signer());
        let (Signer::Key(key), Some(part)) = (signer, hash_image_leaf(statement)) else { continue };
        let builder = policy.find_builder(signer).filter(|builder| counted.contains(&builder.name.as_str()));
        let written = statement.build.remarks.vote.as_deref();
        let vote = builder.and(written).and_then(|written| vote::verify_contract_vote(written, key, &part));
        votes.entry(part).or_default().extend(vote);
    }
    votes
}

/// The data to create a contract for all builders that have P-256 keys, and the names of the other builders.
///
/// # Errors
/// If fewer operators have such keys than the quorum needs.
pub fn creation(policy: &Policy, quorum: usize) -> Result<(ContractCreation, Vec<String>), Error> {
    let (mut keys, mut without): (Vec<(&str, &PublicKey)>, Vec<String>) = Default::default();
    for builder in policy.builders() {
        let own = builder.unrevoked_keys().filter(|key| key.p256_coordinates().is_some());
        let before = keys.len();
        keys.extend(own.map(|key| (builder.operator.as_str(), key)));
        if keys.len() == before {
            without.push(builder.name.clone());
        }
    }
    let mut operators: Vec<&str> = keys.iter().map(|(operator, _)| *operator).collect();
    operators.sort_unstable();
    operators.dedup();
    if quorum == 0 || quorum > operators.len() {
        let have = operators.len();
        return Err(Error::invalid_request(format!(
            "the quorum {quorum} can never be met: {have} operators have P-256 keys"
        ))
        .hint("a contract counts votes that are signed with long-lived keys, not with certificates"));
    }
    let data = contract::encode_creation_code(quorum, &keys).ok_or_else(|| {
        Error::undecided("the built-in code of the contract is invalid; please report this bug")
    })?;
    Ok((contract::plan_contract_creation(&data), without))
}
