//! `webhook` and `node verify`: whether a cluster may run an image.
//!
//! Votes are kept, not verdicts: the current rules and the current time decide.

#[cfg(feature = "anchor-evm")]
use std::collections::BTreeSet;
use std::collections::HashSet;
#[cfg(feature = "anchor-evm")]
use std::sync::Mutex;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use quorate_clients::registry::Registry;
use quorate_cluster::namespaces::{ModeSet, NamespaceMode};
use quorate_cluster::review::{DecidedImage, ImageDecision};
use quorate_cluster::{
    AdmissionDecision, ByProject, ClusterSettings, ImagePull, ImageUse, RepositoryAdmission, Workload,
};
use quorate_judge::answer::answer_from_error;
use quorate_judge::log_check::{ReleaseLogCheck, check_release_logs};
use quorate_report::verdict::describe_verdict;
use quorate_system::clock;
use quorate_system::sync::{lock_for_reading, lock_for_writing};
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Reference, Repository};
#[cfg(feature = "anchor-evm")]
use quorate_verify::policy::ContractRule;
use quorate_verify::policy::Policy;

use super::cluster_rules::ClusterRules;
use super::log_source::ClusterLogSource;
use super::requester::{Caller, Requester};
use super::rules::{AdmissionRules, digest_in};
use super::used_images::UsedImages;
use super::vote_cache::{
    CachedImage, ImageVotes, READ_TIMEOUT, ReadCompleteness, ReadOutcome, RulesGeneration, VoteCache,
};
use super::vote_folder::VoteFolder;

/// The answer for an image that could not be judged.
pub fn to_failed_decision(error: &Error) -> ImageDecision {
    let (decision, reason) = answer_from_error(error);
    ImageDecision { answer: decision, reason, uses_kept_votes: false }
}

/// The answer for an image that is exempt, or has no rule.
pub fn decide_without_votes(
    policy: &Policy,
    cluster: Option<&ClusterSettings>,
    image: &Reference,
) -> Option<ImageDecision> {
    let admission = RepositoryAdmission { policy, cluster, repository: &image.repository, now: clock::now() };
    let (decision, reason) = admission.decide_without_votes(digest_in(image))?;
    Some(new_decision(decision, reason, None))
}

fn new_decision(
    decision: AdmissionDecision,
    mut reason: String,
    access_failure: Option<&Error>,
) -> ImageDecision {
    if let (AdmissionDecision::Met(_), Some(failure)) = (decision, access_failure) {
        reason = failure.to_string_with_causes();
    }
    ImageDecision { answer: decision, reason, uses_kept_votes: access_failure.is_some() }
}

/// The answers for the images of one object.
pub(super) struct WorkloadDecisions<'a> {
    pub(super) rules: Arc<ClusterRules>,
    pub(super) decisions: Vec<DecidedImage<'a>>,
    /// The undecided images that still waited for a turn, or were being read, when the time ended. They are as written.
    pub(super) unread_images: HashSet<&'a str>,
}

/// Decides for a cluster which images may run.
pub struct AdmissionGuard {
    rules: RwLock<Arc<ClusterRules>>,
    pub(super) votes: Arc<VoteCache>,
    pub(super) used_images: UsedImages,
    /// Contracts that have counted the votes on an image.
    #[cfg(feature = "anchor-evm")]
    counted_by_contract: Mutex<BTreeSet<(ContractRule, Reference)>>,
}

impl AdmissionGuard {
    /// A guard that reads votes from `registry` and keeps them in `folder`.
    pub fn new(rules: AdmissionRules, registry: Registry, folder: VoteFolder) -> Arc<Self> {
        Self::for_projects(&Arc::new(rules).into(), registry, folder)
    }

    /// Like [`Self::new`], with the rules of each project.
    pub fn for_projects(
        rules: &ByProject<Arc<AdmissionRules>>,
        registry: Registry,
        folder: VoteFolder,
    ) -> Arc<Self> {
        Arc::new(Self {
            rules: RwLock::new(ClusterRules::new(rules)),
            votes: VoteCache::new(registry, folder),
            used_images: UsedImages::default(),
            #[cfg(feature = "anchor-evm")]
            counted_by_contract: Mutex::default(),
        })
    }

    pub(super) fn cluster_rules(&self) -> Arc<ClusterRules> {
        lock_for_reading(&self.rules).clone()
    }

