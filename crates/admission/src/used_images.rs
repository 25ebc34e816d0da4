//! The names under which a cluster uses images, and what the refresh knows about each.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use quorate_cluster::namespaces::{ModeSet, NamespaceMode};
use quorate_system::clock;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::oci::image_name::ImageName;

use super::rules::digest_in;
use super::vote_cache::RulesGeneration;
use super::vote_folder::VoteFolder;

/// The most names that are refreshed: a tag and a digest for each image of a full store.
pub(super) const MAX_USED_NAMES: usize = 20_000;

/// How the objects of a cluster use a name. Without modes, only an old revision or a request has it.
#[derive(Clone, Default)]
pub(super) struct ListedUse {
    /// The modes of the Pods and workloads that need the name.
    pub(super) modes: ModeSet,
    /// The modes of the Pods whose node reports this digest for a tag.
    pub(super) reported_modes: ModeSet,
    pub(super) newest_pod: Option<Box<RunningPod>>,
    /// The number of a namespace in the last list, if no other namespace has the name.
    pub(super) only_namespace: Option<usize>,
}

/// A running Pod, whose digest the webhook or a node has resolved for a tag.
#[derive(Clone, Copy)]
pub(super) struct RunningPod {
    pub(super) digest: Digest,
    pub(super) created_at: Timestamp,
    pub(super) listed_at: Timestamp,
}

pub(super) struct UsedImage {
    pub(super) listed: ListedUse,
    /// When a request or a list last had the name.
    pub(super) seen_at: Instant,
    /// The last read by this replica.
    pub(super) last_attempt: Option<Instant>,
    /// The last read that got access to the registry.
    pub(super) last_answer: Option<Instant>,
    /// The digest in the last answer of the registry.
    pub(super) digest: Option<Digest>,
    /// Why no votes can decide: the image is gone, its content is bad, or an outage has outlasted its kept votes.
    pub(super) read_failure: Option<Box<str>>,
    pub(super) judgement: Option<Judgement>,
    /// The rules under which the registry was read for the current refusal, or is due to be read. Empty without a refusal.
    refusal_rules: Weak<RulesGeneration>,
    /// Whether the log has the current refusal.
    pub(super) is_reported: bool,
}

/// The last decision about a needed image, and its inputs.
pub(super) struct Judgement {
    pub(super) generation: Weak<RulesGeneration>,
    pub(super) revision: u64,
    pub(super) time: Instant,
    pub(super) refusal: Option<Box<str>>,
    pub(super) is_single_platform: bool,
}

impl UsedImage {
    fn new() -> Self {
        Self {
            listed: ListedUse::default(),
            seen_at: clock::monotonic_now(),
            last_attempt: None,
            last_answer: None,
            digest: None,
            read_failure: None,
            judgement: None,
            refusal_rules: Weak::new(),
            is_reported: false,
        }
    }

    pub(super) fn record_answer(&mut self, answer: Result<Digest, &Error>) {
        self.digest = answer.ok();
        self.read_failure = answer.err().map(|error| error.to_string_with_causes().into());
    }

    /// Records whether the name is refused under these rules. Returns whether that refusal is new, or the rules are.
    pub(super) fn track_refusal(&mut self, generation: &Arc<RulesGeneration>) -> bool {
        let is_refused = self.find_refusal().is_some();
        let is_known = self.refusal_rules.as_ptr() == Arc::as_ptr(generation);
        self.refusal_rules = if is_refused { Arc::downgrade(generation) } else { Weak::new() };
        is_refused && !is_known
    }

    /// Forgets when this replica has read the name, so that no pause delays the next read.
    pub(super) fn forget_reads(&mut self) {
        self.last_attempt = None;
        self.last_answer = None;
    }

    pub(super) fn is_needed(&self) -> bool {
        !self.listed.modes.union(self.listed.reported_modes).is_empty()
    }

    /// Why admission would refuse the name, and the modes of the objects that need it.
    pub(super) fn find_refusal(&self) -> Option<(&str, ModeSet)> {
        let judgement = self.judgement.as_ref();
        let refusal =
            judgement.and_then(|judged| judged.refusal.as_deref()).or(self.read_failure.as_deref())?;

        // A node may report the digest of one platform, or of another repository. The tag of its Pod still counts.
        let ListedUse { modes, reported_modes, .. } = self.listed;
        let is_release =
            self.read_failure.is_none() && judgement.is_some_and(|judged| !judged.is_single_platform);
        let modes = if is_release { modes.union(reported_modes) } else { modes };
        (!modes.is_empty()).then_some((refusal, modes))
    }
}

