//! What a platform still needs for its quorum, in words.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use quorate_types::reason::Reason;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::alarms::is_revocation;
use quorate_verify::policy::{BuilderCell, PlatformRow, Verdict, VerdictOutcome, VoteStatus};

use crate::style::join_with_conjunction;

/// Whether the index lacks a platform that this release must have. It is refused as soon as it has enough votes.
pub(crate) fn lacks_required_platform(verdict: &Verdict, row: &PlatformRow) -> bool {
    row.digest.is_none() && matches!(verdict.outcome, VerdictOutcome::Short)
}

/// What a platform still needs. The name of the platform goes between both parts.
#[derive(PartialEq, Eq)]
pub(crate) struct MissingVotesText {
    pub(crate) before_platform: String,
    pub(crate) after_platform: String,
}

/// What a platform still needs, if more votes can help.
pub(crate) fn find_missing_votes(verdict: &Verdict, row: &PlatformRow) -> Option<MissingVotesText> {
    if lacks_required_platform(verdict, row) {
        let before_platform = "the index lacks a platform that this release must have:".to_owned();
        return Some(MissingVotesText { before_platform, after_platform: String::new() });
    }
    row.digest?;
    if matches!(
        verdict.outcome,
        VerdictOutcome::Refused | VerdictOutcome::Dissent | VerdictOutcome::Equivocation
    ) {
        return None;
    }

    if row.have < row.need {
        return Some(describe_quorum_gap(verdict, row));
    }

    let silent: Vec<&BuilderCell> =
        row.cells.iter().filter(|cell| cell.reason == Some(Reason::BuilderSilent)).collect();
    if !matches!(verdict.outcome, VerdictOutcome::Short) || silent.is_empty() {
        return None;
    }

    Some(MissingVotesText {
        before_platform: "the policy requires a vote from every builder on".to_owned(),
        after_platform: format!(": {}", join_with_conjunction(&list_builder_names(&silent), "and")),
    })
}

/// Describes a platform with fewer votes than its quorum, and names the builders that can still vote.
fn describe_quorum_gap(verdict: &Verdict, row: &PlatformRow) -> MissingVotesText {
    let (rejected, silent): (Vec<&BuilderCell>, Vec<&BuilderCell>) =
        list_builders_to_ask(row).partition(|cell| has_vote_to_fix(cell));

    let missing_count = row.need - row.have;
    let (votes, each) = if missing_count == 1 { ("vote is", "") } else { ("votes are", "each ") };
    let mut after_platform = match verdict.distinct_by.describe_extra_domains() {
        Some(also) => format!(", {each}from another {also}"),
        None => String::new(),
    };
    if !silent.is_empty() {
        let conjunction = if missing_count >= silent.len() + rejected.len() { "and" } else { "or" };
        let _ =
            write!(after_platform, ": {}", join_with_conjunction(&list_builder_names(&silent), conjunction));
    }
    if !rejected.is_empty() {
        let rejected = rejected.iter().map(|cell| {
            let reason = cell.reason.map(|reason| format!(" ({reason})")).unwrap_or_default();
            format!("{}{reason}", to_printable_line(&cell.builder))
        });
        let _ = write!(after_platform, "; rejected: {}", rejected.collect::<Vec<_>>().join(", "));
    }

    MissingVotesText { before_platform: format!("{missing_count} {votes} missing on"), after_platform }
}

/// The builders whose vote would count now, and would add an operator to the platform.
fn list_builders_to_ask(row: &PlatformRow) -> impl Iterator<Item = &BuilderCell> {
    row.cells.iter().filter(|cell| {
        matches!(cell.status, VoteStatus::Missing | VoteStatus::Waived | VoteStatus::Rejected)
            && cell.can_vote_now()
            && !has_counted_vote(row, &cell.operator)
    })
}

fn has_counted_vote(row: &PlatformRow, operator: &str) -> bool {
    row.cells.iter().any(|cell| cell.status == VoteStatus::Counted && cell.operator == operator)
}

/// Whether the platform misses its quorum even if each builder votes that can do so now.
pub(crate) fn lacks_active_builders(row: &PlatformRow) -> bool {
    let operators: BTreeSet<&str> = list_builders_to_ask(row).map(|cell| cell.operator.as_str()).collect();
    row.digest.is_some() && row.have + operators.len() < row.need
}

fn list_builder_names(cells: &[&BuilderCell]) -> Vec<String> {
    cells.iter().map(|cell| to_printable_line(&cell.builder)).collect()
}

/// Whether the builder's vote is rejected because the policy revokes its key.
pub(crate) fn has_revoked_vote(cell: &BuilderCell) -> bool {
    cell.status == VoteStatus::Rejected && cell.reason.is_some_and(is_revocation)
}

/// A vote for another commit of the same image is not wrong: its builder has yet to vote for this commit.
pub(crate) fn has_vote_to_fix(cell: &BuilderCell) -> bool {
    cell.status == VoteStatus::Rejected && cell.reason != Some(Reason::CommitUnexpected)
}
