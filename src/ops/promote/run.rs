//! The state that all steps of a promotion share.

use std::collections::BTreeSet;
use std::sync::Mutex;

use quorate_judge::context::JudgingContext;
use quorate_report::promote::PromoteReport;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::decision::promotion::CommitHints;
use quorate_verify::policy::{Approval, ImageEvidence, ImageUnderCheck, ReleaseExpectations, TagKind};

use super::copy;
use super::followed_branch::FollowedBranch;
use super::request::PromoteRequest;

/// A request, and the settings that all its steps share.
pub(super) struct PromotionRun<'a> {
    pub(super) request: &'a PromoteRequest<'a>,
    pub(super) context: JudgingContext<'a>,
    pub(super) expected: ReleaseExpectations,
    pub(super) commit_hints: CommitHints,
    /// The tags of the request, and how each may move. Empty if the policy derives them from the votes.
    pub(super) named_tags: Vec<(Tag, TagKind)>,
    pub(super) copy_totals: &'a Mutex<copy::CopyTotals>,
    pub(super) followed_branch: Option<&'a FollowedBranch<'a>>,
    /// The images that the registry has served after their tags were written.
    pub(super) served_images: Mutex<BTreeSet<Digest>>,
    pub(super) messages: &'a (dyn Messages + Sync),
}

/// An image that tags may move to.
pub(super) struct ApprovedImage {
    pub(super) approval: Approval,
    pub(super) candidate: ImageUnderCheck,
    pub(super) evidence: ImageEvidence,
}

/// Why a promotion ends before its last step.
pub(super) enum PromotionEarlyEnd {
    /// No decision was reached.
    Undecided(Error),
    /// The report has the refusal or the failure.
    Reported(Box<PromoteReport>),
    /// The branch of the policy has changed it.
    PolicyChanged,
}

impl From<Error> for PromotionEarlyEnd {
    fn from(error: Error) -> Self {
        Self::Undecided(error)
    }
}

/// For a caller that does not read the policy again.
pub(super) fn to_changed_policy_error() -> Error {
    Error::undecided("the policy has changed").hint("run the same command again")
}
