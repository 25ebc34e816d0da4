//! Versions in git tags, and tags that are named by versions.

use std::cmp::{Ordering, Reverse};
use std::fmt;
use std::ops::RangeInclusive;

use quorate_types::glob::Glob;
use quorate_types::oci::Tag;
use semver::Prerelease;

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
    #[doc(hidden)]
    pub fn from_tag(tag: &Tag) -> Option<Self> {
        Self::parse(tag.as_str().strip_prefix('v').unwrap_or(tag.as_str()))
    }

    /// Whether it is neither a build number nor the date of a nightly build.
    #[doc(hidden)]
    pub fn is_usual(&self) -> bool {
        !self.is_single_number() && !self.is_dashed_date()
    }

    /// Whether the version is valid in Semantic Versioning.
    #[doc(hidden)]
    pub fn is_semver(&self) -> bool {
        semver::Version::parse(&self.text).is_ok()
    }

    /// Whether it is a date such as `2026-01-05`.
    #[doc(hidden)]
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
    #[doc(hidden)]
    #[must_use]
    pub fn to_final_release(&self) -> Self {
        let length = self.numbers.iter().map(|(_, text)| text.len() + 1).sum::<usize>() - 1;
        Self::parse(&self.text[..length]).unwrap_or_else(|| self.clone())
    }

    /// The version at the end of a name such as `web-v1.4.0`, and where it begins. If there are several
    /// candidates, the one with the most numbers: `1.4.0` in `s3-proxy-1.4.0`, not `3`.
    #[doc(hidden)]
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
    #[doc(hidden)]
    pub fn is_release_line(&self) -> bool {
        self.numbers.len() < 3 && !self.is_prerelease()
    }

    /// Whether it is a single number, like a build number.
    #[doc(hidden)]
    pub fn is_single_number(&self) -> bool {
        self.numbers.len() == 1 && !self.is_prerelease()
    }

    /// Whether a tag of this version may name a release of the `other` one: it is equal, or its line.
    pub fn equals_or_is_line_of(&self, other: &Self) -> bool {
        self == other || (self.is_release_line() && other.numbers.starts_with(&self.numbers))
    }

    /// Whether both begin with the same two numbers, as 1.4.2 and 1.4.7 do.
    #[doc(hidden)]
    pub fn shares_minor_line_with(&self, other: &Self) -> bool {
        self.numbers.iter().take(2).eq(other.numbers.iter().take(2))
    }

    /// Whether a tag of this version names exactly the `stated` one. `1.4` names the version 1.4, but is only the line of 1.4.0.
    pub(crate) fn is_whole_name_of(&self, stated: &Self) -> bool {
        self == stated && (!self.is_release_line() || self.numbers.len() >= stated.numbers.len())
    }

    /// Whether both are the same version. `2.0` has the order of `2.0.0`, but may only be its line.
    #[doc(hidden)]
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

/// A git tag that is a version followed by other text, so that its release has no version.
#[derive(Debug, Clone)]
pub struct MalformedVersionTag {
    /// Such as `v1.4.0.post1`.
    pub git_tag: String,
    /// A form that has a version, such as `v1.4.0.1`.
    pub suggestion: String,
}

/// How an image's git tags contain the version.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GitTagTemplate(Option<(String, String)>);

impl GitTagTemplate {
    /// The placeholder for the version.
    const VERSION_PLACEHOLDER: &'static str = "{version}";

