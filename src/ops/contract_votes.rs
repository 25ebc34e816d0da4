//! Creates contracts on a blockchain, and gives them the votes of a release.

use std::collections::{BTreeMap, BTreeSet};

use quorate_clients::ethereum::{fetch_key_operators, to_prefixed_hex};
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::Registry;
use quorate_judge::context::{JudgedImage, JudgingContext, VotePurpose};
use quorate_judge::contract_check::{MAX_RELEASE_RECORDS, parse_release_records};
use quorate_judge::image_parts::{AnyAttestation, GatheredImage, fetch_required_manifest};
use quorate_judge::requirements::build_requirements;
use quorate_types::error::Error;
use quorate_types::oci::media_type::{LOG_PROOF, LOG_RECORD};
use quorate_types::oci::{Descriptor, Digest, Manifest, NixSystem, Reference, Repository};
use quorate_verify::attestation::{NamedTrusts, PublicKey, Signer};
use quorate_verify::policy::decision::promotion::CommitHints;
use quorate_verify::policy::{Policy, Verdict, VerdictPurpose, VoteStatus};
use quorate_verify::release_log::contract::ContractCreation;
use quorate_verify::release_log::release::hash_image_leaf;
use quorate_verify::release_log::{ReleaseRecord, contract, vote};

/// A transaction that makes a contract store a release.
#[derive(Debug)]
pub(crate) struct ContractCall {
    /// The address of the contract.
    pub(crate) to: [u8; 20],
    /// The ID of the chain.
    pub(crate) chain: u64,
    /// The call data.
    pub(crate) data: Vec<u8>,
}

/// Builds the transactions that make the contracts of a policy store a release.
///
/// The record of the release is attached to the image, so that `verify` can look it up.
///
/// # Errors
/// If nothing was decided, or too few votes are signed for contracts.
pub(crate) async fn build_contract_calls(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    (image, votes_from): (&Reference, &[Repository]),
) -> Result<(Verdict, Vec<ContractCall>), Error> {
    let repository = &image.repository;
    let hints = CommitHints::for_log_entry(&image.clone().into());
    let context = &JudgingContext::new(registry, policy, trusts, votes_from, VotePurpose::LastingResult)
        .with_commit_hints(&hints);
    let expected = build_requirements(policy, repository, None, None, VerdictPurpose::Verify)?;

    let raw = fetch_required_manifest(registry, image).await?;
    let subject = Descriptor::from_content(&raw.media_type, &raw.bytes);
    let JudgedImage { gathered, verdict, .. } =
        context.fetch_and_judge((&image.repository).into(), raw, &expected).await?;
    if verdict.approval().is_none() {
        return Ok((verdict, Vec::new()));
    }

    let release = ReleaseRecord::from_verdict(&verdict).ok_or_else(|| {
        Error::invalid_request("this release has no record: too few votes state the build result")
            .hint("let as many builders as the quorum requires attest with `quorate attest`")
    })?;
    let (first_leaf, image_hashes) = release.first_leaf_and_image_hashes();
    let votes = collect_contract_votes(policy, &verdict, &gathered);
    let keys: BTreeSet<Vec<u8>> =
        votes.values().flatten().map(|vote| contract_vote_key(vote).to_vec()).collect();
    let keys: Vec<Vec<u8>> = keys.into_iter().collect();

    let service = ServiceClient::with_client(registry.http());
    let mut calls = Vec::new();
    for contract in policy.contracts_for(repository) {
        // A contract keeps the operators that it was created with, even if the policy has changed.
        let operators_by_key: BTreeMap<Vec<u8>, Digest> =
            fetch_key_operators(&service, contract, &keys).await?.into_iter().collect();

        let mut parts = Vec::new();
        for (hash, system) in image_hashes.iter().zip(release.images().keys()) {
            let part_votes = votes.get(hash).into_iter().flatten();
            let operator_votes: BTreeMap<&Digest, &Vec<u8>> = part_votes
                .filter_map(|vote| Some((operators_by_key.get(contract_vote_key(vote))?, vote)))
                .collect();
            if operator_votes.len() < contract.quorum {
                let have = operator_votes.len();
                let need = contract.quorum;
                let address = to_prefixed_hex(&contract.address);
                let platform =
                    system.parse().map_or(system.clone(), |system: NixSystem| system.platform().to_string());
                return Err(Error::refusal(format!(
                    "the contract {address} needs votes of {need} of its operators for {platform}, and has \
                     {have}"
                ))
                .hint(
                    "run `quorate attest --again` with this policy and a key: certificates cannot sign for \
                     contracts. A contract only knows the keys of its deployment, so a new key needs a new contract",
                ));
            }

            parts.push((*hash, operator_votes.into_values().take(contract.quorum).cloned().collect()));
        }

        calls.push(ContractCall {
            to: contract.address,
            chain: contract.chain,
            data: contract::encode_release_call(&first_leaf, &parts),
        });
    }

    attach_release_records(registry, repository, &subject, vec![release]).await?;
    Ok((verdict, calls))
}

