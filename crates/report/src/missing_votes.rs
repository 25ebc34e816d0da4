//! What a release still needs for its quorum, in words.
//!
//! These are only facts. A report cannot know how another builder builds, signs and checks the source, so it prints no
//! command for that builder.

use std::fmt::Write as _;

use quorate_types::reason::Reason;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::alarms::is_revocation;
use quorate_verify::policy::decision::outlook::{PlatformGap, VoteTerms};
use quorate_verify::policy::{BuilderCell, PlatformRow, Verdict, VoteStatus};

use crate::style::{SHORT_HASH_DIGITS, join_with_conjunction};

/// What a platform still needs. The name of the platform goes between both parts.
#[derive(PartialEq, Eq)]
pub(crate) struct MissingVotesText {
    pub(crate) before_platform: String,
    pub(crate) after_platform: String,
}

/// The build that further votes are for, such as "git ref refs/tags/v1.4.2, commit 5f1c2d9e8b7a, target app". `None` if
/// nothing is known about it, or if votes do not help.
pub(crate) fn describe_vote_terms(verdict: &Verdict) -> Option<String> {
    let outlook = verdict.vote_outlook().filter(|outlook| outlook.obstacle.is_none())?;
    let VoteTerms { git_ref, version, commit, target } = &outlook.terms;

    let for_version = || version.as_ref().map(|version| format!("the git tag of {version}"));
    let facts = [
        git_ref.as_ref().map(|git_ref| format!("git ref {git_ref}")).or_else(for_version),
        commit.as_ref().map(|commit| format!("commit {:.SHORT_HASH_DIGITS$}", commit.as_str())),
        target.as_ref().map(|target| format!("target {target}")),
    ];
    let facts: Vec<String> = facts.into_iter().flatten().collect();
    (!facts.is_empty()).then(|| to_printable_line(&facts.join(", ")))
}

/// What a platform still needs, if the release only lacks votes.
pub(crate) fn find_missing_votes(verdict: &Verdict, row: &PlatformRow) -> Option<MissingVotesText> {
    let outlook = verdict.vote_outlook()?;
    if row.digest.is_none() {
        let before_platform = "the index lacks a platform that this release must have:".to_owned();
        return Some(MissingVotesText { before_platform, after_platform: String::new() });
    }

    let gap = outlook.gaps.get(&row.platform)?;
    let mut text = if gap.unheard.len() > gap.missing {
        MissingVotesText {
            before_platform: "the policy requires a vote from every builder on".to_owned(),
            after_platform: format_names(": ", gap.unheard.iter(), "and"),
        }
    } else {
        describe_quorum_gap(verdict, row, gap)
    };

    let counted = list_helpers(verdict, row).filter(|cell| cell.status == VoteStatus::Counted);
    let without_version = counted.map(|cell| &cell.builder).filter(|name| !gap.unheard.contains(name));
    text.after_platform.push_str(&format_names("; without the version: ", without_version, "and"));

    // If no vote can help, the rejected votes may show why.
    let is_shown = |cell: &&BuilderCell| {
        outlook.can_help(&cell.builder, &row.platform) || outlook.obstacle.is_some() && cell.can_vote_now()
    };
    let rejected = row.cells.iter().filter(|cell| has_vote_to_fix(cell)).filter(is_shown);
    let rejected: Vec<_> = rejected.map(describe_rejected_vote).collect();
    if !rejected.is_empty() {
        let _ = write!(text.after_platform, "; rejected: {}", rejected.join(", "));
    }
    Some(text)
}

/// Describes a platform with fewer votes than its quorum, and names the builders whose first vote would help.
fn describe_quorum_gap(verdict: &Verdict, row: &PlatformRow, gap: &PlatformGap) -> MissingVotesText {
    let (votes, each) = if gap.missing == 1 { ("vote is", "") } else { ("votes are", "each ") };
    let domains =
        verdict.distinct_by.describe_extra_domains().map(|also| format!(", {each}from another {also}"));

    let silent = list_helpers(verdict, row)
        .filter(|cell| cell.status != VoteStatus::Counted && !has_vote_to_fix(cell));
    let conjunction = if gap.are_all_needed || !gap.unheard.is_empty() { "and" } else { "or" };
    let names = format_names(": ", silent.map(|cell| &cell.builder), conjunction);

    MissingVotesText {
        before_platform: format!("{} {votes} missing on", gap.missing),
        after_platform: domains.unwrap_or_default() + &names,
    }
}

fn describe_rejected_vote(cell: &BuilderCell) -> String {
    let reason = cell.reason.map_or_default(|reason| format!(" ({reason})"));
    format!("{}{reason}", to_printable_line(&cell.builder))
}

/// The cells of the builders whose votes can help a platform.
pub(crate) fn list_helpers<'v>(
    verdict: &'v Verdict,
    row: &'v PlatformRow,
) -> impl Iterator<Item = &'v BuilderCell> {
    let outlook = verdict.vote_outlook();
    row.cells
        .iter()
        .filter(move |cell| outlook.is_some_and(|outlook| outlook.can_help(&cell.builder, &row.platform)))
}

/// The names after `lead`. Empty if there are none.
fn format_names<'n>(lead: &str, names: impl Iterator<Item = &'n String>, conjunction: &str) -> String {
    let names: Vec<_> = names.map(|name| to_printable_line(name)).collect();
    if names.is_empty() {
        String::new()
    } else {
        format!("{lead}{}", join_with_conjunction(&names, conjunction))
    }
}

/// Whether the builder's vote is rejected because the policy revokes its key.
pub(crate) fn has_revoked_vote(cell: &BuilderCell) -> bool {
    cell.status == VoteStatus::Rejected && cell.reason.is_some_and(is_revocation)
}

/// A vote for another commit of the same image is not wrong: its builder has yet to vote for this commit.
pub(crate) fn has_vote_to_fix(cell: &BuilderCell) -> bool {
    cell.status == VoteStatus::Rejected && cell.reason != Some(Reason::CommitUnexpected)
}
