//! The permissions to write a tag. The requests that write tags are private to the registry client, so each write of
//! another crate needs one of these:
//!
//! | tag | permission |
//! |---|---|
//! | of a release | [`ReleaseTagWrite`], with an [`Approval`]; [`TagRollback`] undoes such a write |
//! | of a candidate | [`CandidateTag`] |
//! | `sha256-…` | [`AttachmentTag`] |

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::{BoxFuture, join_all, try_join_all};
use quorate_system::interrupt::Interrupt;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::checked_release::CheckedRelease;
use quorate_verify::policy::model::tag_role::{TagRole, find_tag_role};
use quorate_verify::policy::{Approval, ImageRule, ImageUnderCheck};

use super::distribution::tag_requests::{SeenTag, TagPutError, TagPutRequest};
pub use super::distribution::tags::TagRemover;
use super::transport::write_record::WriteRecord;
use super::{RawManifest, Registry, RegistryError, UntagResult};

/// Permission to tag an image or index with a tag that belongs to no release.
#[derive(Debug, Clone)]
pub struct CandidateTag {
    tag: Tag,
    /// Whether the tag is a version. It may be a release, so it can be created, but neither moved nor removed.
    is_version: bool,
}

/// Permission to write a tag that stores votes, a release log or another artifact. No image has such a tag.
#[derive(Debug, Clone, Copy)]
pub struct AttachmentTag<'a>(&'a Tag);

/// Permission to restore the previous image of a tag.
#[derive(Debug, Clone)]
pub struct TagRollback {
    repository: Repository,
    tag: Tag,
    previous: Arc<RawManifest>,
    written: Digest,
}

/// The result of restoring a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RollbackResult {
    /// The tag names its previous image again.
    Back,
    /// The tag names this image. Either another client had moved it, and it was left alone, or it could not
    /// be restored.
    Elsewhere(Option<Digest>),
}

impl CandidateTag {
    /// Accepts a tag that `assemble` and `push` may write. `latest`, tags that a rule of the policy governs,
    /// and tags that store votes are refused.
    pub fn new<'a>(tag: Tag, rules: impl IntoIterator<Item = &'a ImageRule>) -> Result<Self, Error> {
        let role = find_tag_role(&tag, &Vec::from_iter(rules));
        let refusal = if matches!(role, TagRole::Release(_)) {
            Some("the policy governs it")
        } else if tag.as_str() == "latest" {
            Some("`latest` names releases")
        } else if is_attachment_tag(&tag) {
            Some("votes are stored under such tags")
        } else {
            None
        };
        if let Some(problem) = refusal {
            return Err(Error::invalid_request(format!(
                "this command does not write the tag `{tag}`: {problem}"
            ))
            .hint("write a candidate tag such as `git-<commit>`, then `quorate promote` the index"));
        }

        Ok(Self { tag, is_version: role == TagRole::Version })
    }

    /// Accepts a tag that `promote --untag` may remove.
    pub fn for_removal(tag: Tag, rules: &[&ImageRule]) -> Result<Self, Error> {
        match Self::new(tag, rules.iter().copied())? {
            // After its removal, a version could be created again with another image.
            Self { tag, is_version: true } => {
                Err(Error::invalid_request(format!("`{tag}` is a version, and may be a release")))
            }
            candidate => Ok(candidate),
        }
    }

    /// The tag.
    pub fn tag(&self) -> &Tag {
        &self.tag
    }
}

impl<'a> AttachmentTag<'a> {
    /// Accepts only a tag that begins with `sha256-`.
    pub fn new(tag: &'a Tag) -> Result<Self, RegistryError> {
        if is_attachment_tag(tag) {
            Ok(Self(tag))
        } else {
            Err(RegistryError::Setup(format!(
                "the tag `{tag}` may name an image, so it cannot store an artifact"
            )))
        }
    }

    pub(super) fn tag(self) -> &'a Tag {
        self.0
    }
}

/// Whether a tag may store votes (`sha256-…`). No image may have such a tag, whatever a policy allows.
pub fn is_attachment_tag(tag: &Tag) -> bool {
    tag.as_str().starts_with("sha256-")
}

/// The result of writing candidate tags.
pub struct CandidateTagWrites {
    /// The result for each tag, in the order of the tags.
    pub results: Vec<Result<(), Error>>,
    /// The version tags that did not exist before. No quorum has approved them.
    pub new_versions: Vec<Tag>,
}

/// Adds candidate tags to a new image or index.
///
/// All tags are written in one request if the registry supports that. Registries with immutable tags also
/// refuse to write the same image again; a tag that already names the image counts as written.
///
/// If a version tag names another image, no tag is written.
pub async fn write_candidate_tags(
    registry: &Registry,
    repository: &Repository,
    tags: &[CandidateTag],
    media_type: &str,
    bytes: &[u8],
) -> CandidateTagWrites {
    write_all_tags(registry, repository, tags, media_type, bytes).await.unwrap_or_else(|error| {
        let results = tags.iter().map(|_| Err(error.clone())).collect();
        CandidateTagWrites { results, new_versions: Vec::new() }
    })
}

