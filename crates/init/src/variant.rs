//! A further image in the repository of another image, such as `app:1.4.2-cuda`.

use std::str::FromStr;

/// Leaves room for the commit, the ref and the platform in the tag of a candidate.
const MAX_NAME_CHARS: usize = 20;

/// The name of a variant, such as `cuda`. It has no character with a meaning in TOML, YAML or a shell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageVariant(String);

impl ImageVariant {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The variant in a tag such as `latest-cuda`, `{version}-cuda` or `cuda-latest`.
    pub fn in_suffixed_tag(tag: &str) -> Option<Self> {
        let after_version = || tag.split_once("}-").map(|(_, name)| name);
        tag.strip_prefix("latest-")
            .or_else(after_version)
            .or_else(|| tag.strip_suffix("-latest"))?
            .parse()
            .ok()
    }

    /// Whether a tag of an old job belongs to this variant.
    pub fn has_tag(&self, tag: &str) -> bool {
        tag == self.0 || Self::in_suffixed_tag(tag).as_ref() == Some(self)
    }

    /// The usual names of the tag that follows the newest release. The first one is the default.
    pub fn list_latest_tags(&self) -> [String; 3] {
        [format!("latest-{}", self.0), self.0.clone(), format!("{}-latest", self.0)]
    }
}

impl FromStr for ImageVariant {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let name = text.strip_prefix('-').unwrap_or(text);
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        if is_plain
            && name.starts_with(|first: char| first.is_ascii_alphabetic())
            && name.len() <= MAX_NAME_CHARS
        {
            Ok(Self(name.to_owned()))
        } else {
            Err("use a short name that begins with a letter, such as `cuda` or `alpine3.20`")
        }
    }
}
