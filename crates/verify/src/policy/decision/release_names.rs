//! The ways in which a request names a release: `--expect-commit`, a candidate tag, and a version in a tag.

use quorate_types::oci::Tag;

use super::release::Release;
use crate::policy::model::ImageRule;
use crate::policy::model::names::{
    is_commit_hash, list_commit_words, list_versions_at, list_versions_in_candidate_tag, list_versions_in_tag,
};
use crate::policy::model::version::{GitTagTemplate, ReleaseVersion};

/// The fewest hex digits in a tag that are compared with the commits of the votes.
const MIN_HASH_DIGITS: usize = 4;
/// The same limit for a word without a letter, which may be a year or a build number.
const MIN_DECIMAL_HASH_DIGITS: usize = 7;

/// The commit in a candidate tag such as `git-5f1c2d9`, which names it even before its first vote.
pub fn parse_commit_in_candidate_tag(tag: &Tag) -> Option<&str> {
    tag.as_str().strip_prefix("git-").filter(|digits| is_commit_hash(digits))
}

/// The version in a candidate tag such as `git-v1.4.2` or `git-web-v1.4.2-alpine`, which names it even before its first vote.
pub fn parse_version_in_candidate_tag(tag: &Tag, git_tags: &GitTagTemplate) -> Option<ReleaseVersion> {
    let name = tag.as_str().strip_prefix("git-")?;
    let rest = git_tags.strip_prefix_in_image_tag(name).unwrap_or(name);
    // `git describe` names a later commit after the last git tag, as in `v1.4.2-3-g5f1c2d9`.
    if rest.split("-g").skip(1).any(|end| list_commit_words(end).next().is_some()) {
        return None;
    }

    // The shortest reading leaves out the name of a variant. A single number may be a commit or a build number.
    let version = list_versions_at(rest, 0).pop()?;
    (version.has_several_numbers() && !version.is_dashed_date()).then_some(version)
}

/// The version in a candidate tag, if a vote for `git_ref` states another one. `promote` then refuses that candidate.
pub fn find_other_version_in_candidate_tag(
    tag: &Tag,
    git_tags: &GitTagTemplate,
    git_ref: &str,
) -> Option<ReleaseVersion> {
    let stated = git_tags.parse_version(git_ref)?;
    let named = parse_version_in_candidate_tag(tag, git_tags)?;

    let is_named = named.equals_or_is_line_of(&stated)
        || list_versions_in_candidate_tag(tag).iter().any(|reading| reading.is_whole_name_of(&stated));
    (!is_named).then_some(named)
}

