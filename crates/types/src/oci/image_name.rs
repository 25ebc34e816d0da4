//! An image as a request names it.

use std::fmt;
use std::str::FromStr;

use super::reference::ReferenceError;
use super::{Reference, Tag, TagOrDigest};

/// A reference that keeps the tag of `IMAGE:TAG@DIGEST`. Readers trust the version in that tag, so checks compare it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ImageName {
    pub reference: Reference,
    /// The tag before a digest. It is never resolved.
    pub pinned_tag: Option<Tag>,
}

impl ImageName {
    /// Adds the pinned tag to a reference that was parsed from `written`.
    pub fn new(reference: Reference, written: &str) -> Self {
        Self { reference, pinned_tag: parse_pinned_tag(written) }
    }

    /// The tag that the registry resolves.
    pub fn resolved_tag(&self) -> Option<&Tag> {
        match &self.reference.target {
            TagOrDigest::Tag(tag) => Some(tag),
            TagOrDigest::Digest(_) => None,
        }
    }

    /// The resolved or the pinned tag.
    pub fn tag(&self) -> Option<&Tag> {
        self.resolved_tag().or(self.pinned_tag.as_ref())
    }
}

fn parse_pinned_tag(written: &str) -> Option<Tag> {
    let (name, _digest) = written.split_once('@')?;
    // After the colon of a port follows a path, which is no valid tag.
    let (_, tag) = name.rsplit_once(':')?;
    tag.parse().ok()
}

impl From<Reference> for ImageName {
    fn from(reference: Reference) -> Self {
        Self { reference, pinned_tag: None }
    }
}

impl FromStr for ImageName {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        Ok(Self::new(text.parse()?, text))
    }
}

impl fmt::Display for ImageName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.pinned_tag, &self.reference.target) {
            (Some(tag), TagOrDigest::Digest(digest)) => {
                write!(f, "{}:{tag}@{digest}", self.reference.repository)
            }
            _ => self.reference.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oci::Digest;

    #[test]
    fn only_a_tag_before_a_digest_is_pinned() {
        let digest = Digest::of(b"");
        for host in ["ghcr.io", "localhost:5000", "[::1]:5000"] {
            for (end, pinned) in [
                (":1.4.2".to_owned(), None),
                (format!("@{digest}"), None),
                (format!(":1.4.2@{digest}"), Some("1.4.2")),
            ] {
                let text = format!("{host}/app{end}");
                let name: ImageName = text.parse().unwrap();
                assert_eq!(name.pinned_tag.as_ref().map(Tag::as_str), pinned, "{text}");
                assert_eq!(name.to_string(), text);
            }
        }
    }
}
