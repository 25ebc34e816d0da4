//! The votes on the images of a cluster: cached in memory, kept on disk, and read from registries.
//!
//! Requests for the same image share one read. Kept votes only grow, so a dissent still counts if the registry no
//! longer returns it. While the registry is down, the kept votes decide.
//!
//! Other replicas add votes to the folder at any time. A cached image is used only until that happens.

mod fetch;
mod first_import;
mod read_queue;

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, RwLock};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use quorate_cluster::kept::KeptVotes;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Digest, Reference, Repository, Tag, TagOrDigest};
use quorate_verify::policy::{
    Candidate, ImageEvidence, ReleaseExpectations, Verdict, VerdictPurpose, decide,
};
use quorate_verify::tlog::InclusionProof;

use self::first_import::FirstImport;
use self::read_queue::ReadQueue;
use super::rules::AdmissionRules;
use super::shared_read::SharedRead;
use super::vote_store::VoteFolder;
use crate::clock;
use crate::ops::image_parts::verify_image_parts;
use crate::ops::log_check::collect_log_proofs;
use crate::ops::requirements::build_requirements;
use crate::registry::{KnownManifests, Registry};
use crate::sync::{lock, lock_for_reading, lock_for_writing};

/// Refresh a cached approval in the background after this.
const APPROVAL_REFRESH_AFTER: Duration = Duration::from_secs(300);
/// After this, a request waits for the refresh.
const APPROVAL_MAX_AGE: Duration = Duration::from_secs(600);
/// Short, because the next vote may approve the image.
const REFUSAL_MAX_AGE: Duration = Duration::from_secs(10);
/// For how long a tag names the same digest.
const TAG_MAX_AGE: Duration = Duration::from_secs(5);
/// The time limit for reading one image, or one release log.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// A read that takes longer holds up the reads that wait for their turn.
const REGISTRY_SLOW_AFTER: Duration = Duration::from_secs(3);
/// While a registry is down, cached votes are used for this long without waiting for it.
pub(super) const REGISTRY_RETRY_AFTER: Duration = Duration::from_secs(30);
/// Bytes of cached images.
const MAX_CACHED_BYTES: usize = 64 << 20;
/// What a cached image needs in addition to its bytes, measured for an image with two votes.
const CACHED_IMAGE_OVERHEAD: usize = 11 << 10;

/// An image as its registry returned it, with its verified votes.
pub(super) struct CachedImage {
    candidate: Candidate,
    evidence: ImageEvidence,
    /// Proofs that the image is in the release logs of the policy.
    pub(super) proofs: Vec<InclusionProof>,
    size_bytes: usize,
    /// When it was read from the registry. `None` if it comes from disk.
    read_at: Option<Instant>,
    pub(super) completeness: ReadCompleteness,
    /// When the registry last returned all votes.
    last_complete_read: Timestamp,
    /// The revision of the image's file. All votes of that revision are in `evidence`.
    revision: u64,
}

/// Whether a read reached all repositories that have votes on an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadCompleteness {
    Complete,
    /// The image's repository has a quorum of its own, and does not need an unread repository of `names`.
    WithoutOrigin,
    /// The image is refused, and a repository could not be read. A later approval from such a read is never fresh.
    Partial,
}

/// The votes on an image.
pub(super) struct ImageVotes {
    pub(super) image: Arc<CachedImage>,
    /// Whether the registry is down, so that these are the votes that it returned before.
    pub(super) uses_kept_votes: bool,
}

/// What to do with a cached image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CacheFreshness {
    Fresh,
    RefreshInBackground,
    Expired,
}

impl CacheFreshness {
    fn from_age(is_approved: bool, age: Duration) -> Self {
        match is_approved {
            true if age < APPROVAL_REFRESH_AFTER => Self::Fresh,
            true if age < APPROVAL_MAX_AGE => Self::RefreshInBackground,
            false if age < REFUSAL_MAX_AGE => Self::Fresh,
            _ => Self::Expired,
        }
    }
}

