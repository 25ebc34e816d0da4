//! Which further votes would approve a release. Errors, reports, `--wait` and `status` all read this answer.
//!
//! The git ref, the commit and the target of the needed votes come from a counted vote or from the request
//! (invariant 36). Before any vote, the target can be the only one of the rule. If valid votes for the image and commit
//! state several targets, none of them is reported, unless the request names the target.
//!
//! `--wait` goes on, and `pending` is true, while the rule of any stated target only lacks votes.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{Platform, Tag};

use crate::attestation::CommitHash;
use crate::policy::model::version::ReleaseVersion;

/// What further votes can do for a release that lacks some. It is advice, and never changes an outcome.
#[derive(Debug, Clone)]
pub struct VoteOutlook {
    /// Why the votes that builders can sign now would not release the judged build.
    pub obstacle: Option<QuorumObstacle>,
    /// False only if it is certain that neither votes nor time can approve the request.
    pub is_reachable: bool,
    /// Whether the quorum is only short because votes have passed the limit on their age.
    pub has_expired_quorum: bool,
    /// The platforms of the index that lack votes.
    pub gaps: BTreeMap<Platform, PlatformGap>,
    pub terms: VoteTerms,
    /// The immutable version tags that the promotion must write once it has its votes.
    pub version_tags: Vec<Tag>,
    /// Whether the request names that version. Otherwise, the version may rest on a single vote.
    pub is_version_named: bool,
    /// The version of each valid vote for the judged commit. `None` stands for a vote without a version.
    pub stated_versions: BTreeSet<Option<ReleaseVersion>>,
    /// The commit and the target of each valid vote under the rule, unless a tag of the request refuses that target.
    pub(super) stated_targets: BTreeSet<(CommitHash, Option<String>)>,
}

/// Why further votes for the judged build do not help now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QuorumObstacle {
    /// `since` requires a platform that the index lacks.
    MissingPlatform,
    /// Too few distinct builders have a key that is valid now.
    TooFewKeys,
    /// `hear_all` requires the vote of a builder that has no valid key now.
    SilentBuilder,
    /// The build is below `min_sequence`.
    LowSequence,
    FutureEpoch,
    /// This immutable tag points to another image. The decision reads no tags, so its caller adds this obstacle.
    TakenVersion(Tag),
}

/// The votes that one platform lacks.
#[derive(Debug, Clone)]
pub struct PlatformGap {
    /// How many further distinct builders the quorum needs.
    pub missing: usize,
    /// The builders whose votes `hear_all` still requires.
    pub unheard: Vec<String>,
    /// Whether the platform needs each of the builders that can help.
    pub are_all_needed: bool,
    pub(super) helpers: Vec<String>,
}

/// The build that a further vote is for. No value is from a rejected vote, or would give a rejected build another name.
#[derive(Debug, Clone)]
pub struct VoteTerms {
    /// The git ref of a counted vote, or else of the request.
    pub git_ref: Option<String>,
    /// The version that a whole quorum must state.
    pub version: Option<ReleaseVersion>,
    /// The commit of a counted vote, or else of the request.
    pub commit: Option<CommitHash>,
    /// The target of a counted vote, unless another valid vote contests it. Before any vote, the only target of the rule.
    pub target: Option<String>,
}

impl VoteOutlook {
    /// Whether to ask a builder for its vote on a platform. The votes of all such builders approve the judged build.
    pub fn can_help(&self, builder: &str, platform: &Platform) -> bool {
        self.obstacle.is_none()
            && self.gaps.get(platform).is_some_and(|gap| gap.helpers.iter().any(|name| name == builder))
    }
}
