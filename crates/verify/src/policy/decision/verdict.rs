//! The verdict, which text, JSON, Markdown and exit codes present in different ways.

use std::collections::BTreeMap;

use quorate_types::oci::{Digest, NixSystem, Platform, Repository};
use quorate_types::reason::Reason;

pub use super::approval::Approval;
use super::outlook::{QuorumObstacle, VoteOutlook};
use super::refusal::Refusal;
pub use super::tally::VoteStatus;
use super::vote::VoteGroup;
use super::withdrawn_images::ReleaseImages;
use crate::attestation::{BuildContent, CommitHash};
use crate::policy::model::builder::IndependenceDomains;
use crate::policy::model::version::ReleaseVersion;

/// The result of a decision, with the reason for each builder and platform.
#[derive(Debug, Clone)]
pub struct Verdict {
    /// The repository of the image.
    pub repository: Repository,
    /// The digest of the image's index.
    pub digest: Digest,
    /// The digest of the policy.
    pub policy: Digest,
    /// Whether the release is approved, and if not, why.
    pub outcome: VerdictOutcome,
    /// The problems of the image itself, if the outcome is `Refused`.
    pub refusals: Vec<Refusal>,
    /// The build whose votes were judged, if there is any.
    pub group: Option<VoteGroup>,
    /// The git ref in the votes of the group. If they name several, it is the one with the highest version.
    pub git_ref: Option<String>,
    /// The environment that requires the quorum, if the rule has environments.
    pub environment: Option<String>,
    /// The domains in which votes must differ, in addition to the operator.
    pub distinct_by: IndependenceDomains,
    /// One row for each platform that the policy or the index names.
    pub platforms: Vec<PlatformRow>,
    /// Statements of builders that a `[[waive]]` entry of the policy excludes.
    pub waived: Vec<WaivedStatement>,
    /// Statements that are not votes for this image.
    pub ignored: Vec<IgnoredStatement>,
    /// The version of the release. If the release is not approved, it may rest on a single statement.
    pub version: Option<ReleaseVersion>,
    /// All versions that a vote or dissent states for the commit, also if the request does not mean them.
    pub commit_versions: Vec<ReleaseVersion>,
    /// The dissents about other releases of the image.
    pub other_dissents: Vec<OtherDissent>,
    /// The changes of the policy that may get an earlier release approved again.
    pub repairs: Vec<PolicyRepair>,
    /// What further votes can do. [`Self::vote_outlook`] has it only if nothing else refuses the release.
    pub outlook: Option<Box<VoteOutlook>>,
    /// Whether the image is only withdrawn because too few operators state a withdrawn commit, and others another commit.
    pub is_withdrawal_disputed: bool,
    /// The digests that a withdrawal of the image can list.
    pub images: ReleaseImages,
}

/// A builder that dissents about another release of the image. It does not block the judged release.
#[derive(Debug, Clone)]
pub struct OtherDissent {
    pub version: Option<ReleaseVersion>,
    pub commit: CommitHash,
    pub platform: Platform,
    pub builder: String,
    pub reason: Reason,
    /// The SHA-256 of each statement of the builder, which a waiver would name.
    pub statements: Vec<Digest>,
}

/// A statement that a `[[waive]]` entry of the policy excludes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct WaivedStatement {
    /// The SHA-256 of the signed statement.
    pub statement: Digest,
    /// The builder that signed the statement.
    pub builder: String,
    /// The manifest that the statement is about.
    pub manifest: Digest,
    /// The end of the waiver, and the reason in the policy.
    pub detail: String,
}

/// The outcome of a decision. The first one that applies is reported.
#[derive(Debug, Clone)]
pub enum VerdictOutcome {
    /// The image is broken or violates the policy. Further votes cannot change this.
    Refused,
    /// One builder signed two different contents for the same build.
    Equivocation,
    /// A builder disagrees with the others, or signed a dissent.
    Dissent,
    /// Too few operators agree so far.
    Short,
    /// The quorum agrees. The [`Approval`] permits tags to move.
    Met(Approval),
}

/// The votes for one platform.
#[derive(Debug, Clone)]
pub struct PlatformRow {
    /// The platform of the image.
    pub platform: Platform,
    /// The Nix system that builds for the platform, if there is one.
    pub system: Option<NixSystem>,
    /// The manifest for the platform, if the index has one.
    pub digest: Option<Digest>,
    /// How many operators agree. If the rule has `distinct_by`, only builders that differ in its domains
    /// count.
    pub have: usize,
    /// How many operators must agree.
    pub need: usize,
    /// One cell for each builder, in the order of the policy.
    pub cells: Vec<BuilderCell>,
}

/// How one builder counts for one platform.
#[derive(Debug, Clone)]
pub struct BuilderCell {
    /// The name of the builder.
    pub builder: String,
    /// The operator of the builder.
    pub operator: String,
    /// Whether the builder's vote is counted.
    pub status: VoteStatus,
    /// The reason code, if the vote does not count.
    pub reason: Option<Reason>,
    /// The reason in words, or a remark about a counted vote.
    pub detail: Option<String>,
    /// The content that the builder's vote states.
    pub content: Option<BuildContent>,
    /// The SHA-256 of each statement of the builder in the judged group, with the content that it states.
    pub statements: BTreeMap<Digest, Option<BuildContent>>,
    /// Whether another statement of the builder could count here.
    pub able: bool,
    /// Whether such a statement would count if the builder signed it now. A key may only become valid later.
    pub is_able_now: bool,
}

