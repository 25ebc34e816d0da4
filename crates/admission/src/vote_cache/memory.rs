//! The memory of a replica: verified votes of the images that were used last, and recent approvals.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use quorate_clients::registry::SilentRegistries;
use quorate_judge::image_parts::GatheredImage;
use quorate_judge::log_check::collect_log_proofs;
use quorate_judge::requirements::build_requirements;
use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Digest, Reference, Tag, TagOrDigest};
use quorate_verify::policy::{
    ImageEvidence, ImageUnderCheck, ReleaseExpectations, Verdict, VerdictPurpose, VoteStatus, decide,
};
use quorate_verify::tlog::InclusionProof;
use tokio::sync::watch;

use super::log_cache::ReleaseLogCache;
use crate::rules::{AdmissionRules, digest_in};
use crate::shared_read::SharedRead;
use crate::vote_folder::hash_reference;

/// Refresh a cached approval in the background after this.
const APPROVAL_REFRESH_AFTER: Duration = Duration::from_secs(300);
/// After this, a request waits for the refresh.
pub(super) const APPROVAL_MAX_AGE: Duration = Duration::from_secs(600);
/// Short, because the next vote may approve the image.
pub(super) const REFUSAL_MAX_AGE: Duration = Duration::from_secs(10);
/// For how long a tag names the same digest.
pub(super) const TAG_MAX_AGE: Duration = Duration::from_secs(5);
/// Bytes of verified votes, for one policy.
const MAX_CACHED_BYTES: usize = 2 << 20;
/// Many projects get equal shares of this.
const MAX_CACHED_BYTES_OF_ALL_PROJECTS: usize = 32 << 20;
/// What a cached image needs in addition to its bytes, measured for an image with two votes.
const CACHED_IMAGE_OVERHEAD: usize = 11 << 10;
/// The most images with recent approvals. A full store fits.
const MAX_APPROVED_IMAGES: usize = 14_000;
/// The most names under which one image has a recent approval.
const MAX_APPROVED_NAMES: usize = 8;

/// A read of an image that has started.
pub(super) type ImageRead = SharedRead<ReadOutcome, Error>;

/// The result of a read that has not failed.
#[derive(Clone)]
pub(crate) enum ReadOutcome<V = Arc<CachedImage>> {
    Votes(V),
    /// The tag points to this exempt digest, so the read has ended without votes.
    Exempt(Digest),
}

impl ReadOutcome {
    pub(crate) fn digest(&self) -> Digest {
        match self {
            Self::Votes(image) => image.candidate.digest(),
            Self::Exempt(digest) => *digest,
        }
    }
}

/// An image with its verified votes.
pub(crate) struct CachedImage {
    pub(crate) candidate: ImageUnderCheck,
    evidence: ImageEvidence,
    /// Proofs that the image is in the release logs of the policy.
    pub(crate) proofs: Vec<InclusionProof>,
    pub(crate) source: VoteSource,
    size_bytes: usize,
}

/// When and how the votes on an image were read.
#[derive(Clone, Copy)]
pub(crate) struct VoteSource {
    /// When this replica read the registry. `None` if the votes come from the folder.
    pub(super) read_at: Option<Instant>,
    pub(crate) completeness: ReadCompleteness,
    /// When the registry last returned all votes.
    pub(super) last_complete_read: Timestamp,
    /// The revision of the image's file. All votes of that revision are included.
    pub(crate) revision: u64,
}

/// Whether a read reached all repositories that have votes on an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReadCompleteness {
    Complete,
    /// The image's repository has a quorum of its own, and does not need an unread repository of `names`.
    WithoutOrigin,
    /// The image is refused, and a repository could not be read. A later approval from such a read is never fresh.
    Partial,
}

/// What to do with a cached image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CacheFreshness {
    Fresh,
    RefreshInBackground,
    Expired,
}

