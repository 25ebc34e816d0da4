//! `--adopt previous`: which image without votes a moving tag may leave.
//!
//! Such an image states no version, so only the version tags in the registry show that it is older than a release.

use std::collections::BTreeSet;

use quorate_types::limits::MAX_INDEX_MANIFESTS;
use quorate_types::oci::{Digest, ImageIndex, Tag, media_type};

use super::release_tags::VersionTagName;
use super::tag_names::find_release_rule;
use crate::policy::decision::approval::Approval;
use crate::policy::model::ImageRule;
use crate::policy::model::version::ReleaseVersion;

/// A moving tag that is to point to a new version.
pub struct PreviousReleaseSearch<'a> {
    /// The rules for the repository of the tag.
    pub rules: &'a [&'a ImageRule],
    pub moving_tag: &'a Tag,
    pub new_version: &'a ReleaseVersion,
    /// The version tags of the new release. Its commit can have further versions.
    pub own_tags: Vec<Tag>,
}

impl<'a> PreviousReleaseSearch<'a> {
    /// `None` if the release has no version for this tag, so that no version is lower.
    pub fn for_approval(
        rules: &'a [&'a ImageRule],
        moving_tag: &'a Tag,
        approval: &'a Approval,
    ) -> Option<Self> {
        let new_version = approval.version_for(moving_tag)?;
        Some(Self { rules, moving_tag, new_version, own_tags: approval.list_version_tags() })
    }

    /// The `listed` tags of the highest version below the new one that the moving tag accepts, and then the tags of the new
    /// version's pre-releases. One version can have several tags, such as `1.4.1` and `v1.4.1`.
    ///
    /// A higher version may be a stray tag. If it is on the image under the moving tag, the planner has refused the move.
    pub fn list_version_tags(&self, listed: &BTreeSet<Tag>) -> Vec<Tag> {
        let others = listed.iter().filter(|tag| !self.own_tags.contains(tag));
        let mut lower: Vec<_> = others
            .filter_map(|tag| Some((self.read_version(tag)?, tag)))
            .filter(|(version, _)| version < self.new_version)
            .collect();
        lower.sort_by(|(one, _), (other, _)| other.cmp(one));

        let previous = lower.iter().map(|(version, _)| version).find(|version| self.is_accepted(version));
        let (of_previous, others): (Vec<_>, Vec<_>) =
            lower.iter().partition(|(version, _)| Some(version) == previous);
        let prereleases =
            others.into_iter().filter(|(version, _)| version.to_final_release() == *self.new_version);
        of_previous.into_iter().chain(prereleases).map(|(_, tag)| (*tag).clone()).collect()
    }

    fn is_accepted(&self, version: &ReleaseVersion) -> bool {
        find_release_rule(self.rules, self.moving_tag)
            .is_some_and(|(_, rule)| rule.takes_version(self.moving_tag, version))
    }

    /// The version of a version tag, if the moving tag can compare it with the new version.
    fn read_version(&self, tag: &Tag) -> Option<ReleaseVersion> {
        let (image_rule, moving_rule) = find_release_rule(self.rules, self.moving_tag)?;
        let VersionTagName { version, .. } = VersionTagName::parse(self.rules, tag)?;

        let is_of_other_variant =
            find_release_rule(self.rules, tag).is_some_and(|(other_image, version_rule)| {
                !std::ptr::eq(other_image, image_rule)
                    || version_rule.build_filter.has_disjoint_targets(&moving_rule.build_filter)
            });
        // Beside versions, build numbers and dates belong to nightly builds.
        let has_order = version.is_usual() == self.new_version.is_usual()
            && moving_rule.build_filter.git_tags.can_order(&version, self.new_version);
        (moving_rule.build_filter.accepts_git_tags() && has_order && !is_of_other_variant).then_some(version)
    }
}

