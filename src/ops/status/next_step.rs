//! What a promotion of a candidate would do, and the command that a release engineer runs next.

use std::collections::BTreeMap;

use quorate_types::oci::Tag;
use quorate_types::reason::Reason;
use quorate_verify::policy::plan::moves::{
    CurrentTagTarget, ExpectedTagTarget, MoveAllowances, TagMove, plan_tag_move,
};
use quorate_verify::policy::{Approval, Refusal, TagKind};

use super::tags::RepositoryTags;
use crate::report::status::{PromotionEffect, ReleaseRow, ReleaseState, RepositoryStatus};

/// Applies the tag rules to an approved candidate. `targets` has the release tags whose images were read.
pub(super) fn predict_promotion(
    row: &mut ReleaseRow,
    tags: &RepositoryTags<'_>,
    targets: &BTreeMap<Tag, CurrentTagTarget>,
) {
    let Ok(verdict) = &row.verdict else { return };
    let Some(approval) = verdict.approval() else { return };

    let mut effect = PromotionEffect::Nothing;
    for tag in approval.release_tags() {
        let Some(kind) = approval.permitted_tag_kind(&tag) else { continue };
        let target = match tags.digests.get(&tag) {
            None => CurrentTagTarget::Absent,
            Some(&digest) if digest == approval.digest() => CurrentTagTarget::Same,
            Some(&digest) => targets.get(&tag).cloned().unwrap_or(CurrentTagTarget::Other { digest }),
        };

        match plan_tag_move(approval, &tag, kind, &target, ExpectedTagTarget::Any, &MoveAllowances::default())
        {
            Err((reason @ Reason::TagImmutable, detail)) if !row.has_approved_tag() => {
                row.verdict = Ok(verdict.clone().with_refusal(Refusal { reason, detail }));
                return;
            }
            Ok(TagMove::Create) if kind == TagKind::Immutable => effect = PromotionEffect::CreatesVersionTag,
            // Only `promote` finds out whether a tag may leave an unapproved image.
            Ok(TagMove::Create | TagMove::Replace) | Err((Reason::TagUnverified, _)) => {
                // A new version tag outranks a move.
                effect = effect.max(PromotionEffect::MovesTags);
            }
            Ok(_) | Err(_) => {}
        }
    }
    row.promotion = Some(effect);
}

/// The most urgent command for these repositories, without the options for the policy.
pub(crate) fn suggest_next_step(repositories: &[RepositoryStatus]) -> Option<String> {
    let steps = [promote_ready_candidate, examine_unapproved_tag, follow_open_candidate];
    steps.into_iter().find_map(|step| repositories.iter().find_map(step))
}

fn promote_ready_candidate(status: &RepositoryStatus) -> Option<String> {
    let row = status
        .rows
        .iter()
        .find(|row| row.state() == ReleaseState::Ready && row.promotion != Some(PromotionEffect::Nothing))?;
    Some(format!("quorate promote {}:{}", status.repository, row.candidate_tag()?))
}

fn examine_unapproved_tag(status: &RepositoryStatus) -> Option<String> {
    for row in &status.rows {
        for tag in row.release_tags().filter(|tag| tag.refusal.is_some()) {
            if row.state() != ReleaseState::Withdrawn {
                return Some(format_verify_command(status, row, &tag.name));
            }
            if tag.kind != Some(TagKind::Immutable)
                && let Some(release) = find_successor(status, &tag.name)
            {
                return Some(format!(
                    "quorate promote {}@{} --tag {}",
                    status.repository,
                    release.digest(),
                    tag.name
                ));
            }
        }
    }
    None
}

/// The newest valid release that a tag accepts.
fn find_successor<'a>(status: &'a RepositoryStatus, tag: &Tag) -> Option<&'a Approval> {
    let released = status.rows.iter().filter(|row| row.state() == ReleaseState::Released);
    let approvals = released.filter_map(|row| row.verdict.as_ref().ok()?.approval());
    approvals
        .filter(|approval| approval.release_order_for(tag).is_some())
        .max_by_key(|approval| approval.release_order_for(tag))
}

/// The command for a candidate that is newer than all releases.
fn follow_open_candidate(status: &RepositoryStatus) -> Option<String> {
    let mut newest = status.rows.iter().take_while(|row| row.state() != ReleaseState::Released);
    newest.find_map(|row| {
        let tag = row.candidate_tag()?;
        match row.state() {
            ReleaseState::Disputed => Some(format_verify_command(status, row, tag)),
            ReleaseState::Waiting if row.commit().is_some() => {
                Some(format!("quorate promote {}:{tag} --wait 1h", status.repository))
            }
            _ => None,
        }
    })
}

fn format_verify_command(status: &RepositoryStatus, row: &ReleaseRow, tag: &Tag) -> String {
    let command = format!("quorate verify {}:{tag}", status.repository);
    match (row.state(), row.commit()) {
        // Another commit of the image may be approved.
        (ReleaseState::Disputed, Some(commit)) => {
            format!("{command} --explain-split --expect-commit {commit}")
        }
        _ => command,
    }
}