/// The version tags that do not exist yet. It is an error if one names another image than `digest`.
pub async fn fetch_unused_version_tags(
    registry: &Registry,
    repository: &Repository,
    tags: &[CandidateTag],
    digest: Digest,
) -> Result<Vec<Tag>, Error> {
    let versions = tags.iter().filter(|tag| tag.is_version);
    let reads = versions.map(|version| fetch_unused_version_tag(registry, repository, &version.tag, digest));
    Ok(try_join_all(reads).await?.into_iter().flatten().collect())
}

/// Returns `tag` if it does not exist yet, and `None` if it names `digest`.
async fn fetch_unused_version_tag(
    registry: &Registry,
    repository: &Repository,
    tag: &Tag,
    digest: Digest,
) -> Result<Option<Tag>, Error> {
    match registry.fetch_current_digest(&repository.at_tag(tag.clone())).await {
        Ok(None) => Ok(Some(tag.clone())),
        Ok(Some(current)) if current == digest => Ok(None),
        Ok(Some(current)) => Err(taken_version_error(tag, current)),
        Err(error) => {
            Err(Error::undecided(format!("cannot find out whether `{tag}` names a release")).caused_by(error))
        }
    }
}

fn taken_version_error(tag: &Tag, current: Digest) -> Error {
    Error::refusal(format!("`{tag}` names {current}, and is not moved: it may be a release")).hint(
        "only `quorate promote` moves a tag such as `1.4`. Choose a new version; or write a candidate tag such as `git-<commit>`, and `quorate promote` it",
    )
}

async fn write_all_tags(
    registry: &Registry,
    repository: &Repository,
    tags: &[CandidateTag],
    media_type: &str,
    bytes: &[u8],
) -> Result<CandidateTagWrites, Error> {
    let digest = Digest::of(bytes);
    let new_versions = fetch_unused_version_tags(registry, repository, tags, digest).await?;

    let find_seen = |candidate: &CandidateTag| {
        if new_versions.contains(candidate.tag()) {
            SeenTag::Absent
        } else if candidate.is_version {
            SeenTag::At(digest)
        } else {
            SeenTag::Unread
        }
    };

    let names: Vec<&Tag> = tags.iter().map(CandidateTag::tag).collect();
    let written = match names.as_slice() {
        [] | [_] => Some(BTreeSet::new()),
        // One read could pause after another has ended. So each tag then gets a read and a write of its own.
        _ if tags.iter().any(|tag| registry.needs_new_read(repository, find_seen(tag))) => None,
        several => registry.push_manifest_with_tags(repository, several, media_type, bytes).await.ok(),
    };
    // A version that is taken by now also stops the other tags.
    if written.is_none() {
        fetch_unused_version_tags(registry, repository, tags, digest).await?;
    }
    let written = written.unwrap_or_default();

    let results = join_all(tags.iter().map(|candidate| async {
        let tag = candidate.tag();
        if written.contains(tag) {
            return Ok(());
        }
        write_tag(registry, TagPutRequest { repository, tag, seen: find_seen(candidate), media_type, bytes })
            .await
    }))
    .await;

    for (tag, _) in names.into_iter().zip(&results).filter(|(_, result)| result.is_ok()) {
        registry.record_new_image(&repository.at_tag(tag.clone()), digest);
    }
    if results.is_empty() || results.iter().any(Result::is_ok) {
        registry.record_new_image(&repository.at_digest(digest), digest);
    }
    Ok(CandidateTagWrites { results, new_versions })
}

/// Writes one tag. If the registry refuses the write, a tag that already names the image counts as written.
async fn write_tag(registry: &Registry, write: TagPutRequest<'_>) -> Result<(), Error> {
    let TagPutRequest { repository, tag, bytes, .. } = write;
    let refused = match registry.put_tag(write).await {
        Err(TagPutError::Failed(error @ (RegistryError::Refused { .. } | RegistryError::Denied { .. }))) => {
            error
        }
        Err(TagPutError::Changed { current: Some(current), .. }) => {
            return Err(taken_version_error(tag, current));
        }
        written => return Ok(written.map_err(TagPutError::into_failure)?),
    };

    match registry.fetch_current_digest(&repository.at_tag(tag.clone())).await {
        Ok(Some(current)) if current == Digest::of(bytes) => Ok(()),
        _ => Err(refused.into()),
    }
}

