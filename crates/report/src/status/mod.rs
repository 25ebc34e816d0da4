//! The report of `status`: the releases and candidates of repositories.

pub(crate) mod json;
mod output;
mod remedy;
mod render;
mod row;
mod unjudged;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository};

pub use self::remedy::Remedy;
pub use self::row::{
    ApprovalChange, EndingWaiver, JobTask, KeepList, PlannedTag, Promotion, RefusalSummary, ReleaseRow,
    ReleaseState, RowTag,
};
use crate::printed_command::PrintedCommand;

/// The media type of `status`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.status.v1+json";

pub struct StatusReport {
    pub repositories: Vec<RepositoryStatus>,
    pub policy: Digest,
    /// The policy of `--new-policy`.
    pub new_policy: Option<Digest>,
    /// Whether the releases from before a raised quorum keep their rows in the text.
    pub shows_history: bool,
    pub next_step: Option<NextStep>,
    pub now: Timestamp,
}

/// The most urgent command.
pub struct NextStep {
    pub command: PrintedCommand,
    /// Whether the command only works after the votes that its row names as missing.
    pub awaits_votes: bool,
}

pub struct RepositoryStatus {
    pub repository: Repository,
    /// Some registries also deny this if the login may not read the repository.
    pub exists: bool,
    /// The newest row comes first.
    pub rows: Vec<ReleaseRow>,
    pub left_out: LeftOut,
    /// Set if images were left out to keep pulls for a release.
    pub pull_limit: Option<Error>,
    /// A failed read that belongs to no row, such as the list of tags.
    pub error: Option<Error>,
    pub remedies: Vec<Remedy>,
    /// Why the lists in `keep` are incomplete, in addition to images that were not read.
    pub keep_gaps: Vec<String>,
}

/// The numbers of images and tags that have no row.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct LeftOut {
    pub releases: usize,
    pub candidates: usize,
    /// Tags that were not resolved.
    pub tags: usize,
    /// Tags that are neither release tags nor candidate tags.
    pub other_tags: usize,
}

impl StatusReport {
    pub fn rows(&self) -> impl Iterator<Item = &ReleaseRow> {
        self.repositories.iter().flat_map(|status| &status.rows)
    }

    pub fn read_errors(&self) -> impl Iterator<Item = &Error> {
        let of_repositories = self.repositories.iter().filter_map(|status| status.error.as_ref());
        of_repositories.chain(self.rows().filter_map(|row| row.error.as_ref()))
    }
}

impl RepositoryStatus {
    pub fn new(repository: Repository) -> Self {
        Self {
            repository,
            exists: true,
            rows: Vec::new(),
            left_out: LeftOut::default(),
            pull_limit: None,
            error: None,
            remedies: Vec::new(),
            keep_gaps: Vec::new(),
        }
    }

    /// Whether each tagged image was read.
    pub fn has_all_images(&self) -> bool {
        self.list_unread_parts().is_empty()
    }

    /// Whether a clean-up can rely on the lists in `keep`.
    pub fn is_complete(&self) -> bool {
        self.has_all_images() && self.keep_gaps.is_empty() && self.rows.iter().all(|row| row.keep.is_complete)
    }

    pub fn add_keep_gap(&mut self, unreadable: &str, error: &Error) {
        let gap = format!("{unreadable} cannot be read: {}", error.to_string_with_causes());
        if !self.keep_gaps.contains(&gap) {
            self.keep_gaps.push(gap);
        }
    }

    /// The reasons why images are missing.
    fn list_unread_parts(&self) -> Vec<String> {
        let mut reasons = Vec::new();
        if !self.exists {
            reasons.push("the registry has no such repository, or hides it from this login".to_owned());
        }
        if self.left_out != LeftOut::default() && self.pull_limit.is_none() {
            reasons.push("images were left out: add `--all`".to_owned());
        }

        let failure = self.error.as_ref().or_else(|| self.rows.iter().find_map(|row| row.error.as_ref()));
        reasons.extend(self.pull_limit.iter().chain(failure).map(Error::to_string_with_causes));
        reasons
    }
}

impl LeftOut {
    pub fn count_image(&mut self, has_release_tag: bool) {
        if has_release_tag {
            self.releases += 1;
        } else {
            self.candidates += 1;
        }
    }
}
