//! Reads the release logs, proofs and images that the [rules of release logs](quorate_verify::release_log::check) need.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::{join_all, try_join_all};
use quorate_clients::registry::Registry;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::media_type::LOG_PROOF;
use quorate_types::oci::{Descriptor, Digest, Manifest, Reference, Repository, Tag};
use quorate_types::reason::Reason;
pub use quorate_verify::checked_release::ReleaseLogCheck;
#[cfg(feature = "anchor-evm")]
use quorate_verify::checked_release::format_contract_address;
pub use quorate_verify::offline::{collect_log_proofs, parse_log_proof};
#[cfg(feature = "anchor-evm")]
use quorate_verify::policy::ContractRule;
use quorate_verify::policy::{Policy, Refusal, ReleaseExpectations, ReleaseLogRule, Verdict};
use quorate_verify::release_log::check::{
    MAX_NEWER_RELEASES_JUDGED, ReleaseLogQuery, TagToConfirm, can_pass_without_log,
};
pub use quorate_verify::release_log::check::{ReleaseLogProblem, collect_repository_names};
use quorate_verify::release_log::log::{ReleaseLog, ReleaseLogEntry, ReleaseLogError};
use quorate_verify::tlog::InclusionProof;

use super::context::JudgingContext;
#[cfg(feature = "anchor-evm")]
use super::contract_check::{ContractAnswer, query_contract};
use super::image_parts::{fetch_attached_proofs, locate_manifest};
use super::shared_checks::RunLogCache;

const MAX_LOG_LAYER_BYTES: u64 = 4 << 20;

/// Data for the release log check: online, or from the webhook's cache.
pub trait ReleaseLogSource: Sync {
    /// The release log of a rule. With `needs_newer_copy`, the log that was returned before lacks a release.
    fn fetch_log(
        &self,
        log_rule: &ReleaseLogRule,
        needs_newer_copy: bool,
    ) -> impl Future<Output = Result<Arc<ReleaseLog>, ReleaseLogProblem>> + Send;
    /// The log proofs that are attached to an image.
    fn fetch_proofs(
        &self,
        image: &Reference,
    ) -> impl Future<Output = Result<Vec<InclusionProof>, Error>> + Send;
    /// Judges an image as the release that `tag` is to leave. `None` if the registry does not have the image.
    fn judge_previous_release(
        &self,
        image: &Reference,
        tag: &Tag,
    ) -> impl Future<Output = Result<Option<Verdict>, Error>> + Send;
    /// Whether a contract has counted the votes of a release. Fails if the registry must
    /// be read for that, and cannot be.
    #[cfg(feature = "anchor-evm")]
    fn ask_contract(
        &self,
        policy: &Policy,
        contract: &ContractRule,
        verdict: &Verdict,
    ) -> impl Future<Output = Result<ContractAnswer, Error>> + Send;
}

/// Checks an approved release against the release logs and contracts of the policy. `tag` is the tag
/// in the request, if it has one.
///
/// # Errors
/// If a log or a contract could not be read.
pub async fn check_release_logs(
    source: &impl ReleaseLogSource,
    policy: &Policy,
    tag: Option<&Tag>,
    mut verdict: Verdict,
) -> Result<ReleaseLogCheck, Error> {
    let mut entries = Vec::new();
    let mut unreachable_logs = Vec::new();
    for log_rule in policy.release_logs_for(&verdict.repository.clone()) {
        if verdict.approval().is_none() {
            break;
        }
        match Box::pin(check_release_log(source, policy, log_rule, tag, &verdict)).await {
            Ok(Some(entry)) => entries.push(entry),
            Ok(None) => unreachable_logs.push(log_rule.key().name().to_owned()),
            Err(ReleaseLogProblem::Refused(refusal)) => verdict = verdict.with_refusal(refusal),
            Err(ReleaseLogProblem::Unavailable(error)) => return Err(error),
        }
    }

    #[cfg(feature = "anchor-evm")]
    let mut check = check_contracts(source, policy, verdict).await?;
    #[cfg(not(feature = "anchor-evm"))]
    let mut check = ReleaseLogCheck::new(verdict);

    check.entries = entries;
    check.unreachable_logs.extend(unreachable_logs);
    Ok(check)
}

