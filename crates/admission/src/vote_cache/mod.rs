//! The votes on the images of a cluster. `docs/concepts/admission.md` has a diagram.
//!
//! A request takes the first of these that has an answer:
//!
//! 1. The memory, if the registry was read recently.
//! 2. The kept votes, if the repository is known to fail. If the whole registry is down, no request goes further.
//! 3. The mirror, or else the registry. Requests for the same image share one read, which adds its votes to the kept votes.
//! 4. The kept votes, if that read gets no access, or if [`outage_rule`] finds an outage when the time has ended.
//!
//! Each answer of the steps 2 and 4 is followed by a read.
//!
//! Kept votes only grow, so a dissent still counts if the registry no longer returns it. Other replicas add votes at
//! any time, and the memory is used only until that happens.

mod fetch;
mod first_import;
mod follow_up_queue;
mod kept;
mod log_cache;
mod memory;
mod outage_rule;
mod read_memory;
mod read_turns;
mod reads;
mod registry_state;

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, RwLock};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use quorate_clients::registry::{ContentStore, Registry};
use quorate_system::clock;
use quorate_system::sync::{lock, lock_for_reading, lock_for_writing};
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Digest, Reference, Repository};
use tokio::sync::{Mutex as AsyncMutex, Semaphore};

pub(super) use self::log_cache::LogCacheLimits;
use self::memory::CacheFreshness;
pub(super) use self::memory::{CachedImage, ReadCompleteness, ReadOutcome, RulesGeneration};
pub(super) use self::outage_rule::NameKind;
pub(super) use self::registry_state::is_access_failure;
use self::registry_state::{Outage, RegistryState};
use super::requester::Requester;
use super::rules::{AdmissionRules, digest_in};
use super::vote_folder::VoteFolder;
use crate::vote_store::KubernetesVoteStore;

/// The time limit for reading one image, or one release log.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// The time limit of a probe. A connection from the time of the outage may never answer.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// The votes on an image.
pub(super) struct ImageVotes {
    pub(super) image: Arc<CachedImage>,
    /// Why the registry cannot be read, if these are kept votes.
    pub(super) access_failure: Option<Arc<Error>>,
}

/// A registry, as one project reads it. A read also waits for the vote repositories and logs of its project, so it must
/// neither take the turns of another project nor show an outage there (invariant 53).
#[derive(PartialEq, Eq, Hash)]
pub(super) struct ProjectRegistry {
    project: Option<String>,
    host: String,
}

impl ProjectRegistry {
    pub(super) fn new(rules: &AdmissionRules, repository: &Repository) -> Self {
        Self { project: rules.project_name().map(str::to_owned), host: repository.host().to_owned() }
    }
}

/// Reads the votes on images, and keeps them.
pub(super) struct VoteCache {
    registry: RwLock<Registry>,
    /// Only registries of the policies are read.
    registry_states: Mutex<HashMap<ProjectRegistry, Arc<RegistryState>>>,
    large_reads: LargeReads,
    known_manifests: ContentStore,
    pub(super) folder: Arc<VoteFolder>,
    /// Why votes could not be kept, if that was not reported yet.
    storage_error: Mutex<Option<Error>>,
    /// Held while the digest of a tag is written.
    tag_write: tokio::sync::Mutex<()>,
    /// Set until a new replica has the kept votes of the cluster.
    first_import: tokio::sync::watch::Sender<Option<Arc<FirstImport>>>,
}

impl VoteCache {
    pub(super) fn new(registry: Registry, folder: VoteFolder) -> Arc<Self> {
        Arc::new(Self {
            registry: RwLock::new(registry),
            registry_states: Mutex::default(),
            large_reads: LargeReads::default(),
            known_manifests: ContentStore::for_service(),
            folder: Arc::new(folder),
            storage_error: Mutex::default(),
            tag_write: tokio::sync::Mutex::default(),
            first_import: tokio::sync::watch::Sender::default(),
        })
    }

    /// The client for one read.
    pub(super) fn client(&self, generation: &RulesGeneration, time_limit: Duration) -> Registry {
        lock_for_reading(&self.registry)
            .with_deadline(time_limit)
            .with_own_queues()
            .with_mirrors(generation.rules.cluster.as_ref())
            .with_silent_registries(&generation.silent_registries)
    }

    /// Forgets logins and the detected features of registries.
    pub(super) fn reset_client(&self) {
        let mut registry = lock_for_writing(&self.registry);
        *registry = registry.for_new_run();
    }