/// A statement that is not a vote for this image.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct IgnoredStatement {
    /// The digest of the bundle, or of the manifest that carries it.
    pub bundle: Digest,
    /// The manifest that the statement is about, if it could be read.
    pub manifest: Option<Digest>,
    /// The reason code.
    pub reason: Reason,
    /// The reason in words.
    pub detail: String,
}

impl VerdictOutcome {
    /// The outcome in one word, as in output and JSON.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Refused => "refused",
            Self::Equivocation => "equivocation",
            Self::Dissent => "dissent",
            Self::Short => "short",
            Self::Met(_) => "met",
        }
    }
}

impl BuilderCell {
    /// Whether another statement of the builder can still count.
    pub fn can_still_count(&self) -> bool {
        self.able
    }

    /// Whether advice may ask the builder for a vote.
    pub fn can_vote_now(&self) -> bool {
        self.is_able_now
    }
}

impl Verdict {
    /// Whether a builder disputes any commit of the image. A waived dissent counts, because its waiver ends.
    pub fn has_any_dispute(&self) -> bool {
        self.has_disputed_platform() || !self.other_dissents.is_empty() || !self.waived.is_empty()
    }

    /// Whether a builder disputes the judged release.
    pub(crate) fn has_disputed_platform(&self) -> bool {
        self.platforms.iter().flat_map(|platform| &platform.cells).any(|cell| cell.status.is_dispute())
    }

    /// Refuses the release for a reason outside the votes. The outcome never improves.
    #[must_use]
    pub fn with_refusal(mut self, refusal: Refusal) -> Self {
        self.outcome = VerdictOutcome::Refused;
        self.refusals.push(refusal.with_truncated_detail());
        self
    }

    /// The approval, if the quorum is met.
    pub fn approval(&self) -> Option<&Approval> {
        match &self.outcome {
            VerdictOutcome::Met(approval) => Some(approval),
            _ => None,
        }
    }

    /// Whether the policy withdraws the image itself, or a commit that its quorum states.
    pub fn is_withdrawn(&self) -> bool {
        !self.is_withdrawal_disputed
            && self.refusals.iter().any(|refusal| refusal.reason == Reason::Withdrawn)
    }

    /// Which votes would approve the release, if it only lacks votes.
    pub fn vote_outlook(&self) -> Option<&VoteOutlook> {
        self.outlook.as_deref().filter(|_| matches!(self.outcome, VerdictOutcome::Short))
    }

    /// Why further votes do not help now, although the release lacks votes.
    pub fn quorum_obstacle(&self) -> Option<&QuorumObstacle> {
        self.vote_outlook()?.obstacle.as_ref()
    }

    /// Whether further votes could approve the request, now or later. In doubt, the result is true.
    pub fn can_still_reach_quorum(&self) -> bool {
        self.vote_outlook().is_some_and(|outlook| outlook.is_reachable)
    }

    /// Whether the votes approve the release, and only a release log or a contract lacks it.
    pub fn only_lacks_log_entry(&self) -> bool {
        !self.refusals.is_empty()
            && self.refusals.iter().all(|refusal| refusal.reason == Reason::AnchorMissing)
    }

    /// Whether the quorum is only short because votes have passed the limit on their age.
    pub fn has_expired_quorum(&self) -> bool {
        self.vote_outlook().is_some_and(|outlook| outlook.has_expired_quorum)
    }

    /// Whether the image is refused only because its tag needs another commit, which more votes could approve.
    pub fn is_refused_for_its_tag(&self) -> bool {
        let is_about_the_tag = |refusal: &Refusal| {
            matches!(refusal.reason, Reason::TagFeed | Reason::TagVersion | Reason::TagPrerelease)
        };
        !self.refusals.is_empty() && self.refusals.iter().all(is_about_the_tag)
    }

    /// How well the image matches the rule it was judged by. The verdict with the highest value is reported
    /// if several rules apply.
    pub(super) fn rule_match_score(&self) -> RuleMatchScore {
        RuleMatchScore {
            is_approved: self.approval().is_some(),
            has_votes: self.group.is_some(),
            is_not_refused: !matches!(self.outcome, VerdictOutcome::Refused),
            agreeing_operators: self.platforms.iter().map(|row| row.have).sum(),
        }
    }
}

/// How well an image matches an image rule. Earlier fields take precedence.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RuleMatchScore {
    is_approved: bool,
    has_votes: bool,
    is_not_refused: bool,
    /// Added up over all platforms.
    agreeing_operators: usize,
}

/// A change of the policy that would remove a cause of a refusal.
#[derive(Debug, Clone)]
pub struct PolicyRepair {
    /// When the change is right, and where its lines belong.
    pub advice: String,
    /// Each line sets one field, and replaces the line that has this field now.
    pub lines: Vec<String>,
}
