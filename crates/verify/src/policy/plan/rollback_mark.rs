//! The mark that a rollback leaves on a release, so that no moving tag returns to it (invariant 60).
//!
//! A mark is unsigned. It only chooses among approved releases, so a forged mark can do no more than hold a tag back.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{Digest, Manifest, Tag};

use super::moves::CurrentTagTarget;
use crate::policy::requested_quorum::find_higher_quorum_of_verify;
use crate::policy::{Approval, ImageUnderCheck, Policy};

const IMAGES_ANNOTATION: &str = "dev.quorate.rollback.images";
const TAGS_ANNOTATION: &str = "dev.quorate.rollback.tags";
/// The values of [`TAGS_ANNOTATION`] that are no list. No tag has these characters.
const ALL_TAGS: &str = "*";
const NO_TAGS: &str = "-";

/// The manifests of the platforms of a release. A mark holds for each commit and index with exactly these.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PlatformImages(BTreeSet<Digest>);

/// The moving tags that a mark keeps away from a release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BoundTags {
    All,
    /// The tags of lower environments. A mark without any has ended.
    Only(BTreeSet<Tag>),
}

/// What the mark of the promoted release means for one tag.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum MarkState {
    #[default]
    Unmarked,
    Marked,
    Unreadable,
}

impl PlatformImages {
    pub fn of(image: &ImageUnderCheck) -> Self {
        // The attestations of BuildKit differ between builds.
        let images = image
            .manifest_descriptors()
            .iter()
            .filter(|entry| image.is_single() || entry.has_real_platform());
        images.map(|entry| entry.digest).collect()
    }

    /// The tag of the mark. It begins like the tag of a vote for one of the images, so a clean-up keeps it with them.
    pub fn to_mark_tag(&self) -> Option<Tag> {
        let all = Digest::of(self.to_list().as_bytes()).to_hex();
        format!("sha256-{}.rollback-{all:.32}", self.0.first()?.to_hex()).parse().ok()
    }

    pub fn to_mark(&self, tags: &BoundTags) -> Option<Manifest> {
        let tags = match tags {
            BoundTags::All => ALL_TAGS.to_owned(),
            BoundTags::Only(tags) if tags.is_empty() => NO_TAGS.to_owned(),
            BoundTags::Only(tags) => tags.iter().map(Tag::as_str).collect::<Vec<_>>().join(","),
        };
        let annotations =
            [(IMAGES_ANNOTATION.to_owned(), self.to_list()), (TAGS_ANNOTATION.to_owned(), tags)];
        Manifest::new_annotated_artifact(BTreeMap::from(annotations)).ok()
    }

    /// `None` unless the manifest is a mark for these images.
    pub fn parse_mark(&self, manifest: Vec<u8>) -> Option<BoundTags> {
        let annotations = Manifest::parse(manifest).ok()?.annotations;
        annotations.get(IMAGES_ANNOTATION).filter(|images| **images == self.to_list())?;

        match annotations.get(TAGS_ANNOTATION)?.as_str() {
            ALL_TAGS => Some(BoundTags::All),
            NO_TAGS => Some(BoundTags::NONE),
            tags => tags.split(',').map(|tag| tag.parse().ok()).collect::<Option<_>>().map(BoundTags::Only),
        }
    }

    fn to_list(&self) -> String {
        self.0.iter().map(Digest::to_string).collect::<Vec<_>>().join(",")
    }
}

impl FromIterator<Digest> for PlatformImages {
    fn from_iter<I: IntoIterator<Item = Digest>>(manifests: I) -> Self {
        Self(manifests.into_iter().collect())
    }
}

impl BoundTags {
    pub const NONE: Self = Self::Only(BTreeSet::new());

    /// The tags that a rollback of `tag` binds. The tag of a lower environment only binds itself.
    pub fn for_rollback_of(tag: &Tag, target: &Approval, policy: &Policy) -> Self {
        match find_higher_quorum_of_verify(policy, target.repository(), std::slice::from_ref(tag)) {
            Some(_) => Self::Only(BTreeSet::from([tag.clone()])),
            None => Self::All,
        }
    }