/// A part of a request that names a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReleaseName<'a> {
    /// A commit, or its first digits.
    Commit(&'a str),
    /// A whole version that a vote or dissent states.
    Version(&'a ReleaseVersion),
}

impl<'a> ReleaseName<'a> {
    /// The version that a tag such as `1.4.2` or `v1.4.2-alpine` names. A line such as `1.4` names none.
    pub(super) fn in_release_tag(tag: &Tag, rule: &ImageRule, releases: &'a [Release]) -> Option<Self> {
        let readings = match rule.find_tag_rule(tag) {
            Some(tag_rule) if tag_rule.is_template() => Vec::from_iter(tag_rule.parse_version_in_tag(tag)),
            _ => list_versions_in_tag(tag),
        };
        readings.iter().find_map(|version| Self::of_stated_version(version, releases))
    }

    /// The release that the tag of a promoted image names, as in `1.4.2`, `git-5f1c2d9` or `git-v1.4.3`.
    pub(super) fn in_source_tag(tag: &'a Tag, rule: &ImageRule, releases: &'a [Release]) -> Option<Self> {
        let after_git = tag.as_str().strip_prefix("git-");

        for word in tag.as_str().split(['-', '_', '.']) {
            let may_be_number = after_git != Some(word) && word.bytes().all(|byte| byte.is_ascii_digit());
            let min_digits = if may_be_number { MIN_DECIMAL_HASH_DIGITS } else { MIN_HASH_DIGITS };
            if word.len() >= min_digits && Self::Commit(word).matches_any(releases) {
                return Some(Self::Commit(word));
            }
        }

        Self::in_release_tag(tag, rule, releases)
            .or_else(|| Self::of_version_in_name(tag.as_str(), releases))
            .or_else(|| parse_commit_in_candidate_tag(tag).map(Self::Commit))
    }

    /// The version that the tag of a promoted image names, also beside a commit, as in `git-5f1c2d9-v1.4.3`.
    pub(super) fn of_version_in_source_tag(
        tag: &'a Tag,
        rule: &ImageRule,
        releases: &'a [Release],
    ) -> Option<Self> {
        let name = Self::in_source_tag(tag, rule, releases)?;
        let Self::Commit(digits) = name else { return Some(name) };

        // The digits of the commit are no version, unless a pre-release contains them.
        let (before, after) = tag.as_str().split_once(digits)?;
        let in_whole_tag = ReleaseVersion::find_in_name(tag.as_str()).filter(|(at, _)| *at < before.len());
        let beside = [after, before.trim_end_matches(['-', '_', '.'])];
        in_whole_tag
            .and_then(|(_, version)| Self::of_stated_version(&version, releases))
            .or_else(|| beside.into_iter().find_map(|name| Self::of_version_in_name(name, releases)))
    }

    /// The version in a name such as `git-v1.4.3` or `git-v1.4.3-alpine`.
    fn of_version_in_name(name: &str, releases: &'a [Release]) -> Option<Self> {
        let (start, longest) = ReleaseVersion::find_in_name(name)?;
        let mut readings = [longest].into_iter().chain(list_versions_at(name, start));
        readings.find_map(|version| Self::of_stated_version(&version, releases))
    }

    pub(super) fn of_stated_version(version: &ReleaseVersion, releases: &'a [Release]) -> Option<Self> {
        let mut stated = releases.iter().flat_map(|release| &release.version_names);
        stated.find(|stated| version.is_whole_name_of(stated)).map(Self::Version)
    }

    pub(super) fn matches(self, release: &Release) -> bool {
        match self {
            Self::Commit(digits) => release.group.commit.as_str().starts_with(digits),
            Self::Version(version) => release.version_names.contains(version),
        }
    }

    pub(super) fn matches_any(self, releases: &[Release]) -> bool {
        releases.iter().any(|release| self.matches(release))
    }

    pub(super) fn version(self) -> Option<&'a ReleaseVersion> {
        match self {
            Self::Commit(_) => None,
            Self::Version(version) => Some(version),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_candidate_names_another_version_only_if_no_reading_fits_the_vote() {
        for (tag, git_ref, expected) in [
            ("git-v1.2.0", "refs/tags/v1.3.0", Some("1.2.0")),
            ("git-v1.2.0-alpine", "refs/tags/v1.3.0", Some("1.2.0")),
            ("git-v1.3.0-rc.1", "refs/tags/v1.3.0", Some("1.3.0-rc.1")),
            ("git-v1.3.0", "refs/tags/v1.3.0-rc.1", Some("1.3.0")),
            ("git-v1.3.0", "refs/tags/v1.3.0", None),
            ("git-v1.3.0-alpine", "refs/tags/v1.3.0", None),
            ("git-v1.3.0-2", "refs/tags/v1.3.0-2", None),
            ("git-v1.3", "refs/tags/v1.3.0", None),
            ("git-v1.2.0", "refs/heads/main", None),
            ("git-v1.2.0-3-g5f1c2d9", "refs/tags/v1.3.0", None),
            ("git-20261230", "refs/tags/v1.3.0", None),
            ("pr-12", "refs/tags/v1.3.0", None),
        ] {
            let found = find_other_version_in_candidate_tag(
                &tag.parse().unwrap(),
                &GitTagTemplate::default(),
                git_ref,
            );
            assert_eq!(found.map(|version| version.to_string()).as_deref(), expected, "{tag} for {git_ref}");
        }
    }
}
