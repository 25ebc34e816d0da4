//! A release below `min_sequence` has no position for a tag (invariant 17).
//!
//! Checks and promotions reject its votes. But an image without counted votes would block its tag like an unknown image. So
//! the verdict on a position counts these votes, and then takes their release for withdrawn.
//!
//! For moves, an image is withdrawn if it has releases with a quorum, and all of them are below the limit, including
//! disputed ones. If it also has a later release, the earlier ones give it no position.

use std::borrow::Cow;

use quorate_types::reason::Reason;

use super::refusal::Refusal;
use super::release::Release;
use super::tally::GroupOutcome;
use crate::policy::model::ImageRule;
use crate::policy::question::{CommitHints, VerdictPurpose};

/// The releases of an image that a request can select, and the withdrawal of the image if `min_sequence` ends all of them.
pub(super) fn apply_min_sequence<'a>(
    releases: &'a [Release],
    rule: &ImageRule,
    purpose: &VerdictPurpose,
    hints: &CommitHints,
) -> (Cow<'a, [Release]>, Option<Refusal>) {
    let is_allowed = |release: &Release| rule.allows_sequence(release.group.sequence);
    if !matches!(purpose, VerdictPurpose::Leave(_)) || releases.iter().all(is_allowed) {
        return (releases.into(), None);
    }

    // One builder can state any sequence, and can dispute any release. Neither may free a tag.
    let with_quorum = releases.iter().filter(|release| release.has_cast_quorum);
    let Some(newest) = with_quorum.max_by_key(|release| release.group.sequence) else {
        return (releases.into(), None);
    };
    if !is_allowed(newest) {
        let detail = format!("{} is below `min_sequence`", newest.describe());
        return (releases.into(), Some(Refusal { reason: Reason::Withdrawn, detail }));
    }

    let mut remaining = releases.to_vec();
    if hints.is_under_tag {
        remaining.retain(is_allowed);
    } else {
        // An ended release still owns its index. Otherwise a tag could move there for a commit that was never released.
        for ended in remaining.iter_mut().filter(|release| !is_allowed(release)) {
            ended.outcome = GroupOutcome::Short;
        }
    }
    (remaining.into(), None)
}