/// Copies the release records of an image to another repository, where the contracts are asked for them.
///
/// # Errors
/// If they could not be read or written.
pub(super) async fn copy_release_records(
    registry: &Registry,
    source: &Repository,
    destination: &Repository,
    image: &Descriptor,
) -> Result<(), Error> {
    let attached = registry.fetch_proofs(source, image.digest).await?.map_or_default(parse_release_records);
    attach_release_records(
        registry,
        destination,
        image,
        attached.into_iter().take(MAX_RELEASE_RECORDS).collect(),
    )
    .await
}

/// Attaches records to an image, in addition to existing ones.
async fn attach_release_records(
    registry: &Registry,
    repository: &Repository,
    subject: &Descriptor,
    releases: Vec<ReleaseRecord>,
) -> Result<(), Error> {
    let merge = |old_manifest| merge_release_records(old_manifest, subject, releases.clone());
    registry.update_proofs(repository, subject.digest, merge).await
}

/// The manifest with the old and the new records. `None` if the old manifest has all of them.
fn merge_release_records(
    old_manifest: Option<Vec<u8>>,
    subject: &Descriptor,
    mut releases: Vec<ReleaseRecord>,
) -> Result<Option<Manifest>, Error> {
    let known = old_manifest.clone().map_or_default(parse_release_records);
    releases.retain(|release| !known.contains(release));
    if releases.is_empty() {
        return Ok(None);
    }

    let old_layers =
        old_manifest.and_then(|bytes| Manifest::parse(bytes).ok()).map(|manifest| manifest.layers);
    let new_layers = releases.iter().map(|release| {
        let record = release.to_bytes();
        Descriptor { data: Some(record.clone()), ..Descriptor::from_content(LOG_RECORD, &record) }
    });
    let layers =
        old_layers.unwrap_or_default().into_iter().filter(|layer| layer.data.is_some()).chain(new_layers);

    let manifest = Manifest::new_referrer_with_layers(LOG_PROOF, layers.collect(), subject, BTreeMap::new());
    manifest.map(Some).map_err(|error| Error::undecided("the record cannot be written").caused_by(error))
}

/// The public key in a vote for a contract, as x and y.
fn contract_vote_key(vote: &[u8]) -> &[u8] {
    vote.get(..64).unwrap_or_default()
}

/// The valid votes for contracts, for each part of a release.
fn collect_contract_votes(
    policy: &Policy,
    verdict: &Verdict,
    gathered: &GatheredImage,
) -> BTreeMap<Digest, Vec<Vec<u8>>> {
    let rows = verdict.platforms.iter().flat_map(|row| &row.cells);
    let counted: Vec<&str> =
        rows.filter(|cell| cell.status == VoteStatus::Counted).map(|cell| cell.builder.as_str()).collect();

    let mut votes: BTreeMap<Digest, Vec<Vec<u8>>> = BTreeMap::new();
    for proven in &gathered.verified_bundles {
        let AnyAttestation::Statement(attestation) = &proven.attestation else { continue };
        let statement = attestation.statement();
        let signer = attestation.signer();
        let (Signer::Key(key), Some(part)) = (signer, hash_image_leaf(statement)) else { continue };

        let builder = policy.find_builder(signer).filter(|builder| counted.contains(&builder.name.as_str()));
        let encoded_vote = statement.build.remarks.vote.as_deref();
        let vote =
            builder.and(encoded_vote).and_then(|written| vote::verify_contract_vote(written, key, &part));
        votes.entry(part).or_default().extend(vote);
    }
    votes
}

/// The data to create a contract for all builders that have P-256 keys, and the names of the other builders.
///
/// # Errors
/// If fewer operators have such keys than the quorum needs.
pub(crate) fn plan_contract_creation(
    policy: &Policy,
    quorum: usize,
) -> Result<(ContractCreation, Vec<String>), Error> {
    let mut keys: Vec<(&str, &PublicKey)> = Vec::new();
    let mut builders_without_key: Vec<String> = Vec::new();
    for builder in policy.builders() {
        let p256_keys = builder.unrevoked_keys().filter(|key| key.p256_coordinates().is_some());
        let key_count = keys.len();
        keys.extend(p256_keys.map(|key| (builder.operator.as_str(), key)));
        if keys.len() == key_count {
            builders_without_key.push(builder.name.clone());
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
    Ok((contract::plan_contract_creation(&data), builders_without_key))
}