impl VoteSource {
    pub(super) fn freshness(&self, is_approved: bool) -> CacheFreshness {
        let Some(age) = self.read_at.map(clock::age_of) else { return CacheFreshness::Expired };

        match is_approved {
            true if self.completeness == ReadCompleteness::Partial => CacheFreshness::Expired,
            true if age < APPROVAL_REFRESH_AFTER => CacheFreshness::Fresh,
            true if age < APPROVAL_MAX_AGE => CacheFreshness::RefreshInBackground,
            false if age < REFUSAL_MAX_AGE => CacheFreshness::Fresh,
            _ => CacheFreshness::Expired,
        }
    }
}

impl CachedImage {
    pub(super) fn new(gathered: GatheredImage, parts: &ImageParts, source: VoteSource) -> Arc<Self> {
        let children = parts.children.values().map(|part| part.bytes.len());
        let bundles = parts.bundles.values().map(|bundle| bundle.len());
        let size_bytes =
            CACHED_IMAGE_OVERHEAD + parts.root.bytes.len() + children.chain(bundles).sum::<usize>();

        let GatheredImage { candidate, evidence, .. } = gathered;
        Arc::new(Self { candidate, evidence, proofs: collect_log_proofs(parts), source, size_bytes })
    }

    /// The image, by its digest.
    pub(crate) fn reference(&self) -> Reference {
        self.candidate.repository().at_digest(self.candidate.digest())
    }

    /// The verdict on the image for a request that uses this name, by the current time.
    pub(crate) fn judge_as(&self, rules: &AdmissionRules, name: &ImageName) -> Result<Verdict, Error> {
        self.judge_at(rules, name, clock::now())
    }

    fn judge_at(&self, rules: &AdmissionRules, name: &ImageName, time: Timestamp) -> Result<Verdict, Error> {
        let repository = &name.reference.repository;
        let expected = build_requirements(&rules.policy, repository, None, None, VerdictPurpose::Verify)?;
        Ok(decide(&rules.policy, &self.candidate, &self.evidence, time, &expected.with_tag_of(name)))
    }

    /// The verdict on the image as the release that `tag` is to leave.
    pub(crate) fn judge_as_leaving(&self, rules: &AdmissionRules, tag: &Tag) -> Verdict {
        let expected = ReleaseExpectations::for_tagged_release(tag);
        decide(&rules.policy, &self.candidate, &self.evidence, clock::now(), &expected)
    }

    /// Whether the votes approve the image under this name. Release logs are not checked.
    pub(crate) fn is_approved_as(&self, rules: &AdmissionRules, name: &ImageName) -> bool {
        self.judge_as(rules, name).is_ok_and(|verdict| verdict.approval().is_some())
    }

    pub(super) fn freshness(&self, rules: &AdmissionRules, name: &ImageName) -> CacheFreshness {
        self.source.freshness(self.is_approved_as(rules, name))
    }

    /// Whether the image is approved now, and no vote begins or ends to count before `end`.
    fn stays_approved_until(&self, rules: &AdmissionRules, name: &ImageName, end: Timestamp) -> bool {
        let list_vote_states = |time| {
            let verdict =
                self.judge_at(rules, name, time).ok().filter(|verdict| verdict.approval().is_some())?;
            let cells = verdict.platforms.iter().flat_map(|row| &row.cells);
            let states: Vec<VoteStatus> = cells.map(|cell| cell.status).collect();
            Some((states, verdict.waived))
        };
        list_vote_states(clock::now()).is_some_and(|states| list_vote_states(end) == Some(states))
    }
}

/// A name under which an image was approved. It outlives the verified votes, which need much more memory.
struct ApprovedName {
    /// The tag in the approved name, and whether a digest follows it.
    tag: Option<Tag>,
    is_pinned: bool,
    valid_until: Timestamp,
    source: VoteSource,
}

impl ApprovedName {
    fn is_for(&self, name: &ImageName) -> bool {
        self.tag.as_ref() == name.tag() && self.is_pinned == name.pinned_tag.is_some()
    }
}

/// The rules for one policy of a cluster, and the images that were verified under them.
///
/// A request keeps the generation that it began with. So votes that old rules accepted never reach new rules.
pub(crate) struct RulesGeneration {
    pub(crate) rules: Arc<AdmissionRules>,
    memory: Mutex<ImageMemory>,
    /// They end with the rules, so that no probe contacts a repository that has left the policy (invariant 22).
    pub(super) silent_registries: SilentRegistries,
    /// They outlive the rules, because a log must never become shorter.
    pub(crate) logs: Arc<ReleaseLogCache>,
    next: OnceLock<Arc<Self>>,
}

