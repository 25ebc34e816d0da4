//! The releases from before the quorum was raised. `verify` refuses them for good, so an alarm for each would hide a moved tag.

use quorate_report::status::{ReleaseRow, ReleaseState, RowTag};
use quorate_verify::policy::model::tag_role::is_tag_named_after;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::{ImageRule, TagKind};

use super::tags::find_version_in_tag;

/// Marks the versions and lines of the releases that only lack further votes, and precede every approved release.
pub(super) fn mark_history(rows: &mut [ReleaseRow], rules: &[&ImageRule]) {
    // An unreadable release may be an earlier approved one.
    if rows.iter().any(|row| row.state == ReleaseState::Unreadable && row.release_tags().next().is_some()) {
        return;
    }
    let approved_rows = rows.iter().filter(|row| row.has_approved_tag());
    let Some(first_sequence) = approved_rows.filter_map(|row| row.sequence).min() else { return };

    let approved_tags = rows.iter().flat_map(|row| &row.tags).filter(|tag| tag.is_approved_release_tag());
    let approved: Vec<_> = approved_tags.filter_map(find_version).collect();

    for row in rows {
        let is_earlier = row.sequence.is_some_and(|sequence| sequence < first_sequence);
        let has_each_platform = row.votes.iter().all(|platform| platform.have > 0);
        if row.state == ReleaseState::Unapproved && is_earlier && has_each_platform {
            mark_own_tags(&mut row.tags, &approved, rules);
        }
    }
}

/// Marks the version tags of a release, and those of its lines that have none of the `approved` versions.
fn mark_own_tags(tags: &mut [RowTag], approved: &[ReleaseVersion], rules: &[&ImageRule]) {
    let to_released_version = |tag: &RowTag| {
        let version = find_version(tag)?;
        // If the votes state no version, only the order shows that the tag is an old one.
        let is_plausible = tag.version.is_some() || approved.iter().all(|later| version < *later);
        (is_plausible && is_tag_named_after(&tag.name, &version, rules)).then_some(version)
    };
    let version_tags = tags.iter().filter(|tag| tag.kind == Some(TagKind::Immutable));
    let own: Vec<_> = version_tags.filter_map(to_released_version).collect();

    for tag in tags.iter_mut().filter(|tag| tag.is_alarm()) {
        let is_in_name = |version: &ReleaseVersion| is_tag_named_after(&tag.name, version, rules);
        // The tag of the version 2026.3 also reads as the line of 2026.3.1.
        let is_whole_version = tag.kind == Some(TagKind::Immutable)
            && own.iter().any(|version| {
                tag.name.as_str().contains(&version.to_string()) && !approved.contains(version)
            });
        tag.is_history = tag.refusal.as_ref().is_some_and(|refusal| refusal.lacks_votes)
            && own.iter().any(is_in_name)
            && (is_whole_version || !approved.iter().any(is_in_name));
    }
}

/// The version in the votes, or else in the name of a version tag.
fn find_version(tag: &RowTag) -> Option<ReleaseVersion> {
    let in_name = || find_version_in_tag(&tag.name).filter(|_| tag.kind == Some(TagKind::Immutable));
    tag.version.clone().or_else(in_name)
}
