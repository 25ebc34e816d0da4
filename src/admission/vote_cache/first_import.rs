//! Answers requests while a new replica still imports the kept votes of the cluster.
//!
//! The votes that are not imported yet may have a dissent. So a request first imports the entry of its own image, or
//! waits for the end of the import.

use std::collections::HashSet;
use std::sync::{Arc, Mutex};

use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Reference, TagOrDigest};
use tokio::time::{Instant, timeout_at};

use super::{ImageVotes, RulesGeneration, VoteCache};
use crate::admission::api_store::KubernetesVoteStore;
use crate::sync::lock;

/// The state of a replica until it has all kept votes.
pub(super) struct FirstImport {
    store: Option<Arc<KubernetesVoteStore>>,
    has_other_replicas: bool,
    /// The images whose entries were imported for requests.
    imported: Mutex<HashSet<Reference>>,
}

impl VoteCache {
    pub(in crate::admission) fn begin_first_import(
        &self,
        store: Option<Arc<KubernetesVoteStore>>,
        has_other_replicas: bool,
    ) {
        let import = FirstImport { store, has_other_replicas, imported: Mutex::default() };
        self.first_import.send_replace(Some(Arc::new(import)));
    }

    pub(in crate::admission) fn end_first_import(&self) {
        self.first_import.send_replace(None);
    }

    /// Whether requests should go to other replicas, because these have all kept votes already.
    pub(in crate::admission) fn is_behind_other_replicas(&self) -> bool {
        self.first_import.borrow().as_ref().is_some_and(|import| import.has_other_replicas)
    }

    /// The votes on an image, by `deadline`, with all votes that the cluster has kept.
    pub(in crate::admission) async fn get_or_fetch_votes(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        namespace: &str,
        deadline: Instant,
    ) -> Result<ImageVotes, Arc<Error>> {
        let find_votes = || self.find_votes(generation, name, namespace, deadline);
        let Some(import) = self.first_import.borrow().clone() else { return find_votes().await };

        // The kept digest of a tag can be in any entry, so only the registry can resolve a tag.
        let find_early = || async {
            find_votes().await.ok().filter(|votes| name.resolved_tag().is_none() || !votes.uses_kept_votes)
        };
        let digest = match name.reference.target {
            TagOrDigest::Digest(digest) => Some(digest),
            TagOrDigest::Tag(_) => match find_votes().await {
                Ok(votes) if !votes.uses_kept_votes => Some(votes.image.candidate.digest()),
                Err(error) if !error.is_outage() => return Err(error),
                _ => None,
            },
        };

        if let Some(digest) = digest
            && self
                .try_import_entry(&import, generation, name.reference.repository.at_digest(digest), deadline)
                .await
            && let Some(votes) = find_early().await
            && votes.image.candidate.digest() == digest
        {
            return Ok(votes);
        }

        let mut state = self.first_import.subscribe();
        if timeout_at(deadline, state.wait_for(Option::is_none)).await.is_err() {
            let message =
                "the webhook has just started, and still reads its kept votes; the next request may succeed";
            return Err(Arc::new(Error::undecided(message)));
        }

        find_votes().await
    }

    /// Returns whether the folder has all votes that the store has on an image.
    async fn try_import_entry(
        &self,
        import: &FirstImport,
        generation: &RulesGeneration,
        image: Reference,
        deadline: Instant,
    ) -> bool {
        let Some(store) = &import.store else { return false };
        if lock(&import.imported).contains(&image) {
            return true;
        }

        let result =
            timeout_at(deadline, Box::pin(store.import_image(&image, &self.folder, &generation.rules))).await;
        let is_imported = matches!(result, Ok(Ok(())));
        if is_imported {
            lock(&import.imported).insert(image);
        }
        is_imported
    }
}