    /// Reads `v{version}`, `web/v{version}` or `@scope/pkg@{version}`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (before, after) = text.split_once(Self::VERSION_PLACEHOLDER)?;
        let is_literal =
            |text: &str| !text.contains(['{', '}', '*']) && !text.chars().any(char::is_whitespace);
        if !is_literal(before) || !is_literal(after) {
            return None;
        }
        Some(Self(Some((before.to_owned(), after.to_owned()))))
    }

    /// The version in a git ref. By default, only a `v` may precede it, so that the git tag of one image does not
    /// release another. A build number such as `57`, and `2026-03-16`, only count if the policy sets this form.
    pub fn parse_version(&self, git_ref: &str) -> Option<ReleaseVersion> {
        let tag = git_ref.strip_prefix("refs/tags/")?;
        match &self.0 {
            Some((before, after)) => {
                ReleaseVersion::parse(tag.strip_prefix(before.as_str())?.strip_suffix(after.as_str())?)
            }
            None => ReleaseVersion::parse(tag.strip_prefix('v').unwrap_or(tag))
                .filter(|version| version.numbers.len() > 1 && !version.is_dashed_date()),
        }
    }

    /// Whether a check may refuse a mutable tag because of this version. 0.3.0 ordered releases only by these
    /// versions, and the tags that it wrote stay valid.
    pub(crate) fn is_binding(&self, version: &ReleaseVersion) -> bool {
        if self.0.is_some() { !version.is_python_prerelease() } else { version.is_semver() }
    }

    /// Whether a git ref is a pre-release for `promote`. That includes git tags that have another form than this one.
    pub(crate) fn is_prerelease(&self, git_ref: &str) -> bool {
        match self.parse_version(git_ref) {
            Some(version) => version.is_prerelease(),
            None => git_ref.strip_prefix("refs/tags/").is_some_and(Self::ends_in_prerelease),
        }
    }

    /// Whether a git ref is a pre-release for checks.
    pub(crate) fn is_binding_prerelease(&self, git_ref: &str) -> bool {
        self.parse_version(git_ref)
            .is_some_and(|version| version.is_prerelease() && self.is_binding(&version))
    }

    /// Whether the higher of two versions is the newer one. Without `git_tags`, dates may be nightly builds, or the
    /// project may have changed its scheme in either direction.
    pub(crate) fn can_order(&self, one: &ReleaseVersion, other: &ReleaseVersion) -> bool {
        self.0.is_some() || one.is_date() == other.is_date()
    }

    /// Whether a git tag ends in a pre-release, whatever precedes it: `web-v1.5.0-rc.1` does, and `web-1.5.0-2` does not.
    pub(crate) fn ends_in_prerelease(git_tag: &str) -> bool {
        ReleaseVersion::find_in_name(git_tag).is_some_and(|(_, version)| {
            let suffix = version.prerelease.as_str();
            version.is_python_prerelease()
                || begins_with_prerelease_word(suffix)
                || suffix.starts_with("dev") && version.numbers.len() > 1
        })
    }

    /// Whether a short name or pattern means git tags of the form that the policy sets.
    pub(super) fn is_meant_by(&self, name: &str) -> bool {
        let Some((before, after)) = &self.0 else { return false };

        let version = self.parse_version(&format!("refs/tags/{}", name.replace('*', "1")));
        let is_tag = version.is_some_and(|version| !version.is_python_prerelease());
        is_tag && !name.starts_with('*') || Glob::new(name).matches(&format!("{before}1.0.0{after}"))
    }

    /// If a git tag is a version followed by other text, such as `v1.4.0.post1`: a later git tag that has a version.
    pub(crate) fn suggest_versioned_tag(&self, git_ref: &str) -> Option<String> {
        if self.parse_version(git_ref).is_some() {
            return None;
        }

        let tag = git_ref.strip_prefix("refs/tags/")?;
        let usual_prefix = if tag.starts_with('v') { "v" } else { "" };
        let (before, after) = self.0.as_ref().map_or((usual_prefix, ""), |(before, after)| (before, after));
        let text = tag.strip_prefix(before)?.strip_suffix(after)?;

        let parts = text[..find_end_of_numbers(text)].split('.').take(ReleaseVersion::MAX_NUMBERS);
        let mut numbers: Vec<_> = parts.map_while(ReleaseVersion::parse_number).collect();
        // A single number also begins a commit hash.
        if numbers.len() < 2 {
            return None;
        }

        numbers.resize(ReleaseVersion::MAX_NUMBERS, (0, "0".to_owned()));
        let (last, _) = numbers.pop()?;
        let first: Vec<_> = numbers.into_iter().map(|(_, text)| text).collect();
        Some(format!("{before}{}.{}{after}", first.join("."), last.saturating_add(1)))
    }

    /// The `git_tags` line that would read a version from this ref.
    pub(crate) fn suggest_setting(git_ref: &str) -> Option<String> {
        let tag = git_ref.strip_prefix("refs/tags/")?;
        let (at, _) = ReleaseVersion::find_in_name(tag)?;
        let prefix = &tag[..at];

        // With the prefix `v1.8.0.post`, that git tag would be version 1, and no other would have a version.
        let has_version =
            (prefix.as_bytes().windows(3)).any(|bytes| matches!(bytes, [b'0'..=b'9', b'.', b'0'..=b'9']));
        (!has_version).then(|| format!("git_tags = \"{prefix}{}\"", Self::VERSION_PLACEHOLDER))
    }
}

