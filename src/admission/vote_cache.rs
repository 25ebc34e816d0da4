//! The votes on the images of a cluster: cached in memory, kept on disk, and read from registries.
//!
//! Requests for the same image share one read. Kept votes only grow, so a dissent still counts if the registry no
//! longer returns it. While the registry is down, the kept votes decide.
//!
//! Other replicas add votes to the folder at any time. A cached image is used only until that happens.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, Weak};
use std::time::{Duration, Instant};

use jiff::{SignedDuration, Timestamp};
use tokio::sync::Semaphore;

use super::kept_proofs;
use super::rules::Rules;
use super::shared_read::SharedRead;
use super::vote_store::{FileRevision, Folder, NewVotes, VoteOrigin};
use super::votes_to_keep::{VoteSelection, has_dissent, to_keep};
use crate::clock;
use crate::cluster::Cluster;
use crate::cluster::file::STALE;
use crate::cluster::kept::{About, Kept, MAX_LENGTH};
use crate::error::Error;
use crate::oci::pack::ImageParts;
use crate::oci::{Digest, Reference, Repository, Tag, TagOrDigest};
use crate::ops::context::{Context, Judged};
use crate::ops::expected::expected;
use crate::ops::gather::{assess, resolve};
use crate::ops::log_check::log_proofs;
use crate::policy::{Candidate, ImageEvidence, ReleaseExpectations, Verdict, VerdictPurpose, decide};
use crate::registry::Registry;
use crate::sync::lock;
use crate::tlog::InclusionProof;

/// Refresh a cached approval in the background after this.
const APPROVAL_REFRESH_AFTER: Duration = Duration::from_secs(300);
/// After this, a request waits for the refresh.
const APPROVAL_MAX_AGE: Duration = Duration::from_secs(600);
/// Short, because the next vote may approve the image.
const REFUSAL_MAX_AGE: Duration = Duration::from_secs(10);
/// For how long a tag names the same digest.
const TAG_MAX_AGE: Duration = Duration::from_secs(5);
/// How often the digest of a tag is written to disk.
const TAG_WRITE_INTERVAL: SignedDuration = SignedDuration::from_mins(5);
/// The time limit for reading one image, or one release log.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// A read that takes longer holds up the reads that wait for their turn.
const REGISTRY_SLOW_AFTER: Duration = Duration::from_secs(3);
/// While a registry is down, cached votes are used for this long without waiting for it.
pub(super) const REGISTRY_RETRY_AFTER: Duration = Duration::from_secs(30);
/// Images that are read at the same time.
const MAX_READS: usize = 8;
/// Images that are read at the same time for one namespace.
const MAX_READS_PER_NAMESPACE: usize = 2;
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
    bytes: usize,
    /// When it was read from the registry. `None` if it comes from disk.
    read_at: Option<Instant>,
    pub(super) completeness: Completeness,
    /// When the registry last returned all votes.
    answered: Timestamp,
    /// The revision of the image's file. All votes of that revision are in `evidence`.
    revision: u64,
}

/// Whether a read reached all repositories that have votes on an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Completeness {
    Complete,
    /// A mirror has a quorum of its own, and its origin cannot be reached.
    WithoutOrigin,
    /// The image is refused, and a repository could not be read. A later approval from such a read is never fresh.
    Partial,
}

/// The votes on an image.
pub(super) struct ImageVotes {
    pub(super) image: Arc<CachedImage>,
    /// Whether the registry is down, so that these are the votes that it returned before.
    pub(super) is_late: bool,
}

/// What to do with a cached image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Freshness {
    Fresh,
    RefreshInBackground,
    Expired,
}

impl Freshness {
    fn of(is_approved: bool, age: Duration) -> Self {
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
        answered: Timestamp,
        revision: u64,
    ) -> Self {
        let children = parts.children.values().map(|part| part.bytes.len());
        let bundles = parts.bundles.values().map(|bundle| bundle.len());
        let bytes = CACHED_IMAGE_OVERHEAD + parts.root.bytes.len() + children.chain(bundles).sum::<usize>();
        Self {
            candidate,
            evidence,
            proofs: log_proofs(parts),
            bytes,
            read_at: None,
            completeness: Completeness::Complete,
            answered,
            revision,
        }
    }

