//! The readers on which verdicts depend.

use std::ops::RangeInclusive;

use quorate_types::oci::Tag;

use crate::policy::model::tag::TagPattern;
use crate::policy::model::version::{
    MAJOR, ReleaseVersion, begins_with_prerelease_word, find_end_of_numbers, list_number_starts,
};

/// The lengths of a commit hash, from git's abbreviation to a whole SHA-256.
const COMMIT_LENGTHS: RangeInclusive<usize> = 7..=64;

/// Whether a release may have `tag` if the policy has no tag rules. A commit hash is not a version.
pub fn is_version_tag(tag: &Tag) -> bool {
    let first_word = tag.as_str().split('-').next().unwrap_or_default();
    TagPattern::Version.matches(tag.as_str(), false) && !is_commit_hash(first_word)
}

/// Whether a tag is a final version of three or more numbers, such as `2.0.7` or `v2.0.7`.
pub(crate) fn is_final_version_tag(tag: &Tag) -> bool {
    // Nightly builds have tags such as `2026-03-16`.
    ReleaseVersion::from_tag(tag).is_some_and(|version| {
        !version.is_prerelease() && !version.is_release_line() && !version.is_dashed_date()
    })
}

/// Whether a tag that begins like a version may name a commit with these versions, if the policy has no tag rules.
///
/// The tag must name one of the versions or its line, with an optional `v` and suffix. Commit hashes, dates and build
/// numbers name no version, and fit any commit.
pub(crate) fn fits_version_tag(tag: &Tag, versions: &[ReleaseVersion]) -> bool {
    let name = tag.as_str().strip_prefix('v').unwrap_or(tag.as_str());
    let (numbers, rest) = name.split_at(find_end_of_numbers(name));
    let has_v_prefix = tag.as_str().starts_with('v');
    if !numbers.contains('.') && !has_v_prefix {
        let major_digits = versions.iter().filter_map(|version| version.number_text(MAJOR)).map(str::len);
        // Two digits can always be a major version.
        let is_longer_than_a_major = numbers.len() > major_digits.max().unwrap_or(0).max(2);
        if is_longer_than_a_major || rest.starts_with(|c: char| c.is_ascii_alphabetic()) {
            return true;
        }
    }

    list_versions_in_tag(tag)
        .iter()
        .any(|named| versions.iter().any(|version| named.equals_or_is_line_of(version)))
}

/// The ways to read a tag as a version with an optional `v` and suffix, the longest first: `1.4.2-2` and `1.4.2`.
pub(crate) fn list_versions_in_tag(tag: &Tag) -> Vec<ReleaseVersion> {
    let name = tag.as_str().strip_prefix('v').unwrap_or(tag.as_str());
    let suffix_starts = name.rmatch_indices(['-', '_']).map(|(at, _)| at);

    let mut versions = Vec::new();
    for end in [name.len()].into_iter().chain(suffix_starts).chain([find_end_of_numbers(name)]) {
        let (version, suffix) = name.split_at(end);
        if !begins_with_prerelease_word(suffix) {
            versions.extend(ReleaseVersion::parse(version));
        }
    }
    versions
}

/// The ways to read the version in a tag such as `git-v1.4.2` or `git-v1.4.2-amd64`, the longest first.
pub fn list_versions_in_candidate_tag(tag: &Tag) -> Vec<ReleaseVersion> {
    let endings = list_number_starts(tag.as_str()).filter_map(|at| tag.as_str()[at..].parse().ok());
    let versions = endings.flat_map(|ending| list_versions_in_tag(&ending));
    // The digits in a commit hash or a build number are no version.
    versions.filter(|version| version.numbers.len() > 1).collect()
}

/// Whether a word is a commit hash, or as many of its first digits as git prints. Decimal digits without a letter may be
/// a date or a build number.
pub(crate) fn is_commit_hash(word: &str) -> bool {
    may_be_commit(word) && word.bytes().any(|b| b.is_ascii_alphabetic())
}

/// The words of a name that could be the first digits of a commit.
pub(crate) fn list_commit_words(name: &str) -> impl Iterator<Item = &str> {
    name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| may_be_commit(word))
}

fn may_be_commit(word: &str) -> bool {
    COMMIT_LENGTHS.contains(&word.len()) && word.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_tag_names_a_version_or_its_line() {
        for (version, fitting, other) in [
            (
                "1.4.2",
                "1.4.2 v1.4.2 1.4 1 v1 1.4.2-alpine 1.4-alpine3.20 1-slim 1.4.2_k3s2 1.4.2-2 1.4.2jre",
                "1.4.3 1.4.20 1.5 2 v2 v1532 14 1.4.2.1 1.4.3-alpine 2-slim 1.4.2-rc.1 1.4.2rc1 1.4.2-Beta 1..4 1.",
            ),
            ("1.5.0-rc.1", "1.5.0-rc.1 1.5.0-rc.1-alpine 1.5", "1.5.0 1.5.0-rc.10 1.5.0-rc.2 1.5.0-alpine"),
            ("1.4.2", "1532 20260105 20260105-amd64 91bcabc 3f6a5c2d-arm64", "2026.01.05"),
            ("2026.03.16", "2026.03.16 2026.03 2026 20260316", "2025 2026.04"),
        ] {
            let fits = |tag: &str| {
                fits_version_tag(&tag.parse().unwrap(), &[ReleaseVersion::parse(version).unwrap()])
            };
            assert_eq!(fitting.split(' ').find(|tag| !fits(tag)), None, "{version}");
            assert_eq!(other.split(' ').find(|tag| fits(tag)), None, "{version}");
        }
    }

    #[test]
    fn the_version_in_a_candidate_tag_begins_at_a_whole_number_and_has_several() {
        for (tag, expected) in
            [("git-v11.4.2", &["11.4.2"][..]), ("git-v1.4-amd64", &["1.4-amd64", "1.4"]), ("git-1532", &[])]
        {
            let mut versions = list_versions_in_candidate_tag(&tag.parse().unwrap());
            versions.dedup();
            assert_eq!(versions.iter().map(ToString::to_string).collect::<Vec<_>>(), expected, "{tag}");
        }
    }

    #[test]
    fn a_commit_hash_is_not_a_version() {
        for (tag, version) in [
            ("1.4.2", true),
            ("v2", true),
            ("1.4.2-amd64", true),
            ("20260105", true),
            ("1532", true),
            ("91bcabc", false),
            ("3f6a5c2d9e01b7c8d4f2a6e0913bc57d8e4f1a20-arm64", false),
            ("git-91bcabc", false),
            ("latest", false),
        ] {
            assert_eq!(is_version_tag(&tag.parse().unwrap()), version, "{tag}");
        }
    }
}
