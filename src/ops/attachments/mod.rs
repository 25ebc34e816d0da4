//! Copies attachments, such as SBOMs and signatures, to the repository or layout of their images.
//!
//! An attachment never blocks or changes a release. So no function here returns an error, the requests have their own
//! limits of time and memory, and nothing is copied that would be read as a vote.

mod search;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{join, try_join_all};
use futures_util::stream::{self, StreamExt as _};
use quorate_clients::registry::tag_writer::AttachmentTag;
use quorate_clients::registry::{Referrers, Registry, RegistryError, remove_inline_data};
use quorate_image::ImageStore;
use quorate_image::attachment::{Attachment, AttachmentError, ReferrerBudget, to_referrer_descriptor};
use quorate_judge::context::JudgingContext;
use quorate_judge::image_parts::{GatheredImage, accepted_predicate_types};
use quorate_report::attachments::{AttachmentAction, AttachmentResult};
use quorate_storage::images;
use quorate_storage::layout::ImageLayout;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, Manifest, Repository, Tag};
use quorate_verify::attestation::summary::SUMMARY_V1;

use self::search::{AttachmentSearch, FoundAttachment, is_quorate_artifact, to_obstacle};

/// The most subjects, and the most attachments of one subject, that are written at a time.
const MAX_CONCURRENT_WRITES: usize = 4;
/// The most bytes of an attachment that `promote --record` would download to look for its record.
const MAX_RECORD_BYTES: u64 = 64 << 10;

/// The attachments of a release and of its images, and the search that goes on with their own attachments.
pub(super) struct ReleaseAttachments {
    search: AttachmentSearch,
    subjects: Vec<Digest>,
    found: Vec<FoundAttachment>,
}

/// Reads only the source, so it can run while the release is copied.
pub(super) async fn find_release_attachments(
    registry: &Registry,
    source: &Repository,
    release: &GatheredImage,
) -> ReleaseAttachments {
    let mut subjects = vec![release.candidate.digest()];
    subjects.extend(release.candidate.parsed_manifests().map(Manifest::digest));
    subjects.dedup();

    let mut search = AttachmentSearch::default();
    let found = search.find_attached(&with_half_time_left(registry), source, &subjects).await;
    ReleaseAttachments { search, subjects, found }
}

/// Copies the attachments of a release, and the attachments of these attachments. The destination must have the release.
pub(super) async fn copy_attachments(
    context: &JudgingContext<'_>,
    source: &Repository,
    destination: &Repository,
    release: &GatheredImage,
    ReleaseAttachments { mut search, subjects, mut found }: ReleaseAttachments,
) -> Vec<AttachmentResult> {
    let registry = &with_half_time_left(&context.registry);
    let images: Vec<Digest> = release.candidate.parsed_manifests().map(Manifest::digest).collect();
    let source_store = ImageStore::from(source);
    let vote_types = accepted_predicate_types(context.policy, destination);
    let target = AttachmentDestination {
        registry,
        store: &destination.into(),
        images: &images,
        vote_types: &vote_types,
    };

    let votes: BTreeSet<Digest> =
        release.verified_bundles.iter().map(|proven| Digest::of(&proven.bundle_bytes)).collect();
    let is_copied_elsewhere = |attachment: &Attachment| {
        is_quorate_artifact(&to_referrer_descriptor(attachment.manifest()))
            || attachment.blobs().any(|blob| votes.contains(&blob.digest))
    };

    let mut results = Vec::new();
    let mut searched = BTreeSet::from_iter(subjects);
    while !found.is_empty() {
        let mut attachments = Vec::new();
        for found in found {
            match found {
                Ok(attachment) if is_copied_elsewhere(&attachment) => {}
                Ok(attachment) => attachments.push((source_store.clone(), attachment)),
                Err(skipped) => results.push(*skipped),
            }
        }
        let written = target.write_all(&attachments).await;

        let mut subjects: Vec<_> = written.iter().filter_map(AttachmentResult::digest_at_target).collect();
        subjects.retain(|subject| searched.insert(*subject));
        found = search.find_attached(registry, source, &subjects).await;
        results.extend(written);
    }
    results
}

