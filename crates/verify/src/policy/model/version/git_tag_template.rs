//! How git tags contain the version of a release, as in `web-v{version}`.

use std::fmt;

use quorate_types::glob::Glob;

use super::{ReleaseVersion, begins_with_prerelease_word, find_end_of_numbers};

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

    /// The part of an image tag that follows the prefix of these git tags. An image tag cannot contain `/` or `@`, so jobs
    /// replace such characters, as in `web-v1.4.2` for `web/v1.4.2`.
    pub(crate) fn strip_prefix_in_image_tag<'n>(&self, name: &'n str) -> Option<&'n str> {
        let (before, _) = self.0.as_ref()?;
        let (prefix, rest) = name.split_at_checked(before.len())?;
        let is_same = |(own, other): (u8, u8)| {
            own == other || !own.is_ascii_alphanumeric() && !other.is_ascii_alphanumeric()
        };
        before.bytes().zip(prefix.bytes()).all(is_same).then_some(rest)
    }

    /// Whether a git ref is a pre-release. That includes git tags that have another form than this one.
    pub(crate) fn is_prerelease(&self, git_ref: &str) -> bool {
        match self.parse_version(git_ref) {
            Some(version) => version.is_prerelease(),
            None => git_ref.strip_prefix("refs/tags/").is_some_and(Self::ends_in_prerelease),
        }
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
    pub(in crate::policy::model) fn is_meant_by(&self, name: &str) -> bool {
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

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_version(text: &str) -> ReleaseVersion {
        ReleaseVersion::parse(text).unwrap()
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
