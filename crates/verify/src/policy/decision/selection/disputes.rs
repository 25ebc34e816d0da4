//! Keeps a request with its disputed release, if fewer operators than the quorum try to lead it to an approved release.
//!
//! The selection also uses versions that a single vote states. Without a dispute, that only makes a release easier to
//! name. With a dispute, one builder could give the disputed version to an earlier commit of the same image.

use super::ReleaseSelector;
use crate::policy::decision::ownership::VersionTagTarget;
use crate::policy::decision::release::Release;
use crate::policy::decision::vote::VoteGroup;
use crate::policy::model::version::ReleaseVersion;
use crate::policy::question::VerdictPurpose;

impl<'a> ReleaseSelector<'a> {
    /// The disputed release that decides the request instead of the approved releases in `selected`.
    pub(super) fn find_bypassed_dispute(
        &self,
        selected: &[&Release],
        settled: Option<&VoteGroup>,
    ) -> Option<&'a Release> {
        // An earlier selection has made this check.
        if settled.is_some() {
            return None;
        }

        let approved = selected.first()?;
        let is_named_by_quorum = self
            .names
            .iter()
            .any(|name| name.version().is_none_or(|version| is_confirmed_for_any(version, selected)));
        if !is_named_by_quorum
            && let Some(unnamed) = self.choose_unnamed_release()
            && unnamed.outcome.is_disputed()
        {
            return Some(unnamed);
        }

        let is_owner_in_doubt = !is_named_by_quorum && !self.owns_index_by_quorum(approved);
        let is_bypassed = |disputed: &&Release| {
            is_owner_in_doubt
                || !is_named_by_quorum && self.loses_index_to_few_votes(disputed, approved)
                || self.loses_version_to_few_votes(disputed, selected)
                || self.names.is_empty() && self.was_released_after(disputed, approved)
        };

        let disputed = self.releases.iter().filter(|release| release.outcome.is_disputed());
        disputed.filter(is_bypassed).max_by_key(|release| self.rank_release(release))
    }

    /// Whether the index can belong to a release, whichever of the versions without a quorum is true.
    fn owns_index_by_quorum(&self, release: &Release) -> bool {
        if self.is_under_branch_tag() {
            return self.can_own_index(release);
        }

        let confirmed = &release.confirmed.versions;
        let mut unconfirmed = release.stated.versions.chunks(1);
        self.can_own_index_as(release, confirmed)
            && (!confirmed.is_empty() || unconfirmed.all(|version| self.can_own_index_as(release, version)))
    }

    /// Whether a promotion passes over `disputed` because a third commit, which lacks the quorum, has the time of the index.
    fn loses_index_to_few_votes(&self, disputed: &Release, approved: &Release) -> bool {
        let has_time = |release: &Release| self.ownership.has_time_of(release.group.sequence);
        let mut owners = self.releases.iter().filter(|release| has_time(release)).peekable();
        let is_time_unconfirmed = owners.peek().is_some() && owners.all(|release| !release.has_cast_quorum);
        self.is_promotion() && is_time_unconfirmed && !has_time(disputed) && !has_time(approved)
    }

    /// Whether the request has a version of `disputed`, and no quorum states it for a selected release.
    fn loses_version_to_few_votes(&self, disputed: &Release, selected: &[&Release]) -> bool {
        let mut versions = self.names.iter().filter_map(|name| name.version());
        versions.any(|version| {
            disputed.version_names.contains(version) && !is_confirmed_for_any(version, selected)
        })
    }

    /// For the image under a tag: whether its index was released as `disputed`, which is newer than `approved`. Without
    /// this, one dissent would give the tag the position of the older release, and an old job could move the tag back.
    fn was_released_after(&self, disputed: &Release, approved: &Release) -> bool {
        let VerdictPurpose::Leave(tag) = &self.expected.purpose else { return false };

        let target = disputed.group.target.as_deref();
        let has_version_tag = (disputed.stated.versions.iter())
            .any(|version| self.ownership.find_tag_target(target, version) == VersionTagTarget::ThisIndex);
        let disputed_order = disputed.stated.position_under_tag(tag).ok().map(|at| at.release_order());
        let approved_order = approved.confirmed.position_under_tag(tag).ok().map(|at| at.release_order());

        disputed.has_cast_quorum && has_version_tag && disputed_order > approved_order
    }
}

fn is_confirmed_for_any(version: &ReleaseVersion, releases: &[&Release]) -> bool {
    releases.iter().any(|release| release.confirmed.versions.contains(version))
}
