//! `audit --vote-store`: passes the dissents that `audit` finds to the webhook.
//!
//! `audit` has no key of a replica. Replicas verify the dissent in its entry, and replace the entry with a signed one.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quorate_clients::kubernetes::{KubernetesClient, ResourceCollection};
use quorate_cluster::ByProject;
use quorate_cluster::kept::{KeptVotes, KeptVotesHeader};
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_report::audit::AuditResult;
use quorate_types::error::Error;
use quorate_types::oci::Reference;
use quorate_verify::policy::ReleaseExpectations;

use super::client::{ApiStoreError, entries_in};
use super::entry::{MAX_DATA_BYTES, VoteStoreObject, image_entry_name};
use crate::vote_cache::READ_TIMEOUT;
use crate::vote_folder::hash_reference;
use crate::votes_to_keep::{has_dissent_or_conflict, select_votes_to_keep};

/// How often a write is tried while replicas change the same entry.
const WRITE_ATTEMPTS: usize = 4;

/// Writes the dissents of an audit to the store in `namespace`. Returns a note for each failure.
pub async fn store_audit_dissents(
    contexts: &ByProject<JudgingContext<'_>>,
    client: &KubernetesClient,
    namespace: &str,
    audit: &AuditResult,
) -> Vec<String> {
    let verdicts = audit.judged_by_name.values().flatten().map(|verified| &verified.verdict);
    let disputed: BTreeSet<Reference> = verdicts
        .filter(|verdict| has_dissent_or_conflict(verdict, &[]))
        .map(|verdict| verdict.repository.at_digest(verdict.digest))
        .collect();

    let entries = entries_in(namespace);
    let mut notes = Vec::new();
    for image in disputed {
        for attempt in 1..=WRITE_ATTEMPTS {
            let context = contexts
                .select(&image.repository)
                .with_deadline(READ_TIMEOUT)
                .with_purpose(VotePurpose::LastingResult);
            match Box::pin(store_dissent(&context, client, &entries, &image)).await {
                Ok(()) => {}
                // A conflict: another client has written the entry since it was read.
                Err(error) if error.status() == Some(409) && attempt < WRITE_ATTEMPTS => continue,
                Err(error) => {
                    let error =
                        Error::undecided(format!("cannot pass the dissent about `{image}` to the webhook"))
                            .caused_by(error);
                    notes.push(error.to_string_with_causes());
                }
            }
            break;
        }
    }

    notes
}

async fn store_dissent(
    context: &JudgingContext<'_>,
    client: &KubernetesClient,
    entries: &ResourceCollection,
    image: &Reference,
) -> Result<(), ApiStoreError> {
    let name = image_entry_name(hash_reference(image));
    let current: Option<VoteStoreObject> = client.get(entries, &name).await?;
    let content = current.as_ref().and_then(VoteStoreObject::decode_content).unwrap_or_default();
    let stored_bundles = KeptVotes::parse(&content).map_or_default(|kept| kept.parts.bundles);

    let location = (&image.repository).into();
    let index = fetch_required_manifest(&context.registry, image).await?;
    let (mut parts, skipped) = context.fetch_image_parts(location, index).await?;
    let judged = context
        .judge_parts(location, &mut parts, &skipped, stored_bundles.clone(), &ReleaseExpectations::default())
        .await?;

    let verified = &judged.gathered.verified_bundles;
    if !has_dissent_or_conflict(&judged.verdict, verified) {
        return Err(Error::undecided("the registry no longer returns the dissent").into());
    }

    parts.bundles =
        select_votes_to_keep(&parts, &BTreeSet::new(), verified, MAX_DATA_BYTES / 2).bundles_to_keep;
    let has_all_votes = parts.bundles.keys().all(|digest| stored_bundles.contains_key(digest));
    if has_all_votes && current.as_ref().is_some_and(VoteStoreObject::claims_dissent) {
        return Ok(());
    }

    let header = KeptVotesHeader {
        repository: image.repository.clone(),
        digest: parts.digest(),
        answered: Timestamp::UNIX_EPOCH,
        tags: BTreeMap::new(),
    };
    let content = KeptVotes { header, parts }
        .to_bytes()
        .map_err(|error| Error::undecided("the votes are too large").caused_by(error))?;
    let has_dissent = true;
    let mut entry = VoteStoreObject::unsigned(&name, image.to_string(), &content, has_dissent)?;

    if let Some(current) = current {
        entry.metadata.resource_version = current.metadata.resource_version;
        client.update(entries, &name, &entry).await?;
    } else {
        client.create(entries, &entry).await?;
    }
    Ok(())
}