    /// The verdict on the image for a request that named it as `image`, by the current time.
    pub(super) fn verdict(&self, rules: &Rules, image: &Reference) -> Result<Verdict, Error> {
        let mut expected = expected(&rules.policy, &image.repository, None, None, VerdictPurpose::Verify)?;
        if let TagOrDigest::Tag(tag) = &image.target {
            expected.tag = Some(tag.clone());
        }
        Ok(decide(&rules.policy, &self.candidate, &self.evidence, clock::now(), &expected))
    }

    /// The verdict on the image as the release that `tag` is to leave.
    pub(super) fn verdict_on_leaving(&self, rules: &Rules, tag: &Tag) -> Verdict {
        decide(
            &rules.policy,
            &self.candidate,
            &self.evidence,
            clock::now(),
            &ReleaseExpectations::for_tagged_release(tag),
        )
    }

    fn freshness(&self, rules: &Rules, image: &Reference) -> Freshness {
        let is_approved = self.verdict(rules, image).is_ok_and(|verdict| verdict.approval().is_some());
        let read_at = self.read_at.filter(|_| !(is_approved && self.completeness == Completeness::Partial));
        read_at.map_or(Freshness::Expired, |at| Freshness::of(is_approved, at.elapsed()))
    }
}

/// The rules of a cluster, and the images that were verified under them.
///
/// A request keeps the generation that it began with. So votes that old rules accepted never reach new rules.
pub(super) struct Generation {
    pub(super) rules: Arc<Rules>,
    cache: Mutex<Cache>,
}

/// A read of an image, shared by all requests that wait for it.
#[derive(Clone)]
struct Read {
    result: SharedRead<CachedImage, Error>,
    /// Whether the registry is being asked. Before that, the read waits for its turn.
    has_begun: Arc<AtomicBool>,
}

#[derive(Default)]
struct Cache {
    /// Images by digest, and when each was last used.
    images: HashMap<Reference, (Arc<CachedImage>, Instant)>,
    /// The digests that tags named, and when.
    tags: HashMap<Reference, (Digest, Instant)>,
    reads: HashMap<Reference, Read>,
    bytes: usize,
}

