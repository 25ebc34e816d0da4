//! A verdict in words, for `verify`, `promote`, `pack` and `audit`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::{Digest, Reference, Repository, Tag};
use quorate_types::policy_change::PolicyHint;
use quorate_types::reason::Reason;
pub use quorate_types::reason::VerdictNoteCode;
use quorate_types::text::to_printable_line;
use quorate_verify::checked_release::{CheckedRelease, ReleaseLogCheck};
use quorate_verify::policy::decision::outlook::QuorumObstacle;
use quorate_verify::policy::decision::verdict::PolicyRepair;
use quorate_verify::policy::{ImageUnderCheck, PlatformRow, Policy, Verdict, VerdictOutcome, VoteStatus};
use quorate_verify::release_log::ReleaseLogEntry;

use crate::missing_votes::{MissingVotesText, describe_vote_terms, find_missing_votes};
use crate::printed_command::{KEY_PLACEHOLDER, PrintedCommand, UserOptions};
pub use crate::refusal_advice::VOTES_ELSEWHERE_ADVICE;
use crate::refusal_advice::{RefusalAdvice, is_only_about_nar_hashes};
use crate::split::PlatformDifferences;
use crate::style::{ReportHeadline, ResultTone, join_with_conjunction};

/// The media type of `verify`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.verify.v1+json";
/// The media type of the JSON document on several images.
pub const LIST_MEDIA_TYPE: &str = "application/vnd.quorate.verify-list.v1+json";

/// The result of `verify` for one image.
#[derive(Debug, Clone)]
pub struct VerifiedImage {
    /// The verdict.
    pub verdict: Verdict,
    /// The tag that was resolved to the image, if the image was named by a tag.
    pub tag: Option<Tag>,
    /// Limits of this check.
    pub notes: Vec<VerdictNoteCode>,
    /// With `--explain-dissent`: what differs between the images of the builders.
    pub split: Option<Vec<PlatformDifferences>>,
    /// The entry of the image in each release log of the policy.
    pub log_entries: Vec<ReleaseLogEntry>,
    /// The images in the index, each with its configuration, as far as they could be read.
    pub config_digests: BTreeMap<Digest, Digest>,
    /// The permission to run the image, if the votes, the release logs and the contracts approve it.
    pub release: Option<CheckedRelease>,
    /// The options for the commands in the hint of a refusal.
    pub user_options: UserOptions,
}

impl VerifiedImage {
    /// The result for an image that is named by digest. It adds the notes that follow from the image and the logs.
    pub fn new(
        policy: &Policy,
        candidate: &ImageUnderCheck,
        logs: ReleaseLogCheck,
        mut notes: Vec<VerdictNoteCode>,
    ) -> Self {
        let release = logs.to_checked_release(policy);
        let ReleaseLogCheck { verdict, entries, unreachable_logs, .. } = logs;
        if candidate.is_single() {
            notes.push(VerdictNoteCode::Single);
        }
        if !unreachable_logs.is_empty() {
            notes.push(VerdictNoteCode::LogMissed);
        }

        Self {
            verdict,
            tag: None,
            notes,
            split: None,
            log_entries: entries,
            config_digests: candidate.config_digests(),
            release,
            user_options: UserOptions::default(),
        }
    }
}

/// An image as the user named it, and its result.
pub type ImageVerifyResult = (Reference, Result<VerifiedImage, Error>);

/// How severe a result is. A refusal is more severe than an error, because trying again does not help: with one refused
/// image and one registry that is down, `verify` exits with 1, and not with 3.
fn result_severity(result: &Result<VerifiedImage, Error>) -> u8 {
    match result {
        Ok(verified) if verified.verdict.approval().is_some() => 0,
        Err(error) if matches!(error.kind(), ErrorKind::Undecided | ErrorKind::Interrupted) => 1,
        Err(error) if error.kind() == ErrorKind::Request => 2,
        _ => 3,
    }
}

/// The most severe result; the first of several equal ones.
pub fn find_most_severe_result(results: &[ImageVerifyResult]) -> Option<&ImageVerifyResult> {
    results.iter().rev().max_by_key(|(_, result)| result_severity(result))
}

/// The version of the release, for the end of a line. Empty if the votes state none.
pub fn format_version_suffix(verdict: &Verdict) -> String {
    verdict.version.as_ref().map_or_default(|version| format!(" (version {version})"))
}

pub(crate) fn format_vote_count(row: &PlatformRow) -> String {
    format!("{} ({} needed)", row.have, row.need)
}

/// The result of the verdict in words.
pub(crate) fn verdict_headline(verdict: &Verdict) -> ReportHeadline {
    match (&verdict.outcome, summarize_outcome(verdict)) {
        (VerdictOutcome::Short, Some(why)) => {
            ReportHeadline::new(ResultTone::Pending, format!("refused: {why}"))
        }
        (VerdictOutcome::Dissent | VerdictOutcome::Equivocation, Some(why)) => {
            ReportHeadline::new(ResultTone::Bad, format!("refused: {why}"))
        }
        (VerdictOutcome::Refused, _) => ReportHeadline::new(ResultTone::Bad, "refused"),
        _ => ReportHeadline::new(ResultTone::Good, "approved"),
    }
}

