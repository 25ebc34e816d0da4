//! Copies the votes and dissents that arrived after a release was published. Verifiers then need no build repository for
//! them, and a clean-up there loses none. No tag moves, so refused releases get theirs too.

use std::collections::BTreeSet;

use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_report::publish::LaterVotes;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::gathered_image::VerifiedBundle;
use quorate_verify::policy::ReleaseExpectations;

use super::PublishRun;
use crate::ops::vote_copy::{TargetImageState, VoteCopyTarget, attach_missing_votes, list_missing_votes};

impl PublishRun<'_> {
    /// `None` without `--all`. A failure does not stop the other releases.
    pub(super) async fn copy_later_votes(&self) -> Option<LaterVotes> {
        if !self.request.covers_all {
            return None;
        }

        let mut result = LaterVotes::default();
        // The releases of this run have just got their votes.
        let images: BTreeSet<Digest> = self.tags.public.list_images().map(|(_, image)| image).collect();
        let mut platform_images = BTreeSet::new();
        for image in images {
            match self.request.unless_interrupted(self.copy_votes(image, &mut platform_images)).await {
                Some(Ok(count)) => result.copied += count,
                Some(Err(error)) => result.error = result.error.or(Some(error)),
                None => break,
            }
        }
        Some(result)
    }

    /// Returns the number of copied votes. Several indexes can share the image of a platform, so `done` lists those images.
    async fn copy_votes(&self, index: Digest, done: &mut BTreeSet<Digest>) -> Result<usize, Error> {
        let request = self.request;
        let missing = self.find_missing_votes(index).await?;
        let context = JudgingContext::new(
            &request.registry.with_deadline(request.step_timeout),
            request.policy,
            request.trusts,
            &[],
            VotePurpose::LastingResult,
        );

        let mut count = 0;
        for image in missing.iter().map(|vote| vote.subject.digest).filter(|image| done.insert(*image)) {
            let votes: Vec<_> = missing.iter().filter(|vote| vote.subject.digest == image).collect();
            let target =
                VoteCopyTarget { repository: request.public, image, state: TargetImageState::Existing };
            count += if request.dry_run {
                votes.len()
            } else {
                attach_missing_votes(&context, target, &votes).await?.iter().flatten().count()
            };
        }
        Ok(count)
    }

    /// The check has read the votes of each tagged index, so these need no further requests.
    async fn find_missing_votes(&self, index: Digest) -> Result<Vec<VerifiedBundle>, Error> {
        let public = self.request.public;
        let vote_repositories = self.list_vote_repositories();
        let everywhere = self.context(&vote_repositories, self.request.step_timeout);
        // Gitea deletes an index if this run has moved its only tag.
        let Some(root) = everywhere.registry.fetch_manifest(&public.at_digest(index)).await? else {
            return Ok(Vec::new());
        };

        let all =
            everywhere.fetch_and_judge(public.into(), root.clone(), &ReleaseExpectations::default()).await?;
        let own = self.context(&[], self.request.step_timeout).fetch_verified_votes(public, root).await?;
        Ok(list_missing_votes(all.gathered.verified_bundles, &own.verified_bundles))
    }
}
