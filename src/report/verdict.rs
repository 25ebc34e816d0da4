//! A verdict in words, for `verify`, `promote`, `pack` and `audit`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use quorate_core::offline::ReleaseLogCheck;

use super::split::Split;
use super::style::{Headline, Mark, either};
use crate::anchor::ReleaseLogEntry;
pub use crate::compat::renamed::report::verdict::*;
pub use crate::compat::report::verdict::*;
use crate::error::{Error, ErrorKind};
use crate::oci::{Digest, Reference, Tag};
use crate::policy::{BuilderCell, Candidate, PlatformRow, Verdict, VerdictOutcome, VoteStatus};
use crate::reason::Reason;
pub use crate::reason::VerdictNoteCode;
use crate::text::to_printable_line;

/// The media type of `verify`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.verify.v1+json";
/// The media type of the JSON document on several images.
pub const LIST_MEDIA_TYPE: &str = "application/vnd.quorate.verify-list.v1+json";

/// The result of `verify` for one image.
#[derive(Debug)]
pub struct Verified {
    /// The verdict.
    pub verdict: Verdict,
    /// The tag that was resolved to the image, if the image was named by a tag.
    pub tag: Option<Tag>,
    /// Limits of this check.
    pub notes: Vec<VerdictNoteCode>,
    /// With `--explain-split`: what differs between the images of the builders.
    pub split: Option<Vec<Split>>,
    /// The entry of the image in each release log of the policy.
    pub anchors: Vec<ReleaseLogEntry>,
    /// The images in the index, each with its configuration, as far as they could be read.
    pub holds: BTreeMap<Digest, Digest>,
}

impl Verified {
    /// The result for an image that is named by digest. It adds the notes that follow from the image and the logs.
    pub(crate) fn new(candidate: &Candidate, logs: ReleaseLogCheck, mut notes: Vec<VerdictNoteCode>) -> Self {
        let ReleaseLogCheck { verdict, entries: held, unreachable_logs: unavailable } = logs;
        notes.extend(candidate.is_single().then_some(VerdictNoteCode::Single));
        notes.extend((!unavailable.is_empty()).then_some(VerdictNoteCode::LogMissed));
        Self { verdict, tag: None, notes, split: None, anchors: held, holds: candidate.config_digests() }
    }
}

/// An image as the user named it, and its result.
pub type Asked = (Reference, Result<Verified, Error>);

/// How severe a result is. A refusal is more severe than an error, because trying again does not help.
fn severity(result: &Result<Verified, Error>) -> u8 {
    match result {
        Ok(verified) if verified.verdict.approval().is_some() => 0,
        Err(error) if matches!(error.kind(), ErrorKind::Undecided | ErrorKind::Interrupted) => 1,
        Err(error) if error.kind() == ErrorKind::Request => 2,
        _ => 3,
    }
}

/// The most severe result; the first of several equal ones.
pub fn most_severe(all: &[Asked]) -> Option<&Asked> {
    all.iter().rev().max_by_key(|(_, result)| severity(result))
}

/// The result of the verdict in words.
pub(super) fn headline(verdict: &Verdict) -> Headline {
    match (&verdict.outcome, next(verdict)) {
        (VerdictOutcome::Short, Some((why, _))) => Headline::new(Mark::Open, format!("refused: {why}")),
        (VerdictOutcome::Dissent | VerdictOutcome::Equivocation, Some((why, _))) => {
            Headline::new(Mark::Bad, format!("refused: {why}"))
        }
        (VerdictOutcome::Refused, _) => Headline::new(Mark::Bad, "refused"),
        _ => Headline::new(Mark::Good, "approved"),
    }
}

