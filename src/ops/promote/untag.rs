//! `--untag`: removes the candidate tags of the index and of its images after a promotion.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_types::error::Error;
use quorate_verify::policy::Candidate;
use tokio::sync::OnceCell;

use super::request::PromoteRequest;
use crate::registry::tag_writer::{self, CandidateTag};
use crate::registry::{Registry, UntagResult};
use crate::report::promote::{PromoteReport, TagRemoval, TagReport, UntagReport};

/// Removes the requested tags if they name an image of the release, and adds the results to the report.
pub(super) async fn remove_candidate_tags(
    registry: &Registry,
    request: &PromoteRequest<'_>,
    release: &Candidate,
    report: &mut PromoteReport,
) {
    let has_release_tag = report.tags.iter().any(TagReport::points_to_release);
    let remover = TagRemover {
        registry,
        release,
        has_release_tag,
        dry_run: request.dry_run,
        removes_only_tags: OnceCell::new(),
    };

    let removals = request.untag.iter().map(|tag| remover.remove_tag(tag));
    let removals = request.interrupt.run_with_grace_period(Duration::ZERO, join_all(removals)).await;
    let interrupted =
        || request.untag.iter().map(|_| Ok(TagRemoval::Kept("the run was interrupted".to_owned()))).collect();

    for (tag, removal) in request.untag.iter().zip(removals.unwrap_or_else(interrupted)) {
        match removal {
            Ok(removal) => report.untagged.push(UntagReport { tag: tag.tag().clone(), removal }),
            Err(error) => report.unfinished = Some(error),
        }
    }
}

struct TagRemover<'a> {
    registry: &'a Registry,
    release: &'a Candidate,
    has_release_tag: bool,
    dry_run: bool,
    removes_only_tags: OnceCell<bool>,
}

impl TagRemover<'_> {
    async fn remove_tag(&self, tag: &CandidateTag) -> Result<TagRemoval, Error> {
        let Self { registry, release, dry_run, .. } = *self;
        let repository = release.repository();
        let Some(digest) = registry.fetch_current_digest(&repository.at_tag(tag.tag().clone())).await? else {
            return Ok(TagRemoval::Absent);
        };

        let is_index = digest == release.digest();
        if !is_index && release.manifest_descriptors().iter().all(|child| child.digest != digest) {
            return Ok(TagRemoval::Kept(format!("it names {digest}, which is not an image of this release")));
        }
        if is_index && !self.has_release_tag {
            return Ok(TagRemoval::Kept("the release has no other tag".to_owned()));
        }
        if dry_run {
            return Ok(TagRemoval::Planned);
        }

        let probe = || registry.removes_only_tags(repository, digest);
        if is_index && !*self.removes_only_tags.get_or_try_init(probe).await? {
            return Ok(TagRemoval::Kept("this registry or this login cannot remove only a tag".to_owned()));
        }

        Ok(match tag_writer::remove_candidate_tag(registry, repository, tag, digest).await? {
            UntagResult::Done => TagRemoval::Done,
            UntagResult::Absent => TagRemoval::Absent,
            UntagResult::Elsewhere(now) => TagRemoval::Kept(format!("another client moved it to {now}")),
            UntagResult::Cannot(reply) => {
                TagRemoval::Kept(format!("this registry cannot remove only a tag: {reply}"))
            }
        })
    }
}
