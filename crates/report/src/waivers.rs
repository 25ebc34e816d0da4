//! The lines for the policy that waive a mistaken statement.

use std::fmt::Write as _;

use jiff::{SignedDuration, Timestamp};
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::policy_change::remind_of_changed_policy;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::{BuilderCell, PlatformRow, Verdict, VoteStatus};

use crate::verdict::may_need_waiver;

/// The proposed duration of a waiver: a year.
const WAIVER_DURATION: SignedDuration = SignedDuration::from_hours(365 * 24);

/// Adds a waiver for each disputed statement to the hint of a refusal. The refusal of an undisputed release stays as it is.
pub fn add_waivers_to_hint(error: Error, verdict: &Verdict, now: Timestamp) -> Error {
    let needs_waiver = may_need_waiver(verdict);
    let until = now.checked_add(WAIVER_DURATION).unwrap_or(now).strftime("%Y-%m-%dT00:00:00Z").to_string();

    let mut waivers = String::new();
    for row in verdict.platforms.iter().filter(|_| needs_waiver) {
        for cell in &row.cells {
            for statement in list_disputed_statements(row, cell) {
                let _ = write!(
                    waivers,
                    "\n# {} on {}\n[[waive]]\nstatement = \"{statement}\"\nreason = \"a mistake of the builder\"\nuntil = {until}",
                    to_printable_line(&cell.builder),
                    row.platform
                );
            }
        }
    }
    if waivers.is_empty() {
        return error;
    }

    let advice = remind_of_changed_policy(
        "waive only a statement that is a mistake. Write your own `reason`, and set\n\
         `until` to a date when the release is out of service",
    );
    error.add_hint(format!("{advice}:{waivers}"))
}

/// The statements of a builder that block the release. Of conflicting votes, the result of the other builders stays.
fn list_disputed_statements(row: &PlatformRow, cell: &BuilderCell) -> Vec<Digest> {
    let counted = row.cells.iter().filter(|other| other.status == VoteStatus::Counted);
    let agreed: Vec<_> = counted.filter_map(|other| other.content).collect();

    let disputed = cell.statements.iter().filter(|(_, content)| match cell.status {
        VoteStatus::Dissent => true,
        VoteStatus::Equivocation => content.is_none_or(|content| !agreed.contains(&content)),
        _ => false,
    });
    disputed.map(|(statement, _)| *statement).collect()
}
