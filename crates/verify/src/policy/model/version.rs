//! The version of a release: its spellings, its order, and its relations to other versions.

mod git_tag_template;
mod tag_template;

use std::cmp::{Ordering, Reverse};
use std::fmt;
use std::ops::RangeInclusive;

use quorate_types::oci::Tag;
use semver::Prerelease;

pub use self::git_tag_template::{GitTagTemplate, MalformedVersionTag};
pub use self::tag_template::TagTemplate;

// The positions of the numbers in a version.
pub(super) const MAJOR: usize = 0;
const MINOR: usize = 1;

/// Words with which a suffix names a pre-release, as in `1.5.0-rc.1`. Other suffixes name a variant, as in `1.5.0-alpine`.
const PRERELEASE_WORDS: [&str; 5] = ["alpha", "beta", "pre", "preview", "rc"];
/// The years with which a version is read as a date.
const YEARS: RangeInclusive<u64> = 1970..=2999;
/// The characters that PEP 440 allows around a word such as `rc`.
const PYTHON_SEPARATORS: [char; 3] = ['.', '_', '-'];

/// A version: one to four numbers, and an optional pre-release. Build metadata is ignored, because it has no
/// precedence.
#[derive(Debug, Clone)]
pub struct ReleaseVersion {
    /// Each number with its text: the `03` of a calendar version stays `03`.
    pub(super) numbers: Box<[(u64, String)]>,
    prerelease: Prerelease,
    /// The number of a Python development release, which precedes the same version without it.
    development: Option<u64>,
    spelling: Spelling,
    /// The version as it is written, without build metadata.
    text: Box<str>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Spelling {
    /// `1.4`, `2026.03.16` or `1.5.0-rc.1`.
    Usual,
    /// `2026-03-16`.
    DashedDate,
    /// `1.5.0rc1`, `1.5b1` or `1.5.0.dev1`.
    Python,
}

impl ReleaseVersion {
    /// The maximum count of numbers. Debian and Chromium use four.
    const MAX_NUMBERS: usize = 4;

    /// Reads `1.4.2`, `1.4`, `2026.03.16`, `2026-03-16`, `1.5.0-rc.1+build` or `1.5.0rc1`.
    pub fn parse(text: &str) -> Option<Self> {
        let (text, build) = text.split_once('+').map_or((text, None), |(text, build)| (text, Some(build)));
        if build.is_some_and(|build| semver::BuildMetadata::new(build).map_or(true, |b| b.is_empty())) {
            return None;
        }

        let version = Self::parse_dashed_date(text)
            .or_else(|| Self::parse_usual(text))
            .or_else(|| Self::parse_python(text))?;
        Some(Self { text: text.into(), ..version })
    }

    fn parse_usual(text: &str) -> Option<Self> {
        let (numbers, pre) = text.split_once('-').map_or((text, None), |(text, pre)| (text, Some(pre)));
        let prerelease = match pre {
            Some(pre) => Prerelease::new(pre).ok().filter(|pre| !pre.is_empty())?,
            None => Prerelease::EMPTY,
        };

        let numbers: Box<[_]> = numbers.split('.').map(Self::parse_number).collect::<Option<_>>()?;
        let version =
            Self { numbers, prerelease, development: None, spelling: Spelling::Usual, text: text.into() };
        (version.numbers.len() <= Self::MAX_NUMBERS).then_some(version)
    }

    fn parse_dashed_date(text: &str) -> Option<Self> {
        if !matches!(text.as_bytes(), [_, _, _, _, b'-', _, _, b'-', _, _, ..]) {
            return None;
        }

        let version = Self::parse_usual(&text.replacen('-', ".", 2))?;
        let digits = version.numbers.iter().map(|(_, text)| text.len());
        digits.take(3).eq([4, 2, 2]).then_some(Self { spelling: Spelling::DashedDate, ..version })
    }