impl Cache {
    fn insert(&mut self, image: Reference, cached: &Arc<CachedImage>) {
        self.bytes += cached.bytes;
        if let Some((before, _)) = self.images.insert(image, (cached.clone(), Instant::now())) {
            self.bytes -= before.bytes;
        }
        while self.bytes > MAX_CACHED_BYTES {
            let oldest = self.images.iter().min_by_key(|(_, (_, used))| *used);
            let Some(oldest) = oldest.map(|(image, _)| image.clone()) else { break };
            self.bytes -= self.images.remove(&oldest).map_or(0, |(gone, _)| gone.bytes);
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

impl Generation {
    pub(super) fn new(rules: Rules) -> Arc<Self> {
        Arc::new(Self { rules: Arc::new(rules), cache: Mutex::default() })
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        lock(&self.cache)
    }

    /// Whether votes that a registry returned at this time may still be used while it is down.
    fn may_use(&self, answered: Timestamp) -> bool {
        let stale = self.rules.cluster.as_ref().map_or(STALE, Cluster::stale);
        clock::now().duration_since(answered) <= stale
    }
}

/// Reads the votes on images, and keeps them.
pub(super) struct VoteCache {
    registry: RwLock<Registry>,
    pub(super) folder: Arc<Folder>,
    /// Why votes could not be kept on disk, if that was not reported yet.
    trouble: Mutex<Option<Error>>,
    turns: Semaphore,
    turns_of_namespaces: Mutex<HashMap<String, Weak<Semaphore>>>,
    /// Reads that take longer than `REGISTRY_SLOW_AFTER`.
    slow_reads: AtomicUsize,
    /// Repositories whose registry is down, and when that was last noticed.
    outages: Mutex<HashMap<Repository, Instant>>,
}

impl VoteCache {
    pub(super) fn new(registry: Registry, folder: Folder) -> Arc<Self> {
        Arc::new(Self {
            registry: RwLock::new(registry),
            folder: Arc::new(folder),
            trouble: Mutex::default(),
            turns: Semaphore::new(MAX_READS),
            turns_of_namespaces: Mutex::default(),
            slow_reads: AtomicUsize::default(),
            outages: Mutex::default(),
        })
    }

    pub(super) fn registry(&self) -> Registry {
        self.registry.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Forgets logins and what is known of registries.
    pub(super) fn renew(&self) {
        let mut registry = self.registry.write().unwrap_or_else(PoisonError::into_inner);
        *registry = registry.renewed();
    }

    /// Why votes could not be kept since the last call.
    pub(super) fn trouble(&self) -> Option<Error> {
        lock(&self.trouble).take()
    }

    /// Reports that votes could not be kept. They count all the same until they leave the memory.
    pub(super) fn report_trouble(&self, error: Error) {
        *lock(&self.trouble) = Some(error);
    }

    /// An image from memory, unless the folder has received other votes since.
    fn cached(&self, generation: &Generation, image: &Reference) -> Option<Arc<CachedImage>> {
        let cached = generation.cache().get(image);
        cached.filter(|cached| self.has_all_kept_votes(&image.repository, cached))
    }

    fn has_all_kept_votes(&self, repository: &Repository, image: &CachedImage) -> bool {
        self.folder.revision(&repository.at_digest(image.candidate.digest())) <= image.revision
    }

    /// The votes on an image, by `until`.
    ///
    /// Old votes are used only if the registry is down. Any other failure is an answer: it may hide a dissent.
    pub(super) async fn find(
        self: &Arc<Self>,
        generation: &Arc<Generation>,
        image: &Reference,
        namespace: &str,
        until: tokio::time::Instant,
    ) -> Result<ImageVotes, Arc<Error>> {
        let current = |image| Ok(ImageVotes { image, is_late: false });
        let cached =
            self.cached(generation, image).map(|cached| (cached.freshness(&generation.rules, image), cached));
        if let Some((Freshness::Fresh, cached)) = cached {
            return current(cached);
        }
        let mut read = self.begin_read(generation, image, namespace);
        if let Some((Freshness::RefreshInBackground, cached)) = cached {
            return current(cached);
        }
        let late = || self.kept(generation, image).map(|image| ImageVotes { image, is_late: true });
        if self.is_down(&image.repository)
            && let Some(found) = late()
        {
            return Ok(found);
        }
        let waiting_since = Instant::now();
        let error = loop {
            match read.result.result_by(until).await {
                Some(Ok(found)) if self.has_all_kept_votes(&image.repository, &found) => {
                    return current(found);
                }
                // Votes of another replica arrived during the read.
                Some(Ok(_)) => read = self.begin_read(generation, image, namespace),
                Some(Err(error)) => break error,
                None => break Arc::new(self.timed_out(&read, &image.repository, waiting_since.elapsed())),
            }
        };
        error.is_outage().then(late).flatten().ok_or(error)
    }

    /// The error for a request that ends before the read does.
    fn timed_out(&self, read: &Read, repository: &Repository, waited: Duration) -> Error {
        let is_read = read.has_begun.load(Ordering::Relaxed);
        if is_read && waited >= REGISTRY_SLOW_AFTER {
            // The next request for the same Pod need not wait again. The end of the read corrects this.
            lock(&self.outages).insert(repository.clone(), Instant::now());
        }
        if is_read || self.slow_reads.load(Ordering::Relaxed) > 0 {
            return Error::outage(
                "its registry has not answered in time; reading goes on, and the next request may succeed",
            );
        }
        // No outage: a flood of requests must not bring back an old approval.
        Error::undecided("too many images are being read; the next request may succeed")
    }

    fn is_down(&self, repository: &Repository) -> bool {
        lock(&self.outages).get(repository).is_some_and(|at| at.elapsed() < REGISTRY_RETRY_AFTER)
    }

    /// The digest that a tag named last, unless that is too long ago.
    pub(super) fn named(&self, generation: &Generation, tag: &Reference) -> Option<Digest> {
        self.folder.named(tag).filter(|(_, at)| generation.may_use(*at)).map(|(digest, _)| digest)
    }

    /// The votes that a registry returned before it went down, unless that is too long ago.
    fn kept(&self, generation: &Generation, image: &Reference) -> Option<Arc<CachedImage>> {
        let by_digest = match &image.target {
            TagOrDigest::Digest(_) => image.clone(),
            TagOrDigest::Tag(_) => image.repository.at_digest(self.named(generation, image)?),
        };
        let summary = self.folder.summary(&by_digest);
        let kept = self.cached(generation, &by_digest).or_else(|| {
            let Kept { about, parts } = self.folder.get(&by_digest)?;
            let Rules { policy, trusts, .. } = &*generation.rules;
            let gathered = assess(&image.repository, &parts, Vec::new(), policy, trusts);
            let revision = summary.map_or(0, |summary| summary.revision);
            let kept =
                CachedImage::new(gathered.candidate, gathered.evidence, &parts, about.answered, revision);
            let kept = Arc::new(kept);
            generation.cache().insert(by_digest, &kept);
            Some(kept)
        });
        // Another replica may have read the same votes later.
        let answered = summary.map_or(Timestamp::MIN, |summary| summary.answered);
        kept.filter(|image| generation.may_use(image.answered.max(answered)))
    }

    /// The read of an image that is under way, or a new one. It goes on if no request waits for it any more.
    fn begin_read(
        self: &Arc<Self>,
        generation: &Arc<Generation>,
        image: &Reference,
        namespace: &str,
    ) -> Read {
        let mut cache = generation.cache();
        if let Some(read) = cache.reads.get(image).filter(|read| read.result.is_pending()) {
            return read.clone();
        }
        let has_begun = Arc::new(AtomicBool::default());
        let (votes, generation, begun) = (self.clone(), generation.clone(), has_begun.clone());
        let (of, namespace) = (image.clone(), namespace.to_owned());
        let task = async move {
            let _turn = votes.turn(&namespace).await;
            begun.store(true, Ordering::Relaxed);
            votes.read(&generation, &of).await
        };
        let result = SharedRead::start(task, || Error::undecided("reading the registry was interrupted"));
        let read = Read { result, has_begun };
        cache.reads.insert(image.clone(), read.clone());
        read
    }

    /// Waits until another image may be read.
    async fn turn(&self, namespace: &str) -> impl Sized {
        // Nodes and Gatekeeper name no namespace.
        let of_namespace = (!namespace.is_empty()).then(|| {
            let mut all = lock(&self.turns_of_namespaces);
            all.retain(|_, turns| turns.strong_count() > 0);
            let turns = all.get(namespace).and_then(Weak::upgrade);
            let turns = turns.unwrap_or_else(|| Arc::new(Semaphore::new(MAX_READS_PER_NAMESPACE)));
            all.insert(namespace.to_owned(), Arc::downgrade(&turns));
            turns
        });
        // Neither semaphore is ever closed.
        let of_namespace = match of_namespace {
            Some(turns) => turns.acquire_owned().await.ok(),
            None => None,
        };
        (of_namespace, self.turns.acquire().await)
    }

    /// Reads an image into the cache, and notes whether its registry is down.
    async fn read(&self, generation: &Generation, image: &Reference) -> Result<Arc<CachedImage>, Arc<Error>> {
        let repository = &image.repository;
        let mut reading = Box::pin(self.read_registry(generation, image));
        let mut slow = None;
        let result = loop {
            if let Ok(result) = tokio::time::timeout(REGISTRY_SLOW_AFTER, &mut reading).await {
                break result;
            }
            slow.get_or_insert_with(|| SlowRead::new(&self.slow_reads));
            // A registry that was down is down until it answers.
            if let Some(at) = lock(&self.outages).get_mut(repository) {
                *at = Instant::now();
            }
        };
        {
            let mut outages = lock(&self.outages);
            outages.retain(|_, at| at.elapsed() < REGISTRY_RETRY_AFTER);
            match &result {
                Err(error) if error.is_outage() => outages.insert(repository.clone(), Instant::now()),
                _ => outages.remove(repository),
            };
        }
        let result = result.map_err(Arc::new);
        let mut cache = generation.cache();
        cache.reads.remove(image);
        if let Ok(read) = &result {
            let digest = read.candidate.digest();
            if matches!(image.target, TagOrDigest::Tag(_)) {
                cache.tags.insert(image.clone(), (digest, Instant::now()));
            }
            cache.insert(repository.at_digest(digest), read);
        }
        result
    }

    async fn read_registry(
        &self,
        generation: &Generation,
        image: &Reference,
    ) -> Result<Arc<CachedImage>, Error> {
        let registry = self.registry().with_deadline(READ_TIMEOUT).share(MAX_READS);
        let Rules { policy, trusts, evidence_from, .. } = &*generation.rules;
        let repository = &image.repository;
        let context = Context::new(&registry, policy, trusts, evidence_from);
        let raw = resolve(&registry, image).await?;
        let by_digest = repository.at_digest(raw.digest);
        if matches!(image.target, TagOrDigest::Tag(_)) {
            // Only the digest of the tag had to be read.
            let cached = self.cached(generation, &by_digest);
            let is_fresh =
                |cached: &Arc<CachedImage>| cached.freshness(&generation.rules, image) == Freshness::Fresh;
            if let Some(cached) = cached.filter(is_fresh) {
                return Ok(cached);
            }
        }
        let (mut parts, skipped) = context.fetch(repository.into(), raw).await?;
        let (mut kept, mut answered_before) = (BTreeMap::new(), None);
        let mut revision = self.folder.revision(&by_digest);
        if let Some(Kept { about, parts: earlier }) = self.folder.votes(&by_digest)? {
            kept_proofs::proofs(&earlier).for_each(|part| parts.add_child(part.clone()));
            (kept, answered_before) = (earlier.bundles, Some(about.answered));
        }
        let file: BTreeSet<Digest> = kept.keys().copied().collect();
        let expected = expected(policy, repository, None, None, VerdictPurpose::Verify)?;
        let judged = context.judge_parts(repository.into(), &mut parts, &skipped, kept, &expected).await?;
        let completeness = match judged.unread {
            None => Completeness::Complete,
            Some(_) if judged.is_without_origin() => Completeness::WithoutOrigin,
            Some(_) => Completeness::Partial,
        };
        let Judged { gathered, verdict, .. } = judged;
        kept_proofs::add_proofs(&registry, policy, &verdict, &mut parts).await;
        let now = clock::now();
        let answered = answered_before.filter(|_| completeness == Completeness::Partial).unwrap_or(now);
        let tags = match &image.target {
            // With a release log, the tag is kept once the log allows it: `remember_tag`.
            TagOrDigest::Tag(tag) if !policy.requires_log_or_contract(repository) => {
                [(tag.clone(), now)].into()
            }
            _ => BTreeMap::new(),
        };
        let about = About { repository: repository.clone(), digest: parts.digest(), answered, tags };
        let VoteSelection { bundles_to_keep: bundles, bundles_to_remove: needless } =
            to_keep(&parts, &file, &gathered.proven, MAX_LENGTH);
        if !bundles.is_empty() {
            let kept = Kept {
                about,
                parts: ImageParts { root: parts.root.clone(), children: parts.children.clone(), bundles },
            };
            let has_dissent = has_dissent(&verdict, &gathered.proven);
            // Before any request learns of them.
            let written =
                self.write(NewVotes { kept, needless, has_dissent, origin: VoteOrigin::Registry }).await;
            let was_judged =
                |file: &FileRevision| file.bundles.iter().all(|one| parts.bundles.contains_key(one));
            revision = written.filter(was_judged).map_or(revision, |file| file.number);
        }
        let read = CachedImage::new(gathered.candidate, gathered.evidence, &parts, answered, revision);
        Ok(Arc::new(CachedImage { read_at: Some(Instant::now()), completeness, ..read }))
    }

    /// Keeps the digest of a tag on disk, once the release logs allow it.
    pub(super) async fn remember_tag(&self, asked: &Reference, tag: &Tag, image: &CachedImage) {
        let (candidate, now) = (&image.candidate, clock::now());
        let known = self.folder.named(asked).filter(|(digest, _)| *digest == candidate.digest());
        if known.is_some_and(|(_, at)| now.duration_since(at) < TAG_WRITE_INTERVAL) {
            return;
        }
        let (repository, answered) = (asked.repository.clone(), image.answered);
        let about =
            About { repository, digest: candidate.digest(), answered, tags: [(tag.clone(), now)].into() };
        let parts = ImageParts::from_root(candidate.media_type(), candidate.bytes().to_vec());
        let (kept, origin) = (Kept { about, parts }, VoteOrigin::Registry);
        self.write(NewVotes { kept, needless: BTreeSet::new(), has_dissent: false, origin }).await;
    }

    async fn write(&self, votes: NewVotes) -> Option<FileRevision> {
        let folder = self.folder.clone();
        let written = tokio::task::spawn_blocking(move || folder.add_votes(votes)).await.ok()?;
        written.map_err(|error| self.report_trouble(error)).ok()
    }
}

/// Counts a slow read until it ends, however it ends.
struct SlowRead<'a>(&'a AtomicUsize);

impl<'a> SlowRead<'a> {
    fn new(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Self(count)
    }
}

impl Drop for SlowRead<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;
