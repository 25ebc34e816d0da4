//! Gives the check of release logs what a cluster has read.

#[cfg(feature = "anchor-evm")]
use std::collections::BTreeSet;
use std::sync::Arc;
#[cfg(feature = "anchor-evm")]
use std::sync::Mutex;
use std::time::Duration;

#[cfg(feature = "anchor-evm")]
use quorate_judge::contract_check::{ContractAnswer, query_contract};
use quorate_judge::log_check::{ReleaseLogProblem, ReleaseLogSource};
#[cfg(feature = "anchor-evm")]
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::{Reference, Tag};
#[cfg(feature = "anchor-evm")]
use quorate_verify::policy::ContractRule;
#[cfg(feature = "anchor-evm")]
use quorate_verify::policy::Policy;
use quorate_verify::policy::{ReleaseLogRule, Verdict};
use quorate_verify::release_log::ReleaseLog;
use quorate_verify::tlog::InclusionProof;

use super::requester::Requester;
use super::vote_cache::{LogCacheLimits, READ_TIMEOUT, RulesGeneration, VoteCache};

/// After this, a request waits until the log is read again.
const LOG_MAX_AGE: Duration = Duration::from_secs(60);
/// If the log lacks a release, a request waits for a new read after this: the release may be new.
const LOG_MAX_AGE_IF_MISSING: Duration = Duration::from_secs(5);

/// Data for the release log check of a request from a cluster.
pub(super) struct ClusterLogSource<'a> {
    pub(super) votes: &'a Arc<VoteCache>,
    /// Contracts that have counted the votes on an image.
    #[cfg(feature = "anchor-evm")]
    pub(super) counted_by_contract: &'a Mutex<BTreeSet<(ContractRule, Reference)>>,
    pub(super) generation: &'a Arc<RulesGeneration>,
    pub(super) requester: Requester<'a>,
    /// While the registry of the image cannot be read: the log proofs that were kept.
    pub(super) kept_proofs: Option<&'a Vec<InclusionProof>>,
}

impl ReleaseLogSource for ClusterLogSource<'_> {
    async fn fetch_log(
        &self,
        log_rule: &ReleaseLogRule,
        needs_newer_copy: bool,
    ) -> Result<Arc<ReleaseLog>, ReleaseLogProblem> {
        if self.kept_proofs.is_some() {
            let key = log_rule.key();
            let why =
                format!("the registry cannot be read, and no kept proof shows what the log `{key}` has");
            return Err(ReleaseLogProblem::Unavailable(
                Error::outage(why).hint("try again when the registry answers"),
            ));
        }

        let registry = self.votes.client(self.generation, READ_TIMEOUT);
        let limits = LogCacheLimits {
            max_age: if needs_newer_copy { LOG_MAX_AGE_IF_MISSING } else { LOG_MAX_AGE },
            max_age_in_outage: self.generation.rules.stale_period(),
            // Afterwards there is time to read the proofs that are attached to the image.
            timeout: self.requester.time_left() / 2,
            down_after: self.requester.caller.down_after(false),
        };
        self.generation.logs.get_or_fetch(registry, log_rule, limits).await
    }

    async fn fetch_proofs(&self, image: &Reference) -> Result<Vec<InclusionProof>, Error> {
        if let Some(kept) = self.kept_proofs {
            return Ok(kept.clone());
        }

        let found =
            self.votes.get_or_fetch_votes(self.generation, &image.clone().into(), self.requester).await;
        Ok(found.map_or_default(|found| found.image.proofs.clone()))
    }

    async fn judge_previous_release(&self, image: &Reference, tag: &Tag) -> Result<Option<Verdict>, Error> {
        match self.votes.get_or_fetch_votes(self.generation, &image.clone().into(), self.requester).await {
            Ok(found) => Ok(Some(found.image.judge_as_leaving(&self.generation.rules, tag))),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(Error::clone(&error)),
        }
    }

    #[cfg(feature = "anchor-evm")]
    async fn ask_contract(
        &self,
        policy: &Policy,
        contract: &ContractRule,
        verdict: &Verdict,
    ) -> Result<ContractAnswer, Error> {
        let cache_key = (contract.clone(), verdict.repository.at_digest(verdict.digest));
        if lock(self.counted_by_contract).contains(&cache_key) {
            return Ok(ContractAnswer::Counted);
        }

        // A shorter request ends first, so that its time limit does not make the contract unreachable.
        let time_limit = self.requester.time_left().max(self.requester.caller.down_after(false));
        let registry = self.votes.client(self.generation, time_limit);
        let answer = query_contract(&registry, policy, contract, verdict).await?;

        if matches!(answer, ContractAnswer::Counted) {
            // A contract never removes a release.
            lock(self.counted_by_contract).insert(cache_key);
        }
        Ok(answer)
    }
}
