//! The tags of votes, `sha256-<hex>.q-<slot>.<k>`, for registries that do not list referrers.
//!
//! The tags of a slot have consecutive numbers. Readers read them up to the first free tag, and writers write that
//! tag. Both fail if the slot is full, so a flood of tags cannot keep a dissent from a reader.

use std::collections::BTreeSet;
use std::sync::Mutex;

use futures_util::future::try_join_all;
use quorate_system::sync::lock;
use quorate_types::limits::MAX_SLOT_TAGS;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{Digest, Manifest, Repository, Slot, Tag, media_type};

use crate::registry::Registry;
use crate::registry::distribution::manifest::FetchedManifest;
use crate::registry::distribution::tag_requests::{SeenTag, TagPutError, TagPutRequest};
use crate::registry::error::RegistryError;

/// The most bytes of a manifest that contains a bundle as base64.
pub(super) const MAX_BUNDLE_MANIFEST_BYTES: u64 = 3 * 1024 * 1024 / 2;
/// The most tags of one slot that are requested at a time.
const MAX_CONCURRENT_TAGS: usize = 16;

/// The manifest under a tag of a slot.
pub(in crate::registry) enum TaggedManifest {
    Found(FetchedManifest),
    TooLarge(Digest),
    /// Another tag of the slot names this manifest too.
    Repeated,
}

/// What it means if the registry denies the read of a tag.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::registry) enum DeniedTag {
    IsError,
    /// The slot ends there. The manifests under its earlier tags still count.
    IsAbsent,
}

/// The tag that a vote got.
pub(in crate::registry) struct VoteTag {
    pub(in crate::registry) tag: Tag,
    /// Whether the registry has confirmed the write, but does not return the tag yet.
    pub(super) is_late: bool,
}

/// The tags of one slot of one image.
#[derive(Clone, Copy)]
pub(in crate::registry) struct SlotTags<'a> {
    pub(in crate::registry) registry: &'a Registry,
    pub(in crate::registry) repository: &'a Repository,
    pub(in crate::registry) subject: Digest,
    pub(in crate::registry) slot: &'a Slot,
}

impl SlotTags<'_> {
    /// The manifests under the tags. At first, `first_batch_size` tags are requested at a time.
    pub(super) async fn fetch_manifests(
        self,
        first_batch_size: usize,
        denied: DeniedTag,
    ) -> Result<Vec<TaggedManifest>, RegistryError> {
        let mut found = Vec::new();
        let seen = Mutex::default();
        while found.iter().all(Option::is_some) {
            let next = found.len();
            if next == MAX_SLOT_TAGS {
                return Err(self.slot_full_error());
            }

            let end = MAX_SLOT_TAGS.min(next + (next / 2).clamp(first_batch_size, MAX_CONCURRENT_TAGS));
            found
                .extend(try_join_all((next..end).map(|number| self.fetch_tag(number, denied, &seen))).await?);
        }

        Ok(found.into_iter().flatten().collect())
    }

    /// Writes `manifest` to the first free tag, unless an earlier tag names it.
    ///
    /// After a confirmed write, the next tag is only tried if the registry returns another manifest for this one.
    pub(super) async fn write_to_free_tag(self, manifest: &Manifest) -> Result<VoteTag, RegistryError> {
        let Self { registry, repository, .. } = self;
        // Two votes of one builder would find the same free tag.
        let mut taken = registry
            .host_for(repository)?
            .lock_slot(repository.at_tag(self.numbered_tag(0)?).to_string())
            .await;
        let first_number =
            taken.iter().position(|digest| *digest == manifest.digest()).unwrap_or(taken.len());
        taken.truncate(first_number);

        for number in first_number..MAX_SLOT_TAGS {
            let tag = self.numbered_tag(number)?;
            let reference = repository.at_tag(tag.clone());
            let mut current = registry.fetch_digest_before_write(repository, &tag).await?;

            if current.is_none() {
                let write = TagPutRequest {
                    repository,
                    tag: &tag,
                    seen: SeenTag::Absent,
                    media_type: media_type::MANIFEST,
                    bytes: manifest.bytes(),
                };
                current = match registry.put_tag(write).await {
                    Ok(()) => registry.wait_for_tag(&reference, manifest.digest()).await?,
                    Err(TagPutError::Changed { current: Some(other_vote), .. }) => Some(other_vote),
                    Err(error) => return Err(error.into_failure()),
                };
            }

            if current.is_none_or(|current| current == manifest.digest()) {
                return Ok(VoteTag { tag, is_late: current.is_none() });
            }
            taken.extend(current);
        }

        Err(self.slot_full_error())
    }

    /// Reads one tag. A manifest that is in `seen` takes no memory again.
    async fn fetch_tag(
        self,
        number: usize,
        denied: DeniedTag,
        seen: &Mutex<BTreeSet<Digest>>,
    ) -> Result<Option<TaggedManifest>, RegistryError> {
        let reference = self.repository.at_tag(self.numbered_tag(number)?);
        let found = match self.registry.fetch_tag_or_late_write(&reference).await {
            Err(RegistryError::Denied { .. }) if denied == DeniedTag::IsAbsent => None,
            found => found?,
        };
        let Some(fetched) = found else { return Ok(None) };
        if !lock(seen).insert(fetched.digest) {
            return Ok(Some(TaggedManifest::Repeated));
        }

        self.registry.count_held_bytes(&fetched.bytes)?;
        if fetched.bytes.len() as u64 > MAX_BUNDLE_MANIFEST_BYTES {
            return Ok(Some(TaggedManifest::TooLarge(fetched.digest)));
        }

        // If this is not a manifest at all, a proxy or a login page has answered.
        let content_type = fetched.content_type.as_deref();
        if !content_type.is_some_and(|kind| media_type::is_manifest(kind) || media_type::is_index(kind)) {
            return fetched.into_manifest().map(|_| None);
        }
        Ok(Some(TaggedManifest::Found(fetched)))
    }

    fn numbered_tag(self, number: usize) -> Result<Tag, RegistryError> {
        format!("sha256-{}.q-{}.{number}", self.subject.to_hex(), self.slot)
            .parse()
            .map_err(|error: ReferenceError| RegistryError::Setup(error.to_string()))
    }

    fn slot_full_error(self) -> RegistryError {
        let Self { repository, subject, slot, .. } = self;
        RegistryError::TooMany {
            what: format!("tags of the slot {slot} at {repository}@{subject}"),
            limit: MAX_SLOT_TAGS,
        }
    }
}

impl Registry {
    /// The slots that appear in the vote tags of a repository, for callers without a policy.
    ///
    /// # Errors
    /// When the tags cannot be listed, or the repository has too many.
    pub async fn list_slots(&self, repository: &Repository) -> Result<Vec<Slot>, RegistryError> {
        let tags = self.list_tags(repository).await?.unwrap_or_default();
        let slots: BTreeSet<Slot> = tags.iter().filter_map(parse_slot).collect();
        Ok(slots.into_iter().collect())
    }
}

/// The slot in the tag of a vote.
fn parse_slot(tag: &Tag) -> Option<Slot> {
    let (hex, rest) = tag.as_str().strip_prefix("sha256-")?.split_once(".q-")?;
    let (slot, number) = rest.rsplit_once('.')?;
    Digest::from_hex(hex).ok()?;
    number.parse::<u32>().ok()?;
    slot.parse().ok()
}