    /// Reads the pre-releases and development releases of PEP 440. `1.5rc1` is equal to `1.5-rc.1`.
    fn parse_python(text: &str) -> Option<Self> {
        let numbers = text[..find_end_of_numbers(text)].trim_end_matches('.');
        let suffix = text[numbers.len()..].to_ascii_lowercase();
        let (stage, development) = match suffix.split_once("dev") {
            Some((stage, number)) => {
                (stage.strip_suffix(PYTHON_SEPARATORS).unwrap_or(stage), Some(parse_python_number(number)?))
            }
            None => (suffix.as_str(), None),
        };

        let stage = stage.strip_prefix(PYTHON_SEPARATORS).unwrap_or(stage);
        let (word, number) =
            stage.split_at(stage.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(stage.len()));
        // `1.1.1c` is a final release, and `12b3456` is a commit hash.
        if word.len() == 1 && (number.is_empty() || !numbers.contains('.')) {
            return None;
        }

        let prerelease = match word {
            // In SemVer, a number sorts before every word, so `1.0.dev1` comes before `1.0a1`.
            "" if stage.is_empty() && development.is_some() => "0".to_owned(),
            "a" | "alpha" => format!("alpha.{}", parse_python_number(number)?),
            "b" | "beta" => format!("beta.{}", parse_python_number(number)?),
            "c" | "rc" | "pre" | "preview" => format!("rc.{}", parse_python_number(number)?),
            _ => return None,
        };
        let version = Self::parse_usual(&format!("{numbers}-{prerelease}"))?;
        Some(Self { development, spelling: Spelling::Python, ..version })
    }

    /// Parses one number of a version, and keeps its spelling.
    fn parse_number(text: &str) -> Option<(u64, String)> {
        if text.is_empty() || !text.bytes().all(|b| b.is_ascii_digit()) {
            return None;
        }
        Some((text.parse().ok()?, text.to_owned()))
    }

    /// The version in a tag such as `v1.4.2` or `1.4`.
    pub fn from_tag(tag: &Tag) -> Option<Self> {
        Self::parse(tag.as_str().strip_prefix('v').unwrap_or(tag.as_str()))
    }

    /// Whether it is neither a build number nor the date of a nightly build.
    pub fn is_usual(&self) -> bool {
        !self.is_single_number() && !self.is_dashed_date()
    }

    /// Whether the version is valid in Semantic Versioning.
    pub fn is_semver(&self) -> bool {
        semver::Version::parse(&self.text).is_ok()
    }

    /// Whether it is a date such as `2026-01-05`.
    pub fn is_dashed_date(&self) -> bool {
        self.spelling == Spelling::DashedDate
    }

    /// Whether the first number is a year or a day, as in `2026.03.16`, `2026.3` or `20260316.1`.
    pub(crate) fn is_date(&self) -> bool {
        let is_year_or_day = |number: u64| YEARS.contains(&number) || YEARS.contains(&(number / 10_000));
        self.numbers.first().is_some_and(|(number, _)| is_year_or_day(*number))
    }

    pub(crate) fn is_python_prerelease(&self) -> bool {
        self.spelling == Spelling::Python
    }

    /// The final release that follows a pre-release: 1.5.0 for `1.5.0rc1`.
    #[must_use]
    pub fn to_final_release(&self) -> Self {
        let length = self.numbers.iter().map(|(_, text)| text.len() + 1).sum::<usize>() - 1;
        Self::parse(&self.text[..length]).unwrap_or_else(|| self.clone())
    }

    /// The version at the end of a name such as `web-v1.4.0`, and where it begins. If there are several
    /// candidates, the one with the most numbers: `1.4.0` in `s3-proxy-1.4.0`, not `3`.
    pub fn find_in_name(name: &str) -> Option<(usize, Self)> {
        let versions = list_number_starts(name).filter_map(|at| Some((at, Self::parse(&name[at..])?)));
        versions.max_by_key(|(at, version)| (version.numbers.len(), Reverse(*at)))
    }

    /// Whether a tag with this version in its name may name a newer release than `other`. `1.5` may name any
    /// 1.5.x.
    pub(crate) fn may_name_newer_than(&self, other: &Self) -> bool {
        let numbers = |version: &Self| -> Vec<u64> {
            let numbers = version.numbers.iter().map(|(number, _)| *number).chain(std::iter::repeat(0));
            numbers.take(self.numbers.len()).collect()
        };
        if self.is_release_line() { numbers(self) >= numbers(other) } else { self > other }
    }

    /// Whether this is a pre-release.
    pub fn is_prerelease(&self) -> bool {
        !self.prerelease.is_empty()
    }

    /// Whether it has fewer than three numbers, like the line `1.4`.
    pub fn is_release_line(&self) -> bool {
        self.numbers.len() < 3 && !self.is_prerelease()
    }

