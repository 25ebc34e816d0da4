//! The plan of a promotion: what happens to each tag, given the images that the tags name now.
//!
//! If each tag stays on a release with a version, and the votes' git tag is a version followed by other text, such as
//! `v1.4.0.post1`, `promote` exits with 1 (invariant 19).
//!
//! A promotion that would undo a rollback without a mark is refused with `tag-behind`. With `--wait`, it first tries
//! again (invariant 17).

pub mod adoption;
pub mod candidate_search;
pub mod ceilings;
pub(crate) mod compared_release;
mod current_tag;
pub mod forge_tags;
pub mod former_release;
pub mod moves;
pub mod newest_release;
pub mod offers;
pub mod past_releases;
pub mod planner;
pub mod previous_release;
pub mod publisher;
pub mod release_tags;
pub mod rollback_mark;
pub mod scheduled_job;
pub mod tag_names;
pub mod withdrawn_tags;

use std::collections::BTreeMap;

use quorate_types::oci::Tag;
use quorate_types::reason::Reason;

use self::adoption::AdoptedImage;
pub use self::current_tag::CurrentTag;
use self::moves::{CurrentTagTarget, ExpectedTagTarget, MoveAllowances, TagMove};
use self::rollback_mark::MarkState;
use super::decision::approval::{Approval, TagSearchScope};
use super::decision::refusal::Refusal;
use super::model::tag::TagKind;

/// The options of a promotion that affect its tags.
#[derive(Debug, Clone, Default)]
pub struct TagMoveOptions {
    /// Whether the caller named the tags. Otherwise the policy derives them from the votes.
    pub are_tags_named: bool,
    /// The images that the caller expects tags to name now.
    pub expected_targets: BTreeMap<Tag, ExpectedTagTarget>,
    /// Whether tags may move back to an older release.
    pub allow_rollback: bool,
    /// Unapproved images that tags may leave.
    pub adopted: Vec<AdoptedImage>,
    pub targets: AllowedTargets,
}

/// The releases to which a promotion may move a tag.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum AllowedTargets {
    /// A tag that is absent or names a withdrawn release goes to the newest release.
    #[default]
    NewerReleasesToo,
    /// An earlier plan has chosen the release, and has not seen a newer one (invariant 44).
    OnlyPromotedRelease,
}

/// The result of the search for a newer release than the promoted one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NewerReleaseResult {
    /// The promoted release is the newest valid one.
    NoNewerRelease,
    /// This tag names the newest valid release, which is approved for the searched tag.
    NewerRelease(Tag),
}

/// What a promotion does with one tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TagStep {
    /// The tag already names the release.
    Keep,
    /// The tag is written, and then names the release.
    Write(TagMove),
    /// The tag is written, and then names the newer release that has the given tag.
    WriteNewer(TagMove, Tag),
    /// The tag stays, and the promotion can still succeed.
    Skip(Refusal),
    /// The tag stays, because the search for a newer release has no result, or the mark of a rollback cannot be read.
    SearchIncomplete,
    /// A rule forbids the move, so no tag is written.
    Refuse(Refusal),
}

/// The steps for all tags of a promotion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagPlan {
    /// One step for each current tag, in the same order.
    pub steps: Vec<TagStep>,
    /// Whether the promotion is refused. Then nothing is recorded, logged or written.
    pub is_refused: bool,
}

/// The tags for which [`plan_tags`] needs the result of a search for newer releases.
fn list_needed_searches<'a>(
    approval: &Approval,
    current: &'a [CurrentTag],
    options: &TagMoveOptions,
) -> Vec<(&'a CurrentTag, TagSearchScope)> {
    let steps: Vec<TagStep> = current.iter().map(|tag| plan_step_by_rules(approval, tag, options)).collect();
    if steps.iter().any(|step| matches!(step, TagStep::Refuse(_))) {
        return Vec::new();
    }

    let written = current.iter().zip(steps).filter(|(_, step)| matches!(step, TagStep::Write(_)));
    written.filter_map(|(tag, _)| Some((tag, needed_search_scope(approval, tag, options)?))).collect()
}

