//! The two ways to read the name of a tag. `tests/names` has their answers for the tags of real projects.
//!
//! - The *exact* readers come first. Verdicts depend on them, and older clusters must agree, so their results never change.
//! - Plans, alarms, reports and `publish` share one *guess*, from [`NameGuess`] on. Only votes prove a version.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use quorate_types::oci::Tag;

use super::ImageRule;
use super::tag::{TagKind, TagPattern, TagRule};
use super::version::{
    MAJOR, ReleaseVersion, begins_with_prerelease_word, find_end_of_numbers, list_number_starts,
};

/// The lengths of a commit hash, from git's abbreviation to a whole SHA-256.
const COMMIT_LENGTHS: RangeInclusive<usize> = 7..=64;

/// Whether a release may have `tag` if the policy has no tag rules. A commit hash is not a version.
pub fn is_version_tag(tag: &Tag) -> bool {
    let first_word = tag.as_str().split('-').next().unwrap_or_default();
    TagPattern::Version.matches(tag.as_str(), false) && !is_commit_hash(first_word)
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

/// As [`list_versions_in_tag`], for the version that begins at a position of a name.
pub(crate) fn list_versions_at(name: &str, at: usize) -> Vec<ReleaseVersion> {
    name[at..].parse().map_or_default(|rest| list_versions_in_tag(&rest))
}

/// The ways to read the version in a tag such as `git-v1.4.2` or `git-v1.4.2-amd64`, the longest first.
pub fn list_versions_in_candidate_tag(tag: &Tag) -> Vec<ReleaseVersion> {
    let versions = list_number_starts(tag.as_str()).flat_map(|at| list_versions_at(tag.as_str(), at));
    // The digits in a commit hash or a build number are no version.
    versions.filter(|version| version.numbers.len() > 1).collect()
}

/// Whether a word is a commit hash, or as many of its first digits as git prints. Decimal digits without a letter may be
/// a date or a build number.
pub(crate) fn is_commit_hash(word: &str) -> bool {
    may_be_commit(word) && word.bytes().any(|b| b.is_ascii_alphabetic())
}

/// Replaces each byte that an image tag cannot contain by `-`. Jobs and builders spell a git ref in this way.
pub fn to_tag_characters(name: &str) -> String {
    let replace = |byte: u8| {
        if byte.is_ascii_alphanumeric() || b"._".contains(&byte) { char::from(byte) } else { '-' }
    };
    name.bytes().map(replace).collect()
}

/// The part of a candidate's tag for a full git ref. It is short, so that a commit and a platform fit into the tag too.
pub fn spell_ref_in_tag(git_ref: &str) -> String {
    format!("{:.50}", to_tag_characters(short_ref_name(git_ref)))
}

/// The name of a branch or git tag without `refs/heads/` or `refs/tags/`.
pub fn short_ref_name(git_ref: &str) -> &str {
    git_ref.splitn(3, '/').last().unwrap_or(git_ref)
}

/// Whether deployments follow the tag by default: `latest`, or that of a variant, such as `latest-cuda`.
pub fn is_latest_tag(tag: &Tag) -> bool {
    tag.as_str().split('-').any(|word| word == "latest")
}

/// The words of a name that could be the first digits of a commit.
pub fn list_commit_words(name: &str) -> impl Iterator<Item = &str> {
    name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| may_be_commit(word))
}

fn may_be_commit(word: &str) -> bool {
    COMMIT_LENGTHS.contains(&word.len()) && word.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
}

/// The versions that the name of a tag suggests. No verdict may depend on them.
#[derive(Debug, Default)]
pub struct NameGuess {
    /// The likeliest version or line: 1.4.0 in `1.4.0-ubuntu22.04` and in `ubuntu-22.04-1.4.0`, and none in `sha-5f1c2d1`.
    pub version: Option<ReleaseVersion>,
    /// The ways to read the first version in the name, the longest first. So `9.9.9-1.0.0` is never 1.0.0.
    pub(crate) readings: Vec<ReleaseVersion>,
    /// Whether the end of the name does not confirm `version`, as in `1.4.0-ubuntu22.04`.
    pub(crate) is_ambiguous: bool,
    /// Whether the tag moves, and its number follows a word. `stable-2.14` may be a line, or a variant of any version.
    may_be_variant: bool,
}

impl NameGuess {
    pub fn new(tag: &Tag, rules: &[&ImageRule]) -> Self {
        Self::under_rule(tag, rules.iter().find_map(|rule| rule.find_tag_rule(tag)))
    }

    pub(crate) fn under_rule(tag: &Tag, rule: Option<&TagRule>) -> Self {
        let name = tag.as_str();
        if let Some(TagPattern::Named(template)) = rule.map(|rule| &rule.tags) {
            let version = template.parse_version_or_line(name);
            return Self { version, readings: list_versions_in_tag(tag), ..Self::default() };
        }

        // The last digits of `latest-cuda12` and `sha-5f1c2d1` are no version.
        let is_moving = rule.is_some_and(|rule| rule.kind != TagKind::Immutable);
        let needs_own_word = is_moving || is_named_by_hash(name);
        let first = if needs_own_word { list_version_words(name).next() } else { find_first_version(name) };
        let starts = first.into_iter().chain(list_version_words(name));
        let likeliest =
            starts.max_by_key(|at| (is_leading(name, *at), count_numbers(name, *at), Reverse(*at)));

        let at_end = ReleaseVersion::find_in_name(name).filter(|(at, _)| Some(*at) == likeliest);
        let confirmed = ReleaseVersion::from_tag(tag).or(at_end.map(|(_, version)| version));
        Self {
            is_ambiguous: confirmed.is_none(),
            version: confirmed.or_else(|| read_before_suffix(name, likeliest?)),
            readings: first.map_or_default(|at| list_versions_at(name, at)),
            may_be_variant: is_moving && likeliest.is_some_and(|at| !is_leading(name, at)),
        }
    }

