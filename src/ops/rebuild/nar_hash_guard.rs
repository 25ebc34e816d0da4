//! Keeps a fetched policy from making this builder block a release (invariant 57).
//!
//! A verifier may compare narHashes although the fetched policy does not, and may trust a key that this policy omits. So each
//! vote is compared, without a check of its signature.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use quorate_clients::registry::{UnlistedVotes, VoteSearch};
use quorate_judge::image_parts::VOTE_PREDICATE_TYPES;
use quorate_rebuild::job::RebuildJob;
use quorate_rebuild::machine::BuildRecipe;
use quorate_storage::pushed_config::hash_image_id;
use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_verify::attestation::{BuildContent, Bundle, StatementClaim};
use quorate_verify::policy::AgreementLevel;

use super::RebuildRun;
use super::disk_space::FIRST_BUILD;

impl RebuildRun<'_> {
    /// The result as a vote may state it. `None` if it would contradict another vote.
    pub(super) async fn fit_to_other_votes(
        &self,
        job: &RebuildJob,
        built: BuildContent,
    ) -> Result<Option<BuildContent>, Error> {
        let is_flake = match &self.machine {
            Some(machine) => matches!(machine.recipe, BuildRecipe::Flake(_)),
            None => self.build_folder(job, FIRST_BUILD).is_of_flake(),
        };
        // Two runs of a command usually pack one image into different archives.
        let may_differ =
            !is_flake && self.agreement(&job.repository, job.target.as_deref()) == AgreementLevel::Image;
        if !self.is_policy_fetched || !self.stores_votes() || may_differ {
            return Ok(Some(built));
        }

        let stated = self.fetch_stated_nar_hashes(job).await?;
        // A merge job only sees the image, and states this narHash for it.
        let of_image = hash_image_id(built.config_digest);
        let fitting =
            [built.nar_hash, of_image].into_iter().find(|own| stated.iter().all(|other| other == own));
        Ok(fitting.map(|nar_hash| BuildContent { nar_hash, ..built }))
    }

    async fn fetch_stated_nar_hashes(&self, job: &RebuildJob) -> Result<BTreeSet<NarHash>, Error> {
        let registry = self.step_registry().for_new_run();
        let slots = &self.context.policy.slots();
        let reads = self.context.vote_repositories(&job.repository).into_iter().map(|repository| {
            let search = VoteSearch {
                repository,
                subject: job.manifest,
                slots,
                predicate_types: &VOTE_PREDICATE_TYPES,
            };
            registry.read_votes(search, UnlistedVotes::Read)
        });
        let found = try_join_all(reads.collect::<Vec<_>>()).await?;

        let bundles =
            found.iter().flat_map(|votes| &votes.bundles).filter_map(|bytes| Bundle::parse(bytes).ok());
        let hashes = bundles.filter_map(|bundle| {
            let statement = bundle.statement();
            let is_for_job = statement.claim == StatementClaim::Build
                && (statement.subject, &statement.build.commit, &statement.build.target)
                    == (job.manifest, &job.commit, &job.target);
            is_for_job.then_some(statement.build.content.nar_hash)
        });
        Ok(hashes.collect())
    }
}
