//! The rows of a repository together: their excused tags, their order, and the images that are neither releases nor candidates.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use quorate_report::status::{ReleaseRow, ReleaseState, RepositoryStatus};
use quorate_types::limits::MAX_STATUS_CANDIDATES;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::ImageRule;
use quorate_verify::policy::alarms::{CheckedRepository, CheckedTag, Excuse, FirstApprovals, find_excuses};
use quorate_verify::policy::model::names::NameGuess;

use super::PublicImages;
use super::tags::is_candidate_tag;

/// Marks the refused tags that need no alarm, and the images that are neither releases nor candidates. `listed` has all tags
/// of the repository.
pub(super) fn mark_excused_tags(
    rows: &mut [ReleaseRow],
    listed: &BTreeSet<Tag>,
    public: Option<&PublicImages<'_>>,
    rules: &[&ImageRule],
) {
    let planned: Vec<_> = public.into_iter().flat_map(PublicImages::list_planned_versions).collect();
    let candidates = list_candidate_images(rows, &planned);
    let unvoted_images = list_unvoted_images(rows, &candidates);
    let (unreadable, readable): (Vec<_>, Vec<_>) =
        rows.iter().partition(|row| row.state == ReleaseState::Unreadable);
    let tags = readable.iter().flat_map(|row| &row.tags);
    let read: BTreeSet<&Tag> = tags.clone().map(|tag| &tag.name).collect();
    let approved_candidates = tags.clone().filter(|tag| tag.kind.is_none() && tag.refusal.is_none());

    let mut excuses = find_excuses(&CheckedRepository {
        rules,
        tags: tags.filter_map(|tag| tag.check.as_ref()).chain(planned).collect(),
        candidate_versions: approved_candidates.filter_map(|tag| tag.version.as_ref()).collect(),
        unvoted_images: unvoted_images.clone(),
        unread_tags: listed.iter().filter(|tag| !read.contains(tag)).collect(),
        has_unreadable_release: unreadable.iter().any(|row| row.release_tags().next().is_some()),
    });
    if let Some(public) = public {
        // These tags are known to have an approved release, so they are not older than the quorum.
        excuses.remove_excuses_by_age(public.replaced);
    }

    for row in rows {
        let is_candidate = row.digest.is_some_and(|digest| candidates.contains(&digest));
        for tag in row.tags.iter_mut().filter(|tag| tag.is_alarm()) {
            tag.excuse = excuses.by_tag.remove(&tag.name);
            tag.is_from_before_votes = excuses.before_votes.contains(&tag.name) && !is_candidate;
        }

        let is_unapproved =
            matches!(row.state, ReleaseState::Waiting | ReleaseState::Unapproved | ReleaseState::Refused);
        let is_unvoted = row.digest.is_some_and(|digest| unvoted_images.contains(&digest));
        if !is_unapproved || row.release_tags().any(|tag| tag.excuse != Some(Excuse::BeforeVotes)) {
            continue;
        }

        // An old version can share its images, or its whole index, with a release of today.
        let is_old_version = row.has_votes && row.release_tags().next().is_some();
        if is_unvoted || is_old_version && !row.tags.iter().any(|tag| is_candidate_tag(&tag.name)) {
            row.state = ReleaseState::Other;
        } else if is_old_version && row.state == ReleaseState::Unapproved {
            row.state = ReleaseState::Waiting;
        }
    }
}

/// The images with a candidate tag. Many projects had such tags before their first vote, so the tag does not count on a
/// version that is older than the quorum.
fn list_candidate_images(rows: &[ReleaseRow], planned: &[&CheckedTag]) -> BTreeSet<Digest> {
    let checks = rows.iter().flat_map(|row| &row.tags).flat_map(|tag| &tag.check);
    let first_approvals = FirstApprovals::find(checks.chain(planned.iter().copied()));
    let is_candidate = |row: &&ReleaseRow| {
        row.tags.iter().any(|tag| is_candidate_tag(&tag.name))
            && !row.tags.iter().flat_map(|tag| &tag.check).any(|tag| first_approvals.is_old_refused_tag(tag))
    };
    rows.iter().filter(is_candidate).filter_map(|row| row.digest).collect()
}

/// The images without votes that are no candidates, and have no tag that an approved release would take.
fn list_unvoted_images(rows: &[ReleaseRow], candidates: &BTreeSet<Digest>) -> BTreeSet<Digest> {
    let planned = rows.iter().flat_map(|row| &row.promotion).flat_map(|promotion| &promotion.tags);
    let planned: BTreeSet<&Tag> = planned.map(|tag| &tag.name).collect();
    let has_planned_tag = |row: &ReleaseRow| row.tags.iter().any(|tag| planned.contains(&tag.name));

    let unvoted = rows.iter().filter(|row| !row.has_votes && !has_planned_tag(row));
    unvoted.filter_map(|row| row.digest).filter(|digest| !candidates.contains(digest)).collect()
}

pub(super) fn arrange_rows(status: &mut RepositoryStatus, reads_all: bool) {
    remove_platform_images(&mut status.rows);
    mark_changed_indexes(&mut status.rows);
    sort_newest_first(&mut status.rows);
    mark_build_without_version(&mut status.rows);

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

/// An added annotation gives a release a second index. `promote` refuses to move the version tag to it, but `verify`
/// approves it under a tag such as `latest`.
fn mark_changed_indexes(rows: &mut [ReleaseRow]) {
    let identify = |row: &ReleaseRow| (row.version.clone(), row.commit.clone(), row.platform_images.clone());
    let (refused, others): (Vec<_>, Vec<_>) = rows
        .iter_mut()
        .filter(|row| row.has_approved_tag())
        .partition(|row| row.state == ReleaseState::Refused);

    for row in refused {
        if others.iter().any(|other| identify(other) == identify(row)) {
            row.state = ReleaseState::Released;
            row.refusal = None;
        }
    }
}

/// No release has superseded the newest approved build, even if it gets no tag.
fn mark_build_without_version(newest_first: &mut [ReleaseRow]) {
    let newest = newest_first.iter_mut().find(|row| row.promotion.is_some() || row.has_approved_tag());
    if let Some(row) = newest {
        row.lacks_version = row.state == ReleaseState::Superseded && row.version.is_none();
    }
}

fn sort_newest_first(rows: &mut [ReleaseRow]) {
    let released = rows.iter().filter(|row| row.state == ReleaseState::Released);
    let after_releases = released.filter_map(|row| row.sequence).max().unwrap_or(0).saturating_add(1);

    rows.sort_by_cached_key(|row| {
        let assumed_time = match row.state {
            ReleaseState::Unreadable => u64::MAX,
            // An image under a tag such as `latest`.
            _ if row.release_tags().any(|tag| NameGuess::new(&tag.name, &[]).version.is_none()) => u64::MAX,
            // A candidate without votes is most likely new.
            _ if row.release_tags().next().is_none() => after_releases,
            _ => 0,
        };
        let version =
            row.version.clone().or_else(|| NameGuess::new(&row.release_tags().next()?.name, &[]).version);
        Reverse((row.state != ReleaseState::Other, row.sequence.unwrap_or(assumed_time), version, row.digest))
    });
}
