//! The state of a tag before a promotion.

use quorate_types::oci::Tag;

use super::moves::CurrentTagTarget;
use super::rollback_mark::MarkState;
use crate::policy::model::tag::TagKind;

/// A tag before the promotion.
#[derive(Debug, Clone)]
pub struct CurrentTag {
    pub tag: Tag,
    pub kind: TagKind,
    pub target: CurrentTagTarget,
    /// A tag with a higher version that names the same unapproved image. Such an image may have lost its votes.
    pub higher_version_tag: Option<Tag>,
    /// With [`AdoptedImage::Previous`](super::adoption::AdoptedImage::Previous): the tag of the previous version, if it points to the same image without votes.
    pub previous_version_tag: Option<Tag>,
    /// Whether a rollback keeps this tag away from the promoted release.
    pub mark: MarkState,
}

impl CurrentTag {
    /// A tag whose image has not been compared with any version tag.
    pub fn new(tag: Tag, kind: TagKind, target: CurrentTagTarget) -> Self {
        Self {
            tag,
            kind,
            target,
            higher_version_tag: None,
            previous_version_tag: None,
            mark: MarkState::Unmarked,
        }
    }
}