/// Plans all tags of a promotion. If a tag needs a search, and `searches` has no result for it, that tag is unsettled.
///
/// A [`TagPlanner`](planner::TagPlanner) collects these inputs.
pub fn plan_tags(
    approval: &Approval,
    current: &[CurrentTag],
    searches: &BTreeMap<Tag, NewerReleaseResult>,
    options: &TagMoveOptions,
) -> TagPlan {
    let needed = list_needed_searches(approval, current, options);
    let plan_tag = |current: &CurrentTag| {
        let is_searched = needed.iter().any(|(searched, _)| searched.tag == current.tag);
        match (plan_step_by_rules(approval, current, options), searches.get(&current.tag)) {
            (TagStep::Write(_), None) if is_searched => TagStep::SearchIncomplete,
            (TagStep::Write(tag_move), Some(NewerReleaseResult::NewerRelease(newer))) if is_searched => {
                plan_move_to_newer_release(current, tag_move, newer, options.targets)
            }
            (step, _) => step,
        }
    };
    let steps: Vec<TagStep> = current.iter().map(plan_tag).collect();

    let is_success = |(current, step): (&CurrentTag, &TagStep)| match step {
        TagStep::Keep | TagStep::Write(_) => true,
        TagStep::WriteNewer(..) => matches!(current.target, CurrentTagTarget::Withdrawn { .. }),
        TagStep::Skip(_) | TagStep::SearchIncomplete | TagStep::Refuse(_) => false,
    };
    let has_no_effect = options.are_tags_named && !current.iter().zip(&steps).any(is_success);
    let is_refused = has_no_effect || steps.iter().any(|step| matches!(step, TagStep::Refuse(_)));
    TagPlan { steps, is_refused }
}

/// The step for a tag that belongs to a newer release than the promoted one.
///
/// Another tool leaves no mark of a rollback. So if the tag is on an approved release, a person may have taken it from the newer
/// one. The same holds for the last release before the first vote.
fn plan_move_to_newer_release(
    current: &CurrentTag,
    tag_move: TagMove,
    newer: &Tag,
    targets: AllowedTargets,
) -> TagStep {
    if matches!(current.target, CurrentTagTarget::Release { .. }) || current.previous_version_tag.is_some() {
        let detail =
            format!("`{newer}` is a newer release, and `{}` may have been rolled back from it", current.tag);
        return TagStep::Refuse(Refusal { reason: Reason::TagBehind, detail });
    }

    match targets {
        AllowedTargets::NewerReleasesToo => TagStep::WriteNewer(tag_move, newer.clone()),
        AllowedTargets::OnlyPromotedRelease => {
            let detail = format!("`{newer}` is a newer release, which the plan of this run lacks");
            TagStep::Skip(Refusal { reason: Reason::TagNotNewest, detail })
        }
    }
}

/// The step for a tag if no newer release exists.
fn plan_step_by_rules(approval: &Approval, current: &CurrentTag, options: &TagMoveOptions) -> TagStep {
    let CurrentTag { tag, kind, target: before, higher_version_tag, previous_version_tag, mark } = current;
    let expected = options.expected_targets.get(tag).copied().unwrap_or_default();
    let adopt = before.other_digest().filter(|digest| {
        previous_version_tag.is_some() || options.adopted.contains(&AdoptedImage::Digest(*digest))
    });
    let allowances = MoveAllowances { rollback: options.allow_rollback, adopt };
    let tag_move = moves::plan_tag_move(approval, tag, *kind, before, expected, &allowances);

    if let Some(higher) = higher_version_tag
        && matches!(tag_move, Ok(TagMove::Replace) | Err((Reason::TagUnverified, _)))
    {
        let detail =
            format!("`{tag}` names the image of `{higher}`, which is not approved, and may be newer");
        return TagStep::Refuse(Refusal { reason: Reason::TagUnverified, detail });
    }

    let obeys_mark = *kind != TagKind::Immutable && !options.allow_rollback;
    match tag_move {
        Ok(TagMove::Keep) => TagStep::Keep,
        Ok(_) if obeys_mark && *mark == MarkState::Unreadable => TagStep::SearchIncomplete,
        Ok(_) if obeys_mark && *mark == MarkState::Marked => {
            let detail = "this release was rolled back".to_owned();
            TagStep::Refuse(Refusal { reason: Reason::TagRolledBack, detail })
        }
        Ok(tag_move) => TagStep::Write(tag_move),
        Err((reason, detail)) if reason.only_skips_tag() => TagStep::Skip(Refusal { reason, detail }),
        Err((reason, detail)) => TagStep::Refuse(Refusal { reason, detail }),
    }
}

/// Where to search for a newer release before a tag is written. `None` if no search is needed.
fn needed_search_scope(
    approval: &Approval,
    current: &CurrentTag,
    options: &TagMoveOptions,
) -> Option<TagSearchScope> {
    match (&current.target, current.kind) {
        _ if options.allow_rollback => None,
        // The tag does not show how far the releases have come.
        (CurrentTagTarget::Withdrawn { .. } | CurrentTagTarget::Misplaced { .. }, _) => {
            Some(TagSearchScope::AllTags)
        }
        (_, TagKind::Immutable | TagKind::Forward) => None,
        // A build without a version replaces another one. The names of tags do not show which build is newer.
        (CurrentTagTarget::Release { .. }, _) if approval.version_for(&current.tag).is_none() => None,
        _ => Some(TagSearchScope::HigherVersions),
    }
}