    pub(crate) fn has_several_numbers(&self) -> bool {
        self.numbers.len() > 1
    }

    /// Whether it is a single number, like a build number.
    pub fn is_single_number(&self) -> bool {
        self.numbers.len() == 1 && !self.is_prerelease()
    }

    /// Whether a tag of this version may name a release of the `other` one: it is equal, or its line. `1.4.2`, `1.4` and `1`
    /// may all name 1.4.2, but `1.4.2` does not name 1.4.
    pub fn equals_or_is_line_of(&self, other: &Self) -> bool {
        self == other || (self.is_release_line() && other.numbers.starts_with(&self.numbers))
    }

    /// Whether both begin with the same two numbers, as 1.4.2 and 1.4.7 do.
    pub fn shares_minor_line_with(&self, other: &Self) -> bool {
        self.numbers.iter().take(2).eq(other.numbers.iter().take(2))
    }

    /// Whether a tag of this version names exactly the `stated` one. `1.4` names the version 1.4, but is only the line of 1.4.0.
    pub(crate) fn is_whole_name_of(&self, stated: &Self) -> bool {
        self == stated && (!self.is_release_line() || self.numbers.len() >= stated.numbers.len())
    }

    /// Whether both are the same version. Unlike `==`, this tells 2.0 from 2.0.0: they have the same order, but the git tag
    /// `v2.0` may move on to 2.0.1.
    pub fn is_same_as(&self, other: &Self) -> bool {
        self.is_whole_name_of(other) && other.is_whole_name_of(self)
    }

    /// Whether it comes from a moving git tag, such as `v1.4` on a commit that also has the version 1.4.2.
    pub(crate) fn is_line_among(&self, versions: &[Self]) -> bool {
        self.is_release_line()
            && versions.iter().any(|other| other > self && self.equals_or_is_line_of(other))
    }

    /// The first three numbers, for version ranges.
    pub(super) fn to_semver(&self) -> semver::Version {
        let number = |at: usize| self.numbers.get(at).map_or(0, |(number, _)| *number);
        let mut version = semver::Version::new(number(0), number(1), number(2));
        version.pre = self.prerelease.clone();
        version
    }

