//! Which versions of the selected commit a promotion waits for, and gives their tags.
//!
//! Votes outlast their git tag. If `v1.43.0` was a mistake, and `v1.4.3` has replaced it, the commit keeps both versions.
//!
//! If only the tag `1.4.3` points to the index, the commit counts as 1.4.3 (invariant 47). That needs a quorum for
//! 1.4.3, or one builder could make a release look older. With fewer operators, their votes only replace their own
//! votes for 1.43.0.
//!
//! A tag that accepts none of the tagged versions uses the other versions too. If an image is approved as 1.5.0-rc.1
//! and as 1.5.0, and only the tag `1.5.0-rc.1` exists, it counts as 1.5.0 under `latest`.

use super::{ReleaseSelector, parse_version_of_job};
use crate::policy::decision::release::Release;
use crate::policy::decision::release_names::{ReleaseName, parse_version_in_candidate_tag};
use crate::policy::model::version::ReleaseVersion;

impl ReleaseSelector<'_> {
    /// The versions of a release that count for the request. Empty if all of them count.
    pub(super) fn list_counted_versions(&self, release: &Release) -> Vec<ReleaseVersion> {
        let named = self.list_named_versions(release);
        if !named.is_empty() {
            return named;
        }

        let is_listed = |version: &&ReleaseVersion| {
            self.hints.only_versions.iter().any(|listed| listed.is_same_as(version))
        };
        release.list_whole_versions().filter(is_listed).cloned().collect()
    }

    /// The versions of a release that a promotion names: in `--tag`, or else in its source tag, or else in `--ref`. An
    /// entry of a release log has the version in its source tag, and a check has all versions.
    pub(super) fn list_named_versions(&self, release: &Release) -> Vec<ReleaseVersion> {
        if !self.is_promotion() {
            return Vec::from_iter(self.find_version_of_log_entry(release));
        }

        let tags = self.expected.named_tags().iter();
        let names = tags.filter_map(|tag| ReleaseName::in_release_tag(tag, self.rule, self.releases));
        let in_tags: Vec<_> = names.filter_map(|name| find_whole_version(name, release)).collect();
        if !in_tags.is_empty() {
            return in_tags;
        }

        let of_source =
            self.find_version_of_source(release).or_else(|| self.find_unvoted_version_of_source(release));
        Vec::from_iter(of_source.or_else(|| self.find_version_of_job(release)))
    }

    /// The version of a candidate such as `git-v1.5.0`, if the votes only state other versions. Either the candidate tag was
    /// moved, or 1.5.0 has the images of another release, and no vote yet.
    fn find_unvoted_version_of_source(&self, release: &Release) -> Option<ReleaseVersion> {
        let tag = self.hints.source_tag.as_ref()?;
        if ReleaseName::in_source_tag(tag, self.rule, self.releases).is_some() {
            return None;
        }
        parse_version_in_candidate_tag(tag, &self.rule.git_tags)
            .filter(|version| has_only_other_versions(release, version))
    }

    /// Without a confirmed version, the entry has none, so it cannot have a wrong one.
    pub(super) fn find_version_of_log_entry(&self, release: &Release) -> Option<ReleaseVersion> {
        let can_log_version = self.hints.is_for_log_entry && !release.confirmed.versions.is_empty();
        self.find_version_of_source(release).filter(|_| can_log_version)
    }

    fn find_version_of_source(&self, release: &Release) -> Option<ReleaseVersion> {
        let tag = self.hints.source_tag.as_ref()?;
        let name = ReleaseName::of_version_in_source_tag(tag, self.rule, self.releases)?;
        let version = find_whole_version(name, release)?;

        // In `promote app:1.5.0-rc.1 --tag latest`, the tag can only mean the final version of the commit.
        let own = release.limited_to(std::slice::from_ref(&version));
        let needs_other_version = self.expected.named_tags().iter().any(|tag| {
            self.find_mismatch(&own.stated, tag).is_some()
                && self.find_mismatch(&release.stated, tag).is_none()
        });
        (!needs_other_version).then_some(version)
    }

    fn find_version_of_job(&self, release: &Release) -> Option<ReleaseVersion> {
        let version = parse_version_of_job(self.rule, self.hints)?;
        if let Some(name) = ReleaseName::of_stated_version(&version, std::slice::from_ref(release)) {
            return find_whole_version(name, release);
        }

        // Before the first vote for its git tag, a job must not derive the tags of another version.
        let derives_tags = self.expected.named_tags().is_empty();
        (derives_tags && has_only_other_versions(release, &version)).then_some(version)
    }
}

/// A moving git tag such as `v1.4` fits each version of its line.
fn has_only_other_versions(release: &Release, version: &ReleaseVersion) -> bool {
    !release.stated.versions.is_empty()
        && !release.version_names.iter().any(|stated| version.equals_or_is_line_of(stated))
}

fn find_whole_version(name: ReleaseName<'_>, release: &Release) -> Option<ReleaseVersion> {
    release.list_whole_versions().find(|version| name.version() == Some(*version)).cloned()
}