impl fmt::Display for GitTagTemplate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some((before, after)) => write!(f, "{before}{}{after}", Self::VERSION_PLACEHOLDER),
            None => write!(f, "v{}", Self::VERSION_PLACEHOLDER),
        }
    }
}

/// The name of a tag that contains the version of its release: `{version}`, `{major}.{minor}` or `{major}`,
/// with other text around them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagTemplate(Vec<TagTemplatePart>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum TagTemplatePart {
    Text(String),
    Version,
    /// The first or second number of the version.
    Number(usize),
}

impl TagTemplatePart {
    fn as_text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }
}

impl TagTemplate {
    const PLACEHOLDERS: [(&'static str, TagTemplatePart); 3] = [
        ("{version}", TagTemplatePart::Version),
        ("{major}", TagTemplatePart::Number(MAJOR)),
        ("{minor}", TagTemplatePart::Number(MINOR)),
    ];

    /// Reads a template. `None` if it has no placeholder, or cannot be a tag.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some(at) = rest.find('{') {
            if at > 0 {
                parts.push(TagTemplatePart::Text(rest[..at].to_owned()));
            }
            let (name, part) =
                Self::PLACEHOLDERS.into_iter().find(|(name, _)| rest[at..].starts_with(name))?;
            parts.push(part);
            rest = &rest[at + name.len()..];
        }
        if !rest.is_empty() {
            parts.push(TagTemplatePart::Text(rest.to_owned()));
        }

        let placeholders: Vec<_> = parts.iter().filter(|part| part.as_text().is_none()).collect();
        let has_valid_placeholders = matches!(
            placeholders[..],
            [TagTemplatePart::Version | TagTemplatePart::Number(MAJOR)]
                | [TagTemplatePart::Number(MAJOR), TagTemplatePart::Number(MINOR)]
        );
        // Two adjacent numbers could be read in several ways.
        let are_separated = parts.windows(2).all(|pair| pair.iter().any(|part| part.as_text().is_some()));
        let mut bytes = parts.iter().filter_map(TagTemplatePart::as_text).flat_map(str::bytes);
        let is_valid_tag = !text.starts_with(['.', '-'])
            && bytes.all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-'));