    pub(super) fn number_text(&self, index: usize) -> Option<&str> {
        self.numbers.get(index).map(|(_, text)| text.as_str())
    }
}

impl fmt::Display for ReleaseVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The precedence of Semantic Versioning. Missing numbers count as 0.
impl Ord for ReleaseVersion {
    fn cmp(&self, other: &Self) -> Ordering {
        let numbers = |version: &Self| {
            let mut numbers = [0; Self::MAX_NUMBERS];
            for (slot, (number, _)) in numbers.iter_mut().zip(&version.numbers) {
                *slot = *number;
            }
            numbers
        };
        let development = |version: &Self| (version.development.is_none(), version.development);

        (numbers(self), &self.prerelease, development(self)).cmp(&(
            numbers(other),
            &other.prerelease,
            development(other),
        ))
    }
}

impl PartialOrd for ReleaseVersion {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for ReleaseVersion {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for ReleaseVersion {}

/// The positions in a name at which a version can begin.
pub(super) fn list_number_starts(name: &str) -> impl Iterator<Item = usize> {
    let is_start = |(at, c): &(usize, char)| {
        let before = name[..*at].chars().next_back();
        c.is_ascii_digit() && !before.is_some_and(|c| c.is_ascii_digit() || matches!(c, '.' | '+'))
    };
    name.char_indices().filter(is_start).map(|(at, _)| at)
}

/// Whether a suffix such as `-rc.1` begins with a word for pre-releases.
pub(super) fn begins_with_prerelease_word(suffix: &str) -> bool {
    let mut words = suffix.trim_start_matches(['-', '_']).split(|c: char| !c.is_ascii_alphabetic());
    let word = words.next().unwrap_or_default();
    PRERELEASE_WORDS.iter().any(|known| word.eq_ignore_ascii_case(known))
}

/// The number after a word such as `rc`. Without digits, it is 0.
fn parse_python_number(text: &str) -> Option<u64> {
    if text.is_empty() {
        return Some(0);
    }
    let (number, _) = ReleaseVersion::parse_number(text.strip_prefix(PYTHON_SEPARATORS).unwrap_or(text))?;
    Some(number)
}

pub(super) fn find_end_of_numbers(name: &str) -> usize {
    name.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(name.len())
}

/// Whether a tag is a final version of three or more numbers, such as `2.0.7` or `v2.0.7`.
pub(crate) fn is_final_version_tag(tag: &Tag) -> bool {
    // Nightly builds have tags such as `2026-03-16`.
    ReleaseVersion::from_tag(tag).is_some_and(|version| {
        !version.is_prerelease() && !version.is_release_line() && !version.is_dashed_date()
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parse_version(text: &str) -> ReleaseVersion {
        ReleaseVersion::parse(text).unwrap()
    }

    #[test]
    fn versions_have_semantic_precedence() {
        let rising = [
            "0.9",
            "1.0.0.dev1",
            "1.0.dev2",
            "1.0.0-alpha",
            "1.0a1.dev1",
            "1.0.0-alpha.1",
            "1.0.0a2",
            "1.0.0b1",
            "1.0.0.RC1",
            "1.0.0-rc.2",
            "1.0rc9",
            "1.0.0-rc.10",
            "1.0.0",
            "1.0.0.1",
            "1.2.0",
            "1.10.0",
            "2026.03.16",
            "2026-03-17",
            "2026-03-17.1",
            "2026.11.2",
        ];
        for (at, one) in rising.iter().enumerate() {
            for (other_at, other) in rising.iter().enumerate() {
                assert_eq!(parse_version(one).cmp(&parse_version(other)), at.cmp(&other_at), "{one} {other}");
            }
        }
        assert_eq!(parse_version("1.4"), parse_version("1.4.0+build.7"));
        assert_eq!(parse_version("2026.03.16").to_string(), "2026.03.16");
        assert_eq!(parse_version("1.5.0-rc.1+build").to_string(), "1.5.0-rc.1");
        assert_eq!(parse_version("1.5rc1"), parse_version("1.5.0-rc.1"));
        for (text, release) in [("1.5.0rc1", "1.5.0"), ("1.5.dev", "1.5"), ("2026-03-16-rc1", "2026-03-16")] {
            let version = parse_version(text);
            assert!(version.is_prerelease() && !version.to_final_release().is_prerelease(), "{text}");
            assert_eq!([version.to_string(), version.to_final_release().to_string()], [text, release]);
        }
        for bad in [
            "1.1.1c",
            "12b3456",
            "1.5rc1x",
            "1.5..rc1",
            "1.5.0.post1",
            "rc1",
            "",
            "1.",
            ".1",
            "1..2",
            "v1",
            "1.2.3.4.5",
            "1.x",
            "1.2-",
            "1.2+",
            "1.2.3-é",
            "+1",
            "99999999999999999999",
        ] {
            assert_eq!(ReleaseVersion::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn a_line_is_not_the_whole_name_of_a_version_with_more_numbers() {
        for (tag, stated, expected) in [
            ("1.4", "1.4", true),
            ("1.4.0", "1.4", true),
            ("1.4.0", "1.4.0.0", true),
            ("1.4", "1.4.0", false),
            ("1.4.1", "1.4.0", false),
        ] {
            assert_eq!(
                parse_version(tag).is_whole_name_of(&parse_version(stated)),
                expected,
                "{tag}, {stated}"
            );
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn a_version_keeps_its_text(text in "[0-9]{1,4}([.-][0-9]{1,2}){0,3}([._-]?(a|rc|dev|é)?[._-]?[0-9]?){0,2}") {
            if let Some(version) = ReleaseVersion::parse(&text) {
                assert_eq!(version.to_string(), text);
                assert!(version <= version.to_final_release() && !version.to_final_release().is_prerelease());
            }
        }
    }

    #[test]
    fn a_tag_covers_its_version_or_its_line() {
        let covers = |tag: &str, other: &str| {
            ReleaseVersion::parse(tag).unwrap().equals_or_is_line_of(&ReleaseVersion::parse(other).unwrap())
        };
        for (tag, other) in [("1.4.2", "1.4.2"), ("1.4", "1.4.2"), ("2026.03", "2026.03"), ("1", "1.4.2")] {
            assert!(covers(tag, other), "{tag} {other}");
        }
        for (tag, other) in [("1.4.2", "1.4.3"), ("1.4", "1.5.0"), ("2026.03", "2025.11"), ("1.4.2", "1.4")] {
            assert!(!covers(tag, other), "{tag} {other}");
        }
    }
}
