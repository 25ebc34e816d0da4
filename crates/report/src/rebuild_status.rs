//! The result of one job of `rebuild`, in its own report and in the report of a builder.

use quorate_types::reason::RebuildCode;
use serde::{Serialize, Serializer};

use crate::style::ResultTone;

/// How far the vote for one ref and platform has come. The most severe state is the last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RebuildStatus {
    /// The policy has withdrawn the image, so it needs no vote.
    Withdrawn,
    /// An earlier run has voted.
    Already,
    Voted,
    /// There is no candidate, or no vote of another builder.
    Waiting,
    /// This run does not build.
    Unbuilt,
    /// This run does not sign.
    Built,
    /// The image differs, and this builder has signed that.
    Dissented,
    /// The vote of another builder does not count, or the vote of this builder lacks a proof.
    Rejected,
    /// A build or a service failed.
    Failed,
    /// The policy or an option must be corrected.
    Invalid,
    /// A vote contradicts git or the policy.
    Contradiction,
    /// No allowed branch has the commit.
    OffBranch,
    /// No key of `--signed-by` has signed the source.
    Unsigned,
    /// Two builds of this machine differ.
    Unstable,
    Differs,
}

impl RebuildStatus {
    pub(crate) const CODES: [(Self, &str); 15] = [
        (Self::Withdrawn, "withdrawn"),
        (Self::Already, "already"),
        (Self::Voted, "voted"),
        (Self::Waiting, "waiting"),
        (Self::Unbuilt, "unbuilt"),
        (Self::Built, "built"),
        (Self::Dissented, "dissented"),
        (Self::Rejected, RebuildCode::Rejected.code()),
        (Self::Failed, RebuildCode::Failed.code()),
        (Self::Invalid, RebuildCode::Invalid.code()),
        (Self::Contradiction, RebuildCode::Contradiction.code()),
        (Self::OffBranch, RebuildCode::SourceOffBranch.code()),
        (Self::Unsigned, RebuildCode::SourceUnsigned.code()),
        (Self::Unstable, RebuildCode::Unstable.code()),
        (Self::Differs, RebuildCode::Differs.code()),
    ];

    pub(crate) fn code(self) -> &'static str {
        Self::CODES.iter().find(|(progress, _)| *progress == self).map_or("", |(_, code)| code)
    }

    pub(crate) fn from_code(code: &str) -> Option<Self> {
        Self::CODES.iter().find(|(_, known)| *known == code).map(|(status, _)| *status)
    }

    /// The sign in a terminal, and its ANSI colour.
    pub(crate) fn symbol_and_color(self) -> (&'static str, Option<ResultTone>) {
        match self {
            Self::Already | Self::Voted | Self::Built => ("✓", Some(ResultTone::Good)),
            Self::Withdrawn | Self::Waiting | Self::Unbuilt => ("·", None),
            Self::Dissented | Self::Unstable | Self::Differs => ("≠", Some(ResultTone::Bad)),
            Self::Rejected
            | Self::Failed
            | Self::Invalid
            | Self::Contradiction
            | Self::OffBranch
            | Self::Unsigned => ("✗", Some(ResultTone::Bad)),
        }
    }
}

impl Serialize for RebuildStatus {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.code())
    }
}