/// Keeps the `artifacts` of source indexes as referrers of their `images`. The target must have the images.
pub(super) async fn attach_index_artifacts(
    registry: &Registry,
    artifacts: &[(ImageStore, Descriptor)],
    images: &[Descriptor],
    destination: &ImageStore,
    dry_run: bool,
) -> Vec<AttachmentResult> {
    let registry = &with_half_time_left(registry);

    let mut attachments = Vec::new();
    let mut results = Vec::new();
    for (source, found) in AttachmentSearch::default().find_in_index(registry, artifacts, images).await {
        match found {
            Ok(attachment) if dry_run => {
                results.push(AttachmentResult::new(&attachment, AttachmentAction::Planned));
            }
            Ok(attachment) => attachments.push((source, attachment)),
            Err(skipped) => results.push(*skipped),
        }
    }

    let images: Vec<Digest> = images.iter().map(|image| image.digest).collect();
    // Without a policy, every bundle may be a vote.
    let target = AttachmentDestination { registry, store: destination, images: &images, vote_types: &[] };
    results.extend(target.write_all(&attachments).await);
    results
}

/// A client for attachments. It leaves half of the remaining time and all of the memory limit to the release.
fn with_half_time_left(registry: &Registry) -> Registry {
    registry.with_deadline(registry.time_left() / 2)
}

/// An attachment, and the repository or layout that has its blobs.
type SourcedAttachment = (ImageStore, Attachment);

/// The repository or layout that gets the attachments of one release.
struct AttachmentDestination<'a> {
    registry: &'a Registry,
    store: &'a ImageStore,
    /// The manifests that have votes.
    images: &'a [Digest],
    /// The predicate types of votes. An empty list stands for all types.
    vote_types: &'a [&'a str],
}

/// The referrers that the target has for one subject.
#[derive(Default)]
struct ExistingReferrers {
    entries: Vec<Descriptor>,
    /// Whether they are listed in the referrers tag, because the registry has no referrers API.
    are_in_tag: bool,
}

impl ExistingReferrers {
    /// The form in which the target has an attachment.
    fn find_copy_of<'a>(&self, attachment: &'a Attachment) -> Option<Cow<'a, Attachment>> {
        let mut forms =
            [Cow::Borrowed(attachment)].into_iter().chain(to_record_without_data(attachment).map(Cow::Owned));
        forms.find(|form| self.entries.iter().any(|entry| entry.digest == form.manifest().digest()))
    }
}

/// The record of a promotion, for a registry that refuses `data`. Other attachments keep their digests, which may be signed.
fn to_record_without_data(attachment: &Attachment) -> Option<Attachment> {
    if !attachment.is_read_as_bundle(&[SUMMARY_V1]) {
        return None;
    }

    let manifest = remove_inline_data(attachment.manifest())?;
    Attachment::parse_referrer(attachment.subject(), manifest.bytes().to_vec()).ok()
}

