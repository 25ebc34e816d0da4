//! The statements of all builders about the images that a builder is about to sign.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use quorate_clients::registry::{CollectedBundles, Registry, RegistryError, UnlistedVotes, VoteSearch};
use quorate_judge::context::ORIGIN_TIMEOUT;
use quorate_judge::image_parts::{accepted_predicate_types, verify_any_bundle};
use quorate_types::error::Error;
use quorate_verify::attestation::{Bundle, NamedTrusts, Statement};
use quorate_verify::policy::{ImageEvidence, ImageRule, Policy};

use super::attached_votes::limit_wait_for_votes;
use super::prepared_vote::PreparedVote;
use super::request::VoteRequest;

/// Bundles that are not verified yet.
pub(super) struct ExistingVotes {
    bundles: Vec<Vec<u8>>,
    /// Why a repository of the policy could not be read.
    pub(super) failure: Option<Error>,
}

impl ExistingVotes {
    pub(super) async fn fetch(
        registry: &Registry,
        request: &VoteRequest,
        votes: &[PreparedVote],
        policy: Option<&Policy>,
    ) -> Self {
        let bundles = votes.iter().flat_map(|vote| vote.attached_votes.bundles.clone()).collect();
        let mut existing = Self { bundles, failure: None };
        let Some(policy) = policy else { return existing };

        let registry = &limit_wait_for_votes(registry, request);
        for read in fetch_votes_of_other_builders(registry, request, votes, policy).await {
            match read {
                Ok(found) => existing.bundles.extend(found.bundles),
                Err(error) => existing.failure = Some(error.into()),
            }
        }
        existing
    }

    /// Whether each read for the images of `votes` has succeeded.
    pub(super) fn is_complete_for(&self, votes: &[PreparedVote]) -> bool {
        self.failure.is_none() && votes.iter().all(PreparedVote::has_read_all_votes)
    }

    /// The statements of quorate's own types, without a check of their signatures.
    pub(super) fn list_statements(&self) -> Vec<Statement> {
        let bundles = self.bundles.iter().filter_map(|bytes| Bundle::parse(bytes).ok());
        bundles.map(|bundle| bundle.statement().clone()).collect()
    }

    pub(super) fn verify(&self, policy: &Policy, trusts: &NamedTrusts) -> ImageEvidence {
        let mut evidence = ImageEvidence::default();
        for attestation in
            self.bundles.iter().filter_map(|bytes| verify_any_bundle(bytes, policy, trusts).ok())
        {
            attestation.add_to(&mut evidence);
        }
        evidence
    }
}

/// Whether the policy shows that the project has moved, or has copies.
pub(super) fn has_several_addresses(policy: &Policy, request: &VoteRequest) -> bool {
    let repository = &request.image.repository;
    let has_several = |rule: &&ImageRule| {
        rule.sources.len() > 1 || rule.accepted_names().iter().any(|name| name != repository)
    };
    policy.rules_for_repository(repository).iter().any(has_several)
}

/// The votes of all builders, from each repository that a check reads. A repository that cannot be read is an error
/// in the list, so that the others still count.
async fn fetch_votes_of_other_builders(
    registry: &Registry,
    request: &VoteRequest,
    votes: &[PreparedVote],
    policy: &Policy,
) -> Vec<Result<CollectedBundles, RegistryError>> {
    let own = &request.image.repository;
    let may_have_moved = has_several_addresses(policy, request);
    // The caller has already read the votes in `request.vote_repository`.
    if request.vote_repository == *own && !may_have_moved {
        return Vec::new();
    }

    let names = policy.rules_for_repository(own).into_iter().flat_map(ImageRule::accepted_names);
    let repositories: BTreeSet<_> = names.chain([own]).collect();
    let (slots, types) = (&policy.slots(), &accepted_predicate_types(policy, own));
    let impatient = &registry.with_deadline(registry.time_left().min(ORIGIN_TIMEOUT));
    let unlisted = if may_have_moved { UnlistedVotes::Read } else { UnlistedVotes::Skip };

    let reads = repositories.into_iter().flat_map(|repository| {
        let registry = if repository == own { registry } else { impatient };
        votes.iter().map(move |vote| async move {
            let search =
                VoteSearch { repository, subject: vote.subject.digest, slots, predicate_types: types };
            registry.read_votes(search, unlisted).await
        })
    });
    join_all(reads.collect::<Vec<_>>()).await
}