/// The manifests to which the votes for an image would be attached, whatever the policy requires of that image. `None` if
/// the bytes do not show them, as for a nested index.
pub fn list_vote_subjects(root_type: &str, bytes: &[u8]) -> Option<Vec<Digest>> {
    if !media_type::is_index(root_type) {
        return Some(vec![Digest::of(bytes)]);
    }

    let children = ImageIndex::parse(bytes.to_vec()).ok()?.manifests;
    let is_readable = children.len() <= MAX_INDEX_MANIFESTS
        && !children.iter().any(|child| media_type::is_index(&child.media_type));
    is_readable.then(|| children.iter().map(|child| child.digest).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::tests::samples::sample_policy;

    const LINES: &str = "tag = [{ name = '{version}', rule = 'immutable' }, { name = '{major}.{minor}', rule = 'newest' }, \
        { name = '{major}', rule = 'newest' }, { name = 'latest', rule = 'newest' }, { name = 'next', rule = 'forward' }, \
        { name = 'edge', rule = 'forward', refs = ['refs/heads/main'] }]";
    const VARIANTS: &str = "tag = [{ name = '{version}', rule = 'immutable', targets = ['app'] }, \
        { name = '{version}-cuda', rule = 'immutable', targets = ['cuda'] }, \
        { name = 'latest', rule = 'newest', targets = ['app'] }, { name = 'cuda', rule = 'newest', targets = ['cuda'] }]";

    #[test]
    fn the_previous_release_has_the_highest_lower_version_that_the_tag_accepts() {
        for (rules, moving_tag, new_version, listed, expected) in [
            (LINES, "latest", "1.4.2", "latest 1.4 1", ""),
            (LINES, "latest", "1.4.2", "1.4.2", ""),
            (LINES, "latest", "1.4.2", "1.4.1 1.5.0", "1.4.1"),
            (LINES, "latest", "1.4.2", "1.4.1 v2.0.0", "1.4.1"),
            (LINES, "1", "1.3.1", "1.3.0 1.4.1", "1.3.0"),
            (LINES, "1.4", "1.4.2", "1.3.9", ""),
            (LINES, "edge", "1.4.2", "1.4.1", ""),
            (LINES, "next", "1.4.2", "1.4.1 1.5.0-rc.1", "1.4.1"),
            (LINES, "latest", "2026.03.16", "1.4.1", ""),
            (LINES, "latest", "1.10.1", "1.9.0 1.10.0 1.10.1 v1.10.1", "1.10.0"),
            (LINES, "latest", "1.4.2", "1.4.0 1.4.1 v1.4.1", "1.4.1 v1.4.1"),
            (LINES, "latest", "1.4.2", "1.4.1 1.4.2-rc.1 1.5.0-rc.1 git-v1.5.0", "1.4.1 1.4.2-rc.1"),
            (LINES, "latest", "1.5.0", "1.4.2-rc.1 1.5.0-rc0 1.5.0-rc1", "1.5.0-rc1 1.5.0-rc0"),
            (LINES, "latest", "1.4.2", "1.5.0", ""),
            (LINES, "next", "1.4.2", "1.4.1 1.4.2-amd64", "1.4.1"),
            (LINES, "1.3", "1.3.1", "1.3.0 1.4.1", "1.3.0"),
            ("", "latest", "1.4.2", "1.4.1 1 1532 2026-03-16 2026.03.16 5f1c2d9", "1.4.1"),
            ("", "latest", "2026.03.16", "2026.02.01 1.4.1", "2026.02.01"),
            (VARIANTS, "latest", "1.4.2", "1.4.0 1.4.1-cuda 1.5.0-cuda", "1.4.0"),
            (VARIANTS, "cuda", "1.4.2", "1.4.1-cuda 1.5.0", "1.4.1-cuda"),
        ] {
            let policy = sample_policy(&format!("quorum = 2\n{rules}"), "");
            let search = PreviousReleaseSearch {
                rules: &[&policy.image_rules()[0]],
                moving_tag: &moving_tag.parse().unwrap(),
                new_version: &ReleaseVersion::parse(new_version).unwrap(),
                own_tags: Vec::new(),
            };

            let found =
                search.list_version_tags(&listed.split(' ').map(|tag| tag.parse().unwrap()).collect());
            let found: Vec<_> = found.iter().map(Tag::as_str).collect();
            assert_eq!(found.join(" "), expected, "`{moving_tag}` for {new_version}, beside {listed}");
        }
    }
}
