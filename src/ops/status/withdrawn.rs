//! The tags that stay on a withdrawn release. No command can move them, so an alarm for each would hide a moved tag.

use std::collections::BTreeSet;

use quorate_report::status::{ReleaseRow, ReleaseState, RowTag};
use quorate_types::oci::Tag;
use quorate_verify::policy::model::tag_role::{has_whole_version, is_tag_for_version};
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::release_tags::VersionTagName;
use quorate_verify::policy::{ImageRule, TagKind};

/// Marks the version tags of withdrawn releases, and their lines that have no valid release to return to. `listed` has
/// all tags of the repository.
pub(super) fn mark_withdrawn_tags(rows: &mut [ReleaseRow], listed: &BTreeSet<Tag>, rules: &[&ImageRule]) {
    let withdrawn: Vec<_> = rows.iter().filter_map(|row| row.withdrawn_index.as_ref()).collect();
    if withdrawn.is_empty() {
        return;
    }

    let valid_versions = list_valid_versions(rows, listed, rules);
    let own_versions: Vec<_> = (rows.iter())
        .map(|row| Some(row.withdrawn_index.as_ref()?.list_versions(&withdrawn, &valid_versions)))
        .collect();

    for (row, own) in rows.iter_mut().zip(own_versions) {
        let Some(own) = own else { continue };
        for tag in row.tags.iter_mut().filter(|tag| tag.is_alarm()) {
            tag.is_history = stays_on_release(tag, &own, &valid_versions, rules);
        }
    }
}

/// The versions of the approved releases and candidates. A version tag that was not read may have a valid release too.
fn list_valid_versions(
    rows: &[ReleaseRow],
    listed: &BTreeSet<Tag>,
    rules: &[&ImageRule],
) -> Vec<ReleaseVersion> {
    let readable = rows.iter().filter(|row| row.state != ReleaseState::Unreadable);
    let tags = readable.flat_map(|row| &row.tags);
    let approved = tags.clone().filter(|tag| tag.refusal.is_none()).filter_map(|tag| tag.version.clone());

    let read: BTreeSet<&Tag> = tags.map(|tag| &tag.name).collect();
    let unread = listed.iter().filter(|tag| !read.contains(tag));
    let unread = unread.filter_map(|tag| Some(VersionTagName::parse(rules, tag)?.version));
    approved.chain(unread).collect()
}

/// Whether a tag is one of the `own` versions of its release, or a line of them that fits no `valid` version.
fn stays_on_release(
    tag: &RowTag,
    own: &[ReleaseVersion],
    valid: &[ReleaseVersion],
    rules: &[&ImageRule],
) -> bool {
    let fits = |version: &ReleaseVersion| is_tag_for_version(&tag.name, version, rules);
    let is_version_tag = |version: &ReleaseVersion| {
        tag.kind == Some(TagKind::Immutable) && has_whole_version(&tag.name, version, rules)
    };
    own.iter().any(|version| fits(version) && (is_version_tag(version) || !valid.iter().any(fits)))
}