    pub(super) fn generation_for(&self, repository: &Repository) -> Arc<RulesGeneration> {
        lock_for_reading(&self.rules).generation_for(repository).clone()
    }

    /// The current rules. In a cluster with projects, they are those for all other repositories.
    pub fn rules(&self) -> Arc<AdmissionRules> {
        lock_for_reading(&self.rules).common().clone()
    }

    pub(crate) fn vote_folder(&self) -> &VoteFolder {
        &self.votes.folder
    }

    /// Why votes could not be kept since the last call.
    pub fn take_storage_error(&self) -> Option<Error> {
        self.votes.take_storage_error()
    }

    /// Replaces the rules from the next request on. Only the votes of the projects with other rules are verified again.
    pub(super) fn replace_project_rules(&self, rules: &ByProject<Arc<AdmissionRules>>) {
        let mut current = lock_for_writing(&self.rules);
        *current = current.begin_next(rules);
        self.votes.retain_projects(|name| current.has_project(name));
    }

    /// Reloads logins, and forgets the detected features of registries.
    pub fn reset_registry_state(&self) {
        self.votes.reset_client();
    }

    pub(super) async fn decide_images<'a>(
        &self,
        workload: &'a Workload,
        requester: Requester<'_>,
    ) -> WorkloadDecisions<'a> {
        let rules = self.cluster_rules();

        let decide_use = async |image_use: &ImageUse| match &image_use.image {
            Ok(image) => {
                let requested_name = &ImageName::new(image.clone(), &image_use.written);
                let request = ImageAdmissionRequest { image, requested_name, requester };
                self.decide_image(rules.generation_for(&image.repository), request).await
            }
            Err(error) => {
                new_decision(AdmissionDecision::Undecided(ErrorKind::Request), error.to_string(), None)
            }
        };

        let decide_in_time = async |image_use: &'a ImageUse| {
            let decided = DecidedImage { image_use, decision: decide_use(image_use).await };
            let is_undecided = decided.decision.answer == AdmissionDecision::Undecided(ErrorKind::Undecided);
            (decided, (is_undecided && requester.has_timed_out()).then_some(image_use.written.as_str()))
        };

        let results = join_all(workload.uses.iter().map(decide_in_time)).await;
        let unread_images = results.iter().filter_map(|(_, unread)| *unread).collect();
        let decisions = results.into_iter().map(|(decided, _)| decided).collect();
        WorkloadDecisions { rules, decisions, unread_images }
    }

    /// Whether the votes that were last read refuse an image, whatever their age is.
    pub(super) fn has_known_refusal(&self, image_use: &ImageUse) -> bool {
        let Ok(image) = &image_use.image else { return false };
        let generation = self.generation_for(&image.repository);

        let find_kept_digest = || Some(self.vote_folder().find_tag_digest(image)?.0);
        let Some(digest) = generation.find_known_digest(image).or_else(find_kept_digest) else {
            return false;
        };
        let by_digest = image.repository.at_digest(digest);

        let name = ImageName::new(image.clone(), &image_use.written);
        let votes = self.votes.peek_kept_votes(&generation, &by_digest);
        generation.rules.needs_votes_on(&by_digest)
            && votes.is_some_and(|votes| !votes.is_approved_as(&generation.rules, &name))
    }

    /// The answer for an image that a node is about to pull, within `time_limit`. `is_pinned` tells whether the Pod
    /// names the digest. Otherwise the node has resolved the tag.
    pub async fn decide_pull(
        &self,
        pull: &ImagePull,
        is_pinned: bool,
        time_limit: Duration,
    ) -> ImageDecision {
        let requester = Requester::new(Caller::Node, "", time_limit);
        let ImagePull { image, tag } = pull;
        let requested_name = &match tag {
            Some(tag) if !is_pinned => image.repository.at_tag(tag.clone()).into(),
            _ => ImageName { reference: image.clone(), pinned_tag: tag.clone() },
        };

        let request = ImageAdmissionRequest { image, requested_name, requester };
        let answer = self.decide_image(&self.generation_for(&image.repository), request).await;
        self.record_start(requested_name, answer.answer, answer.uses_kept_votes, ModeSet::default()).await;
        answer
    }

    /// Records that a Pod starts with these images. They are refreshed from now on, and their tags keep these digests.
    pub(super) async fn record_pod_start(&self, decisions: &[DecidedImage<'_>], namespace: &str) {
        let rules = self.cluster_rules();
        let mode = NamespaceMode::from(rules.common().enforcement_mode(namespace));
        for DecidedImage { image_use, decision } in decisions {
            let ImageDecision { answer, uses_kept_votes, .. } = decision;
            if let Ok(image) = &image_use.image {
                let name = ImageName::new(image.clone(), &image_use.written);
                self.record_start(&name, *answer, *uses_kept_votes, mode.into()).await;

                if let (AdmissionDecision::Exempt(Some(digest)), Some(tag)) = (answer, name.resolved_tag()) {
                    self.votes.keep_tag_after_read(
                        rules.generation_for(&image.repository),
                        tag.clone(),
                        image.repository.at_digest(*digest),
                    );
                }
            }
        }
    }

    async fn record_start(
        &self,
        name: &ImageName,
        decision: AdmissionDecision,
        uses_kept_votes: bool,
        modes: ModeSet,
    ) {
        let (AdmissionDecision::Met(digest) | AdmissionDecision::Exempt(Some(digest))) = decision else {
            return;
        };
        let image = name.reference.repository.at_digest(digest);

        // The author of a Pod can write any tag before a digest, so only a resolved tag counts.
        if let Some(tag) = name.resolved_tag()
            && !uses_kept_votes
        {
            self.votes
                .keep_tag(&self.generation_for(&image.repository).rules, tag, &image, clock::now())
                .await;
            self.used_images.update(name, |used| used.record_answer(Ok(digest)));
        }
        self.used_images.record_use(&ImageName { reference: image, pinned_tag: name.tag().cloned() }, modes);
    }

    async fn decide_image(
        &self,
        generation: &Arc<RulesGeneration>,
        request: ImageAdmissionRequest<'_>,
    ) -> ImageDecision {
        let ImageAdmissionRequest { image, requested_name, requester } = request;
        let admission = generation.rules.admission_for(&image.repository);
        if let Some((decision, reason)) = admission.decide_without_votes(generation.find_known_digest(image))
        {
            return new_decision(decision, reason, None);
        }

        let answer = match self.votes.find_recent_approval(generation, requested_name, requester.namespace) {
            // A node has resolved the tag itself, perhaps to another digest.
            Some((digest, outage)) if digest_in(image).is_none_or(|pulled| pulled == digest) => {
                new_decision(AdmissionDecision::Met(digest), String::new(), outage.as_deref())
            }
            _ => self.fetch_and_decide(generation, request).await,
        };

        if answer.answer.is_allowed() {
            self.used_images.record_use(requested_name, ModeSet::default());
        }
        answer
    }

    async fn fetch_and_decide(
        &self,
        generation: &Arc<RulesGeneration>,
        request: ImageAdmissionRequest<'_>,
    ) -> ImageDecision {
        let ImageAdmissionRequest { image, requested_name, requester } = request;

        // A tag is still resolved, because its digest may be exempt (invariant 21).
        if digest_in(image).is_some()
            && let Err(error) = generation.rules.check_can_verify(&image.repository)
        {
            return to_failed_decision(&error);
        }

        // A version in the tag selects the votes that must be found, also if a node has resolved the tag.
        let pinned_tag = digest_in(image).and(requested_name.tag()).cloned();
        let name = ImageName { reference: image.clone(), pinned_tag };
        match self.votes.get_or_fetch_unless_exempt(generation, &name, requester).await {
            Ok(ReadOutcome::Votes(votes)) => self.decide_by_votes(generation, request, &votes).await,
            Ok(ReadOutcome::Exempt(digest)) => {
                let AdmissionRules { policy, cluster, .. } = &*generation.rules;
                decide_without_votes(policy, cluster.as_ref(), &image.repository.at_digest(digest))
                    .unwrap_or_else(|| {
                        let message =
                            "the exemption of its digest has just ended; the next request may succeed";
                        to_failed_decision(&Error::undecided(message))
                    })
            }
            Err(error) => to_failed_decision(&error),
        }
    }

    /// The answer for an image that the refresh has read, or has taken from the kept votes.
    pub(super) async fn decide_refreshed_image(
        &self,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        image: Arc<CachedImage>,
    ) -> ImageDecision {
        let requester = Requester::new(Caller::ApiServer, "", READ_TIMEOUT);
        let request = ImageAdmissionRequest { image: &name.reference, requested_name: name, requester };
        self.decide_by_votes(generation, request, &ImageVotes { image, access_failure: None }).await
    }

    async fn decide_by_votes(
        &self,
        generation: &Arc<RulesGeneration>,
        request: ImageAdmissionRequest<'_>,
        votes: &ImageVotes,
    ) -> ImageDecision {
        let name = request.requested_name;
        let rules = &*generation.rules;
        let admission = rules.admission_for(&name.reference.repository);

        let (decision, reason) = match self.judge_with_logs(generation, request, votes).await {
            Err(error) => {
                let exempt = admission.decide_without_votes(Some(votes.image.candidate.digest()));
                exempt.unwrap_or_else(|| answer_from_error(&error))
            }
            Ok(check) => {
                let is_origin_unread = votes.image.source.completeness == ReadCompleteness::WithoutOrigin;
                let description = describe_verdict(&check.verdict, is_origin_unread);
                let release = check.to_checked_release(&rules.policy);
                admission.decide_judged_image(check.verdict.digest, release.as_ref(), description)
            }
        };

        if votes.access_failure.is_none() {
            self.keep_new_tag(rules, name, &votes.image, decision).await;
        }
        new_decision(decision, reason, votes.access_failure.as_deref())
    }

    /// Keeps the registry's digest for a tag with which no Pod has started, such as the tag of an idle `CronJob`.
    async fn keep_new_tag(
        &self,
        rules: &AdmissionRules,
        name: &ImageName,
        image: &CachedImage,
        decision: AdmissionDecision,
    ) {
        let Some(tag) = name.resolved_tag() else { return };
        let is_new =
            !self.votes.is_importing() && self.vote_folder().find_tag_digest(&name.reference).is_none();

        // In an outage, a kept tag replaces the check of the release logs.
        let logs_allow_tag =
            decision.is_allowed() || !rules.policy.requires_log_or_contract(&name.reference.repository);
        if is_new && logs_allow_tag {
            self.votes.keep_tag(rules, tag, &image.reference(), clock::now()).await;
        }
    }

    /// The verdict on an image, with the checks of the release logs.
    async fn judge_with_logs(
        &self,
        generation: &Arc<RulesGeneration>,
        request: ImageAdmissionRequest<'_>,
        votes: &ImageVotes,
    ) -> Result<ReleaseLogCheck, Error> {
        let ImageAdmissionRequest { requested_name, requester, .. } = request;
        let image = &votes.image;
        let uses_kept_votes = votes.access_failure.is_some();
        let policy = &generation.rules.policy;

        generation.rules.check_can_verify(&requested_name.reference.repository)?;
        let verdict = image.judge_as(&generation.rules, requested_name)?;
        if !policy.requires_log_or_contract(&requested_name.reference.repository) {
            return Ok(ReleaseLogCheck::new(verdict));
        }

        // While the registry cannot be read, a tag keeps the digest that the logs allowed before.
        let kept_image = self.votes.resolve_kept(&generation.rules, &requested_name.reference);
        let was_tag_allowed = uses_kept_votes && kept_image == Some(image.reference());
        let tag_to_check = if was_tag_allowed { None } else { requested_name.resolved_tag() };

        let kept_proofs = uses_kept_votes.then_some(&image.proofs);
        let logs = ClusterLogSource {
            votes: &self.votes,
            #[cfg(feature = "anchor-evm")]
            counted_by_contract: &self.counted_by_contract,
            generation,
            requester,
            kept_proofs,
        };

        // Without a boxed future, the proof that the callers are `Send` exceeds the recursion limit of the compiler.
        let check = check_release_logs(&logs, policy, tag_to_check, verdict).boxed();
        let too_late = "the checks of `[[anchor]]` in the policy took too long; the next request may succeed";
        tokio::time::timeout_at(requester.deadline, check)
            .await
            .unwrap_or_else(|_| Err(Error::undecided(too_late)))
    }
}

/// A request to check one image.
#[derive(Clone, Copy)]
struct ImageAdmissionRequest<'a> {
    image: &'a Reference,
    /// The name in the request, which can have a tag where `image` has a digest.
    requested_name: &'a ImageName,
    requester: Requester<'a>,
}