/// The missing votes of all platforms, in one line.
pub fn describe_missing_votes(verdict: &Verdict) -> String {
    let mut gaps: Vec<(MissingVotesText, Vec<String>)> = Vec::new();
    for row in &verdict.platforms {
        let Some(gap) = find_missing_votes(verdict, row) else { continue };
        let platform = row.platform.to_string();
        match gaps.iter_mut().find(|(known, _)| *known == gap) {
            Some((_, platforms)) => platforms.push(platform),
            None => gaps.push((gap, vec![platform])),
        }
    }

    if gaps.is_empty() {
        return "the policy requires a vote from every builder".to_owned();
    }

    let platform_count = verdict.platforms.len();
    let mut sentences = Vec::new();
    for (MissingVotesText { before_platform, after_platform }, platforms) in &gaps {
        let is_all = platforms.len() == platform_count && platform_count > 1;
        let place = if is_all { "each platform".to_owned() } else { join_with_conjunction(platforms, "and") };
        sentences.push(format!("{before_platform} {place}{after_platform}"));
    }
    if let Some(QuorumObstacle::TakenVersion(tag)) = verdict.quorum_obstacle() {
        sentences.insert(0, describe_taken_version(tag));
    }
    sentences.join("; ")
}

/// The missing votes with their builders and platforms, and the build that they are for. `None` if votes do not help.
pub fn describe_needed_votes(verdict: &Verdict) -> Option<String> {
    verdict.vote_outlook().filter(|outlook| outlook.obstacle.is_none())?;
    let terms = describe_vote_terms(verdict).map(|terms| format!(". Votes are needed for {terms}"));
    Some(describe_missing_votes(verdict) + &terms.unwrap_or_default())
}

/// Why a candidate cannot get its version tag, whichever votes it gets.
pub fn describe_taken_version(tag: &Tag) -> String {
    format!("the immutable tag `{tag}` already points to another image, so this image needs a new version")
}

/// Why a release is not approved, in one line.
pub fn describe_refusal(verdict: &Verdict) -> String {
    let what = summarize_outcome(verdict).unwrap_or_default();
    match (verdict.refusals.first(), &verdict.outcome) {
        (Some(refusal), _) => format!("{}: {}", refusal.reason, refusal.detail),
        (None, VerdictOutcome::Short) => describe_missing_votes(verdict),
        _ => describe_refusal_cause(verdict).map_or_else(|| what.to_owned(), |who| format!("{what}: {who}")),
    }
}

/// The reason for the answer about a running image, in one line. It is empty for a plain approval.
pub fn describe_verdict(verdict: &Verdict, is_origin_unread: bool) -> String {
    match verdict.approval() {
        None => describe_refusal(verdict) + &format_version_suffix(verdict),
        Some(_) if is_origin_unread => VerdictNoteCode::OriginUnread.text().to_owned(),
        Some(_) => String::new(),
    }
}

/// The error of a release that is not approved, in one line, with advice for its maintainers. The report has the details.
pub fn to_refusal_error(verdict: &Verdict) -> Option<Error> {
    to_refusal_error_at(verdict, &verdict.repository)
}

/// Like [`to_refusal_error`], for an image that is still in `source`, as before the copy of `promote --to`.
pub fn to_refusal_error_at(verdict: &Verdict, source: &Repository) -> Option<Error> {
    let hint = advise_maintainers(verdict)?;
    // The suggested command prints the waiver.
    to_error_with_hint(verdict, source, if may_need_waiver(verdict) { "trust neither build" } else { &hint })
}

/// The hint for a release that is not approved. If it advises a change of the policy, it ends with a reminder: a
/// maintainer may have added the key already, while the job still reads the policy from before that commit.
pub(crate) fn advise_maintainers(verdict: &Verdict) -> Option<String> {
    let advice = RefusalAdvice::choose(verdict)?;

    Some(match advice {
        // The repairs follow the hint, and have the reminder.
        _ if !verdict.repairs.is_empty() => advice.text().to_owned(),
        RefusalAdvice::FixRefusal(Some(reason)) => reason.to_refusal_hint(),
        _ if advice.changes_policy() => advice.to_policy_hint().format_with_reminder(),
        _ => advice.text().to_owned(),
    })
}