/// The missing votes of all platforms, in one line.
pub fn lacking(verdict: &Verdict) -> String {
    let mut gaps: Vec<(Gap, Vec<String>)> = Vec::new();
    for row in &verdict.platforms {
        let Some(gap) = gap(verdict, row) else { continue };
        let platform = row.platform.to_string();
        match gaps.iter_mut().find(|(known, _)| *known == gap) {
            Some((_, platforms)) => platforms.push(platform),
            None => gaps.push((gap, vec![platform])),
        }
    }
    if gaps.is_empty() {
        return "the policy requires a vote from every builder".to_owned();
    }
    let all = verdict.platforms.len();
    let sentence = |(Gap { what, from }, platforms): &(Gap, Vec<String>)| {
        let is_all = platforms.len() == all && all > 1;
        let place = if is_all { "each platform".to_owned() } else { either(platforms, "and") };
        format!("{what} {place}{from}")
    };
    gaps.iter().map(sentence).collect::<Vec<_>>().join("; ")
}

/// Why a release is not approved, in one line.
pub fn in_brief(verdict: &Verdict) -> String {
    let what = next(verdict).map_or("", |(what, _)| what);
    match (verdict.refusals.first(), &verdict.outcome) {
        (Some(refusal), _) => format!("{}: {}", refusal.reason, refusal.detail),
        (None, VerdictOutcome::Short) => lacking(verdict),
        _ => why(verdict).map_or_else(|| what.to_owned(), |who| format!("{what}: {who}")),
    }
}

/// The error of a release that is not approved, in one line; the report has the details.
pub(crate) fn refusal(verdict: &Verdict) -> Option<Error> {
    let (what, hint) = next(verdict)?;
    let message = match (&verdict.outcome, why(verdict)) {
        (VerdictOutcome::Short, _) => lacking(verdict),
        (_, Some(why)) => format!("{what} ({why})"),
        (_, None) => what.to_owned(),
    };
    Some(Error::refusal(message).hint(hint))
}

/// Why a release is not approved, and the next step; `None` if it is approved.
pub fn next(verdict: &Verdict) -> Option<(&'static str, &'static str)> {
    const MISSING: &str = "votes are missing";
    let rows = &verdict.platforms;
    let is_rejected = |row: &PlatformRow| row.cells.iter().any(|cell| cell.status == VoteStatus::Rejected);
    Some(match verdict.outcome {
        VerdictOutcome::Met(_) => return None,
        VerdictOutcome::Refused => {
            let reason = verdict.refusals.first().map(|refusal| refusal.reason);
            ("the image is refused", reason.map_or("", Reason::hint))
        }
        VerdictOutcome::Equivocation => (
            "conflicting votes",
            "find out why one builder signed two results for one build, before you trust it again",
        ),
        VerdictOutcome::Dissent => (
            "a builder disagrees",
            "`quorate verify --explain-split` names the field, layer or file that differs",
        ),
        VerdictOutcome::Short if verdict.group.is_none() && rows.iter().any(is_rejected) => {
            (MISSING, FIX_VOTES)
        }
        VerdictOutcome::Short if verdict.group.is_none() => (
            MISSING,
            "no builder of the policy has voted for this image: check its name. If the registry is a cache or a mirror, \
             `--evidence-from REPOSITORY` reads the votes in the original repository",
        ),
        VerdictOutcome::Short if rows.iter().any(|row| without(verdict, row)) => {
            (MISSING, "assemble an index with all platforms of the policy; more votes do not help")
        }
        VerdictOutcome::Short if rows.iter().all(|row| row.have >= row.need) => {
            (MISSING, "the policy requires a vote from every builder: have the missing builders attest")
        }
        VerdictOutcome::Short => (MISSING, more_votes(verdict)),
    })
}

const FIX_VOTES: &str = "fix the rejected votes, or have another builder attest; `quorate explain CODE` has the cause and \
                         the fix of each code in the report";

/// How to get the missing votes.
fn more_votes(verdict: &Verdict) -> &'static str {
    let short = verdict.platforms.iter().filter(|row| row.have < row.need);
    let rejected = |cell: &&BuilderCell| cell.status == VoteStatus::Rejected && cell.able;
    let reasons: BTreeSet<Reason> =
        short.flat_map(|row| row.cells.iter().filter(rejected)).filter_map(|cell| cell.reason).collect();
    if reasons.contains(&Reason::VersionMissing) {
        "some builders have not voted for the git tag of this version: run `quorate attest` there with `--ref`"
    } else if reasons.contains(&Reason::OtherGroup) {
        "have all builders attest one build, with the same commit, sequence, source and target"
    } else if reasons.is_empty() {
        "have these builders attest this image, then try again"
    } else {
        FIX_VOTES
    }
}