        (has_valid_placeholders && are_separated && is_valid_tag).then_some(Self(parts))
    }

    /// The name of the tag for a release of this version. `None` if the version does not have enough numbers.
    pub(crate) fn format_tag(&self, version: &ReleaseVersion) -> Option<String> {
        self.0
            .iter()
            .map(|part| match part {
                TagTemplatePart::Text(text) => Some(text.clone()),
                TagTemplatePart::Version => Some(version.to_string()),
                TagTemplatePart::Number(at) => version.number_text(*at).map(str::to_owned),
            })
            .collect()
    }

    /// How specific the template is. `{version}` is the least specific placeholder.
    pub(super) fn specificity(&self) -> usize {
        let text: usize = self.0.iter().filter_map(TagTemplatePart::as_text).map(str::len).sum();
        2 * text + 1 + usize::from(!self.0.contains(&TagTemplatePart::Version))
    }

    /// A glob that matches all tags of the template, and possibly more.
    pub(super) fn to_glob(&self) -> Glob {
        Glob::new(&self.0.iter().map(|part| part.as_text().unwrap_or("*")).collect::<String>())
    }

    /// The whole version in the name of a tag.
    pub(super) fn parse_version(&self, tag: &str) -> Option<ReleaseVersion> {
        self.parse_version_or_line(tag).filter(|_| self.0.contains(&TagTemplatePart::Version))
    }

    /// The version or line in the name of a tag: 1.4 in `v1.4-slim`, for `v{major}.{minor}-slim`.
    pub(super) fn parse_version_or_line(&self, tag: &str) -> Option<ReleaseVersion> {
        ReleaseVersion::parse(&self.read_placeholders(tag)?.join("."))
    }

    /// Whether a tag matches the template. A `{version}` has at least three numbers and the usual spelling, unless
    /// `allow_any_version` is set.
    pub(super) fn matches(&self, tag: &str, allow_any_version: bool) -> bool {
        if !self.0.contains(&TagTemplatePart::Version) {
            return self.read_placeholders(tag).is_some();
        }
        self.parse_version(tag).is_some_and(|version| {
            allow_any_version || version.numbers.len() > 2 && version.spelling == Spelling::Usual
        })
    }

    /// The text that a tag has for each placeholder. `None` if the tag does not have the form of the template.
    fn read_placeholders<'t>(&self, tag: &'t str) -> Option<Vec<&'t str>> {
        let mut rest = tag;
        let mut values = Vec::new();
        for (at, part) in self.0.iter().enumerate() {
            let value = match (part, self.0.get(at + 1)) {
                (TagTemplatePart::Text(text), _) => {
                    rest = rest.strip_prefix(text.as_str())?;
                    continue;
                }
                (TagTemplatePart::Number(_), _) => rest.split(|c: char| !c.is_ascii_digit()).next()?,
                // Only text can follow a version.
                (TagTemplatePart::Version, Some(TagTemplatePart::Text(end))) => rest.strip_suffix(end)?,
                (TagTemplatePart::Version, _) => rest,
            };
            values.push(value);
            rest = &rest[value.len()..];
        }
        (rest.is_empty() && !values.contains(&"")).then_some(values)
    }
}