    pub fn contains(&self, tag: &Tag) -> bool {
        match self {
            Self::All => true,
            Self::Only(tags) => tags.contains(tag),
        }
    }

    #[must_use]
    pub fn with(&self, other: &Self) -> Self {
        match (self, other) {
            (Self::Only(own), Self::Only(other)) => Self::Only(own | other),
            _ => Self::All,
        }
    }

    /// A return to a lower environment does not end the mark for all tags.
    #[must_use]
    pub fn without(&self, other: &Self) -> Self {
        match (self, other) {
            (_, Self::All) => Self::NONE,
            (Self::Only(own), Self::Only(other)) => Self::Only(own - other),
            (Self::All, Self::Only(_)) => Self::All,
        }
    }
}

/// Whether `tag` passes over `release` on its way back from `left` to `target`. A withdrawn release has no position, so the tag
/// then passes over each newer release.
pub fn is_passed_over(release: &Approval, tag: &Tag, left: &CurrentTagTarget, target: &Approval) -> bool {
    let is_beyond_left = match left {
        CurrentTagTarget::Release { sequence, version, .. }
        | CurrentTagTarget::Former { sequence, version, .. } => {
            release.release_order_for(tag) > Some((version.clone(), *sequence))
        }
        _ => false,
    };
    release.is_newer_than(target, tag) && !is_beyond_left
}

#[cfg(test)]
mod tests {
    use super::*;

    fn images(names: &[&str]) -> PlatformImages {
        names.iter().map(|name| Digest::of(name.as_bytes())).collect()
    }

    fn only(tags: &[&str]) -> BoundTags {
        BoundTags::Only(tags.iter().map(|tag| tag.parse().unwrap()).collect())
    }

    #[test]
    fn a_mark_only_holds_for_exactly_its_images() {
        let [both, one] = [images(&["amd64", "arm64"]), images(&["amd64"])];
        assert_ne!(both.to_mark_tag().unwrap(), one.to_mark_tag().unwrap());

        for tags in [BoundTags::All, BoundTags::NONE, only(&["qa", "staging"])] {
            let mark = both.to_mark(&tags).unwrap();
            assert_eq!(one.parse_mark(mark.bytes().to_vec()), None);
            assert_eq!(both.parse_mark(mark.bytes().to_vec()), Some(tags));
        }
    }

    /// Registries keep marks, so each later release must find and read this one.
    #[test]
    fn a_mark_of_version_1_keeps_its_tag_and_its_meaning() {
        const STORED: &[u8] = include_bytes!("../../../../../fuzz/seeds/manifest/rollback-mark.json");
        const TAG: &str = "sha256-5861314d7fccb39c2192173240eab44fa35ca66426201ca2acd0630a6258dd51.rollback-83fa03bb0c7a5d394a780cc9d70713b2";

        let images = images(&["amd64", "arm64"]);
        assert_eq!(images.to_mark_tag().unwrap().as_str(), TAG);
        assert_eq!(images.parse_mark(STORED.to_vec()), Some(only(&["qa", "staging"])));

        let with_empty_type = str::from_utf8(STORED).unwrap().replace("quorate.rollback-mark", "oci.empty");
        assert_eq!(images.to_mark(&only(&["qa", "staging"])).unwrap().bytes(), with_empty_type.as_bytes());
    }

    #[test]
    fn a_lower_environment_only_ends_its_own_part_of_a_mark() {
        let staging = only(&["staging"]);
        assert_eq!(BoundTags::All.without(&staging), BoundTags::All);
        assert_eq!(only(&["qa"]).with(&staging).without(&staging), only(&["qa"]));
        assert_eq!(staging.with(&BoundTags::All).without(&BoundTags::All), BoundTags::NONE);
    }
}