/// A name that is refused without a look at votes: it is invalid, or has neither a rule nor an exemption.
pub(super) struct RefusedName {
    pub(super) reason: String,
    pub(super) modes: ModeSet,
}

#[derive(Default)]
pub(super) struct UsedImages {
    /// The entries are boxed, because half of a table can be empty. The refresh shares the names, and does not copy them.
    images: Mutex<HashMap<Arc<ImageName>, Box<UsedImage>>>,
    /// The other names that the last list found to be refused, as they are written.
    pub(super) refused_names: Mutex<HashMap<String, RefusedName>>,
}

impl UsedImages {
    pub(super) fn lock(&self) -> MutexGuard<'_, HashMap<Arc<ImageName>, Box<UsedImage>>> {
        lock(&self.images)
    }

    /// Records that a request has the name. `modes` is empty unless a Pod starts with it.
    pub(super) fn record_use(&self, name: &ImageName, modes: ModeSet) {
        let mut images = self.lock();
        if images.len() < MAX_USED_NAMES || images.contains_key(name) {
            let image = images.entry(Arc::new(name.clone())).or_insert_with(|| Box::new(UsedImage::new()));
            image.seen_at = clock::monotonic_now();
            image.listed.modes = image.listed.modes.union(modes);
        }
    }

    /// Replaces the names by those of lists that began at `start`. Names of later requests stay.
    ///
    /// If some workloads could not be listed, the other names stay too, but no longer count as needed.
    pub(super) fn replace_with_listed(
        &self,
        listed: HashMap<ImageName, ListedUse>,
        start: Instant,
        is_complete: bool,
    ) {
        let mut images = self.lock();
        let mut free_names = MAX_USED_NAMES.saturating_sub(listed.len());
        images.retain(|name, image| {
            let is_new = image.seen_at >= start;
            if !is_new {
                image.listed = ListedUse::default();
            }

            if listed.contains_key(&**name) {
                return true;
            }
            let stays = free_names > 0 && (is_new || !is_complete);
            free_names -= usize::from(stays);
            stays
        });

        for (name, listed) in listed {
            let image = images.entry(Arc::new(name)).or_insert_with(|| Box::new(UsedImage::new()));
            image.seen_at = clock::monotonic_now();
            image.listed = ListedUse { modes: listed.modes.union(image.listed.modes), ..listed };
        }
    }

    /// Changes the entry of a name, unless it was dropped meanwhile.
    pub(super) fn update(&self, name: &ImageName, change: impl FnOnce(&mut UsedImage)) {
        if let Some(image) = self.lock().get_mut(name) {
            change(image);
        }
    }

    /// The names of which `select` returns a value, with that value.
    pub(super) fn list_with<T>(&self, select: impl Fn(&UsedImage) -> Option<T>) -> Vec<(Arc<ImageName>, T)> {
        self.lock().iter().filter_map(|(name, image)| Some((name.clone(), select(image)?))).collect()
    }

    /// The number of refused images that the namespaces with this mode need. A tag and its digest are one image.
    pub(super) fn count_refused(&self, mode: NamespaceMode) -> usize {
        let other_names = lock(&self.refused_names).values().filter(|name| name.modes.contains(mode)).count();

        let images = self.lock();
        let is_refused =
            |image: &UsedImage| image.find_refusal().is_some_and(|(_, modes)| modes.contains(mode));
        let refused = images.iter().filter(|(_, image)| is_refused(image)).map(|(name, image)| {
            let digest = digest_in(&name.reference).or(image.digest);
            digest
                .map_or_else(|| name.reference.clone(), |digest| name.reference.repository.at_digest(digest))
        });
        refused.collect::<HashSet<_>>().len() + other_names
    }

    /// The longest time for which no replica has got an answer about an image with kept votes.
    pub(super) fn find_oldest_refresh_age(&self, folder: &VoteFolder) -> Duration {
        let images = self.lock();
        let ages = images.iter().filter_map(|(name, image)| {
            let last_read = folder.last_read(&name.reference).filter(|time| *time > Timestamp::UNIX_EPOCH)?;
            Some(clock::elapsed_since(last_read).min(image.last_answer.map_or(Duration::MAX, clock::age_of)))
        });
        ages.max().unwrap_or_default()
    }
}
