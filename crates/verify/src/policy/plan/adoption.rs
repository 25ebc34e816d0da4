//! The values of `--adopt`, and whether `promote` and `status` advise that option for a tag that cannot leave an unapproved image.
//!
//! That image may be a newer release that has lost its approval. `--adopt` would then move the tag back (invariant 36).

use std::fmt;
use std::str::FromStr;

use quorate_types::oci::Digest;

use super::current_tag::CurrentTag;
use super::moves::CurrentTagTarget;
use super::release_tags::{ReleaseTags, TagChange, TagForm};

/// An unapproved image that moving tags may leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AdoptedImage {
    /// For each tag, its [previous release](super::previous_release), if that has no votes.
    Previous,
    Digest(Digest),
}

impl AdoptedImage {
    const PREVIOUS: &'static str = "previous";
}

/// A tag is not accepted, because it could move after the user has checked its image.
impl FromStr for AdoptedImage {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == Self::PREVIOUS {
            return Ok(Self::Previous);
        }
        text.parse().map(Self::Digest).map_err(|error| {
            format!("{error}; write `previous`, or the digest that `quorate resolve IMAGE:TAG` prints")
        })
    }
}

impl fmt::Display for AdoptedImage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Previous => f.write_str(Self::PREVIOUS),
            Self::Digest(digest) => write!(f, "{digest}"),
        }
    }
}

/// The strongest sign that the unapproved image under a tag is a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReleaseSign {
    Nothing,
    VoteWithoutVersion,
    VoteForVersion,
    /// The image also has the tag of a higher version than the promoted one.
    HigherVersionTag,
}

/// The place of `--adopt` in the advice. For several tags, the lowest value applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AdoptAdvice {
    Never,
    /// Only a person knows whether the image is a release.
    IfMovedByHand,
    /// No release job has moved the tag.
    Remedy,
}

impl ReleaseSign {
    pub fn under_tag(current: &CurrentTag) -> Self {
        match current.target {
            _ if current.higher_version_tag.is_some() => Self::HigherVersionTag,
            CurrentTagTarget::Former { version: Some(_), .. } => Self::VoteForVersion,
            CurrentTagTarget::Former { version: None, .. } => Self::VoteWithoutVersion,
            _ => Self::Nothing,
        }
    }

    /// The advice for a promotion that plans the `promoted` tags.
    pub fn advise_adoption(self, promoted: &ReleaseTags) -> AdoptAdvice {
        let had_version_tag =
            promoted.0.iter().any(|tag| tag.form == TagForm::Version && tag.change == TagChange::Keep);

        match self {
            Self::Nothing => AdoptAdvice::Remedy,
            // `promote` writes version tags first. So it has not moved the tag to a version that lacks its own tag.
            Self::VoteForVersion if had_version_tag => AdoptAdvice::Remedy,
            // A new fix of an older line is no place to return to from a tagged version.
            Self::HigherVersionTag if !had_version_tag => AdoptAdvice::Never,
            _ => AdoptAdvice::IfMovedByHand,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::AdoptAdvice::{IfMovedByHand, Never, Remedy};
    use super::*;
    use crate::policy::model::tag::TagKind;
    use crate::policy::model::version::ReleaseVersion;
    use crate::policy::plan::release_tags::ReleaseTag;

    #[test]
    fn adopt_is_only_the_remedy_if_no_release_job_has_moved_the_tag() {
        let digest = Digest::of(b"unapproved");
        let voted = |version| CurrentTagTarget::Former {
            digest,
            sequence: 1,
            commit: "a".repeat(40).parse().unwrap(),
            version: ReleaseVersion::parse(version),
        };

        for (target, higher_tag, for_new_release, for_tagged_release) in [
            (CurrentTagTarget::Other { digest }, None, Remedy, Remedy),
            (voted(""), None, IfMovedByHand, IfMovedByHand),
            (voted("2.0.0"), None, IfMovedByHand, Remedy),
            (voted("2.0.0"), Some("2.0.0"), Never, IfMovedByHand),
            (CurrentTagTarget::Other { digest }, Some("2.0.0"), Never, IfMovedByHand),
        ] {
            let higher_version_tag = higher_tag.map(|tag| tag.parse().unwrap());
            let current = CurrentTag {
                higher_version_tag,
                ..CurrentTag::new("latest".parse().unwrap(), TagKind::Newest, target)
            };
            let advise = |form, change| {
                let tag = ReleaseTag { name: "1.4".parse().unwrap(), form, version: None, change };
                ReleaseSign::under_tag(&current).advise_adoption(&ReleaseTags(vec![tag]))
            };

            assert_eq!(advise(TagForm::Version, TagChange::Create), for_new_release, "{current:?}");
            assert_eq!(advise(TagForm::Line, TagChange::Keep), for_new_release, "{current:?}");
            assert_eq!(advise(TagForm::Version, TagChange::Keep), for_tagged_release, "{current:?}");
        }
    }
}