impl RulesGeneration {
    pub(crate) fn new(rules: impl Into<Arc<AdmissionRules>>) -> Arc<Self> {
        Self::with_logs(rules.into(), Arc::default())
    }

    fn with_logs(rules: Arc<AdmissionRules>, logs: Arc<ReleaseLogCache>) -> Arc<Self> {
        let max_bytes =
            MAX_CACHED_BYTES.min(MAX_CACHED_BYTES_OF_ALL_PROJECTS / rules.count_projects().max(1));
        Arc::new(Self {
            rules,
            memory: Mutex::new(ImageMemory { max_bytes, ..ImageMemory::default() }),
            silent_registries: SilentRegistries::default(),
            logs,
            next: OnceLock::new(),
        })
    }

    /// The generation that replaces this one.
    pub(crate) fn begin_next(&self, rules: impl Into<Arc<AdmissionRules>>) -> Arc<Self> {
        self.next.get_or_init(|| Self::with_logs(rules.into(), self.logs.clone())).clone()
    }

    /// Ends the generation of a project that has left the cluster.
    pub(crate) fn hand_over_to(&self, successor: &Arc<Self>) {
        self.next.get_or_init(|| successor.clone());
    }

    /// The current generation, for a read that starts long after its request.
    pub(super) fn find_newest(self: &Arc<Self>) -> Arc<Self> {
        let mut newest = self;
        while let Some(next) = newest.next.get() {
            newest = next;
        }
        newest.clone()
    }

    pub(super) fn lock_memory(&self) -> MutexGuard<'_, ImageMemory> {
        lock(&self.memory)
    }

    /// The digest of an image, unless the registry must be asked for its tag.
    pub(crate) fn find_known_digest(&self, image: &Reference) -> Option<Digest> {
        digest_in(image).or_else(|| digest_in(&self.lock_memory().resolve(image)?))
    }

    /// Remembers that a cached image is approved under this name, if it is, and if only its votes decide.
    pub(super) fn remember_approval(&self, name: &ImageName, image: &Arc<CachedImage>) {
        let Ok(valid_until) = clock::now().checked_add(APPROVAL_MAX_AGE) else { return };
        if image.source.completeness != ReadCompleteness::Complete
            || self.rules.policy.requires_log_or_contract(&name.reference.repository)
            || !image.stays_approved_until(&self.rules, name, valid_until)
        {
            return;
        }

        let tag = name.tag().cloned();
        let is_pinned = name.pinned_tag.is_some();
        let approval = ApprovedName { tag, is_pinned, valid_until, source: image.source };
        self.lock_memory().insert_approval(name, image, approval);
    }
}

#[derive(Default)]
pub(super) struct ImageMemory {
    /// Images by digest, and when each was last used.
    images: HashMap<Reference, (Arc<CachedImage>, Instant)>,
    total_bytes: usize,
    max_bytes: usize,
    /// By the result of [`hash_reference`] for the image.
    approvals: HashMap<Digest, Vec<ApprovedName>>,
    /// The digests that the registry returned for tags, and when.
    tags: HashMap<Reference, (Digest, Instant)>,
    pub(super) pending_reads: HashMap<ImageName, ImageRead>,
    /// Tells the requests that wait for a turn when a read of their name starts.
    next_reads: HashMap<ImageName, watch::Sender<Option<ImageRead>>>,
}

impl ImageMemory {
    pub(super) fn find_pending_read(&self, name: &ImageName) -> Option<ImageRead> {
        self.pending_reads.get(name).filter(|read| read.is_pending()).cloned()
    }

    /// A read of this tag or digest, whatever tag it is pinned to.
    pub(super) fn find_pending_read_of(&self, image: &Reference) -> Option<ImageRead> {
        let mut reads = self.pending_reads.iter();
        reads.find(|(name, read)| name.reference == *image && read.is_pending()).map(|(_, read)| read.clone())
    }

