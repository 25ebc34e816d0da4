//! The next step after a refusal by `verify`. Its reader uses the image, and may be unable to vote or to release.

use std::collections::BTreeSet;

use quorate_types::error::Error;
use quorate_types::reason::{Reason, VerdictNoteCode};
use quorate_verify::policy::decision::outlook::QuorumObstacle;
use quorate_verify::policy::{BuilderCell, Verdict, VerdictOutcome, VoteStatus};

use crate::missing_votes::has_revoked_vote;
use crate::refusal_advice::has_vote_from_future;
use crate::split::{advise_on_own_layers, advise_on_unread_images};
use crate::verdict::{
    VOTES_ELSEWHERE_ADVICE, VerifiedImage, advise_maintainers, may_need_waiver, to_error_with_hint,
};

const DISSENT_ADVICE: &str =
    "do not use this image until its maintainers have found the cause, and their current policy approves it";
const DO_NOT_USE: &str = "do not use this image unless the project's current policy approves it";

impl VerifiedImage {
    /// The error if the image is not approved, with advice for a reader who cannot vote.
    pub fn to_refusal_error(&self) -> Option<Error> {
        let options = &self.user_options;
        let hint = advise_image_user(&self.verdict, &self.notes)?;
        let error =
            to_error_with_hint(&self.verdict, &self.verdict.repository, &hint)?.with_user_options(options);
        let (Some(splits), VerdictOutcome::Dissent | VerdictOutcome::Equivocation) =
            (&self.split, &self.verdict.outcome)
        else {
            return Some(error);
        };

        if let Some(advice) = advise_on_own_layers(splits) {
            return Some(error.hint(advice));
        }
        Some(match advise_on_unread_images(splits, &self.verdict, options) {
            Some(advice) => error.hint(format!("{hint}. {advice}")),
            None => error.hint(hint),
        })
    }
}

/// What the user of a refused image can do; `None` if the image is approved. `notes` are the limits of the check.
fn advise_image_user(verdict: &Verdict, notes: &[VerdictNoteCode]) -> Option<String> {
    let for_maintainers = advise_maintainers(verdict)?;
    let reason = verdict.refusals.first().map(|refusal| refusal.reason);
    let obstacle = verdict.quorum_obstacle();
    let lacks_key = matches!(obstacle, Some(QuorumObstacle::TooFewKeys | QuorumObstacle::SilentBuilder));

    Some(match verdict.outcome {
        VerdictOutcome::Short if has_vote_from_future(verdict) => for_maintainers,
        VerdictOutcome::Short if lacks_key => {
            format!("{}. For its maintainers: {for_maintainers}", advise_on_missing_votes(verdict, notes))
        }
        VerdictOutcome::Short if obstacle.is_none() => advise_on_missing_votes(verdict, notes),
        _ if may_need_waiver(verdict) => DISSENT_ADVICE.to_owned(),
        _ if reason.is_some_and(is_fixed_by_another_request) => for_maintainers,
        _ => format!("{DO_NOT_USE}. For its maintainers: {for_maintainers}"),
    })
}

/// Whether the fix of this refusal is to check another image, or to use another policy.
fn is_fixed_by_another_request(reason: Reason) -> bool {
    matches!(reason, Reason::NotAnIndex | Reason::NoRule | Reason::Withdrawn)
}

fn advise_on_missing_votes(verdict: &Verdict, notes: &[VerdictNoteCode]) -> String {
    if list_cells(verdict).any(has_revoked_vote) {
        return format!("{DO_NOT_USE}. Its builders can replace the revoked vote by a vote with a new key");
    }

    // A check of files cannot read another repository.
    let is_offline =
        notes.iter().any(|note| matches!(note, VerdictNoteCode::PackAlone | VerdictNoteCode::FilesAlone));

    let mut advice = if has_builder_without_votes(verdict) && !is_offline {
        let has_no_votes = list_cells(verdict).all(|cell| cell.status == VoteStatus::Missing);
        let cause = if has_no_votes {
            "no builder of the policy has voted for this image here"
        } else {
            "a builder of the policy has no vote here"
        };
        format!("{cause}. {VOTES_ELSEWHERE_ADVICE}. Otherwise, {DO_NOT_USE}")
    } else {
        DO_NOT_USE.to_owned()
    };

    if list_cells(verdict).any(|cell| cell.status == VoteStatus::Rejected) {
        advice.push_str(". `quorate explain CODE` has the cause of each rejected vote");
    }
    advice
}

/// Whether a builder of the policy has no vote on any platform.
fn has_builder_without_votes(verdict: &Verdict) -> bool {
    let with_votes: BTreeSet<&str> = list_cells(verdict)
        .filter(|cell| cell.status != VoteStatus::Missing)
        .map(|cell| cell.builder.as_str())
        .collect();
    list_cells(verdict).any(|cell| !with_votes.contains(cell.builder.as_str()))
}

fn list_cells(verdict: &Verdict) -> impl Iterator<Item = &BuilderCell> {
    verdict.platforms.iter().flat_map(|row| &row.cells)
}
