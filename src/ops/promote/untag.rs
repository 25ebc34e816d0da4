//! `--untag`: removes the tags of single platforms after a promotion.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_types::error::Error;
use quorate_verify::policy::Candidate;

use super::request::PromoteRequest;
use crate::registry::tag_writer::{self, CandidateTag};
use crate::registry::{Registry, UntagResult};
use crate::report::promote::{PromoteReport, TagRemoval, UntagReport};

/// Removes the requested tags if they name an image of the release, and adds the results to the report.
pub(super) async fn remove_platform_tags(
    registry: &Registry,
    request: &PromoteRequest<'_>,
    release: &Candidate,
    report: &mut PromoteReport,
) {
    let removals =
        request.untag.iter().map(|tag| remove_platform_tag(registry, tag, release, request.dry_run));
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

async fn remove_platform_tag(
    registry: &Registry,
    tag: &CandidateTag,
    release: &Candidate,
    dry_run: bool,
) -> Result<TagRemoval, Error> {
    let repository = release.repository();
    let Some(digest) = registry.fetch_current_digest(&repository.at_tag(tag.tag().clone())).await? else {
        return Ok(TagRemoval::Absent);
    };
    if release.manifest_descriptors().iter().all(|child| child.digest != digest) {
        return Ok(TagRemoval::Kept(format!("it names {digest}, which is not an image of this release")));
    }
    if dry_run {
        return Ok(TagRemoval::Planned);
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
