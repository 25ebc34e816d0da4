//! The plan of a promotion: what happens to each tag, given the images that the tags name now.

use std::collections::BTreeMap;

use super::approval::{Approval, SearchScope};
use super::candidate::Refusal;
use super::moves::{self, Allowances, Before, Move, Old};
use super::tag::TagKind;
use crate::oci::{Digest, Tag};
use crate::reason::Reason;

/// The options of a promotion that affect its tags.
#[derive(Debug, Clone, Default)]
pub struct TagOptions {
    /// Whether the caller named the tags. Otherwise the policy derives them from the votes.
    pub are_tags_named: bool,
    /// The images that the caller expects tags to name now.
    pub expected: BTreeMap<Tag, Old>,
    /// Whether tags may move back to an older release.
    pub allow_rollback: bool,
    /// Unapproved images that tags may leave.
    pub adopt: Vec<Digest>,
}

/// A tag before the promotion.
#[derive(Debug, Clone)]
pub struct CurrentTag {
    pub tag: Tag,
    pub kind: TagKind,
    pub before: Before,
}

/// The result of the search for a newer release than the promoted one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SearchResult {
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
    Write(Move),
    /// The tag is written, and then names the newer release that has the given tag.
    WriteNewer(Move, Tag),
    /// The tag stays, and the promotion can still succeed.
    Skip(Refusal),
    /// The tag stays, because the search for a newer release has no result.
    Unsettled,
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
pub fn needed_searches<'a>(
    approval: &Approval,
    current: &'a [CurrentTag],
    options: &TagOptions,
) -> Vec<(&'a CurrentTag, SearchScope)> {
    let steps: Vec<TagStep> = current.iter().map(|tag| step_by_rules(approval, tag, options)).collect();
    if steps.iter().any(|step| matches!(step, TagStep::Refuse(_))) {
        return Vec::new();
    }
    let written = current.iter().zip(steps).filter(|(_, step)| matches!(step, TagStep::Write(_)));
    written.filter_map(|(tag, _)| Some((tag, search_scope(approval, tag, options)?))).collect()
}

/// Whether a tag stays where it is because it names a newer release.
pub fn stays_on_newer_release(approval: &Approval, current: &CurrentTag, options: &TagOptions) -> bool {
    let step = step_by_rules(approval, current, options);
    matches!(step, TagStep::Skip(Refusal { reason: Reason::TagNotNewest, .. }))
}

/// Plans all tags of a promotion. If `searches` lacks one of the [`needed_searches`], that tag is unsettled.
pub fn plan_tags(
    approval: &Approval,
    current: &[CurrentTag],
    searches: &BTreeMap<Tag, SearchResult>,
    options: &TagOptions,
) -> TagPlan {
    let needed = needed_searches(approval, current, options);
    let plan_tag = |current: &CurrentTag| {
        let is_searched = needed.iter().any(|(searched, _)| searched.tag == current.tag);
        match (step_by_rules(approval, current, options), searches.get(&current.tag)) {
            (TagStep::Write(_), None) if is_searched => TagStep::Unsettled,
            (TagStep::Write(how), Some(SearchResult::NewerRelease(newer))) if is_searched => {
                TagStep::WriteNewer(how, newer.clone())
            }
            (step, _) => step,
        }
    };
    let steps: Vec<TagStep> = current.iter().map(plan_tag).collect();
    let is_success = |(current, step): (&CurrentTag, &TagStep)| match step {
        TagStep::Keep | TagStep::Write(_) => true,
        TagStep::WriteNewer(..) => matches!(current.before, Before::Withdrawn { .. }),
        TagStep::Skip(_) | TagStep::Unsettled | TagStep::Refuse(_) => false,
    };
    let is_in_vain = options.are_tags_named && !current.iter().zip(&steps).any(is_success);
    let is_refused = is_in_vain || steps.iter().any(|step| matches!(step, TagStep::Refuse(_)));
    TagPlan { steps, is_refused }
}

/// The step for a tag if no newer release exists.
fn step_by_rules(approval: &Approval, current: &CurrentTag, options: &TagOptions) -> TagStep {
    let CurrentTag { tag, kind, before } = current;
    let expected = options.expected.get(tag).copied().unwrap_or_default();
    let adopt = before.digest().filter(|digest| options.adopt.contains(digest));
    let allow = Allowances { rollback: options.allow_rollback, adopt };
    match moves::plan(approval, tag, *kind, before, expected, &allow) {
        Ok(Move::Keep) => TagStep::Keep,
        Ok(how) => TagStep::Write(how),
        Err((reason, detail)) if is_tolerated(reason, approval, tag, options) => {
            TagStep::Skip(Refusal { reason, detail })
        }
        Err((reason, detail)) => TagStep::Refuse(Refusal { reason, detail }),
    }
}

/// Whether the promotion goes on although this tag cannot move. The tag of another version of the same image never blocks
/// a release, unless the caller names it.
fn is_tolerated(reason: Reason, approval: &Approval, tag: &Tag, options: &TagOptions) -> bool {
    reason.is_no_failure() || !options.are_tags_named && !approval.main_tags().contains(tag)
}

/// Where to search for a newer release before a tag is written. `None` if no search is needed.
fn search_scope(approval: &Approval, current: &CurrentTag, options: &TagOptions) -> Option<SearchScope> {
    match (&current.before, current.kind) {
        _ if options.allow_rollback => None,
        // The tag does not show how far the releases have come.
        (Before::Withdrawn { .. } | Before::Misplaced { .. }, _) => Some(SearchScope::AllTags),
        (_, TagKind::Immutable | TagKind::Forward) => None,
        // A build without a version replaces another one. The names of tags do not show which build is newer.
        (Before::Release { .. }, _) if approval.version_for(&current.tag).is_none() => None,
        _ => Some(SearchScope::HigherVersions),
    }
}

#[cfg(test)]
mod tests;