    /// Why votes could not be kept since the last call.
    pub(super) fn take_storage_error(&self) -> Option<Error> {
        lock(&self.storage_error).take().or_else(|| self.folder.take_write_error())
    }

    /// Reports that votes could not be kept. They count all the same until they leave the memory.
    pub(super) fn report_storage_error(&self, error: Error) {
        *lock(&self.storage_error) = Some(error);
    }

    /// The votes on an image, by the deadline of the request.
    async fn find_votes(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        requester: Requester<'_>,
    ) -> Result<ReadOutcome<ImageVotes>, Arc<Error>> {
        if let Some(image) = self.resolve_in_memory(generation, name)
            && self.use_unless_expired(generation, name, image.freshness(&generation.rules, name))
        {
            return Ok(ReadOutcome::Votes(ImageVotes { image, access_failure: None }));
        }

        let answer_from_kept_votes = |failure: &Arc<Error>| {
            let image = self.find_kept_votes(generation, &name.reference)?;
            self.queue_follow_up(generation, name, requester.namespace);
            Some(ReadOutcome::Votes(ImageVotes { image, access_failure: Some(failure.clone()) }))
        };

        let outage = self.find_outage(&generation.rules, &name.reference.repository);
        if let Some(answer) = outage.as_ref().and_then(|outage| answer_from_kept_votes(&outage.cause)) {
            return Ok(answer);
        }

        let result = match outage {
            Some(Outage { cause, is_silent: true }) => {
                self.read_in_background(generation, name);
                Err(cause)
            }
            _ => self.wait_for_read(generation, name, requester).await,
        };
        match result {
            Ok(ReadOutcome::Votes(image)) => {
                Ok(ReadOutcome::Votes(ImageVotes { image, access_failure: None }))
            }
            Ok(ReadOutcome::Exempt(digest)) => Ok(ReadOutcome::Exempt(digest)),
            Err(error) if is_access_failure(&error) => answer_from_kept_votes(&error)
                .ok_or_else(|| self.explain_expired_votes(&name.reference, &error).map_or(error, Arc::new)),
            Err(error) => Err(error),
        }
    }

    /// Steps 1 and 2 for an image that was approved under this name a moment ago, without its votes. Returns its digest,
    /// and the outage if there is one.
    pub(super) fn find_recent_approval(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        namespace: &str,
    ) -> Option<(Digest, Option<Arc<Error>>)> {
        if self.is_importing() {
            return None;
        }

        let repository = &name.reference.repository;
        let find_approval = |image: &Reference| {
            let source = generation.lock_memory().find_approval(image, name)?;
            let digest = digest_in(image)?;
            (self.folder.votes_revision(image) <= source.revision).then_some((digest, source))
        };

        let resolved = generation.lock_memory().resolve(&name.reference);
        if let Some((digest, source)) = resolved.as_ref().and_then(find_approval)
            && self.use_unless_expired(generation, name, source.freshness(true))
        {
            return Some((digest, None));
        }

        let outage = self.find_outage(&generation.rules, repository)?;
        let kept = self.resolve_kept(&generation.rules, &name.reference)?;
        let (digest, source) = find_approval(&kept)?;
        if !self.is_within_stale(&generation.rules, &kept, &source) {
            return None;
        }

        self.queue_follow_up(generation, name, namespace);
        Some((digest, Some(outage.cause)))
    }

    /// Returns whether cached votes may be used. If they expire soon, it starts a read.
    fn use_unless_expired(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        freshness: CacheFreshness,
    ) -> bool {
        if freshness == CacheFreshness::RefreshInBackground {
            self.read_in_background(generation, name);
        }
        freshness != CacheFreshness::Expired
    }

    fn resolve_in_memory(&self, generation: &RulesGeneration, name: &ImageName) -> Option<Arc<CachedImage>> {
        let resolved = generation.lock_memory().resolve(&name.reference)?;
        self.find_in_memory(generation, &resolved)
    }

    /// The votes in memory on an image, which is given by digest, unless the folder has received other votes since.
    fn find_in_memory(&self, generation: &RulesGeneration, image: &Reference) -> Option<Arc<CachedImage>> {
        let cached = generation.lock_memory().find_image(image)?;
        self.has_all_kept_votes(&cached).then_some(cached)
    }

    fn has_all_kept_votes(&self, image: &CachedImage) -> bool {
        self.folder.votes_revision(&image.reference()) <= image.source.revision
    }

