//! The options of the job that promotes releases, as `status` needs them.

use std::num::NonZeroU32;

use quorate_report::status::ReleaseRow;
use quorate_types::oci::Tag;
use quorate_verify::policy::plan::adoption::AdoptedImage;
use quorate_verify::policy::plan::forge_tags::ForgeTags;
use quorate_verify::policy::plan::scheduled_job::ScheduledJob;

/// The settings of the scheduled job.
pub(crate) struct JobOptions {
    /// `None` takes the candidates of all jobs.
    pub(crate) prefix: Option<String>,
    pub(crate) forge_tags: Option<ForgeTags>,
    /// A publisher follows its build repository instead.
    pub(crate) leaves_withdrawn_releases: bool,
    // The options that the job gives `promote`.
    pub(crate) tags: Vec<Tag>,
    pub(crate) adopt: Vec<AdoptedImage>,
    pub(crate) quorum: Option<NonZeroU32>,
    pub(crate) environment: Option<String>,
}

impl JobOptions {
    /// The moving tags of a withdrawn release that this job writes.
    pub(super) fn list_tags_to_return(&self, job: &ScheduledJob, withdrawn: &ReleaseRow) -> Vec<Tag> {
        if !self.leaves_withdrawn_releases || !job.owns(&list_candidate_tags(withdrawn)) {
            return Vec::new();
        }

        let moving = withdrawn.release_tags().filter(|tag| !tag.is_version_tag()).map(|tag| &tag.name);
        moving.filter(|tag| self.tags.is_empty() || self.tags.contains(tag)).cloned().collect()
    }
}

pub(super) fn list_candidate_tags(row: &ReleaseRow) -> Vec<Tag> {
    row.tags.iter().filter(|tag| tag.kind.is_none()).map(|tag| tag.name.clone()).collect()
}
