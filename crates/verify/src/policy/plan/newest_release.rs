//! Chooses the newest valid release that a tag should point to, by the list of all tags.
//!
//! A tag in the list is a hint, and anyone with push access can create one. Its image only counts if the policy approves it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_types::oci::{Digest, Tag};

use crate::policy::decision::approval::{Approval, TagSearchScope};

/// The search is given up after this many tags. Tags of withdrawn and rolled-back releases do not count.
pub const MAX_RIVAL_TAGS: usize = 32;

/// A search that must end before a tag is written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchRequest {
    /// The tag that should point to the newest release.
    pub tag: Tag,
    pub scope: TagSearchScope,
    /// The image under this tag now. It is not a newer release.
    pub current_digest: Option<Digest>,
    /// Tags that are known to point to no newer release.
    pub ignored_tags: BTreeSet<Tag>,
}

/// The image under a tag that looks newer. `T` is what the caller keeps of a release.
pub enum RivalImage<T> {
    /// The registry lists the tag, but has deleted its image.
    Absent,
    /// The image exceeds the limits, which no release does.
    TooLarge,
    /// The search [knows](NewestReleaseSearch::knows_image) this image already.
    Known(Digest),
    Withdrawn(Digest),
    /// The release is above the [ceiling](super::ceilings) of the tag.
    TooNew(Digest),
    /// The mark of a rollback keeps the tag away from the release.
    RolledBack(Digest),
    Unapproved(Digest),
    /// The votes approve the image, and the release logs have it.
    Release(Box<Approval>, T),
}

/// A release that is newer than the promoted one.
pub struct NewestRelease<T> {
    /// The tag under which the release was found.
    pub found_by: Tag,
    pub approval: Approval,
    pub kept: T,
}

/// What a search needs next, or its result.
pub enum SearchStep<T> {
    /// Read the image under this tag, and [record](NewestReleaseSearch::record) it.
    Read(Tag),
    /// `None` if the promoted index has the newest release.
    Done(Option<Box<NewestRelease<T>>>),
    /// The newest release is not known. These tags look newer, and were not found to point to a release.
    TooManyRivals(Vec<Tag>),
}

/// The state of one search.
pub struct NewestReleaseSearch<'a, T> {
    promoted: &'a Approval,
    request: &'a SearchRequest,
    /// The tags that may still point to a newer release than `newest`. The highest version comes first.
    rivals: VecDeque<Tag>,
    newest: Option<Box<NewestRelease<T>>>,
    /// For each image that was read, whether a further tag of it counts as an unapproved rival.
    is_unapproved_by_digest: BTreeMap<Digest, bool>,
    release_count: usize,
    unapproved_tags: Vec<Tag>,
}

impl<'a, T> NewestReleaseSearch<'a, T> {
    pub fn new(promoted: &'a Approval, request: &'a SearchRequest, listed: &BTreeSet<Tag>) -> Self {
        let mut rivals = VecDeque::from(promoted.possibly_newer_tags(&request.tag, listed, request.scope));
        rivals.retain(|rival| !request.ignored_tags.contains(rival));

        // With other versions, the promoted index can also be a newer release.
        let own_digest = promoted.other_versions().is_empty().then(|| promoted.digest());
        let known_images = request.current_digest.into_iter().chain(own_digest);

        Self {
            promoted,
            request,
            rivals,
            newest: None,
            is_unapproved_by_digest: known_images.map(|digest| (digest, false)).collect(),
            release_count: 0,
            unapproved_tags: Vec::new(),
        }
    }

    pub fn next_step(&mut self) -> SearchStep<T> {
        if self.release_count + self.unapproved_tags.len() < MAX_RIVAL_TAGS {
            if let Some(rival) = self.rivals.pop_front() {
                return SearchStep::Read(rival);
            }
        } else if !self.rivals.is_empty() && !self.are_names_enough() {
            let rivals = self.unapproved_tags.iter().chain(&self.rivals);
            return SearchStep::TooManyRivals(rivals.cloned().collect());
        }

        // A newer release of the promoted index needs no other write.
        SearchStep::Done(
            self.newest.take().filter(|newest| newest.approval.digest() != self.promoted.digest()),
        )
    }

    /// Whether the votes on this image need not be read again.
    pub fn knows_image(&self, digest: Digest) -> bool {
        self.is_unapproved_by_digest.contains_key(&digest)
    }

    pub fn record(&mut self, rival: Tag, image: RivalImage<T>) {
        match image {
            RivalImage::Absent => {}
            RivalImage::TooLarge => self.unapproved_tags.push(rival),
            RivalImage::Known(digest) => {
                if self.is_unapproved_by_digest.get(&digest) == Some(&true) {
                    self.unapproved_tags.push(rival);
                }
            }
            RivalImage::Withdrawn(digest) | RivalImage::TooNew(digest) | RivalImage::RolledBack(digest) => {
                self.is_unapproved_by_digest.insert(digest, false);
            }
            RivalImage::Unapproved(digest) => {
                self.is_unapproved_by_digest.insert(digest, true);
                self.unapproved_tags.push(rival);
            }
            RivalImage::Release(approval, kept) => {
                self.record_release(NewestRelease { found_by: rival, approval: *approval, kept });
            }
        }
    }

    fn record_release(&mut self, release: NewestRelease<T>) {
        let SearchRequest { tag, scope, .. } = self.request;
        self.is_unapproved_by_digest.insert(release.approval.digest(), false);
        self.release_count += 1;

        if release.approval.is_newer_than(self.best_approval(), tag) {
            let remaining = self.rivals.drain(..).collect();
            self.rivals = release.approval.possibly_newer_tags(tag, &remaining, *scope).into();
            self.newest = Some(Box::new(release));
        }
    }

    fn best_approval(&self) -> &Approval {
        self.newest.as_ref().map_or(self.promoted, |newest| &newest.approval)
    }

    /// Whether the remaining tags may stay unread. If releases have no versions, no tag is ever ruled out, and only the
    /// order of the names shows which ones are newer.
    fn are_names_enough(&self) -> bool {
        let order = self.best_approval().release_order_for(&self.request.tag);
        self.release_count > 0 && order.is_none_or(|(version, _)| version.is_none())
    }
}