/// Checks an approved release against the contracts of the policy, but not against its logs.
///
/// # Errors
/// If a contract could not be read.
#[cfg(feature = "anchor-evm")]
pub async fn check_contracts(
    source: &impl ReleaseLogSource,
    policy: &Policy,
    mut verdict: Verdict,
) -> Result<ReleaseLogCheck, Error> {
    let mut counted_contracts = Vec::new();
    let mut unreachable_logs = Vec::new();
    for contract in policy.contracts_for(&verdict.repository.clone()) {
        if verdict.approval().is_none() {
            break;
        }

        let address = format_contract_address(contract);
        match source.ask_contract(policy, contract, &verdict).await? {
            ContractAnswer::Counted => counted_contracts.push(address),
            ContractAnswer::NotCounted => {
                let detail = format!("the contract {address} has not counted the votes of this release");
                verdict = verdict.with_refusal(Refusal { reason: Reason::AnchorMissing, detail });
            }
            ContractAnswer::Unusable(ReleaseLogProblem::Refused(refusal)) => {
                verdict = verdict.with_refusal(refusal);
            }
            ContractAnswer::Unusable(ReleaseLogProblem::Unavailable(error)) => {
                if !can_pass_without_log(contract.may_be_missed, &error) {
                    return Err(error);
                }
                unreachable_logs.push(address);
            }
        }
    }

    Ok(ReleaseLogCheck { verdict, entries: Vec::new(), counted_contracts, unreachable_logs })
}

/// The entry of an approved release in one log. `None` if the log is down, and the policy accepts that.
async fn check_release_log(
    source: &impl ReleaseLogSource,
    policy: &Policy,
    log_rule: &ReleaseLogRule,
    tag: Option<&Tag>,
    verdict: &Verdict,
) -> Result<Option<ReleaseLogEntry>, ReleaseLogProblem> {
    let query = &ReleaseLogQuery::new(policy, log_rule, verdict);
    let image = &verdict.repository.at_digest(verdict.digest);
    let tag = tag.and_then(|tag| query.tag_to_confirm(tag));

    let mut log = match source.fetch_log(log_rule, false).await {
        Ok(log) => log,
        Err(problem) => {
            // An attached proof can replace the log, unless the log must confirm a tag.
            let proofs =
                if tag.is_none() { source.fetch_proofs(image).await.unwrap_or_default() } else { Vec::new() };
            return match (query.find_in_proofs(&proofs), problem) {
                (Some(entry), _) => Ok(Some(entry)),
                (None, ReleaseLogProblem::Unavailable(error))
                    if can_pass_without_log(log_rule.may_be_missed, &error) =>
                {
                    Ok(None)
                }
                (None, problem) => Err(problem),
            };
        }
    };

    let mut entry = query.find_in_log(&log)?;
    if entry.is_none() {
        // Witnesses signed the proof, so it counts even if the registry returned an old log.
        entry = query.find_in_proofs(&source.fetch_proofs(image).await?);
    }

    // The copy of the log may be old, and lack this release or the first release of this repository.
    let lacks_repository = matches!(tag, Some(TagToConfirm::Mutable(_))) && query.is_mirror(&log);
    if (entry.is_none() || lacks_repository)
        && let Ok(newer_copy) = source.fetch_log(log_rule, true).await
    {
        log = newer_copy;
        if entry.is_none() {
            entry = query.find_in_log(&log)?;
        }
    }

    let entry = entry.ok_or_else(|| query.refusal_for_missing_entry(&log))?;
    query.check_contradictions(&log, &entry)?;

    match tag {
        None => {}
        Some(TagToConfirm::OtherVersion(tag)) => {
            query.check_checkpoint_age(&log, tag, clock::now())?;
            query.check_version_tag(&log, tag)?;
        }
        Some(TagToConfirm::Mutable(tag)) => {
            query.check_checkpoint_age(&log, tag, clock::now())?;
            check_tag_names_newest(source, query, &log, tag, verdict).await?;
        }
    }
    Ok(Some(entry))
}