    /// The version or line, if the tag can be expected to point to a release of it.
    pub fn into_promised_version(self) -> Option<ReleaseVersion> {
        self.version.filter(|_| !self.may_be_variant)
    }

    pub(crate) fn list_versions(&self) -> impl Iterator<Item = &ReleaseVersion> {
        self.version.iter().chain(&self.readings)
    }
}

/// Whether a guessed version has only one number, as in `main-7` and `main-7-alpine`.
pub(crate) fn may_be_run_number(guessed: &ReleaseVersion) -> bool {
    guessed.numbers.len() == 1
}

/// The name of a tag rule for this tag, and for the same tag of later releases: `v{version}` for `v1.0.1`.
pub fn suggest_rule_name(tag: &Tag) -> String {
    let name = tag.as_str();
    let replace_version = |at: usize| {
        // The shortest reading leaves the name of a variant, such as `-alpine`.
        let version = list_versions_at(name, at).pop()?;
        let suffix = name[at..].strip_prefix(&version.to_string())?;
        let placeholder = match version.numbers.len() {
            1 if is_leading(name, at) && suffix.is_empty() => "{major}",
            1 => return None,
            _ if version.is_release_line() => "{major}.{minor}",
            _ => "{version}",
        };
        Some(format!("{}{placeholder}{suffix}", &name[..at]))
    };
    list_version_words(name).find_map(replace_version).unwrap_or_else(|| name.to_owned())
}

/// Whether users could take a name for a version. The default rule takes each name that begins with a digit.
pub(crate) fn reads_as_version(name: &str) -> bool {
    find_first_version(name).is_some() || TagPattern::Version.matches(name, false)
}

/// Whether users could take a name for a commit. In `9.9.9-5f1c2d9` and `v9-5f1c2d9`, they would read the version first.
pub(crate) fn reads_as_commit(name: &str) -> bool {
    let begins_with_version = list_version_words(name).any(|at| is_leading(name, at));
    find_dotted_numbers(name, 2).is_none()
        && list_commit_words(name).any(|word| !begins_with_version || name.starts_with(word))
}

/// Whether a name reads as a commit, and cannot be a date or a build number.
pub(crate) fn is_named_by_hash(name: &str) -> bool {
    reads_as_commit(name) && list_commit_words(name).any(is_commit_hash)
}

/// The position of the first word that is a version, or of a version within a word, as in `release.1.4.2`. Two numbers within
/// a word only count if there is no other version, because of names such as `py3.12-1.4.2`.
fn find_first_version(name: &str) -> Option<usize> {
    let at_end = ReleaseVersion::find_in_name(name).map(|(at, _)| at);
    let first = list_version_words(name).chain(at_end).chain(find_dotted_numbers(name, 3)).min();
    first.or_else(|| find_dotted_numbers(name, 2))
}

/// The positions of the numbers that begin a word, after an optional `v`. `3proxy` has none.
fn list_version_words(name: &str) -> impl Iterator<Item = usize> {
    list_number_starts(name).filter(|at| {
        let before = name[..*at].rsplit(['-', '_']).next();
        let after = name[*at..].trim_start_matches(|c: char| c.is_ascii_digit());
        matches!(before, Some("" | "v")) && !after.starts_with(char::is_alphabetic)
    })
}

fn is_leading(name: &str, at: usize) -> bool {
    matches!(&name[..at], "" | "v")
}

/// The version in `12.4.1-runtime-ubuntu22.04` or `1.7.0.post1`. The lower readings take a variant for a pre-release.
fn read_before_suffix(name: &str, at: usize) -> Option<ReleaseVersion> {
    list_versions_at(name, at).into_iter().max().or_else(|| ReleaseVersion::parse(take_numbers(name, at)))
}

/// The first position at which dots join at least `count` numbers.
fn find_dotted_numbers(name: &str, count: usize) -> Option<usize> {
    (0..name.len()).find(|at| count_numbers(name, *at) >= count)
}

fn count_numbers(name: &str, at: usize) -> usize {
    take_numbers(name, at).split('.').take_while(|number| !number.is_empty()).count()
}

fn take_numbers(name: &str, at: usize) -> &str {
    let rest = name.get(at..).unwrap_or_default();
    rest[..find_end_of_numbers(rest)].trim_end_matches('.')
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
    fn a_ref_in_a_tag_is_short_and_has_only_valid_characters() {
        assert_eq!(spell_ref_in_tag("refs/heads/release/1_4"), "release-1_4");
        assert_eq!(spell_ref_in_tag("refs/tags/@acme/é@1.0+b"), "-acme----1.0-b");
        assert_eq!(spell_ref_in_tag(&format!("refs/tags/{}", "a".repeat(200))), "a".repeat(50));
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

    #[test]
    fn a_suggested_rule_also_fits_later_versions() {
        for (tag, name) in [
            ("v1.0.1", "v{version}"),
            ("v1.5.0-rc.1", "v{version}"),
            ("s3-proxy-1.0.1-alpine3.20", "s3-proxy-{version}-alpine3.20"),
            ("v1.0", "v{major}.{minor}"),
            ("1", "{major}"),
            ("stable", "stable"),
            ("pr-12", "pr-12"),
            ("latest-cuda12.4", "latest-cuda12.4"),
        ] {
            assert_eq!(suggest_rule_name(&tag.parse().unwrap()), name);
        }
    }
}
