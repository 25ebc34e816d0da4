//! The values of `--git-tags` and `--image-tags`.

use std::str::FromStr;

use quorate_types::oci::Tag;
use quorate_verify::policy::model::version::ReleaseVersion;

use crate::tag_trigger::{PatternStart, TagTrigger};

/// The git tags that start a release, as the user wrote them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GitTagPattern {
    pub(crate) trigger: TagTrigger,
    text: String,
}

/// The text before the version in the tags of an image, such as `v`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageTagPrefix(String);

impl GitTagPattern {
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl ImageTagPrefix {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for GitTagPattern {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let to_pattern = |item: &str| {
            let item = item.trim_start_matches("refs/tags/");
            let prefix = find_version_prefix(item).filter(|prefix| !prefix.contains(['!', '*', '[']));
            prefix.map_or_else(|| item.to_owned(), format_usual_pattern)
        };
        let patterns: Vec<String> =
            text.split([',', ' ']).filter(|item| !item.is_empty()).map(to_pattern).collect();
        let trigger = if text.starts_with('/') {
            TagTrigger::from_expression(text)
        } else if patterns.iter().all(|pattern| pattern.contains(['!', '*', '['])) {
            TagTrigger::from_patterns(patterns)
        } else {
            TagTrigger::Unreadable
        };

        let starts = trigger.list_starts();
        let prefixes: Vec<_> = starts.iter().map(PatternStart::version_prefix).collect();
        if prefixes.is_empty() || prefixes.windows(2).any(|pair| pair[0] != pair[1]) {
            return Err("name one form of git tags, such as `v*`, `[0-9]*` or `web-v{version}`");
        }
        Ok(Self { trigger, text: text.to_owned() })
    }
}

impl FromStr for ImageTagPrefix {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let prefix =
            text.strip_suffix('*').or_else(|| find_version_prefix(text)).or((text == "v").then_some(text));
        let prefix = prefix.filter(|prefix| format!("{prefix}1").parse::<Tag>().is_ok());
        prefix.map(|prefix| Self(prefix.to_owned())).ok_or(
            "name the tag of one version, such as `v1.4.2` or `{version}`. For a suffix, use `--variant`; for other tags, edit \
             `[[image.tag]]` in the new policy",
        )
    }
}

/// The pattern of a workflow for all versions after this text.
pub(crate) fn format_usual_pattern(prefix: &str) -> String {
    if prefix == "v" { "v*".to_owned() } else { format!("{prefix}[0-9]*") }
}

/// The `v` of a form such as `v{version}`, or of an example such as `v1.4.2`.
fn find_version_prefix(text: &str) -> Option<&str> {
    let placeholders = ["{{version}}", "{version}", "X.Y.Z", "x.y.z"];
    placeholders.iter().find_map(|placeholder| text.strip_suffix(placeholder)).or_else(|| {
        let (at, _) = ReleaseVersion::find_in_name(text).filter(|(_, version)| !version.is_prerelease())?;
        text.get(..at)
    })
}
