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
    /// Whether a vote for this result would contradict no other vote.
    pub(super) async fn fits_other_votes(
        &self,
        job: &RebuildJob,
        built: &BuildContent,
    ) -> Result<bool, Error> {
        let is_flake = match &self.machine {
            Some(machine) => matches!(machine.recipe, BuildRecipe::Flake(_)),
            None => self.build_folder(job, FIRST_BUILD).is_of_flake(),
        };
        let compares_images = self.agreement(&job.repository, job.target.as_deref()) == AgreementLevel::Image;
        // Two runs of a command usually pack one image into different archives.
        if !self.is_policy_fetched || !self.stores_votes() || (compares_images && !is_flake) {
            return Ok(true);
        }

        // A merge job only sees the image, and states this hash instead of a narHash. The builder must not adopt it: an
        // attacker could vote like that before CI, whose real narHash would then differ.
        let of_image = compares_images.then(|| hash_image_id(built.config_digest));
        let stated = self.fetch_stated_nar_hashes(job).await?;
        Ok(stated.into_iter().all(|other| other == built.nar_hash || Some(other) == of_image))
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