impl AttachmentDestination<'_> {
    async fn write_all(&self, attachments: &[SourcedAttachment]) -> Vec<AttachmentResult> {
        let mut referrers: BTreeMap<Digest, Vec<&SourcedAttachment>> = BTreeMap::new();
        let mut tagged = Vec::new();
        let mut queued = BTreeSet::new();
        for sourced @ (from, attachment) in attachments {
            match (attachment.tag(), self.store) {
                (Some(tag), ImageStore::Repository(to)) => tagged.push(async move {
                    let written = self.write_tagged(from, to, tag, attachment).await;
                    AttachmentResult::new(attachment, written.unwrap_or_else(AttachmentAction::Skipped))
                }),
                _ if queued.insert(attachment.manifest().digest()) => {
                    referrers.entry(attachment.subject()).or_default().push(sourced);
                }
                _ => {}
            }
        }

        let referrers =
            referrers.iter().map(|(subject, referrers)| self.write_referrers(*subject, referrers));
        let (referrers, tagged) =
            join(run_concurrent_writes(referrers.collect()), run_concurrent_writes(tagged)).await;
        referrers.into_iter().flatten().chain(tagged).collect()
    }

    /// Writes an attachment under one of cosign's tags. An existing tag stays as it is.
    async fn write_tagged(
        &self,
        source: &ImageStore,
        to: &Repository,
        tag: &Tag,
        attachment: &Attachment,
    ) -> Result<AttachmentAction, AttachmentError> {
        let manifest = attachment.manifest();
        let existing =
            self.registry.fetch_current_digest(&to.at_tag(tag.clone())).await.map_err(to_obstacle)?;
        let (tagged_digest, action) = if let Some(existing) = existing {
            (existing, AttachmentAction::Present)
        } else {
            self.write_blobs_and_manifest(source, attachment).await.map_err(to_obstacle)?;
            let tag = AttachmentTag::new(tag).map_err(to_obstacle)?;
            (
                self.registry.create_cosign_tag(to, tag, manifest).await.map_err(to_obstacle)?,
                AttachmentAction::Copied,
            )
        };

        if tagged_digest == manifest.digest() {
            Ok(action)
        } else {
            Err(AttachmentError::TagTaken(tagged_digest))
        }
    }

    /// Writes referrers of one subject, as far as they leave room for votes.
    async fn write_referrers(
        &self,
        subject: Digest,
        referrers: &[&SourcedAttachment],
    ) -> Vec<AttachmentResult> {
        match self.list_referrers(subject).await {
            Ok(existing) => self.add_referrers(subject, referrers, &existing).await,
            Err(obstacle) => {
                let skipped = AttachmentAction::Skipped(obstacle);
                referrers
                    .iter()
                    .map(|(_, attachment)| AttachmentResult::new(attachment, skipped.clone()))
                    .collect()
            }
        }
    }

    async fn list_referrers(&self, subject: Digest) -> Result<ExistingReferrers, AttachmentError> {
        let ImageStore::Repository(to) = self.store else { return Ok(ExistingReferrers::default()) };
        match self.registry.fetch_referrers(to, subject).await.map_err(to_obstacle)? {
            Referrers::Listed(entries) => Ok(ExistingReferrers { entries, are_in_tag: false }),
            Referrers::Unsupported => {
                let entries = self.registry.fetch_referrers_tag(to, subject).await.map_err(to_obstacle)?;
                Ok(ExistingReferrers { entries, are_in_tag: true })
            }
        }
    }

    async fn add_referrers(
        &self,
        subject: Digest,
        referrers: &[&SourcedAttachment],
        existing: &ExistingReferrers,
    ) -> Vec<AttachmentResult> {
        let mut room = ReferrerBudget::new(&existing.entries, self.images.len(), is_quorate_artifact);
        let writes = referrers.iter().map(|(from, attachment)| {
            let present = existing.find_copy_of(attachment);
            let reservation =
                if present.is_some() { Ok(()) } else { self.reserve_room(attachment, &mut room) };
            async move {
                if let Some(present) = present {
                    return (present, AttachmentAction::Present);
                }
                let write = async {
                    reservation?;
                    self.write_referrer(from, attachment).await.map_err(to_obstacle)
                };
                match write.await {
                    Ok(copy) => (copy, AttachmentAction::Copied),
                    Err(obstacle) => (Cow::Borrowed(attachment), AttachmentAction::Skipped(obstacle)),
                }
            }
        });
        let (copies, mut actions): (Vec<_>, Vec<_>) =
            run_concurrent_writes(writes.collect()).await.into_iter().unzip();

        let (new_manifests, new_actions): (Vec<&Manifest>, Vec<_>) = copies
            .iter()
            .map(|copy| copy.manifest())
            .zip(&mut actions)
            .filter(|(_, action)| **action == AttachmentAction::Copied)
            .unzip();
        if let Err(obstacle) = self.add_to_referrers_list(subject, &new_manifests, existing).await {
            for action in new_actions {
                *action = AttachmentAction::Skipped(obstacle.clone());
            }
        }
        copies.iter().zip(actions).map(|(copy, action)| AttachmentResult::new(copy, action)).collect()
    }

    /// Writes a referrer, and returns the form that the target has accepted.
    async fn write_referrer<'a>(
        &self,
        source: &ImageStore,
        attachment: &'a Attachment,
    ) -> Result<Cow<'a, Attachment>, Error> {
        match self.write_blobs_and_manifest(source, attachment).await {
            Err(refusal) if refusal.find_cause().is_some_and(RegistryError::may_refuse_inline_data) => {
                let record = to_record_without_data(attachment).ok_or(refusal)?;
                self.write_blobs_and_manifest(source, &record).await?;
                Ok(Cow::Owned(record))
            }
            written => written.map(|()| Cow::Borrowed(attachment)),
        }
    }

    /// Checks that a new referrer cannot get in the way of votes or of the record.
    fn reserve_room(
        &self,
        attachment: &Attachment,
        room: &mut ReferrerBudget,
    ) -> Result<(), AttachmentError> {
        if self.images.contains(&attachment.subject()) && attachment.is_read_as_bundle(self.vote_types) {
            return Err(AttachmentError::MayBeVote);
        }
        if attachment.is_read_as_bundle(&[SUMMARY_V1]) && attachment.size() > MAX_RECORD_BYTES {
            return Err(AttachmentError::NoRoomForReferrer);
        }
        room.reserve(attachment.manifest())
    }

    /// Adds new referrers to the referrers tag or the layout's index. A registry with the referrers API lists them itself.
    async fn add_to_referrers_list(
        &self,
        subject: Digest,
        new: &[&Manifest],
        existing: &ExistingReferrers,
    ) -> Result<(), AttachmentError> {
        match self.store {
            ImageStore::Repository(to) if existing.are_in_tag && !new.is_empty() => {
                let added = self.registry.add_to_referrers_tag(to, subject, new).await;
                added.map_err(|why| {
                    AttachmentError::RequestFailed(format!("the referrers tag was not updated: {why}"))
                })
            }
            ImageStore::Repository(_) => Ok(()),
            ImageStore::Layout(path) => {
                let layout = ImageLayout::create(path).map_err(to_obstacle)?;
                new.iter()
                    .try_for_each(|manifest| layout.add_to_index(&manifest.descriptor(), None))
                    .map_err(to_obstacle)
            }
        }
    }

    /// Writes the blobs of an attachment, and then its manifest by digest.
    async fn write_blobs_and_manifest(
        &self,
        source: &ImageStore,
        attachment: &Attachment,
    ) -> Result<(), Error> {
        // The source need not have a blob that is inlined, but registries require it.
        let inlined: BTreeSet<&Vec<u8>> = attachment.blobs().filter_map(|blob| blob.data.as_ref()).collect();
        match self.store {
            ImageStore::Repository(to) => {
                try_join_all(inlined.into_iter().map(|data| self.registry.push_blob(to, data.clone())))
                    .await?;
                if source == self.store {
                    let manifest = attachment.manifest();
                    self.registry.push_manifest(to, &manifest.media_type, manifest.bytes()).await?;
                    return Ok(());
                }
            }
            ImageStore::Layout(path) => {
                let layout = ImageLayout::create(path)?;
                inlined.into_iter().try_for_each(|data| layout.write_blob(data).map(drop))?;
            }
        }

        Box::pin(images::copy_images(self.registry, &[(source.clone(), attachment.manifest())], self.store))
            .await
    }
}

/// Runs a few futures at a time. The results are in the order of the futures.
async fn run_concurrent_writes<T>(work: Vec<impl Future<Output = T>>) -> Vec<T> {
    stream::iter(work).buffered(MAX_CONCURRENT_WRITES).collect().await
}
