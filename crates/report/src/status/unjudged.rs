//! The sign that a run of `status` lacks an option, such as the trusted root or a repository of votes.

use quorate_types::oci::Tag;
use quorate_verify::policy::alarms::Excuse;

use super::{ApprovalChange, ReleaseRow, ReleaseState, RepositoryStatus, RowTag};

impl RepositoryStatus {
    /// A tag of a release that each policy of this run refuses, perhaps only because the run did not find its votes or its log entry.
    pub fn find_unjudged_tag(&self) -> Option<&Tag> {
        let is_judged = |row: &ReleaseRow| {
            row.has_approved_tag()
                || matches!(row.change, Some(ApprovalChange::Gains(_)))
                || matches!(row.state, ReleaseState::Disputed | ReleaseState::Withdrawn)
                || row.promotion.is_some() && !row.has_alarm()
                || row.tags.iter().flat_map(|tag| &tag.check).any(|check| check.revoked_votes().is_some())
        };
        // Without the right options, each version looks like one from before the first vote.
        let is_open = |tag: &&RowTag| matches!(tag.excuse, None | Some(Excuse::BeforeVotes));
        let tagged = self.rows.iter().filter(|row| row.release_tags().next().is_some() && !row.is_history());

        // Next to judged releases, versions from before the first vote and lasting refusals are no sign of a missing option.
        let has_judged_release = tagged.clone().any(is_judged);
        let mut unjudged = tagged
            .filter(|row| !is_judged(row) && (row.state == ReleaseState::Unapproved || !has_judged_release));
        unjudged.find_map(|row| Some(&row.release_tags().find(is_open)?.name))
    }
}
