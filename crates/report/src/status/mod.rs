//! The report of `status`: the releases and candidates of repositories.

pub(crate) mod json;
mod render;
mod row;
mod unjudged;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference, Repository};
use quorate_types::policy_change::remind_of_changed_policy;
use quorate_verify::policy::alarms::RemedyRank;
use quorate_verify::policy::decision::withdrawn_images::SafeWithdrawal;
use serde_json::Value;

pub use self::row::{
    ApprovalChange, EndingWaiver, JobTask, KeepList, PlannedTag, Promotion, RefusalSummary, ReleaseRow,
    ReleaseState, RowTag,
};
use crate::RenderReport;
use crate::printed_command::{PrintedCommand, UserOptions};
use crate::style::TextStyle;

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

/// A command that is only right under a condition that `status` cannot check.
#[derive(Clone)]
pub struct Remedy {
    pub detail: String,
    pub command: String,
    pub rank: RemedyRank,
}

impl Remedy {
    pub fn new(detail: String, command: String) -> Self {
        Self { detail, command, rank: RemedyRank::Usual }
    }

    /// The remedies for people: the one that most readers need comes last. In JSON, the steps that lose nothing come first.
    pub fn sort_for_reading(remedies: &[Self]) -> Vec<&Self> {
        let mut sorted: Vec<_> =
            remedies.iter().filter(|remedy| remedy.rank != RemedyRank::Needless).collect();
        sorted.sort_by_key(|remedy| remedy.rank);
        sorted
    }

    /// The command for a withdrawal. `lead` states when to withdraw `image`.
    pub fn withdrawal(
        lead: &str,
        withdrawal: SafeWithdrawal,
        image: &Reference,
        options: &UserOptions,
    ) -> Self {
        let (effect, command) = match withdrawal {
            SafeWithdrawal::Images => {
                ("edits the policy", options.format(PrintedCommand::new("policy withdraw", image)))
            }
            SafeWithdrawal::Index(index) => (
                "prints the lines for the policy. They only list the index, so that other releases with its images stay approved",
                format!(r#"printf '\n[[image.withdrawn]]\nconfigs = ["{index}"]\nreason = "withdrawn"\n'"#),
            ),
        };
        Self::new(remind_of_changed_policy(&format!("{lead}. This command {effect}")), command)
    }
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