/// Refuses a tag if it should have moved to a newer release in the log.
async fn check_tag_names_newest(
    source: &impl ReleaseLogSource,
    query: &ReleaseLogQuery<'_>,
    log: &ReleaseLog,
    tag: &Tag,
    verdict: &Verdict,
) -> Result<(), ReleaseLogProblem> {
    let repository = &verdict.repository;
    let now = clock::now();
    if query.find_newer_entries(log, tag, verdict, now).is_empty() {
        return Ok(());
    }

    // A verdict on one platform does not tell how new the whole release is.
    let current = source
        .judge_previous_release(&repository.at_digest(verdict.digest), tag)
        .await?
        .ok_or_else(|| {
            Error::undecided(format!("the image that `{tag}` named was deleted during the check"))
                .hint("run the same command again")
        })?;

    let entries = query.find_newer_entries(log, tag, &current, now);
    for entry in entries.iter().take(MAX_NEWER_RELEASES_JUDGED) {
        let newer_image = repository.at_digest(entry.release.index_digest());
        // It is judged like the current release: as if the tag named it already.
        let newer_verdict = source.judge_previous_release(&newer_image, tag).await?;
        if let Some(refusal) = query.refuse_if_outdated(tag, entry, &current, newer_verdict.as_ref())? {
            return Err(refusal.into());
        }
    }

    if entries.len() > MAX_NEWER_RELEASES_JUDGED {
        return Err(query.too_many_newer_error(tag, entries.len()).into());
    }
    Ok(())
}

/// Reads release logs and proofs from registries.
pub struct RegistryLogSource<'a> {
    pub context: &'a JudgingContext<'a>,
    pub logs: RunLogCache,
}

impl<'a> RegistryLogSource<'a> {
    /// A source that reads each log again, unless the verdicts of the context share their logs.
    pub fn new(context: &'a JudgingContext<'a>) -> Self {
        Self { context, logs: context.shared_logs().cloned().unwrap_or_default() }
    }

    /// Log proofs that let a release be verified offline: new ones from the current logs, or
    /// else those attached to the image.
    pub async fn collect_offline_proofs(
        &self,
        policy: &Policy,
        verdict: &Verdict,
    ) -> Result<Vec<InclusionProof>, Error> {
        let mut proofs = Vec::new();
        for log_rule in policy.release_logs_for(&verdict.repository) {
            let log = self.fetch_log(log_rule, false).await.ok();
            let names = collect_repository_names(policy, verdict);
            let fresh_proof =
                log.and_then(|log| log.inclusion_proof(log.find_index(verdict.digest, &names)? as u64));
            match fresh_proof {
                Some(proof) => proofs.push(proof),
                None => {
                    proofs.extend(self.fetch_proofs(&verdict.repository.at_digest(verdict.digest)).await?);
                }
            }
        }
        Ok(proofs)
    }

    /// Reads the logs in advance, while other data is fetched. A read that fails is
    /// repeated when the log is needed.
    pub async fn prefetch_logs(&self, policy: &Policy, repository: &Repository) {
        join_all(
            policy.release_logs_for(repository).into_iter().map(|log_rule| self.fetch_log(log_rule, false)),
        )
        .await;
    }
}

