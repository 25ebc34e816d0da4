//! The order of approved releases in a release log.
//!
//! An image that only invariant 51 refuses keeps its position, for moves too. That position has no version. So an
//! older build without a version does not take `latest` from it, but a release with a version does.

use quorate_types::oci::Tag;

use super::moves::{CurrentTagTarget, ExpectedTagTarget, MoveAllowances, plan_tag_move};
use crate::policy::decision::release::RegularQuorum;
use crate::policy::model::tag::{ReleaseOrder, TagKind};
use crate::policy::{Approval, Verdict};

/// An approved release that keeps its position where only invariant 51 refuses it a tag.
///
/// The approval inside covers more than the votes do. It never leaves this type, so it cannot write a tag.
pub(crate) struct ComparedRelease(Approval);

impl ComparedRelease {
    pub(crate) fn new(approval: &Approval) -> Self {
        let mut approval = approval.clone();
        for facts in &mut approval.release.confirmed.by_rule {
            facts.regular_quorum = RegularQuorum::Met;
        }
        Self(approval)
    }

    pub(crate) fn release_order_for(&self, tag: &Tag) -> Option<ReleaseOrder> {
        self.0.release_order_for(tag)
    }

    pub(crate) fn permitted_tag_kind(&self, tag: &Tag) -> Option<TagKind> {
        self.0.permitted_tag_kind(tag)
    }

    /// Whether a promotion without options would move `tag` from the image of `before` to this release.
    pub(crate) fn can_replace(&self, before: &Verdict, tag: &Tag, kind: TagKind) -> bool {
        let current = CurrentTagTarget::from_verdict(before, tag);
        plan_tag_move(&self.0, tag, kind, &current, ExpectedTagTarget::Any, &MoveAllowances::default())
            .is_ok()
    }
}