    pub(super) fn insert_pending_read(&mut self, name: &ImageName, read: &ImageRead) {
        self.pending_reads.insert(name.clone(), read.clone());
        if let Some(waiting) = self.next_reads.remove(name) {
            waiting.send_replace(Some(read.clone()));
        }
    }

    pub(super) fn watch_next_read(&mut self, name: &ImageName) -> watch::Receiver<Option<ImageRead>> {
        // The names of requests that have ended are removed before the table grows, and so not for each request.
        if self.next_reads.len() == self.next_reads.capacity() {
            self.next_reads.retain(|_, waiting| !waiting.is_closed());
            self.next_reads.reserve(self.next_reads.len());
        }
        self.next_reads.entry(name.clone()).or_default().subscribe()
    }

    /// Replaces the votes on an image, and ends its approvals.
    pub(super) fn insert_image(&mut self, cached: &Arc<CachedImage>) {
        let image = cached.reference();
        self.approvals.remove(&hash_reference(&image));

        self.total_bytes += cached.size_bytes;
        if let Some((before, _)) = self.images.insert(image, (cached.clone(), Instant::now())) {
            self.total_bytes -= before.size_bytes;
        }

        while self.total_bytes > self.max_bytes && self.images.len() > 1 {
            let oldest = self.images.iter().min_by_key(|(_, (_, used))| *used);
            let Some(oldest) = oldest.map(|(image, _)| image.clone()) else { break };
            self.total_bytes -= self.images.remove(&oldest).map_or(0, |(gone, _)| gone.size_bytes);
        }
    }

    /// The votes on an image, which is given by digest.
    pub(super) fn find_image(&mut self, image: &Reference) -> Option<Arc<CachedImage>> {
        let (cached, used) = self.images.get_mut(image)?;
        *used = Instant::now();
        Some(cached.clone())
    }

    /// How completely an image, which is given by digest, was read. This does not count as a use.
    pub(super) fn peek_completeness(&self, image: &Reference) -> Option<ReadCompleteness> {
        self.images.get(image).map(|(cached, _)| cached.source.completeness)
    }

    #[cfg(test)]
    pub(super) fn evict_all_votes(&mut self) {
        self.images.clear();
        self.total_bytes = 0;
    }

    pub(super) fn insert_tag(&mut self, tag: &Reference, digest: Digest) {
        self.tags.retain(|_, (_, at)| clock::age_of(*at) < TAG_MAX_AGE);
        self.tags.insert(tag.clone(), (digest, clock::monotonic_now()));
    }

    /// The image by its digest, unless the registry must be asked for its tag.
    pub(super) fn resolve(&self, image: &Reference) -> Option<Reference> {
        let TagOrDigest::Tag(_) = image.target else { return Some(image.clone()) };
        let (digest, _) = self.tags.get(image).filter(|(_, at)| clock::age_of(*at) < TAG_MAX_AGE)?;
        Some(image.repository.at_digest(*digest))
    }

    fn insert_approval(&mut self, name: &ImageName, cached: &Arc<CachedImage>, approval: ApprovedName) {
        // Other votes may have replaced the judged votes.
        let image = cached.reference();
        if !self.images.get(&image).is_some_and(|(current, _)| Arc::ptr_eq(current, cached)) {
            return;
        }

        if self.approvals.len() >= MAX_APPROVED_IMAGES {
            self.approvals.clear();
        }

        let approvals = self.approvals.entry(hash_reference(&image)).or_default();
        approvals.retain(|other| !other.is_for(name));
        approvals.truncate(MAX_APPROVED_NAMES - 1);
        approvals.reserve_exact(1);
        approvals.insert(0, approval);
    }

    /// The source of the votes that have recently approved `image` under this name.
    pub(super) fn find_approval(&self, image: &Reference, name: &ImageName) -> Option<VoteSource> {
        let approval =
            self.approvals.get(&hash_reference(image))?.iter().find(|approval| approval.is_for(name))?;
        (clock::now() < approval.valid_until).then_some(approval.source)
    }
}
