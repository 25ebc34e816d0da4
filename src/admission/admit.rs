//! `webhook` and `node verify`: whether a cluster may run an image.
//!
//! Votes are cached, not verdicts: each request is decided by the current rules and the current time.

#[cfg(feature = "anchor-evm")]
use std::collections::BTreeSet;
#[cfg(feature = "anchor-evm")]
use std::sync::Mutex;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use futures_util::future::join_all;
use quorate_cluster::review::DecidedImage;
use quorate_cluster::{AdmissionDecision, ImagePull, ImageUse, RepositoryAdmission, Workload};
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Reference, TagOrDigest};
#[cfg(feature = "anchor-evm")]
use quorate_verify::policy::ContractRule;

use super::log_cache::{ClusterLogSource, ReleaseLogCache};
use super::refresh::UsedImages;
use super::rules::AdmissionRules;
use super::vote_cache::{ImageVotes, READ_TIMEOUT, ReadCompleteness, RulesGeneration, VoteCache};
use super::vote_import::{SharedVotes, import_replica_votes};
use super::vote_store::VoteFolder;
use crate::clock;
use crate::ops::answer::{answer_from_error, describe_verdict};
use crate::ops::log_check::{ReleaseLogCheck, check_release_logs};
use crate::registry::Registry;
use crate::sync::{lock_for_reading, lock_for_writing};

/// The size limit of a page of cached votes for another replica, in bytes.
pub const MAX_SHARED_PAGE_BYTES: usize = 32 << 20;

/// The answer for one image.
pub(crate) struct ImageDecision {
    pub(crate) decision: AdmissionDecision,
    /// The reason for the answer, in one line. Empty for a plain approval.
    pub(crate) reason: String,
    /// Whether the registry is down, so that kept votes decided.
    pub(crate) uses_kept_votes: bool,
}

impl ImageDecision {
    /// The answer for an image that could not be judged.
    pub(crate) fn from_error(error: &Error) -> Self {
        let (decision, reason) = answer_from_error(error);
        Self { decision, reason, uses_kept_votes: false }
    }
}

/// Decides for a cluster which images may run.
pub struct AdmissionGuard {
    generation: RwLock<Arc<RulesGeneration>>,
    pub(super) votes: Arc<VoteCache>,
    pub(super) used_images: UsedImages,
    logs: ReleaseLogCache,
    /// Contracts that have counted the votes on an image.
    #[cfg(feature = "anchor-evm")]
    counted_by_contract: Mutex<BTreeSet<(ContractRule, Reference)>>,
}

impl AdmissionGuard {
    /// A guard that reads votes from `registry` and keeps them in `folder`.
    pub fn new(rules: AdmissionRules, registry: Registry, folder: VoteFolder) -> Arc<Self> {
        Arc::new(Self {
            generation: RwLock::new(RulesGeneration::new(rules)),
            votes: VoteCache::new(registry, folder),
            used_images: UsedImages::default(),
            logs: ReleaseLogCache::default(),
            #[cfg(feature = "anchor-evm")]
            counted_by_contract: Mutex::default(),
        })
    }

    fn generation(&self) -> Arc<RulesGeneration> {
        lock_for_reading(&self.generation).clone()
    }

    /// The current rules.
    pub fn rules(&self) -> Arc<AdmissionRules> {
        self.generation().rules.clone()
    }

    /// A page of the kept votes, for another replica: the images that were used last first, up to [`MAX_SHARED_PAGE_BYTES`] bytes.
    pub(crate) fn read_kept_votes_page(&self, page: usize) -> Vec<u8> {
        self.votes.folder.read_page(MAX_SHARED_PAGE_BYTES, page)
    }

    /// Keeps the votes of another replica, and returns the number of images for which that worked.
    pub(crate) fn import_shared_votes(&self, images: impl Iterator<Item = SharedVotes>) -> usize {
        let rules = self.rules();

        let mut imported = 0;
        for votes in images {
            match import_replica_votes(&self.votes.folder, &rules, votes) {
                Ok(()) => imported += 1,
                Err(error) => self.votes.report_storage_error(error),
            }
        }
        imported
    }

