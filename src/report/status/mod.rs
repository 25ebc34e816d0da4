//! The report of `status`: the releases and candidates of repositories.

pub(super) mod json;
mod render;
mod row;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository};
use serde_json::Value;

pub(crate) use self::row::{ApprovalChange, EndingWaiver, KeepList, Promotion, ReleaseRow, ReleaseState};
#[cfg(feature = "cli")]
pub(crate) use self::row::{PlannedTag, RefusalSummary, RowTag};
use super::RenderReport;
use super::style::TextStyle;

/// The media type of `status`'s JSON document.
pub(crate) const MEDIA_TYPE: &str = "application/vnd.quorate.status.v1+json";

pub(crate) struct StatusReport {
    pub(crate) repositories: Vec<RepositoryStatus>,
    pub(crate) policy: Digest,
    /// The policy of `--new-policy`.
    pub(crate) new_policy: Option<Digest>,
    pub(crate) next_command: Option<String>,
    pub(crate) now: Timestamp,
}

pub(crate) struct RepositoryStatus {
    pub(crate) repository: Repository,
    /// Some registries also deny this if the login may not read the repository.
    pub(crate) exists: bool,
    /// The newest row comes first.
    pub(crate) rows: Vec<ReleaseRow>,
    pub(crate) left_out: LeftOut,
    /// Set if images were left out to keep pulls for a release.
    pub(crate) pull_limit: Option<Error>,
    /// A failed read that belongs to no row, such as the list of tags.
    pub(crate) error: Option<Error>,
    pub(crate) remedies: Vec<Remedy>,
    /// Why the lists in `keep` are incomplete, in addition to images that were not read.
    pub(crate) keep_gaps: Vec<String>,
}

/// The numbers of images and tags that have no row.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LeftOut {
    pub(crate) releases: usize,
    pub(crate) candidates: usize,
    /// Tags that were not resolved.
    pub(crate) tags: usize,
    /// Tags that are neither release tags nor candidate tags.
    pub(crate) other_tags: usize,
}

/// A command that is only right under a condition that `status` cannot check.
pub(crate) struct Remedy {
    pub(crate) detail: String,
    pub(crate) command: String,
}

impl StatusReport {
    pub(crate) fn rows(&self) -> impl Iterator<Item = &ReleaseRow> {
        self.repositories.iter().flat_map(|status| &status.rows)
    }

    pub(crate) fn read_errors(&self) -> impl Iterator<Item = &Error> {
        let of_repositories = self.repositories.iter().filter_map(|status| status.error.as_ref());
        of_repositories.chain(self.rows().filter_map(|row| row.error.as_ref()))
    }
}

impl RepositoryStatus {
    pub(crate) fn new(repository: Repository) -> Self {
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
    pub(crate) fn has_all_images(&self) -> bool {
        self.list_unread_parts().is_empty()
    }

    /// Whether a clean-up can rely on the lists in `keep`.
    pub(crate) fn is_complete(&self) -> bool {
        self.has_all_images() && self.keep_gaps.is_empty() && self.rows.iter().all(|row| row.keep.is_complete)
    }

    pub(crate) fn add_keep_gap(&mut self, unreadable: &str, error: &Error) {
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
    pub(crate) fn count_image(&mut self, has_release_tag: bool) {
        if has_release_tag {
            self.releases += 1;
        } else {
            self.candidates += 1;
        }
    }
}

impl RenderReport for StatusReport {
    fn render_text(&self, style: TextStyle) -> String {
        render::render_status_text(self, style)
    }

    fn render_json(&self) -> Value {
        json::render_status_json(self)
    }

    fn render_markdown(&self) -> Option<String> {
        Some(render::render_status_markdown(self))
    }
}
