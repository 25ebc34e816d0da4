//! Finds the attachments of a release, or of the sources of an index, and reads their manifests.

use futures_util::future::{join, join_all};
use quorate_clients::registry::Registry;
use quorate_image::ImageStore;
use quorate_image::attachment::{
    Attachment, AttachmentError, MAX_ATTACHMENT_BYTES, MAX_ATTACHMENTS, PREDICATE_TYPE_ANNOTATION,
    find_attested_image, list_cosign_tags,
};
use quorate_judge::image_parts::VOTE_PREDICATE_TYPES;
use quorate_report::attachments::{AttachmentAction, AttachmentIdentity, AttachmentResult};
use quorate_storage::images;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, Repository, media_type};

/// An attachment that can be copied, or the reason why it cannot.
pub(super) type FoundAttachment = Result<Attachment, Box<AttachmentResult>>;

/// A search for attachments. It keeps the limits of one run on their number and size.
pub(super) struct AttachmentSearch {
    attachments_left: usize,
    bytes_left: u64,
}

impl Default for AttachmentSearch {
    fn default() -> Self {
        Self { attachments_left: MAX_ATTACHMENTS, bytes_left: MAX_ATTACHMENT_BYTES }
    }
}

impl AttachmentSearch {
    /// Finds the referrers and cosign's tags of `subjects`, without the votes and other artifacts of `quorate`.
    pub(super) async fn find_attached(
        &mut self,
        registry: &Registry,
        repository: &Repository,
        subjects: &[Digest],
    ) -> Vec<FoundAttachment> {
        let lists =
            join_all(subjects.iter().map(|subject| registry.list_all_referrers(repository, *subject)));
        let tagged =
            join_all(subjects.iter().map(|subject| read_cosign_tags(registry, repository, *subject)));
        let (lists, tagged) = join(lists, tagged).await;

        let mut found: Vec<FoundAttachment> = Vec::new();
        for attachment in tagged.into_iter().flatten() {
            found.push(attachment.and_then(|attachment| match self.reserve_attachments(1) {
                0 => Err(report_as_skipped(&attachment, AttachmentError::TooMany)),
                _ => Ok(attachment),
            }));
        }

        let store = ImageStore::from(repository);
        let mut reads = Vec::new();
        for (&subject, listed) in subjects.iter().zip(lists) {
            let skipped_referrers = |obstacle| {
                Err(Box::new(AttachmentIdentity::without_digest(subject, None).into_skipped(obstacle)))
            };
            match listed {
                Err(error) => found.push(skipped_referrers(to_obstacle(error))),
                Ok(mut listed) => {
                    listed.retain(|entry| !is_quorate_artifact(entry));
                    let allowed_count = self.reserve_attachments(listed.len());
                    if listed.len() > allowed_count {
                        listed.truncate(allowed_count);
                        found.push(skipped_referrers(AttachmentError::TooMany));
                    }
                    reads.extend(
                        listed.into_iter().map(|entry| read_referrer(registry, &store, subject, entry)),
                    );
                }
            }
        }

        found.extend(join_all(reads).await);
        found.into_iter().map(|attachment| self.reserve_bytes(attachment?)).collect()
    }

    /// Finds the attachments of `images` among the `artifacts` that a source index lists. Each result has the location
    /// of its blobs.
    pub(super) async fn find_in_index(
        &mut self,
        registry: &Registry,
        artifacts: &[(ImageStore, Descriptor)],
        images: &[Descriptor],
    ) -> Vec<(ImageStore, FoundAttachment)> {
        let artifacts: Vec<_> =
            artifacts.iter().filter(|(_, entry)| media_type::is_manifest(&entry.media_type)).collect();
        let allowed_count = self.reserve_attachments(artifacts.len());

        let reads = artifacts.into_iter().enumerate().map(|(position, (store, entry))| async move {
            let read = async {
                if position >= allowed_count {
                    return Err(AttachmentError::TooMany);
                }
                Attachment::parse_index_entry(
                    entry,
                    read_attachment_manifest(registry, store, entry).await?,
                    images,
                )
            };
            let identity = || AttachmentIdentity {
                index_entry: Some(entry.digest),
                ..AttachmentIdentity::from_list_entry(find_attested_image(entry), entry)
            };
            Some((
                store.clone(),
                read.await.map_err(|obstacle| Box::new(identity().into_skipped(obstacle))).transpose()?,
            ))
        });

        let found = join_all(reads).await.into_iter().flatten();
        found
            .map(|(store, found)| (store, found.and_then(|attachment| self.reserve_bytes(attachment))))
            .collect()
    }

    /// Returns how many of the `wanted` attachments the limit allows.
    fn reserve_attachments(&mut self, wanted: usize) -> usize {
        let allowed = wanted.min(self.attachments_left);
        self.attachments_left -= allowed;
        allowed
    }

    fn reserve_bytes(&mut self, attachment: Attachment) -> FoundAttachment {
        let left = self.bytes_left.checked_sub(attachment.size());
        self.bytes_left = left.ok_or_else(|| report_as_skipped(&attachment, AttachmentError::TooLarge))?;
        Ok(attachment)
    }
}

/// Whether a referrer is a vote, an offline bundle or a log proof. Votes and proofs are only copied once they are
/// verified, and an offline bundle is made for one repository.
pub(super) fn is_quorate_artifact(entry: &Descriptor) -> bool {
    matches!(entry.artifact_type.as_deref(), Some(media_type::PACK | media_type::LOG_PROOF))
        || entry
            .annotations
            .get(PREDICATE_TYPE_ANNOTATION)
            .is_some_and(|stated| VOTE_PREDICATE_TYPES.contains(&stated.as_str()))
}

/// The obstacle for a request that failed.
pub(super) fn to_obstacle(error: impl Into<Error>) -> AttachmentError {
    AttachmentError::RequestFailed(error.into().to_string_with_causes())
}

fn report_as_skipped(attachment: &Attachment, obstacle: AttachmentError) -> Box<AttachmentResult> {
    Box::new(AttachmentResult::new(attachment, AttachmentAction::Skipped(obstacle)))
}

async fn read_cosign_tags(
    registry: &Registry,
    repository: &Repository,
    subject: Digest,
) -> Vec<FoundAttachment> {
    let reads = list_cosign_tags(subject).map(|tag| async move {
        let bytes = registry.fetch_cosign_tag(repository, &tag).await.map_err(to_obstacle).transpose()?;
        let read = bytes.and_then(|bytes| Attachment::parse_tagged(subject, tag.clone(), bytes));
        Some(read.map_err(|obstacle| {
            Box::new(AttachmentIdentity::without_digest(subject, Some(tag)).into_skipped(obstacle))
        }))
    });
    join_all(reads).await.into_iter().flatten().collect()
}

async fn read_referrer(
    registry: &Registry,
    store: &ImageStore,
    subject: Digest,
    entry: Descriptor,
) -> FoundAttachment {
    let bytes = read_attachment_manifest(registry, store, &entry).await;
    let read = bytes.and_then(|bytes| Attachment::parse_referrer(subject, bytes));
    read.map_err(|obstacle| {
        Box::new(AttachmentIdentity::from_list_entry(Some(subject), &entry).into_skipped(obstacle))
    })
}

async fn read_attachment_manifest(
    registry: &Registry,
    store: &ImageStore,
    entry: &Descriptor,
) -> Result<Vec<u8>, AttachmentError> {
    let raw = images::fetch_stored_manifest(registry, store, entry.digest).await.map_err(to_obstacle)?;
    Ok(raw.ok_or(AttachmentError::MissingAtSource)?.bytes)
}
