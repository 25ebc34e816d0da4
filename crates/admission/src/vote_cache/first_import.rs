//! Answers requests while a new replica still imports the kept votes of the cluster.
//!
//! The votes that are not imported yet may have a dissent. So a request first imports the entries of its own image
//! and tag, or waits for the end of the import.

use std::sync::{Arc, Mutex};

use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::Reference;
use quorate_types::oci::image_name::ImageName;
use tokio::time::{Instant, timeout_at};

use super::{FirstImport, ImageVotes, ReadOutcome, RulesGeneration, VoteCache, is_access_failure};
use crate::requester::Requester;
use crate::vote_store::KubernetesVoteStore;

impl VoteCache {
    pub(crate) fn begin_first_import(
        &self,
        store: Option<Arc<KubernetesVoteStore>>,
        has_other_replicas: bool,
    ) {
        let import = FirstImport { store, has_other_replicas, imported: Mutex::default() };
        self.first_import.send_replace(Some(Arc::new(import)));
    }

    pub(crate) fn end_first_import(&self) {
        self.first_import.send_replace(None);
    }

    pub(crate) fn is_importing(&self) -> bool {
        self.first_import.borrow().is_some()
    }

    /// Whether requests should go to other replicas, because these have all kept votes already.
    pub(crate) fn is_behind_other_replicas(&self) -> bool {
        self.first_import.borrow().as_ref().is_some_and(|import| import.has_other_replicas)
    }

    /// The votes on an image, by the deadline of the request, with all votes that the cluster has kept.
    pub(crate) async fn get_or_fetch_unless_exempt(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        requester: Requester<'_>,
    ) -> Result<ReadOutcome<ImageVotes>, Arc<Error>> {
        let import = self.first_import.borrow().clone();
        let outcome = match import {
            None => self.find_votes(generation, name, requester).await,
            Some(import) => Box::pin(self.find_during_import(&import, generation, name, requester)).await,
        }?;

        if let ReadOutcome::Votes(votes) = &outcome {
            generation.remember_approval(name, &votes.image);
        }
        Ok(outcome)
    }

    /// Like [`Self::get_or_fetch_unless_exempt`], for a caller that needs votes. A read by digest ignores exemptions.
    pub(crate) async fn get_or_fetch_votes(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        requester: Requester<'_>,
    ) -> Result<ImageVotes, Arc<Error>> {
        match self.get_or_fetch_unless_exempt(generation, name, requester).await? {
            ReadOutcome::Votes(votes) => Ok(votes),
            ReadOutcome::Exempt(digest) => Err(Arc::new(Error::undecided(format!(
                "the votes on the exempt digest {digest} were not read"
            )))),
        }
    }

    async fn find_during_import(
        self: &Arc<Self>,
        import: &FirstImport,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        requester: Requester<'_>,
    ) -> Result<ReadOutcome<ImageVotes>, Arc<Error>> {
        let find_votes = |requester| self.find_votes(generation, name, requester);
        let deadline = requester.deadline;

        let mut image = Some(name.reference.clone());
        if name.resolved_tag().is_some() {
            // If the registry hangs, the other half of the time is for the store.
            let first_half = requester.with_time_share(2);
            image = match find_votes(first_half).await {
                Ok(ReadOutcome::Votes(ImageVotes { image, access_failure: None })) => Some(image.reference()),
                exempt @ Ok(ReadOutcome::Exempt(_)) => return exempt,
                // Half of the time can be too short to show an outage.
                Err(error) if !is_access_failure(&error) && !first_half.time_left().is_zero() => {
                    return Err(error);
                }
                _ if self.try_import(import, generation, &name.reference, deadline).await => {
                    self.resolve_kept(&generation.rules, &name.reference)
                }
                _ => None,
            };
        }

        if let Some(image) = image
            && self.try_import(import, generation, &image, deadline).await
            && let Ok(ReadOutcome::Votes(votes)) = find_votes(requester).await
            && votes.image.reference() == image
        {
            return Ok(ReadOutcome::Votes(votes));
        }

        let mut state = self.first_import.subscribe();
        if timeout_at(deadline, state.wait_for(Option::is_none)).await.is_err() {
            let message =
                "the webhook has just started, and still reads its kept votes; the next request may succeed";
            return Err(Arc::new(Error::undecided(message)));
        }

        find_votes(requester).await
    }

    /// Returns whether the folder has all votes that the store has on an image, or all digests of a tag.
    async fn try_import(
        &self,
        import: &FirstImport,
        generation: &RulesGeneration,
        image: &Reference,
        deadline: Instant,
    ) -> bool {
        let Some(store) = &import.store else { return false };
        if lock(&import.imported).contains(image) {
            return true;
        }

        let result =
            timeout_at(deadline, Box::pin(store.import_image(image, &self.folder, &generation.rules))).await;
        let is_imported = matches!(result, Ok(Ok(true)));
        if is_imported {
            lock(&import.imported).insert(image.clone());
        }
        is_imported
    }
}