    /// Why votes could not be kept since the last call.
    pub fn take_storage_error(&self) -> Option<Error> {
        self.votes.take_storage_error()
    }

    /// Replaces the rules from the next request on. All votes are verified again.
    pub fn replace_rules(&self, rules: AdmissionRules) {
        *lock_for_writing(&self.generation) = RulesGeneration::new(rules);
    }

    /// Reloads logins, and forgets the detected features of registries.
    pub fn reset_registry_state(&self) {
        self.votes.reset_registry_state();
    }

    /// The answer for each image of an object, within `time_limit`.
    pub async fn decide_workload<'a>(
        self: &Arc<Self>,
        workload: &'a Workload,
        namespace: &str,
        time_limit: Duration,
    ) -> (Arc<AdmissionRules>, Vec<DecidedImage<'a>>) {
        let generation = self.generation();
        let deadline = tokio::time::Instant::now() + time_limit;

        let decide_use = async |one: &'a ImageUse| match &one.image {
            Ok(image) => {
                let requested_name = &ImageName::new(image.clone(), &one.written);
                let request = ImageAdmissionRequest { image, requested_name, namespace, deadline };
                let ImageDecision { decision, reason, uses_kept_votes } =
                    self.decide_image(&generation, request).await;
                DecidedImage { one, answer: decision, why: reason, late: uses_kept_votes }
            }
            Err(error) => DecidedImage {
                one,
                answer: AdmissionDecision::Undecided(ErrorKind::Request),
                why: error.to_string(),
                late: false,
            },
        };

        let decisions = join_all(workload.uses.iter().map(decide_use)).await;
        (generation.rules.clone(), decisions)
    }

    /// The answer for an image that a node is about to pull, within `time_limit`. `is_pinned` tells whether the Pod
    /// names the digest. Otherwise the node has resolved the tag.
    pub(crate) async fn decide_pull(
        &self,
        pull: &ImagePull,
        is_pinned: bool,
        time_limit: Duration,
    ) -> ImageDecision {
        let deadline = tokio::time::Instant::now() + time_limit;
        let ImagePull { image, tag } = pull;
        let requested_name = &match tag {
            Some(tag) if !is_pinned => image.repository.at_tag(tag.clone()).into(),
            _ => ImageName { reference: image.clone(), pinned_tag: tag.clone() },
        };

        let request = ImageAdmissionRequest { image, requested_name, namespace: "", deadline };
        self.decide_image(&self.generation(), request).await
    }

    async fn decide_image(
        &self,
        generation: &Arc<RulesGeneration>,
        request: ImageAdmissionRequest<'_>,
    ) -> ImageDecision {
        let ImageAdmissionRequest { image, requested_name, namespace, deadline } = request;

        let admission = RepositoryAdmission {
            policy: &generation.rules.policy,
            cluster: generation.rules.cluster.as_ref(),
            repository: &image.repository,
            now: clock::now(),
        };
        let digest = match image.target {
            TagOrDigest::Digest(digest) => Some(digest),
            TagOrDigest::Tag(_) => None,
        };
        if let Some((decision, reason)) = admission.decide_without_votes(digest) {
            return ImageDecision { decision, reason, uses_kept_votes: false };
        }

        // A version in the tag selects the votes that must be found, also if a node has resolved the tag.
        let pinned_tag = if digest.is_some() { requested_name.tag().cloned() } else { None };
        let name = ImageName { reference: image.clone(), pinned_tag };
        let votes = match self.votes.get_or_fetch_votes(generation, &name, namespace, deadline).await {
            Ok(found) => found,
            Err(error) => return ImageDecision::from_error(&error),
        };

        let (decision, reason) = match self.judge_and_keep_tag(generation, request, &votes).await {
            Err(error) => answer_from_error(&error),
            Ok(check) => {
                let is_origin_unread = votes.image.completeness == ReadCompleteness::WithoutOrigin;
                let description = describe_verdict(&check.verdict, is_origin_unread);
                let release = check.to_checked_release(admission.policy);
                admission.decide_judged_image(check.verdict.digest, release.as_ref(), description)
            }
        };

        if decision.is_allowed() {
            self.used_images.record_admission(requested_name);
        }
        ImageDecision { decision, reason, uses_kept_votes: votes.uses_kept_votes }
    }

    /// Reads the votes on an image again, and the digest of its tag.
    pub(super) async fn refresh_image(&self, name: &ImageName) -> Result<(), Error> {
        let generation = self.generation();
        if !generation.rules.needs_votes(&name.reference.repository) {
            return Ok(());
        }

        let image = self.votes.refresh_votes(&generation, name).await?;
        if name.resolved_tag().is_some() {
            let deadline = tokio::time::Instant::now() + READ_TIMEOUT;
            let request = ImageAdmissionRequest {
                image: &name.reference,
                requested_name: name,
                namespace: "",
                deadline,
            };
            self.judge_and_keep_tag(&generation, request, &ImageVotes { image, uses_kept_votes: false })
                .await?;
        }

        Ok(())
    }

    /// The verdict on an image. If the registry has resolved a tag, its digest is kept for an outage.
    async fn judge_and_keep_tag(
        &self,
        generation: &Arc<RulesGeneration>,
        request: ImageAdmissionRequest<'_>,
        votes: &ImageVotes,
    ) -> Result<ReleaseLogCheck, Error> {
        let check = self.judge_with_logs(generation, request, votes).await?;
        let verdict = &check.verdict;

        // In an outage, a kept tag replaces the check of the release logs.
        let rules = &generation.rules;
        let logs_allow_tag =
            verdict.approval().is_some() || !rules.policy.requires_log_or_contract(&verdict.repository);
        if let Some(tag) = request.requested_name.resolved_tag()
            && logs_allow_tag
            && !votes.uses_kept_votes
        {
            self.votes.keep_tag_digest(rules, tag, &votes.image).await;
        }

        Ok(check)
    }

    /// The verdict on an image, with the checks of the release logs.
    async fn judge_with_logs(
        &self,
        generation: &Arc<RulesGeneration>,
        request: ImageAdmissionRequest<'_>,
        votes: &ImageVotes,
    ) -> Result<ReleaseLogCheck, Error> {
        let ImageAdmissionRequest { requested_name, namespace, deadline, .. } = request;
        let ImageVotes { image, uses_kept_votes } = votes;
        let policy = &generation.rules.policy;

        let verdict = image.judge_as(&generation.rules, requested_name)?;
        if !policy.requires_log_or_contract(&requested_name.reference.repository) {
            return Ok(ReleaseLogCheck::new(verdict));
        }

        // While the registry is down, a tag keeps the digest that the logs allowed before.
        let was_tag_allowed = *uses_kept_votes
            && self.votes.find_kept_tag_digest(generation, &requested_name.reference) == Some(verdict.digest);
        let tag_to_check = if was_tag_allowed { None } else { requested_name.resolved_tag() };

        let kept_proofs = uses_kept_votes.then_some(&image.proofs);
        let logs = ClusterLogSource {
            votes: &self.votes,
            logs: &self.logs,
            #[cfg(feature = "anchor-evm")]
            counted_by_contract: &self.counted_by_contract,
            generation,
            namespace,
            deadline,
            kept_proofs,
        };

        let check = check_release_logs(&logs, policy, tag_to_check, verdict);
        let too_late = "the checks of `[[anchor]]` in the policy took too long; the next request may succeed";
        tokio::time::timeout_at(deadline, check).await.unwrap_or_else(|_| Err(Error::undecided(too_late)))
    }
}

/// A request to check one image.
#[derive(Clone, Copy)]
struct ImageAdmissionRequest<'a> {
    image: &'a Reference,
    /// The name in the request, which can have a tag where `image` has a digest.
    requested_name: &'a ImageName,
    /// Empty if it is not known.
    namespace: &'a str,
    deadline: tokio::time::Instant,
}