impl CachedImage {
    fn new(
        candidate: Candidate,
        evidence: ImageEvidence,
        parts: &ImageParts,
        last_complete_read: Timestamp,
        revision: u64,
    ) -> Self {
        let children = parts.children.values().map(|part| part.bytes.len());
        let bundles = parts.bundles.values().map(|bundle| bundle.len());
        let size_bytes =
            CACHED_IMAGE_OVERHEAD + parts.root.bytes.len() + children.chain(bundles).sum::<usize>();

        Self {
            candidate,
            evidence,
            proofs: collect_log_proofs(parts),
            size_bytes,
            read_at: None,
            completeness: ReadCompleteness::Complete,
            last_complete_read,
            revision,
        }
    }

    /// The verdict on the image for a request that uses this name, by the current time.
    pub(super) fn judge_as(&self, rules: &AdmissionRules, name: &ImageName) -> Result<Verdict, Error> {
        let expected = build_requirements(
            &rules.policy,
            &name.reference.repository,
            None,
            None,
            VerdictPurpose::Verify,
        )?
        .with_tag_of(name);
        Ok(decide(&rules.policy, &self.candidate, &self.evidence, clock::now(), &expected))
    }

    /// The verdict on the image as the release that `tag` is to leave.
    pub(super) fn judge_as_leaving(&self, rules: &AdmissionRules, tag: &Tag) -> Verdict {
        decide(
            &rules.policy,
            &self.candidate,
            &self.evidence,
            clock::now(),
            &ReleaseExpectations::for_tagged_release(tag),
        )
    }

    fn freshness(&self, rules: &AdmissionRules, name: &ImageName) -> CacheFreshness {
        let is_approved = self.judge_as(rules, name).is_ok_and(|verdict| verdict.approval().is_some());
        if is_approved && self.completeness == ReadCompleteness::Partial {
            return CacheFreshness::Expired;
        }

        self.read_at.map_or(CacheFreshness::Expired, |at| CacheFreshness::from_age(is_approved, at.elapsed()))
    }
}

/// The rules of a cluster, and the images that were verified under them.
///
/// A request keeps the generation that it began with. So votes that old rules accepted never reach new rules.
pub(super) struct RulesGeneration {
    pub(super) rules: Arc<AdmissionRules>,
    cache: Mutex<ImageCache>,
}

/// A read of an image, shared by all requests that wait for it.
#[derive(Clone)]
struct SharedImageRead {
    result: SharedRead<CachedImage, Error>,
    /// Whether the registry is being asked. Before that, the read waits for its turn.
    has_begun: Arc<AtomicBool>,
}

#[derive(Default)]
struct ImageCache {
    /// Images by digest, and when each was last used.
    images: HashMap<Reference, (Arc<CachedImage>, Instant)>,
    /// The digests that tags named, and when.
    tags: HashMap<Reference, (Digest, Instant)>,
    pending_reads: HashMap<ImageName, SharedImageRead>,
    total_bytes: usize,
}

impl ImageCache {
    fn insert(&mut self, image: Reference, cached: &Arc<CachedImage>) {
        self.total_bytes += cached.size_bytes;
        if let Some((before, _)) = self.images.insert(image, (cached.clone(), Instant::now())) {
            self.total_bytes -= before.size_bytes;
        }

        while self.total_bytes > MAX_CACHED_BYTES {
            let oldest = self.images.iter().min_by_key(|(_, (_, used))| *used);
            let Some(oldest) = oldest.map(|(image, _)| image.clone()) else { break };
            self.total_bytes -= self.images.remove(&oldest).map_or(0, |(gone, _)| gone.size_bytes);
        }

        self.tags.retain(|_, (_, at)| at.elapsed() < TAG_MAX_AGE);
    }