    pub(super) fn classify_name(&self, name: &ImageName) -> NameKind {
        if self.folder.last_read(&name.reference).is_some() { NameKind::Kept } else { NameKind::New }
    }

    /// Reads the votes on an image for the refresh. This takes no turn in the queue, and leaves the memory to requests.
    pub(super) async fn refresh_votes(
        &self,
        generation: &RulesGeneration,
        name: &ImageName,
        time_limit: Duration,
    ) -> Result<ReadOutcome, Arc<Error>> {
        let fetch = self.fetch_for_refresh(generation, name, time_limit).boxed();
        self.record_read(&generation.rules, name, fetch).await
    }

    /// Whether the last read for a request has approved an image without its origin.
    pub(super) fn was_admitted_without_origin(
        &self,
        generation: &RulesGeneration,
        image: &Reference,
    ) -> bool {
        let digest = digest_in(image).or_else(|| Some(self.folder.find_tag_digest(image)?.0));
        let completeness = digest.and_then(|digest| {
            generation.lock_memory().peek_completeness(&image.repository.at_digest(digest))
        });
        completeness == Some(ReadCompleteness::WithoutOrigin)
    }

    /// Runs `fetch`, and records its result in the state of the registry.
    async fn record_read(
        &self,
        rules: &AdmissionRules,
        name: &ImageName,
        fetch: impl Future<Output = Result<ReadOutcome, Error>>,
    ) -> Result<ReadOutcome, Arc<Error>> {
        let start = clock::monotonic_now();
        let result = fetch.await.map_err(Arc::new);

        let repository = &name.reference.repository;
        let has_answered = self.find_last_answer(rules, repository) >= Some(start);
        self.state_of(rules, repository).record_result(
            name,
            self.classify_name(name),
            result.as_ref().err(),
            has_answered,
        );
        result
    }

    /// Probes each registry that is down for the project of `generation`.
    pub(super) async fn probe_registries(&self, generation: &RulesGeneration) {
        let project = generation.rules.project_name();
        let states: Vec<_> = lock(&self.registry_states)
            .iter()
            .filter(|(key, _)| key.project.as_deref() == project)
            .map(|(_, state)| state.clone())
            .collect();
        let probes: Vec<_> = states.iter().map(|state| self.probe_registry(generation, state)).collect();
        join_all(probes).await;
    }

    /// Probes each mirror, origin and registry of `names` that reads skip.
    pub(super) async fn probe_silent_registries(&self, generation: &RulesGeneration) {
        self.client(generation, PROBE_TIMEOUT).probe_silent_registries().await;
    }

    /// Reads an image of each failed repository, until a read fails again.
    async fn probe_registry(&self, generation: &RulesGeneration, state: &RegistryState) {
        while let Some(name) = state.select_probe() {
            let repository = &name.reference.repository;
            if generation.rules.needs_votes(repository) {
                let _ = self.refresh_votes(generation, &name, PROBE_TIMEOUT).await;
            } else {
                state.forget_failure(repository);
            }

            if self.find_outage(&generation.rules, repository).is_some() {
                break;
            }
        }
    }

    fn find_outage(&self, rules: &AdmissionRules, repository: &Repository) -> Option<Outage> {
        self.state_of(rules, repository).find_outage(repository, || self.find_last_answer(rules, repository))
    }

    fn find_last_answer(
        &self,
        rules: &AdmissionRules,
        repository: &Repository,
    ) -> Option<std::time::Instant> {
        lock_for_reading(&self.registry).with_mirrors(rules.cluster.as_ref()).last_answer_time(repository)
    }

    fn state_of(&self, rules: &AdmissionRules, repository: &Repository) -> Arc<RegistryState> {
        lock(&self.registry_states).entry(ProjectRegistry::new(rules, repository)).or_default().clone()
    }

    /// Forgets the registries of the projects that have left the cluster.
    pub(super) fn retain_projects(&self, is_present: impl Fn(Option<&str>) -> bool) {
        lock(&self.registry_states).retain(|key, _| is_present(key.project.as_deref()));
    }
}

/// The state of a replica until it has all kept votes.
struct FirstImport {
    store: Option<Arc<KubernetesVoteStore>>,
    has_other_replicas: bool,
    /// The images and tags whose entries were imported for requests.
    imported: Mutex<HashSet<Reference>>,
}

struct LargeReads {
    /// Only registries of the policies are read.
    by_host: Mutex<HashMap<String, Arc<AsyncMutex<()>>>>,
    all: Semaphore,
}

#[cfg(test)]
mod tests;