impl fmt::Display for TagTemplate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|part| match part {
            TagTemplatePart::Text(text) => f.write_str(text),
            TagTemplatePart::Version => f.write_str("{version}"),
            TagTemplatePart::Number(MAJOR) => f.write_str("{major}"),
            TagTemplatePart::Number(_) => f.write_str("{minor}"),
        })
    }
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
    fn only_git_tags_orders_dates_and_other_versions() {
        let (default, stated) = (GitTagTemplate::default(), GitTagTemplate::parse("v{version}").unwrap());
        for date in ["2025.12.01", "2025.12.1", "2026.3", "20260316.1", "2026.04.01-beta"].map(parse_version)
        {
            assert!(default.can_order(&date, &parse_version("2024.01.05")), "{date}");
            for other in ["1.0.1", "26.04", "131.0.6778.85", "10000.1"].map(parse_version) {
                assert!(
                    !default.can_order(&date, &other) && stated.can_order(&date, &other),
                    "{date} {other}"
                );
            }
        }
    }

    #[test]
    fn a_git_tag_only_states_the_version_of_its_own_image() {
        for (written, git_ref, read) in [
            ("", "refs/tags/v1.4.3", Some("1.4.3")),
            ("", "refs/tags/1.4.3", Some("1.4.3")),
            ("", "refs/tags/v1.4", Some("1.4")),
            ("", "refs/tags/v0.2.1.0-rc1", Some("0.2.1.0-rc1")),
            ("", "refs/tags/v1.8.0rc1", Some("1.8.0rc1")),
            ("", "refs/tags/2026.03.16", Some("2026.03.16")),
            ("", "refs/tags/2026-03-16", None),
            ("{version}", "refs/tags/2026-03-16", Some("2026-03-16")),
            ("", "refs/tags/v2", None),
            ("", "refs/tags/web-v1.4.3", None),
            ("", "refs/heads/v1.4.3", None),
            ("v{version}", "refs/tags/v1.4", Some("1.4")),
            ("v{version}", "refs/tags/1.4", None),
            ("{version}", "refs/tags/2026.03.16", Some("2026.03.16")),
            ("web-v{version}", "refs/tags/web-v1.4.3", Some("1.4.3")),
            ("web-v{version}", "refs/tags/api-v1.4.3", None),
            ("web/v{version}", "refs/tags/web/v1.4.3-rc.1", Some("1.4.3-rc.1")),
            ("@scope/pkg@{version}", "refs/tags/@scope/pkg@1.2.3", Some("1.2.3")),
        ] {
            let tags = if written.is_empty() {
                GitTagTemplate::default()
            } else {
                GitTagTemplate::parse(written).unwrap()
            };
            assert_eq!(
                tags.parse_version(git_ref).map(|v| v.to_string()).as_deref(),
                read,
                "{written} {git_ref}"
            );
        }
        for bad in ["", "v", "v*", "{version}{version}", "{version} "] {
            assert_eq!(GitTagTemplate::parse(bad), None, "{bad}");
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

    #[test]
    fn git_tags_makes_each_version_binding_except_for_python_prereleases() {
        let forms = [GitTagTemplate::default(), GitTagTemplate::parse("v{version}").unwrap()];
        for (version, expected) in
            [("1.5.0-rc.1", [true, true]), ("1.5", [false, true]), ("1.5.0rc1", [false, false])]
        {
            assert_eq!(
                forms.each_ref().map(|form| form.is_binding(&parse_version(version))),
                expected,
                "{version}"
            );
        }
    }

    #[test]
    fn the_suggested_line_reads_the_git_tag() {
        for (tag, line) in [
            ("web-v1.4.3", Some("git_tags = \"web-v{version}\"")),
            ("web/v1.4.3", Some("git_tags = \"web/v{version}\"")),
            ("@scope/pkg@1.2.3-rc.1", Some("git_tags = \"@scope/pkg@{version}\"")),
            ("2026.03.16", Some("git_tags = \"{version}\"")),
            ("v1.4", Some("git_tags = \"v{version}\"")),
            ("s3-proxy-1.4.0", Some("git_tags = \"s3-proxy-{version}\"")),
            ("web-v1.8.0rc1", Some("git_tags = \"web-v{version}\"")),
            ("v1.8.0.post1", None),
            ("nightly", None),
        ] {
            let git_ref = format!("refs/tags/{tag}");
            assert_eq!(GitTagTemplate::suggest_setting(&git_ref).as_deref(), line, "{tag}");
            if let Some(line) = line {
                let tags = GitTagTemplate::parse(line.split('"').nth(1).unwrap()).unwrap();
                assert!(tags.parse_version(&git_ref).is_some(), "{tag}");
            }
        }
    }

    #[test]
    fn a_prerelease_is_known_after_any_prefix() {
        let is_prerelease = |git_tag: &&str| GitTagTemplate::ends_in_prerelease(git_tag);
        assert_eq!(
            "web-v1.5.0-rc.1 v2-rc1 web/1.5b1 pkg@1.5.0-dev.3".split(' ').find(|tag| !is_prerelease(tag)),
            None
        );
        assert_eq!(
            "web-v1.5.0 web-1.5.0-2 nightly pre-1.5 build-7-devices".split(' ').find(is_prerelease),
            None
        );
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
    fn templates_name_and_recognise_tags() {
        for (template, named, fits, others) in [
            (
                "{version}",
                "1.4.3",
                vec!["1.4.3", "1.4.3-rc.1", "2026.03.16"],
                vec!["1.4", "1", "latest", "v1.4.3"],
            ),
            ("v{version}-cuda", "v1.4.3-cuda", vec!["v0.0.1-cuda"], vec!["v0.0.1", "0.0.1-cuda"]),
            ("{major}.{minor}", "1.4", vec!["10.0"], vec!["1", "1.4.3", "1.x"]),
            ("{major}", "1", vec!["12"], vec!["1.4", "v1", ""]),
            ("v{major}-slim", "v1-slim", vec!["v2-slim"], vec!["v2"]),
        ] {
            let parsed = TagTemplate::parse(template).unwrap();
            assert_eq!(parsed.to_string(), template);
            assert_eq!(parsed.format_tag(&parse_version("1.4.3")).as_deref(), Some(named));
            assert!(parsed.matches(named, false), "{template} {named}");
            let whole = template.contains("{version}").then(|| parse_version("1.4.3"));
            assert_eq!(parsed.parse_version(named), whole, "{template}");
            for tag in fits {
                assert!(parsed.matches(tag, false), "{template} {tag}");
            }
            for tag in others {
                assert!(!parsed.matches(tag, false), "{template} {tag}");
            }
        }
        assert!(TagTemplate::parse("{version}").unwrap().matches("1.4", true));
        assert_eq!(TagTemplate::parse("{major}.{minor}").unwrap().format_tag(&parse_version("7")), None);
        for bad in [
            "latest",
            "{minor}",
            "{major}{minor}",
            "{version}.{major}",
            "{patch}",
            "-{version}",
            "{version}*",
            "{",
            "{version}}",
        ] {
            assert_eq!(TagTemplate::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn tag_names_give_hints_about_newer_versions() {
        for (tag, other, newer) in [
            ("1.5.0", "1.4.3", true),
            ("1.4.3", "1.4.3", false),
            ("1.4.2", "1.4.3", false),
            ("1.5.0-rc.1", "1.5.0", false),
            ("1.5", "1.4.3", true),
            ("1.4", "1.4.3", true),
            ("1.3", "1.4.3", false),
            ("1", "1.4.3", true),
            ("2", "1.4.3", true),
        ] {
            assert_eq!(parse_version(tag).may_name_newer_than(&parse_version(other)), newer, "{tag} {other}");
        }
        let line = |template: &str, tag: &str| {
            Some(TagTemplate::parse(template)?.parse_version_or_line(tag)?.to_string())
        };
        assert_eq!(line("v{major}.{minor}-slim", "v1.4-slim").as_deref(), Some("1.4"));
        for (template, tag) in [("{major}.{minor}", "1"), ("{major}", "x"), ("{major}", "1.4")] {
            assert_eq!(line(template, tag), None, "{template} {tag}");
        }
        let within = |name: &str| ReleaseVersion::find_in_name(name).map(|(_, version)| version.to_string());
        assert_eq!(within("release-1.5.0").as_deref(), Some("1.5.0"));
        assert_eq!(within("build-17").as_deref(), Some("17"));
        assert_eq!(within("stable"), None);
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

    #[test]
    fn a_version_followed_by_other_text_gets_a_form_with_four_numbers() {
        for (form, git_tag, expected) in [
            ("", "v1.4.0.post1", Some("v1.4.0.1")),
            ("", "1.1.1c", Some("1.1.1.1")),
            ("", "v2026.03_fix", Some("v2026.03.0.1")),
            ("", "v1.2.3.4.5", Some("v1.2.3.5")),
            ("web-v{version}", "web-v1.4.0.post1", Some("web-v1.4.0.1")),
            ("{version}/web", "1.4.0.post1/web", Some("1.4.0.1/web")),
            ("", "v1.4.0", None),
            ("", "v1.5.0rc1", None),
            ("", "nightly", None),
            ("", "5f1c2d9", None),
            ("", "2026-03-16", None),
            ("", "web-v1.4.0.post1", None),
            ("web-v{version}", "v1.4.0.post1", None),
            ("{version}/web", "1.4.0/api", None),
        ] {
            let template = GitTagTemplate::parse(form).unwrap_or_default();
            let suggested = template.suggest_versioned_tag(&format!("refs/tags/{git_tag}"));
            assert_eq!(suggested.as_deref(), expected, "{git_tag}");
            assert!(
                suggested.is_none_or(|tag| template.parse_version(&format!("refs/tags/{tag}")).is_some())
            );
        }
    }
}