impl ReleaseLogSource for RegistryLogSource<'_> {
    async fn fetch_log(
        &self,
        log_rule: &ReleaseLogRule,
        _: bool,
    ) -> Result<Arc<ReleaseLog>, ReleaseLogProblem> {
        let cell = self.logs.cell_for(log_rule);

        // The rest of the time is for the proofs that are attached to the image.
        let timeout = self.context.registry.time_left() / 2;
        let reading = async {
            let timeout_message = || format!("the log `{}` could not be read in time", log_rule.key());
            let read =
                tokio::time::timeout(timeout, fetch_release_log(&self.context.registry, log_rule)).await;
            read.unwrap_or_else(|_| Err(ReleaseLogProblem::Unavailable(Error::outage(timeout_message()))))
                .map(Arc::new)
        };
        cell.get_or_try_init(|| reading).await.cloned()
    }

    async fn fetch_proofs(&self, image: &Reference) -> Result<Vec<InclusionProof>, Error> {
        let quorate_types::oci::TagOrDigest::Digest(digest) = &image.target else { return Ok(Vec::new()) };
        let found = fetch_attached_proofs(&self.context.registry, &image.repository, *digest).await?;
        Ok(found.map_or_default(parse_log_proofs))
    }

    async fn judge_previous_release(&self, image: &Reference, tag: &Tag) -> Result<Option<Verdict>, Error> {
        let context = self.context.with_own_memory();
        let (supplier, raw) = match locate_manifest(&context.registry, image).await {
            Err(error) if error.is_not_found() => return Ok(None),
            located => located?,
        };

        let expected = ReleaseExpectations::for_tagged_release(tag);
        let judged =
            context.with_client(supplier).fetch_and_judge((&image.repository).into(), raw, &expected).await?;
        Ok(Some(judged.verdict))
    }

    #[cfg(feature = "anchor-evm")]
    async fn ask_contract(
        &self,
        policy: &Policy,
        contract: &ContractRule,
        verdict: &Verdict,
    ) -> Result<ContractAnswer, Error> {
        query_contract(&self.context.registry, policy, contract, verdict).await
    }
}

/// The log proofs in a manifest that is attached to an image. Invalid ones are left out.
pub fn parse_log_proofs(manifest: Vec<u8>) -> Vec<InclusionProof> {
    let layers = Manifest::parse(manifest).map_or_default(|manifest| manifest.layers);
    let proofs = layers.into_iter().filter(|layer| layer.media_type == LOG_PROOF);
    proofs.filter_map(|layer| parse_log_proof(&layer.data?)).collect()
}

pub async fn fetch_release_log(
    registry: &Registry,
    log_rule: &ReleaseLogRule,
) -> Result<ReleaseLog, ReleaseLogProblem> {
    fetch_release_log_at(registry, log_rule, log_rule.reference()).await.map(|(log, _)| log)
}

/// Reads a release log that may be under another tag than the policy names. Also returns the digest of its manifest.
pub async fn fetch_release_log_at(
    registry: &Registry,
    log_rule: &ReleaseLogRule,
    location: &Reference,
) -> Result<(ReleaseLog, Digest), ReleaseLogProblem> {
    let key = log_rule.key();
    let unavailable = |error: Error| {
        let why = format!("the log `{key}`, which the policy requires, could not be read");
        ReleaseLogProblem::Unavailable(Error::undecided(why).caused_by(error))
    };
    let invalid = |error: ReleaseLogError| {
        let detail = format!("the log `{key}` at `{location}`: {error}");
        ReleaseLogProblem::Refused(Refusal { reason: Reason::AnchorInvalid, detail })
    };

    // A log may be as large as all votes on an image, so it gets a memory limit of its own.
    let registry = &registry.with_memory_share(1);
    let repository = &location.repository;
    let read = |client: Registry| async move { client.fetch_tagged_artifact(location).await };
    let found = registry.find_supplier(repository, read).await.map_err(unavailable)?;
    let Some((supplier, bytes)) = found else {
        let detail = format!("there is no log `{key}` at `{location}`");
        return Err(ReleaseLogProblem::Refused(Refusal { reason: Reason::AnchorMissing, detail }));
    };
    let manifest = Manifest::parse(bytes).map_err(|error| invalid(error.into()))?;

    let parts = ReleaseLog::layers_to_fetch(&manifest).map_err(invalid)?.into_iter().map(async |layer| {
        let Descriptor { digest, size, .. } = *layer;
        let read = |client: Registry| async move {
            client.fetch_blob(repository, digest, Some(size), MAX_LOG_LAYER_BYTES).await
        };
        let found = supplier.read_mirror_or_origin(repository, read).await?;
        Ok::<_, Error>(found.map(|bytes| (digest, bytes)))
    });
    let parts = try_join_all(parts).await.map_err(unavailable)?;
    let parts: BTreeMap<Digest, Vec<u8>> = parts.into_iter().flatten().collect();
    Ok((ReleaseLog::parse(&manifest, &parts, &log_rule.log).map_err(invalid)?, manifest.digest()))
}
