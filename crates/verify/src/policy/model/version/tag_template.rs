//! Tags that are named after the version of their release, as in `{major}.{minor}`.

use std::fmt;

use quorate_types::glob::Glob;

use super::{MAJOR, MINOR, ReleaseVersion, Spelling};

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
    pub(in crate::policy::model) fn specificity(&self) -> usize {
        let text: usize = self.0.iter().filter_map(TagTemplatePart::as_text).map(str::len).sum();
        2 * text + 1 + usize::from(!self.0.contains(&TagTemplatePart::Version))
    }

    /// A glob that matches all tags of the template, and possibly more.
    pub(in crate::policy::model) fn to_glob(&self) -> Glob {
        Glob::new(&self.0.iter().map(|part| part.as_text().unwrap_or("*")).collect::<String>())
    }

    /// The whole version in the name of a tag.
    pub(in crate::policy::model) fn parse_version(&self, tag: &str) -> Option<ReleaseVersion> {
        self.parse_version_or_line(tag).filter(|_| self.0.contains(&TagTemplatePart::Version))
    }

    /// The version or line in the name of a tag: 1.4 in `v1.4-slim`, for `v{major}.{minor}-slim`.
    pub(in crate::policy::model) fn parse_version_or_line(&self, tag: &str) -> Option<ReleaseVersion> {
        ReleaseVersion::parse(&self.read_placeholders(tag)?.join("."))
    }

    /// Whether a tag matches the template. A `{version}` has at least three numbers and the usual spelling, unless
    /// `allow_any_version` is set.
    pub(in crate::policy::model) fn matches(&self, tag: &str, allow_any_version: bool) -> bool {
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
    use super::*;

    fn parse_version(text: &str) -> ReleaseVersion {
        ReleaseVersion::parse(text).unwrap()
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
}