/// The error of a release that is not approved. The changes of the policy and the next command follow `hint`.
pub(crate) fn to_error_with_hint(verdict: &Verdict, source: &Repository, hint: &str) -> Option<Error> {
    let what = summarize_outcome(verdict)?;
    let message = match (&verdict.outcome, describe_refusal_cause(verdict)) {
        (VerdictOutcome::Short, _) => describe_missing_votes(verdict),
        (_, Some(why)) => format!("{what} ({why})"),
        (_, None) => what.to_owned(),
    };

    let repairs = if verdict.repairs.is_empty() {
        String::new()
    } else {
        advise_on_repairs(&verdict.repairs).format_with_reminder()
    };
    let error = Error::refusal(message);
    let Some((purpose, command)) = suggest_command(verdict, source) else {
        return Some(error.hint(if repairs.is_empty() {
            hint.to_owned()
        } else {
            format!("{hint}. {repairs}")
        }));
    };

    let start = if repairs.is_empty() { format!("{hint}. ") } else { format!("{hint}. {repairs}\n") };
    Some(error.hint_with_command(&format!("{start}{purpose}:\n"), command))
}

/// The command that follows a refusal, with its purpose. A verdict has no plan, so it never advises a promotion.
fn suggest_command(verdict: &Verdict, source: &Repository) -> Option<(&'static str, PrintedCommand)> {
    if may_need_waiver(verdict) {
        // If 1.4.2 and the disputed 1.4.3 have one image, a check without the commit could approve it as 1.4.2.
        let command = PrintedCommand::new("verify", source.at_digest(verdict.digest))
            .with_switch("--explain-dissent")
            .with_options("--expect-commit", verdict.group.as_ref().map(|group| &group.commit));
        return Some(("To see what differs, and how to waive a mistake", command));
    }

    match verdict.refusals.first()?.reason {
        Reason::Withdrawn
        | Reason::NotAnIndex
        | Reason::AnchorMissing
        | Reason::TagOutdated
        | Reason::TagFeed
        | Reason::TagPrerelease
        | Reason::TagVersion => {
            Some(("To see the releases", PrintedCommand::new("status", &verdict.repository)))
        }
        Reason::AnchorStale => Some((
            "With the key of the log",
            PrintedCommand::without_arguments("anchor renew").with_option("--key", KEY_PLACEHOLDER),
        )),
        Reason::AnchorContradiction => Some((
            "To see the entries",
            PrintedCommand::without_arguments("anchor status").with_option("--output", "json"),
        )),
        _ => None,
    }
}

/// Whether the release is disputed, and no setting of the policy explains that. Equal images with different narHashes, for
/// example, need `agree = "image"` instead of a waiver.
pub(crate) fn may_need_waiver(verdict: &Verdict) -> bool {
    match verdict.outcome {
        VerdictOutcome::Dissent => !is_only_about_nar_hashes(verdict),
        VerdictOutcome::Equivocation => true,
        _ => false,
    }
}

/// The changes of the policy that may get the release approved, with each field on its own line.
pub fn describe_repairs(repairs: &[PolicyRepair]) -> String {
    let mut text = Vec::new();
    for PolicyRepair { advice, lines } in repairs {
        text.push(if lines.is_empty() { advice.clone() } else { format!("{advice}:") });
        text.extend(lines.iter().cloned());
    }
    text.join("\n")
}

/// [`describe_repairs`] as a hint. Its advice ends before the first line to copy.
pub(crate) fn advise_on_repairs(repairs: &[PolicyRepair]) -> PolicyHint {
    let mut advice = Vec::new();
    let mut lines = Vec::new();
    for repair in repairs {
        if lines.is_empty() {
            advice.push(repair.advice.as_str());
            lines.clone_from(&repair.lines);
        } else {
            lines.push(describe_repairs(std::slice::from_ref(repair)));
        }
    }

    let hint = PolicyHint::new(advice.join("\n"));
    if lines.is_empty() { hint } else { hint.with_lines(lines.join("\n")) }
}

/// Why a release is not approved, and the next step; `None` if it is approved.
pub fn refusal_reason_and_hint(verdict: &Verdict) -> Option<(&'static str, &'static str)> {
    Some((summarize_outcome(verdict)?, RefusalAdvice::choose(verdict)?.text()))
}

/// The kind of a refusal, for a headline such as "refused: votes are missing". `None` if the release is approved.
fn summarize_outcome(verdict: &Verdict) -> Option<&'static str> {
    Some(match verdict.outcome {
        VerdictOutcome::Met(_) => return None,
        VerdictOutcome::Refused => "the image is refused",
        VerdictOutcome::Equivocation => "conflicting votes",
        VerdictOutcome::Dissent => "a builder dissents",
        VerdictOutcome::Short => "votes are missing",
    })
}

/// The cause in a word or two: the code of a refusal, or the builders that dissent.
pub fn describe_refusal_cause(verdict: &Verdict) -> Option<String> {
    if let Some(refusal) = verdict.refusals.first() {
        return Some(refusal.reason.to_string());
    }

    let status = match verdict.outcome {
        VerdictOutcome::Equivocation => VoteStatus::Equivocation,
        _ => VoteStatus::Dissent,
    };
    let cells = verdict.platforms.iter().flat_map(|row| &row.cells).filter(|cell| cell.status == status);
    let names: BTreeSet<String> = cells.map(|cell| to_printable_line(&cell.builder)).collect();
    if names.is_empty() {
        return None;
    }

    Some(Vec::from_iter(names).join(", "))
}
