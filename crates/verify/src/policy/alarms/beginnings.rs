//! Where the votes and the approved releases of a repository begin.

use super::checked_tag::{ApprovedRelease, CheckedTag};
use crate::policy::model::version::ReleaseVersion;

/// Where the approved releases begin.
pub(super) struct FirstApprovals<'a> {
    sequence: Option<u64>,
    /// The version of the earliest release with a date as its version. Each date is higher than the other versions, so each
    /// form has its own limit.
    date: Option<&'a ReleaseVersion>,
    /// The version of the earliest release with another version.
    other: Option<&'a ReleaseVersion>,
    /// The lowest version whose place no quorum states. One builder could make any of these the earliest.
    lowest_unconfirmed: Option<&'a ReleaseVersion>,
    have_only_usual_versions: bool,
}

impl<'a> FirstApprovals<'a> {
    pub(super) fn find(releases: &[&'a ApprovedRelease]) -> Self {
        let versioned = releases.iter().filter_map(|release| Some((*release, release.version.as_ref()?)));
        let mut voted = versioned.clone().filter(|(release, _)| release.is_version_confirmed);
        let (confirmed, unconfirmed): (Vec<_>, Vec<_>) =
            versioned.partition(|(release, _)| release.is_version_confirmed && release.is_sequence_confirmed);

        let find_earliest = |is_date: bool| {
            let of_form = confirmed.iter().filter(|(_, version)| version.is_date() == is_date);
            of_form.map(|(release, version)| (release.sequence, *version)).min().map(|(_, version)| version)
        };
        Self {
            sequence: releases.iter().map(|release| release.sequence).min(),
            date: find_earliest(true),
            other: find_earliest(false),
            lowest_unconfirmed: unconfirmed.into_iter().map(|(_, version)| version).min(),
            have_only_usual_versions: voted.all(|(_, version)| version.is_usual()),
        }
    }

    /// Whether releases are approved, and each has a higher sequence.
    pub(super) fn are_after_sequence(&self, sequence: u64) -> bool {
        self.sequence.is_some_and(|earliest| sequence < earliest)
    }

    /// Whether a version is approved, and the earliest one is higher.
    pub(super) fn are_after_version(&self, version: &ReleaseVersion) -> bool {
        self.find_earliest_version(version).is_some_and(|earliest| version < earliest)
    }

    /// Whether a version is approved, and the earliest one is not higher.
    pub(super) fn cover_version(&self, version: &ReleaseVersion) -> bool {
        self.find_earliest_version(version).is_some_and(|earliest| earliest <= version)
    }

    /// The earliest approved version, if possible with the form of `compared`.
    fn find_earliest_version(&self, compared: &ReleaseVersion) -> Option<&ReleaseVersion> {
        let earliest = if compared.is_date() { self.date.or(self.other) } else { self.other.or(self.date) };
        earliest.into_iter().chain(self.lowest_unconfirmed).min()
    }

    /// Whether no quorum states a build number or a dashed date as the version of its release.
    pub(super) fn have_only_usual_versions(&self) -> bool {
        self.have_only_usual_versions
    }
}

/// The versions with which the votes begin. One vote is enough to state them.
pub(super) struct FirstVotes<'a> {
    /// The version of the earliest release with votes.
    earliest: Option<&'a ReleaseVersion>,
    /// The lower versions that were released with votes later.
    backports: Vec<&'a ReleaseVersion>,
}

impl<'a> FirstVotes<'a> {
    pub(super) fn find(tags: &[&'a CheckedTag]) -> Self {
        let releases = tags.iter().filter_map(|tag| tag.stated_release.as_ref());
        let earliest = releases.clone().min().map(|(_, version)| version);
        let backports = releases.map(|(_, version)| version).filter(|version| Some(*version) < earliest);
        Self { earliest, backports: backports.collect() }
    }

    /// Whether no votes precede a version. A backport only begins the votes of its own line.
    pub(super) fn are_after_version(&self, version: &ReleaseVersion) -> bool {
        let follows =
            |backport: &&ReleaseVersion| *backport <= version && backport.shares_minor_line_with(version);
        self.earliest.is_none_or(|earliest| version < earliest) && !self.backports.iter().any(follows)
    }

    pub(super) fn have_usual_version(&self) -> bool {
        self.earliest.is_some_and(ReleaseVersion::is_usual)
    }
}