/// The cause in a word or two: the code of a refusal, or the builders that disagree.
pub fn why(verdict: &Verdict) -> Option<String> {
    if let Some(refusal) = verdict.refusals.first() {
        return Some(refusal.reason.to_string());
    }
    let status = match verdict.outcome {
        VerdictOutcome::Equivocation => VoteStatus::Equivocation,
        _ => VoteStatus::Dissent,
    };
    let cells = verdict.platforms.iter().flat_map(|row| &row.cells).filter(|cell| cell.status == status);
    let names: BTreeSet<String> = cells.map(|cell| to_printable_line(&cell.builder)).collect();
    (!names.is_empty()).then(|| names.into_iter().collect::<Vec<_>>().join(", "))
}

/// Whether the index lacks a platform that this release must have. It is refused as soon as it has enough votes.
fn without(verdict: &Verdict, row: &PlatformRow) -> bool {
    row.digest.is_none() && matches!(verdict.outcome, VerdictOutcome::Short)
}

/// What a platform still needs. The name of the platform goes between both parts.
#[derive(PartialEq, Eq)]
pub(super) struct Gap {
    what: String,
    from: String,
}

/// What a platform still needs, if more votes can help.
pub(super) fn gap(verdict: &Verdict, row: &PlatformRow) -> Option<Gap> {
    if without(verdict, row) {
        let what = "the index lacks a platform that this release must have:".to_owned();
        return Some(Gap { what, from: String::new() });
    }
    row.digest?;
    if matches!(verdict.outcome, VerdictOutcome::Refused) {
        return None;
    }
    let names = |cells: &[&BuilderCell]| {
        cells.iter().map(|cell| to_printable_line(&cell.builder)).collect::<Vec<_>>()
    };
    if row.have >= row.need {
        let silent: Vec<&BuilderCell> =
            row.cells.iter().filter(|cell| cell.reason == Some(Reason::BuilderSilent)).collect();
        let is_missing = matches!(verdict.outcome, VerdictOutcome::Short) && !silent.is_empty();
        return is_missing.then(|| Gap {
            what: "the policy requires a vote from every builder on".to_owned(),
            from: format!(": {}", either(&names(&silent), "and")),
        });
    }
    let counted: Vec<&str> =
        row.cells.iter().filter(|c| c.status == VoteStatus::Counted).map(|c| c.operator.as_str()).collect();
    let may_vote = |cell: &&BuilderCell| cell.can_still_count() && !counted.contains(&cell.operator.as_str());
    let (rejected, silent): (Vec<&BuilderCell>, Vec<&BuilderCell>) = row
        .cells
        .iter()
        .filter(may_vote)
        .filter(|cell| matches!(cell.status, VoteStatus::Missing | VoteStatus::Waived | VoteStatus::Rejected))
        .partition(|cell| cell.status == VoteStatus::Rejected);
    let lacking = row.need - row.have;
    let (votes, each) = if lacking == 1 { ("vote is", "") } else { ("votes are", "each ") };
    let mut from = match verdict.distinct_by.describe_extra_domains() {
        Some(also) => format!(", {each}from another {also}"),
        None => String::new(),
    };
    if !silent.is_empty() {
        let _ = write!(from, ": {}", either(&names(&silent), "or"));
    }
    if !rejected.is_empty() {
        let rejected = rejected.iter().map(|cell| {
            let reason = cell.reason.map(|reason| format!(" ({reason})")).unwrap_or_default();
            format!("{}{reason}", to_printable_line(&cell.builder))
        });
        let _ = write!(from, "; rejected: {}", rejected.collect::<Vec<_>>().join(", "));
    }
    Some(Gap { what: format!("{lacking} {votes} missing on"), from })
}