impl TagRemover<'_> {
    /// Removes a candidate tag if it names `digest`. The manifest stays.
    pub async fn remove_candidate_tag(
        &self,
        tag: &CandidateTag,
        digest: Digest,
    ) -> Result<UntagResult, Error> {
        WriteRecord::for_image(&self.repository().at_tag(tag.tag().clone())).remove();
        Ok(self.untag(tag.tag(), digest).await?)
    }
}

/// A release tag to write.
#[derive(Clone, Copy)]
pub struct ReleaseTagWrite<'a> {
    /// The proof that the release logs of the policy have the image.
    pub release: &'a CheckedRelease,
    /// The tags that the votes give the image.
    pub approval: &'a Approval,
    pub image: &'a ImageUnderCheck,
    pub tag: &'a Tag,
    pub before: Option<Digest>,
    pub confirm_policy: ConfirmPolicy<'a>,
}

/// Runs before each attempt to write a release tag, and fails if the policy of the approval may be outdated (invariant 9). It
/// returns whether it has sent a request.
pub type ConfirmPolicy<'a> = &'a (dyn Fn() -> BoxFuture<'a, Result<bool, Error>> + Sync);

/// Why a release tag was not written.
enum ReleaseWriteError {
    Put(TagPutError),
    Unconfirmed(Error),
}

impl From<TagPutError> for ReleaseWriteError {
    fn from(error: TagPutError) -> Self {
        Self::Put(error)
    }
}

/// The cause of a release tag that was not written, because another client has changed it since the caller's read.
#[derive(Debug, thiserror::Error)]
#[error("another client has changed the tag")]
pub struct ChangedTag {
    pub current: Option<Digest>,
}

/// Moves a tag to an image that has passed every check of the policy. It writes exactly the bytes that were approved. An
/// interrupt stops retries.
pub async fn write_release_tag(
    registry: &Registry,
    ReleaseTagWrite { release, approval, image, tag, before, confirm_policy }: ReleaseTagWrite<'_>,
    interrupt: &Interrupt,
) -> Result<(), Error> {
    if (release.repository(), release.digest()) != (approval.repository(), approval.digest()) {
        return Err(Error::invalid_request(format!(
            "the release logs were not checked for {}",
            approval.digest()
        )));
    }
    if approval.permitted_tag_kind(tag).is_none() || image.digest() != approval.digest() {
        return Err(Error::invalid_request(format!(
            "the approval of {} is not for `{tag}`",
            approval.digest()
        )));
    }

    let repository = approval.repository();
    let media_type = image.media_type();
    let write =
        TagPutRequest { repository, tag, seen: SeenTag::from_read(before), media_type, bytes: image.bytes() };
    let confirm = || async { confirm_policy().await.map_err(ReleaseWriteError::Unconfirmed) };
    registry.put_confirmed_tag(write, interrupt, confirm).await.map_err(|error| match error {
        ReleaseWriteError::Put(TagPutError::Changed { current, was_sent: false, .. }) => {
            Error::undecided(format!("`{tag}` was not written")).caused_by(ChangedTag { current })
        }
        ReleaseWriteError::Put(error) => error.into_failure().into(),
        ReleaseWriteError::Unconfirmed(error) => error,
    })
}

impl TagRollback {
    /// Records the image that the tag names now. Call this before the tag is moved to the approved image.
    pub fn for_approval(approval: &Approval, tag: &Tag, previous: Arc<RawManifest>) -> Self {
        Self {
            repository: approval.repository().clone(),
            tag: tag.clone(),
            previous,
            written: approval.digest(),
        }
    }

    /// The tag.
    pub fn tag(&self) -> &Tag {
        &self.tag
    }

    /// Restores the previous image if the tag still names `ours`, and reads the tag again.
    pub async fn roll_back(&self, registry: &Registry) -> Result<RollbackResult, Error> {
        let reference = self.repository.at_tag(self.tag.clone());
        let current = registry.fetch_current_digest(&reference).await?;
        if current != Some(self.written) {
            return Ok(RollbackResult::Elsewhere(current));
        }

        // The result of the write does not matter, because the tag is read again. Restoring ignores
        // interrupts.
        let write = TagPutRequest {
            repository: &self.repository,
            tag: &self.tag,
            seen: SeenTag::At(self.written),
            media_type: &self.previous.media_type,
            bytes: &self.previous.bytes,
        };
        let _ = registry.put_tag(write).await;

        let current = registry.fetch_current_digest(&reference).await?;
        Ok(if current == Some(self.previous.digest) {
            RollbackResult::Back
        } else {
            RollbackResult::Elsewhere(current)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_artifact_cannot_take_the_tag_of_an_image() {
        let is_accepted = |tag: &str| AttachmentTag::new(&tag.parse().unwrap()).is_ok();

        assert!(is_accepted(&format!("sha256-{}.sig", Digest::of(b"image").to_hex())));
        assert!(!is_accepted("latest"));
        assert!(!is_accepted("1.4.2"));
    }
}
