//! Finds out early that the version of a candidate is taken. The plan of a promotion only shows that after the last vote.

use std::time::Duration;

use quorate_judge::context::JudgingContext;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::Verdict;
use quorate_verify::policy::decision::outlook::QuorumObstacle;

use super::run::PromotionRun;
use super::unmoved_tags::READ_TIMEOUT;

/// The version tags that a waiting promotion has read last, and the result.
#[derive(Default)]
pub(super) struct ReadVersionTags {
    tags: Vec<Tag>,
    taken: Option<Tag>,
}

impl PromotionRun<'_> {
    /// Adds the obstacle to a verdict that lacks votes, if the request names a version that is taken.
    pub(super) async fn note_taken_version(&self, verdict: &mut Verdict, read: &mut ReadVersionTags) {
        let Some(outlook) = verdict.vote_outlook().filter(|outlook| outlook.is_version_named) else { return };

        if read.tags != outlook.version_tags {
            read.tags.clone_from(&outlook.version_tags);
            let context = self.context.with_deadline(READ_TIMEOUT.min(self.request.step_timeout));
            let search = find_taken_tag(&context, &verdict.repository, &read.tags, verdict.digest);
            read.taken = self
                .request
                .interrupt
                .run_with_grace_period(Duration::ZERO, Box::pin(search))
                .await
                .flatten();
        }

        if let Some((outlook, tag)) = verdict.outlook.as_mut().zip(read.taken.clone()) {
            outlook.obstacle = Some(QuorumObstacle::TakenVersion(tag));
        }
    }
}

/// The first of these immutable tags that points to another image than `candidate`. The plan refuses such a tag, whatever
/// its image is. The result is only advice, so the report makes no statement about a tag that cannot be read.
pub(crate) async fn find_taken_tag(
    context: &JudgingContext<'_>,
    repository: &Repository,
    tags: &[Tag],
    candidate: Digest,
) -> Option<Tag> {
    for tag in tags {
        if let Ok(Some(digest)) = context.registry.fetch_current_digest(&repository.at_tag(tag.clone())).await
            && digest != candidate
        {
            return Some(tag.clone());
        }
    }
    None
}