    fn get(&mut self, image: &Reference) -> Option<Arc<CachedImage>> {
        let by_digest = match &image.target {
            TagOrDigest::Digest(_) => image.clone(),
            TagOrDigest::Tag(_) => {
                let (digest, _) = self.tags.get(image).filter(|(_, at)| at.elapsed() < TAG_MAX_AGE)?;
                image.repository.at_digest(*digest)
            }
        };

        let (cached, used) = self.images.get_mut(&by_digest)?;
        *used = Instant::now();
        Some(cached.clone())
    }
}

impl RulesGeneration {
    pub(super) fn new(rules: AdmissionRules) -> Arc<Self> {
        Arc::new(Self { rules: Arc::new(rules), cache: Mutex::default() })
    }

    fn lock_cache(&self) -> MutexGuard<'_, ImageCache> {
        lock(&self.cache)
    }
}

/// Reads the votes on images, and keeps them.
pub(super) struct VoteCache {
    registry: RwLock<Registry>,
    pub(super) folder: Arc<VoteFolder>,
    /// Why votes could not be kept on disk, if that was not reported yet.
    storage_error: Mutex<Option<Error>>,
    /// The queue of each registry. Only registries of the policy are read.
    queues: Mutex<HashMap<String, Arc<ReadQueue>>>,
    /// Repositories whose registry is down, and when that was last noticed.
    outages: Mutex<HashMap<Repository, Instant>>,
    /// Held while the digest of a tag is written.
    tag_write: tokio::sync::Mutex<()>,
    known_manifests: KnownManifests,
    /// Set until a new replica has the kept votes of the cluster.
    first_import: tokio::sync::watch::Sender<Option<Arc<FirstImport>>>,
}

impl VoteCache {
    pub(super) fn new(registry: Registry, folder: VoteFolder) -> Arc<Self> {
        Arc::new(Self {
            registry: RwLock::new(registry),
            folder: Arc::new(folder),
            storage_error: Mutex::default(),
            queues: Mutex::default(),
            outages: Mutex::default(),
            tag_write: tokio::sync::Mutex::default(),
            known_manifests: KnownManifests::default(),
            first_import: tokio::sync::watch::Sender::default(),
        })
    }

    pub(super) fn registry(&self) -> Registry {
        lock_for_reading(&self.registry).clone()
    }

    /// Forgets logins and what is known of registries.
    pub(super) fn reset_registry_state(&self) {
        let mut registry = lock_for_writing(&self.registry);
        *registry = registry.for_new_run();
    }

    /// Why votes could not be kept since the last call.
    pub(super) fn take_storage_error(&self) -> Option<Error> {
        lock(&self.storage_error).take()
    }

    /// Reports that votes could not be kept. They count all the same until they leave the memory.
    pub(super) fn report_storage_error(&self, error: Error) {
        *lock(&self.storage_error) = Some(error);
    }

    /// An image from memory, unless the folder has received other votes, or another digest for the tag, since.
    fn find_in_memory(&self, generation: &RulesGeneration, image: &Reference) -> Option<Arc<CachedImage>> {
        let cached = generation.lock_cache().get(image)?;

        // A request would keep the previous digest of the tag again, with a later time.
        if let Some((digest, read_at)) = self.folder.find_tag_digest(image)
            && digest != cached.candidate.digest()
            && clock::elapsed_since(read_at) < TAG_MAX_AGE
        {
            return None;
        }

        self.has_all_kept_votes(&image.repository, &cached).then_some(cached)
    }

    fn has_all_kept_votes(&self, repository: &Repository, image: &CachedImage) -> bool {
        self.folder.votes_revision(&repository.at_digest(image.candidate.digest())) <= image.revision
    }

