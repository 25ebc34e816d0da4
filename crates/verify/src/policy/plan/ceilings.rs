//! How far `publish` may move each tag: no further than to the release that the tag has in the build repository. A project
//! may hold `stable` back, or have rolled `latest` back before the publisher saw the broken release.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use quorate_types::oci::{Digest, Tag};

use crate::policy::decision::approval::Approval;
use crate::policy::model::tag::TagKind;
use crate::policy::model::version::ReleaseVersion;

/// The release under a moving tag of the build repository.
#[derive(Debug, Clone)]
pub struct Ceiling {
    pub(super) image: Digest,
    pub(super) version: ReleaseVersion,
    /// Not set if the image is unapproved, or if another commit has replaced it in git.
    pub(super) sequence: Option<u64>,
    pub(super) kind: TagKind,
    /// Whether the public repository has a higher version that the tag would take otherwise.
    pub(super) is_held: bool,
}

impl Ceiling {
    fn precedes(&self, sequence: u64) -> bool {
        self.sequence.is_some_and(|own| own < sequence)
    }
}

/// The ceiling of each moving tag that has one. Other tags only follow the policy.
#[derive(Debug, Clone, Default)]
pub struct TagCeilings(pub(super) BTreeMap<Tag, Ceiling>);

impl TagCeilings {
    pub const NONE: &'static Self = &Self(BTreeMap::new());

    pub fn insert(&mut self, tag: Tag, ceiling: Ceiling) {
        self.0.insert(tag, ceiling);
    }

    /// Whether a release is too new for `tag`.
    pub fn is_exceeded(&self, tag: &Tag, release: &Approval) -> bool {
        self.0.get(tag).filter(|ceiling| ceiling.image != release.digest()).is_some_and(|ceiling| {
            let is_later = ceiling.precedes(release.sequence());
            match release.version_for(tag).cmp(&Some(&ceiling.version)) {
                Ordering::Greater => true,
                // `v1.30.2+k3s2` has the version of `v1.30.2+k3s1`.
                Ordering::Equal => is_later,
                // A `forward` tag would also take a later fix of a lower version.
                Ordering::Less => is_later && ceiling.kind == TagKind::Forward,
            }
        })
    }

    /// Whether `promote`, which knows no ceilings, would find a newer release for `tag`.
    pub fn is_held(&self, tag: &Tag) -> bool {
        self.0.get(tag).is_some_and(|ceiling| ceiling.is_held)
    }

    /// The tags that stay below a published release, each with its ceiling. `public` has the sequence and the version of
    /// each approved release, because the name of a rebuild such as `v1.30.2-k3s2` does not show that it is newer.
    pub fn list_held_tags(&self, public: &[&(u64, ReleaseVersion)]) -> Vec<(Tag, ReleaseVersion)> {
        let has_rebuild = |ceiling: &Ceiling| {
            public
                .iter()
                .any(|(sequence, version)| *version == ceiling.version && ceiling.precedes(*sequence))
        };
        let held = self.0.iter().filter(|(_, ceiling)| ceiling.is_held || has_rebuild(ceiling));
        held.map(|(tag, ceiling)| (tag.clone(), ceiling.version.clone())).collect()
    }
}
