//! The rows of a repository together: their order, and the images that are neither releases nor candidates.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use quorate_report::status::{ReleaseRow, ReleaseState, RepositoryStatus};
use quorate_types::limits::MAX_STATUS_CANDIDATES;
use quorate_types::oci::Tag;
use quorate_verify::policy::model::version::ReleaseVersion;

use super::tags::{find_version_in_tag, is_candidate_tag, is_usual_version};

pub(super) fn arrange_rows(status: &mut RepositoryStatus, reads_all: bool) {
    remove_platform_images(&mut status.rows);
    mark_other_images(&mut status.rows);
    sort_newest_first(&mut status.rows);

    if !reads_all {
        let mut candidates = 0;
        status.rows.retain(|row| {
            let is_candidate = row.has_votes && row.release_tags().next().is_none();
            candidates += usize::from(is_candidate);
            !is_candidate || candidates <= MAX_STATUS_CANDIDATES
        });
        status.left_out.candidates += candidates.saturating_sub(MAX_STATUS_CANDIDATES);
    }
}

/// The image of one platform is no candidate of its own, whatever its tag is.
fn remove_platform_images(rows: &mut Vec<ReleaseRow>) {
    let platform_images: BTreeSet<_> =
        rows.iter().flat_map(|row| row.platform_images.iter().copied()).collect();
    rows.retain(|row| {
        row.release_tags().next().is_some()
            || row.digest.is_none_or(|digest| !platform_images.contains(&digest))
    });
}

/// Marks the images of other jobs, and the versions from before the first vote.
fn mark_other_images(rows: &mut [ReleaseRow]) {
    let first_versions = FirstVotedVersions::find(rows);
    let planned = rows.iter().flat_map(|row| &row.promotion).flat_map(|promotion| &promotion.tags);
    let planned: BTreeSet<Tag> = planned.map(|tag| tag.name.clone()).collect();

    for row in rows {
        let is_unapproved =
            matches!(row.state, ReleaseState::Waiting | ReleaseState::Unapproved | ReleaseState::Refused);
        let has_own_tag =
            row.tags.iter().any(|tag| is_candidate_tag(&tag.name) || planned.contains(&tag.name));
        let has_only_old_versions = row.release_tags().all(|tag| first_versions.is_from_before(&tag.name));

        if is_unapproved && !row.has_votes && !has_own_tag && has_only_old_versions {
            row.state = ReleaseState::Other;
        }
    }
}

/// The versions with which the votes of a repository begin.
pub(super) struct FirstVotedVersions {
    /// The version of the earliest release with votes.
    earliest: Option<ReleaseVersion>,
    /// The lower versions that were released with votes later.
    backports: Vec<ReleaseVersion>,
}

impl FirstVotedVersions {
    pub(super) fn find(rows: &[ReleaseRow]) -> Self {
        let releases = rows.iter().filter(|row| row.release_tags().next().is_some());
        let releases = releases.filter_map(|row| Some((row.sequence.unwrap_or(0), row.version.as_ref()?)));
        let earliest = releases.clone().min().map(|(_, version)| version);
        let backports = releases.map(|(_, version)| version).filter(|version| Some(*version) < earliest);
        Self { earliest: earliest.cloned(), backports: backports.cloned().collect() }
    }

    /// Whether a release tag has a version from before the votes, or is another job's build number. A backport only begins
    /// the votes of its own line.
    pub(super) fn is_from_before(&self, tag: &Tag) -> bool {
        let Some(version) = find_version_in_tag(tag) else { return false };
        let Some(earliest) = &self.earliest else { return true };

        let follows_backport = self
            .backports
            .iter()
            .any(|backport| *backport <= version && backport.shares_minor_line_with(&version));
        version < *earliest && !follows_backport || is_usual_version(earliest) && !is_usual_version(&version)
    }
}

fn sort_newest_first(rows: &mut [ReleaseRow]) {
    let released = rows.iter().filter(|row| row.state == ReleaseState::Released);
    let after_releases = released.filter_map(|row| row.sequence).max().unwrap_or(0).saturating_add(1);

    rows.sort_by_cached_key(|row| {
        let assumed_time = match row.state {
            ReleaseState::Unreadable => u64::MAX,
            // An image under a tag such as `latest`.
            _ if row.release_tags().any(|tag| find_version_in_tag(&tag.name).is_none()) => u64::MAX,
            // A candidate without votes is most likely new.
            _ if row.release_tags().next().is_none() => after_releases,
            _ => 0,
        };
        let version = row.version.clone().or_else(|| find_version_in_tag(&row.release_tags().next()?.name));
        Reverse((row.state != ReleaseState::Other, row.sequence.unwrap_or(assumed_time), version, row.digest))
    });
}