    /// The votes on an image from memory, the registry or the folder, by `deadline`.
    ///
    /// Old votes are used only if the registry is down. Any other failure is an answer: it may hide a dissent.
    async fn find_votes(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        namespace: &str,
        deadline: tokio::time::Instant,
    ) -> Result<ImageVotes, Arc<Error>> {
        let image = &name.reference;
        let current_votes = |image| Ok(ImageVotes { image, uses_kept_votes: false });

        let cached = self
            .find_in_memory(generation, image)
            .map(|cached| (cached.freshness(&generation.rules, name), cached));
        if let Some((CacheFreshness::Fresh, cached)) = cached {
            return current_votes(cached);
        }

        let mut read = self.join_or_start_read(generation, name, namespace);
        if let Some((CacheFreshness::RefreshInBackground, cached)) = cached {
            return current_votes(cached);
        }

        let kept_votes = || {
            self.find_kept_votes(generation, image).map(|image| ImageVotes { image, uses_kept_votes: true })
        };
        if self.is_registry_down(&image.repository)
            && let Some(found) = kept_votes()
        {
            return Ok(found);
        }

        let waiting_since = Instant::now();
        let error = loop {
            match read.result.wait_until(deadline).await {
                Some(Ok(found)) if self.has_all_kept_votes(&image.repository, &found) => {
                    return current_votes(found);
                }
                // Votes of another replica arrived during the read.
                Some(Ok(_)) => read = self.join_or_start_read(generation, name, namespace),
                Some(Err(error)) => break error,
                None => {
                    break Arc::new(self.record_timeout(&read, &image.repository, waiting_since.elapsed()));
                }
            }
        };

        if !error.is_outage() {
            return Err(error);
        }
        if let Some(found) = kept_votes() {
            return Ok(found);
        }

        Err(self.explain_expired_votes(image, &error).map_or(error, Arc::new))
    }

    /// The error in an outage, if the kept votes of an image, or the kept digest of a tag, are too old.
    fn explain_expired_votes(&self, image: &Reference, outage: &Error) -> Option<Error> {
        let read_at = self.folder.last_read(image).filter(|time| *time > Timestamp::UNIX_EPOCH)?;
        let outage = outage.to_string_with_causes();
        Some(Error::outage(format!(
            "{outage}, and the kept votes of {read_at:.0} are too old; a higher `stale` in the cluster file accepts them"
        )))
    }

    /// The error for a request that ends before the read does.
    fn record_timeout(&self, read: &SharedImageRead, repository: &Repository, waited: Duration) -> Error {
        let has_begun = read.has_begun.load(Ordering::Relaxed);
        if has_begun && waited >= REGISTRY_SLOW_AFTER {
            // The next request for the same Pod need not wait again. The end of the read corrects this.
            lock(&self.outages).insert(repository.clone(), Instant::now());
        }

        if has_begun || self.queue_for(repository).has_slow_read() {
            return Error::outage(
                "its registry has not answered in time; reading goes on, and the next request may succeed",
            );
        }

        // No outage: a flood of requests must not bring back an old approval.
        Error::undecided("too many images are being read; the next request may succeed")
    }

    fn is_registry_down(&self, repository: &Repository) -> bool {
        lock(&self.outages).get(repository).is_some_and(|at| at.elapsed() < REGISTRY_RETRY_AFTER)
    }

    /// The digest that a tag named last, unless that is too long ago.
    pub(super) fn find_kept_tag_digest(
        &self,
        generation: &RulesGeneration,
        tag: &Reference,
    ) -> Option<Digest> {
        self.folder
            .find_tag_digest(tag)
            .filter(|(_, at)| generation.rules.is_usable_in_outage(*at))
            .map(|(digest, _)| digest)
    }

    /// The votes that a registry returned before it went down, unless that is too long ago.
    fn find_kept_votes(&self, generation: &RulesGeneration, image: &Reference) -> Option<Arc<CachedImage>> {
        let by_digest = match &image.target {
            TagOrDigest::Digest(_) => image.clone(),
            TagOrDigest::Tag(_) => image.repository.at_digest(self.find_kept_tag_digest(generation, image)?),
        };

        let summary = self.folder.file_summary(&by_digest);
        let revision = summary.map_or(0, |summary| summary.revision);
        let kept = self
            .find_in_memory(generation, &by_digest)
            .or_else(|| self.load_from_folder(generation, by_digest, revision));

        // Another replica may have read the same votes later.
        let answered = summary.map_or(Timestamp::MIN, |summary| summary.last_complete_read);
        kept.filter(|image| generation.rules.is_usable_in_outage(image.last_complete_read.max(answered)))
    }

