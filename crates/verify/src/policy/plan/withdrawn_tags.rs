//! Where the scheduled job moves a tag that names a withdrawn release.
//!
//! The plan of a promotion only gives such a tag to the newest approved release without a mark. So the job looks for the
//! release whose plan has the tag.

use quorate_types::oci::Tag;

use super::release_tags::{ReleaseTag, TagChange, TagForm};
use super::scheduled_job::{FailureCause, JobRelease, JobReleaseState, JobStep, ScheduledJob, SkipCause};
use crate::policy::model::names::is_latest_tag;

/// The plan for the moving tags of withdrawn releases.
pub struct TagReturns {
    /// For each release, the tags that return to it.
    pub by_release: Vec<Vec<Tag>>,
    /// The tags that no release takes.
    stuck: Vec<Tag>,
}

impl ScheduledJob {
    /// `steps` are those of [`Self::plan`]. A tag that returns to a release is no longer behind it.
    pub fn plan_returns(
        &self,
        withdrawn_tags: &[Tag],
        releases: &[JobRelease],
        steps: &mut [JobStep],
    ) -> TagReturns {
        let mut returns = TagReturns { by_release: vec![Vec::new(); releases.len()], stuck: Vec::new() };
        for tag in withdrawn_tags {
            let targets = releases
                .iter()
                .zip(&mut returns.by_release)
                .filter(|(release, _)| self.takes_back(release, tag));
            let is_promoted = |step: &JobStep| matches!(step, JobStep::Promote(tags) if tags.contains(tag));

            if let Some((_, tags)) = targets.max_by_key(|(release, _)| (&release.version, release.sequence)) {
                tags.push(tag.clone());
            } else if !steps.iter().any(is_promoted) {
                returns.stuck.push(tag.clone());
            }
        }

        JobStep::clear_tags_behind(steps, &returns.by_release.iter().flatten().cloned().collect());
        returns
    }

    fn takes_back(&self, release: &JobRelease, name: &Tag) -> bool {
        let JobReleaseState::Approved { by_policy, by_job, .. } = &release.state else { return false };
        let Some(tag) = by_job.0.iter().find(|tag| tag.name == *name) else { return false };
        let is_version_tag = |own: &ReleaseTag| {
            own.form == TagForm::Version && own.change == TagChange::Keep && own.version == tag.version
        };

        matches!(tag.change, TagChange::Replace(_))
            && by_policy.0.iter().chain(&by_job.0).any(is_version_tag)
            && self.owns(&release.candidate_tags)
            && self.has_git_tag(release, release.version_of(tag))
    }
}

impl TagReturns {
    /// The step for a withdrawn release with these moving tags. A line such as `1.5` often has no other release.
    pub fn find_step_of_withdrawn(&self, own_tags: &[Tag]) -> JobStep {
        let stuck: Vec<_> = own_tags.iter().filter(|tag| self.stuck.contains(tag)).cloned().collect();
        if stuck.is_empty() {
            JobStep::Nothing
        } else if stuck.iter().any(is_latest_tag) {
            JobStep::Fail(FailureCause::Withdrawn(stuck))
        } else {
            JobStep::Skip(SkipCause::Withdrawn(stuck))
        }
    }
}
