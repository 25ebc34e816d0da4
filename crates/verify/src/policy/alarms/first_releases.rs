//! The first releases of a repository with a quorum, and with any vote. Lower versions are older than these.
//!
//! A release counts for the limit of invariant 50 if it has a release tag and the valid votes of a quorum, even if a
//! check refuses it. The first release is the one with the lowest sequence. Dates and other versions each have their
//! own limit.
//!
//! A hash, as in `sha-5f1c2d1`, is no version. The run number of a branch, as in `main-7`, is only a limit for other
//! run numbers, and only until a version is released.

use super::checked_tag::CheckedTag;
use super::voted_releases::{Agreement, VotedRelease};
use crate::policy::model::names::may_be_run_number;
use crate::policy::model::version::ReleaseVersion;

/// The limit below which a version is older than the quorum. `status` and `publish` share it (invariant 50).
///
/// It rests on the votes of quorums, and not on verdicts, because one builder can get a release refused.
pub struct FirstApprovals<'a> {
    /// The releases of quorums that are not withdrawn by digest or by `min_sequence`.
    valid: Vec<&'a VotedRelease>,
    /// The limit for dates. Each date is higher than the other versions, so each form has its own limit.
    date_limit: Option<&'a ReleaseVersion>,
    other_limit: Option<&'a ReleaseVersion>,
    /// The lowest version whose sequence no quorum states. One builder could make any such version the earliest.
    lowest_unordered: Option<&'a ReleaseVersion>,
    /// The lowest approved run number. It is only a limit for other run numbers, in a project that releases no versions.
    first_run: Option<&'a ReleaseVersion>,
}

impl<'a> FirstApprovals<'a> {
    pub fn find(tags: impl IntoIterator<Item = &'a CheckedTag>) -> Self {
        let tags = Vec::from_iter(tags);
        let releases: Vec<_> = tags.iter().copied().flat_map(|tag| &tag.quorum_releases).collect();
        let valid: Vec<_> = releases.iter().copied().filter(|release| !release.is_withdrawn).collect();
        let unordered = valid.iter().copied().filter(|release| release.agreement < Agreement::Sequence);

        Self {
            date_limit: find_limit(&releases, true),
            other_limit: find_limit(&releases, false),
            lowest_unordered: unordered.filter_map(|release| release.version.as_ref()).min(),
            first_run: tags.into_iter().filter_map(|tag| tag.run_number.as_ref()).min(),
            valid,
        }
    }

    /// Whether there is a limit, and it does not protect this version.
    pub fn is_older_than_quorum(&self, version: &ReleaseVersion) -> bool {
        self.find_limit_for(version).is_some() && !self.protects(version)
    }

    /// Whether a tag is refused, and the version in its name is older than the quorum.
    pub fn is_old_refused_tag(&self, tag: &CheckedTag) -> bool {
        tag.to_versioned_refusal().is_some_and(|(version, _)| self.is_older_than_quorum(version))
    }

    /// Whether a version is not below the limit, or follows a backport of its own minor line.
    pub fn protects(&self, version: &ReleaseVersion) -> bool {
        let mut released = self.valid.iter().filter_map(|release| release.version.as_ref());
        self.find_limit_for(version).is_some_and(|limit| limit <= version)
            || released.any(|released| is_followed_in_line(released, version))
    }

    /// Whether there are valid releases, and each has a higher sequence.
    pub(super) fn are_after_sequence(&self, sequence: u64) -> bool {
        !self.valid.is_empty() && self.valid.iter().all(|release| sequence < release.sequence)
    }

    /// Whether a valid release has a version.
    pub(super) fn include_versions(&self) -> bool {
        self.valid.iter().any(|release| release.version.is_some())
    }

    /// Whether a quorum states a build number or a dashed date as the version of a valid release.
    pub(super) fn include_build_numbers(&self) -> bool {
        let stated = self.valid.iter().filter(|release| release.agreement >= Agreement::Version);
        stated.filter_map(|release| release.version.as_ref()).any(|version| !version.is_usual())
    }

    /// The limit, if possible with the form of `version`.
    fn find_limit_for(&self, version: &ReleaseVersion) -> Option<&'a ReleaseVersion> {
        let Self { date_limit, other_limit, .. } = *self;
        let limit = if version.is_date() { date_limit.or(other_limit) } else { other_limit.or(date_limit) };
        let first_run = self.first_run.filter(|_| may_be_run_number(version));
        limit.into_iter().chain(self.lowest_unordered).min().or(first_run)
    }
}

/// The version of the earliest release, among dates or among other versions.
///
/// A withdrawn release only raises the limit, so that a withdrawal causes no new alarm about old versions. It does not count
/// if it is higher than all valid releases, because it may be a mistyped 99.0.0.
fn find_limit<'a>(releases: &[&'a VotedRelease], is_date: bool) -> Option<&'a ReleaseVersion> {
    let list = |is_withdrawn: bool| -> Vec<(u64, &'a ReleaseVersion)> {
        let selected = (releases.iter().copied()).filter(|release| {
            release.agreement == Agreement::Sequence && release.is_withdrawn == is_withdrawn
        });
        let versions = selected.filter_map(|release| Some((release.sequence, release.version.as_ref()?)));
        versions.filter(|(_, version)| version.is_date() == is_date).collect()
    };

    let valid = list(false);
    let highest = valid.iter().map(|(_, version)| *version).max()?;
    let earliest_valid = valid.into_iter().min()?;

    let withdrawn = list(true).into_iter().filter(|(_, version)| *version <= highest);
    let earliest = withdrawn.chain([earliest_valid]).min()?;
    Some(earliest_valid.1.max(earliest.1))
}

/// Whether `version` is `released` or a later version of its minor line, as 1.9.2 is for 1.9.1.
fn is_followed_in_line(released: &ReleaseVersion, version: &ReleaseVersion) -> bool {
    released <= version && released.shares_minor_line_with(version)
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
        self.earliest.is_none_or(|earliest| version < earliest)
            && !self.backports.iter().any(|backport| is_followed_in_line(backport, version))
    }

    /// Whether the earliest version is neither a build number nor a dashed date.
    pub(super) fn begin_with_dotted_version(&self) -> bool {
        self.earliest.is_some_and(ReleaseVersion::is_usual)
    }
}
