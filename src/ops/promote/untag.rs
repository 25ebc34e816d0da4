//! `--untag`: removes the candidate tags of the index and of its images after a promotion.

use std::time::Duration;

use futures_util::future::try_join_all;
use quorate_clients::registry::tag_writer::{CandidateTag, TagRemover};
use quorate_clients::registry::{Registry, UntagResult};
use quorate_report::promote::{PromoteReport, TagRemoval, UntagReport};
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::{ImageUnderCheck, TagKind};

use super::request::PromoteRequest;

/// Removes the requested tags if they name an image of the release, and adds the results to the report.
pub(super) async fn remove_candidate_tags(
    registry: &Registry,
    request: &PromoteRequest<'_>,
    release: &ImageUnderCheck,
    report: &mut PromoteReport,
) {
    let clean_up = CandidateCleanUp {
        registry,
        remover: TagRemover::new(registry, release.repository()),
        release,
        immutable_tags: ImmutableTags::of_report(report),
        dry_run: request.dry_run,
    };

    // The tag of the command goes last. So the same command can be repeated after a failure.
    let mut tags: Vec<&CandidateTag> = request.untag.iter().collect();
    tags.sort_by_key(|tag| request.is_image_tag(tag.tag()));

    for tag in tags {
        let removal = request.interrupt.run_with_grace_period(Duration::ZERO, clean_up.remove_tag(tag)).await;
        match removal.unwrap_or_else(|| Ok(TagRemoval::Kept("the run was interrupted".to_owned()))) {
            Ok(removal) => report.untagged.push(UntagReport { tag: tag.tag().clone(), removal }),
            Err(error) => {
                report.unfinished = Some(error);
                break;
            }
        }
    }
    report.untagged.sort_by(|one, other| one.tag.cmp(&other.tag));
}

/// What the report shows about the immutable tags of the release.
enum ImmutableTags {
    /// One of them names the release, or would do so without `--dry-run`.
    Promoted,
    /// The promotion has left them out. An earlier one may have written them.
    Unread(Vec<Tag>),
}

impl ImmutableTags {
    fn of_report(report: &PromoteReport) -> Self {
        let Some(approval) = report.verdict.approval() else { return Self::Unread(Vec::new()) };
        let is_immutable = |tag: &Tag| approval.permitted_tag_kind(tag) == Some(TagKind::Immutable);

        if report.tags.iter().any(|written| written.points_to_release() && is_immutable(&written.tag)) {
            return Self::Promoted;
        }
        Self::Unread(approval.release_tags().into_iter().filter(is_immutable).collect())
    }
}

struct CandidateCleanUp<'a> {
    registry: &'a Registry,
    remover: TagRemover<'a>,
    release: &'a ImageUnderCheck,
    immutable_tags: ImmutableTags,
    dry_run: bool,
}

impl CandidateCleanUp<'_> {
    async fn remove_tag(&self, tag: &CandidateTag) -> Result<TagRemoval, Error> {
        let Some(digest) = self.fetch_digest(tag.tag()).await? else { return Ok(TagRemoval::Absent) };

        let is_index = digest == self.release.digest();
        if !is_index && self.release.manifest_descriptors().iter().all(|child| child.digest != digest) {
            return Ok(TagRemoval::Kept(format!("it names {digest}, which is not an image of this release")));
        }
        if is_index && !self.has_lasting_name().await? {
            let why = "the release has no version tag, so it would have no name after the next release";
            return Ok(TagRemoval::Kept(why.to_owned()));
        }
        if self.dry_run {
            return Ok(TagRemoval::Planned);
        }

        Ok(match self.remover.remove_candidate_tag(tag, digest).await? {
            UntagResult::Done => TagRemoval::Done,
            UntagResult::Absent => TagRemoval::Absent,
            UntagResult::Elsewhere(now) => TagRemoval::Kept(format!("another client moved it to {now}")),
            UntagResult::Cannot(reply) => {
                TagRemoval::Kept(format!("this registry, or this login, cannot remove only a tag: {reply}"))
            }
        })
    }

    /// Pods run a release by its digest long after `latest` has moved on. A clean-up only finds it by a tag.
    async fn has_lasting_name(&self) -> Result<bool, Error> {
        let ImmutableTags::Unread(tags) = &self.immutable_tags else { return Ok(true) };
        let digests = try_join_all(tags.iter().map(|tag| self.fetch_digest(tag))).await?;
        Ok(digests.contains(&Some(self.release.digest())))
    }

    async fn fetch_digest(&self, tag: &Tag) -> Result<Option<Digest>, Error> {
        Ok(self.registry.fetch_current_digest(&self.release.repository().at_tag(tag.clone())).await?)
    }
}