    /// Verifies the votes in the file of an image, which is given by digest, and adds the image to the cache.
    fn load_from_folder(
        &self,
        generation: &RulesGeneration,
        image: Reference,
        revision: u64,
    ) -> Option<Arc<CachedImage>> {
        let KeptVotes { about: header, parts } = self.folder.get(&image)?;
        let AdmissionRules { policy, trusts, .. } = &*generation.rules;
        let gathered = verify_image_parts(&image.repository, &parts, Vec::new(), policy, trusts);

        let kept = CachedImage::new(gathered.candidate, gathered.evidence, &parts, header.answered, revision);
        let kept = Arc::new(kept);
        generation.lock_cache().insert(image, &kept);
        Some(kept)
    }

    /// The read of an image that is under way, or a new one. It goes on if no request waits for it any more.
    fn join_or_start_read(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        name: &ImageName,
        namespace: &str,
    ) -> SharedImageRead {
        let mut cache = generation.lock_cache();
        if let Some(read) = cache.pending_reads.get(name).filter(|read| read.result.is_pending()) {
            return read.clone();
        }

        let has_begun = Arc::new(AtomicBool::default());
        let votes = self.clone();
        let generation = generation.clone();
        let begun = has_begun.clone();
        let owned_name = name.clone();
        let namespace = namespace.to_owned();
        let task = async move {
            let queue = votes.queue_for(&owned_name.reference.repository);
            let _turn = queue.wait_for_turn(&namespace).await;
            begun.store(true, Ordering::Relaxed);
            votes.fetch_into_cache(&generation, &owned_name).await
        };

        let result = SharedRead::start(task, || Error::undecided("reading the registry was interrupted"));
        let read = SharedImageRead { result, has_begun };
        cache.pending_reads.insert(name.clone(), read.clone());
        read
    }

    fn queue_for(&self, repository: &Repository) -> Arc<ReadQueue> {
        lock(&self.queues).entry(repository.host().to_owned()).or_default().clone()
    }

    /// Reads an image into the cache, and notes whether its registry is down.
    async fn fetch_into_cache(
        &self,
        generation: &RulesGeneration,
        name: &ImageName,
    ) -> Result<Arc<CachedImage>, Arc<Error>> {
        let image = &name.reference;
        let repository = &image.repository;

        let mut reading = Box::pin(self.fetch_and_keep_votes(generation, name));
        let queue = self.queue_for(repository);
        let mut slow_read_guard = None;
        let result = loop {
            if let Ok(result) = tokio::time::timeout(REGISTRY_SLOW_AFTER, &mut reading).await {
                break result;
            }

            slow_read_guard.get_or_insert_with(|| queue.count_slow_read());
            // A registry that was down is down until it answers.
            if let Some(at) = lock(&self.outages).get_mut(repository) {
                *at = Instant::now();
            }
        };

        self.record_registry_state(repository, result.as_ref().err());

        let result = result.map_err(Arc::new);
        let mut cache = generation.lock_cache();
        cache.pending_reads.remove(name);
        if let Ok(read) = &result {
            let digest = read.candidate.digest();
            if matches!(image.target, TagOrDigest::Tag(_)) {
                cache.tags.insert(image.clone(), (digest, Instant::now()));
            }
            cache.insert(repository.at_digest(digest), read);
        }
        result
    }

    /// Records whether a registry is down, after a read that succeeded or ended with `error`.
    fn record_registry_state(&self, repository: &Repository, error: Option<&Error>) {
        let mut outages = lock(&self.outages);
        outages.retain(|_, at| at.elapsed() < REGISTRY_RETRY_AFTER);

        if error.is_some_and(Error::is_outage) {
            outages.insert(repository.clone(), Instant::now());
        } else {
            outages.remove(repository);
        }
    }
}

#[cfg(test)]
mod tests;
