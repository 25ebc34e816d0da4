//! The version and the commit that users would read in the name of a tag.

use std::cmp::Reverse;

use quorate_types::oci::Tag;

use super::exact::{is_commit_hash, list_commit_words, list_versions_in_tag};
use crate::policy::model::ImageRule;
use crate::policy::model::tag::{TagKind, TagPattern, TagRule};
use crate::policy::model::version::{ReleaseVersion, find_end_of_numbers, list_number_starts};

/// The versions that the name of a tag suggests.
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
            readings: first.map(|at| list_readings(name, at)).unwrap_or_default(),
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

/// The name of a tag rule for this tag, and for the same tag of later releases: `v{version}` for `v1.0.1`.
pub fn suggest_rule_name(tag: &Tag) -> String {
    let name = tag.as_str();
    let replace_version = |at: usize| {
        // The shortest reading leaves the name of a variant, such as `-alpine`.
        let version = list_readings(name, at).pop()?;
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

fn list_readings(name: &str, at: usize) -> Vec<ReleaseVersion> {
    name[at..].parse().map(|rest| list_versions_in_tag(&rest)).unwrap_or_default()
}

/// The version in `12.4.1-runtime-ubuntu22.04` or `1.7.0.post1`. The lower readings take a variant for a pre-release.
fn read_before_suffix(name: &str, at: usize) -> Option<ReleaseVersion> {
    list_readings(name, at).into_iter().max().or_else(|| ReleaseVersion::parse(take_numbers(name, at)))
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
