//! The releases from before the quorum was raised. `verify` refuses them for good, so an alarm for each would hide a moved tag.

use std::collections::BTreeMap;

use quorate_report::status::{ReleaseRow, ReleaseState, RowTag};
use quorate_types::reason::Reason;
use quorate_verify::policy::model::tag_role::{accepts_prereleases, has_whole_version, is_tag_named_after};
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::{ImageRule, TagKind};

use super::tags::find_version_in_tag;

/// Marks the versions and lines of the releases that only lack further votes, and precede every approved release.
pub(super) fn mark_history(rows: &mut [ReleaseRow], rules: &[&ImageRule]) {
    // An unreadable release may be an earlier approved one.
    if rows.iter().any(|row| row.state == ReleaseState::Unreadable && row.release_tags().next().is_some()) {
        return;
    }
    let Some(earliest) = EarliestRelease::find(rows) else { return };
    let approved: Vec<_> = rows.iter().flat_map(list_approved_versions).collect();

    // Several commits can share an index. A check of a line such as `1.4` then reports the approved one.
    let mut by_index: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for row in rows.iter().filter(|row| row.state == ReleaseState::Unapproved) {
        let is_earlier = row.sequence.is_some_and(|sequence| sequence < earliest.sequence);
        if is_earlier && row.votes.iter().all(|platform| platform.have > 0) {
            let versions = row.tags.iter().filter_map(|tag| find_released_version(tag, rules));
            by_index
                .entry(row.digest)
                .or_default()
                .extend(versions.filter(|version| *version < earliest.version));
        }
    }

    for row in rows {
        let Some(own) = by_index.get(&row.digest) else { continue };
        for tag in row.tags.iter_mut().filter(|tag| tag.is_alarm()) {
            tag.is_history = belongs_only_to(tag, own, &approved, rules);
        }

        let is_on_row = |version: &&ReleaseVersion| {
            row.tags.iter().any(|tag| tag.is_history && is_tag_named_after(&tag.name, version, rules))
        };
        row.earlier_versions = own.iter().filter(is_on_row).cloned().collect();
    }
}

/// Where the approved releases begin. One builder can state any sequence, so an earlier release also needs a lower version.
struct EarliestRelease {
    sequence: u64,
    /// The version of the earliest approved release that has one.
    version: ReleaseVersion,
}

impl EarliestRelease {
    fn find(rows: &[ReleaseRow]) -> Option<Self> {
        let approved = rows.iter().filter(|row| row.has_approved_tag());
        let versioned =
            approved.clone().filter_map(|row| Some((row.sequence?, list_approved_versions(row).min()?)));
        let (_, version) = versioned.min()?;
        Some(Self { sequence: approved.filter_map(|row| row.sequence).min()?, version })
    }
}

fn list_approved_versions(row: &ReleaseRow) -> impl Iterator<Item = ReleaseVersion> {
    row.tags.iter().filter(|tag| tag.is_approved_release_tag()).filter_map(find_version)
}

/// The version of a version tag, if it fits the votes.
fn find_released_version(tag: &RowTag, rules: &[&ImageRule]) -> Option<ReleaseVersion> {
    // The version 1.4 gets its tag from the rule for lines, which is not immutable.
    let is_version_tag = |version: &ReleaseVersion| {
        tag.kind == Some(TagKind::Immutable) || has_whole_version(&tag.name, version, rules)
    };
    find_version(tag).filter(is_version_tag).filter(|version| is_tag_named_after(&tag.name, version, rules))
}

/// Whether a tag only lacks votes for one of the `own` versions, and is no line of an `approved` version.
fn belongs_only_to(
    tag: &RowTag,
    own: &[ReleaseVersion],
    approved: &[ReleaseVersion],
    rules: &[&ImageRule],
) -> bool {
    let lacks_votes = tag
        .refusal
        .as_ref()
        .is_some_and(|refusal| refusal.lacks_votes || refusal.reason == Some(Reason::TagVersion));
    let is_in_name = |version: &ReleaseVersion| is_tag_named_after(&tag.name, version, rules);

    // The tag of the version 2026.3 also reads as the line of 2026.3.1.
    let is_whole_version = |version: &ReleaseVersion| {
        tag.kind == Some(TagKind::Immutable)
            && has_whole_version(&tag.name, version, rules)
            && !approved.contains(version)
    };
    let could_have_tag = |version: &ReleaseVersion| {
        is_in_name(version) && (!version.is_prerelease() || accepts_prereleases(&tag.name, rules))
    };
    lacks_votes
        && own.iter().any(is_in_name)
        && (own.iter().any(is_whole_version) || !approved.iter().any(could_have_tag))
}

/// The version in the votes, or else in the name of a version tag.
fn find_version(tag: &RowTag) -> Option<ReleaseVersion> {
    let in_name = || find_version_in_tag(&tag.name).filter(|_| tag.kind == Some(TagKind::Immutable));
    tag.version.clone().or_else(in_name)
}
