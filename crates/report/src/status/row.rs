//! One release or candidate in the report of `status`.

use std::collections::BTreeSet;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::alarms::{CheckedTag, Excuse};
use quorate_verify::policy::decision::ended_disputes::EndedDispute;
use quorate_verify::policy::decision::outlook::VoteOutlook;
use quorate_verify::policy::decision::withdrawn_images::ReleaseImages;
use quorate_verify::policy::model::version::{MalformedVersionTag, ReleaseVersion};
use quorate_verify::policy::plan::release_tags::ReleaseTags;
use quorate_verify::policy::plan::scheduled_job::JobStep;
use quorate_verify::policy::{PlatformRow, Refusal, TagKind, Verdict, VerdictOutcome};

use super::remedy::Remedy;
use crate::builder_report::BuilderReports;
use crate::printed_command::PrintedCommand;
use crate::promote::TagAction;
use crate::verdict::{describe_refusal, describe_repairs};

/// One commit of one index.
#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "each is an independent fact")]
pub struct ReleaseRow {
    /// `None` if the tag could not be resolved.
    pub digest: Option<Digest>,
    pub platform_images: Vec<Digest>,
    /// `None` if the image was not judged.
    pub images: Option<ReleaseImages>,
    pub state: ReleaseState,
    pub version: Option<ReleaseVersion>,
    pub commit: Option<CommitHash>,
    /// The git ref of the counted votes.
    pub git_ref: Option<String>,
    /// The sequence of the votes, or else the commit time in the index.
    pub sequence: Option<u64>,
    pub tags: Vec<RowTag>,
    pub votes: Vec<PlatformRow>,
    /// The environment whose quorum `votes` shows.
    pub environment: Option<String>,
    /// Whether a builder has signed anything about the image, whether it counts or not.
    pub has_votes: bool,
    /// Which votes would approve the release, if it only lacks votes.
    pub outlook: Option<VoteOutlook>,
    /// The result of `describe_needed_votes`.
    pub needed_votes: Option<String>,
    pub builder_reports: BuilderReports,
    /// Whether the manifest is no image, as that of a Helm chart.
    pub is_artifact: bool,
    /// Whether the policy lists the index, or the configuration of every image in it.
    pub is_withdrawn_by_digest: bool,
    /// Whether a builder disputes any commit of the image.
    pub has_dissent: bool,
    /// Whether it is the newest approved build, and gets no tag because its votes state no version.
    pub lacks_version: bool,
    /// The final version under which the commit is released, if a command for this row would release a further one.
    pub commit_released_as: Option<ReleaseVersion>,
    /// Why the release is not approved, or why `promote` refuses its tags.
    pub refusal: Option<RefusalSummary>,
    /// Why the row is unreadable.
    pub error: Option<Error>,
    /// The plan of `promote`, if it approves the release.
    pub promotion: Option<Promotion>,
    /// Set with `--scheduled-job`.
    pub job: Option<JobTask>,
    pub ending_waiver: Option<EndingWaiver>,
    pub change: Option<ApprovalChange>,
    /// The disputes that a new policy would end.
    pub ended_disputes: BTreeSet<EndedDispute>,
    pub keep: KeepList,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum ReleaseState {
    Released,
    /// `promote` would write a tag.
    Ready,
    /// A candidate that lacks votes.
    Waiting,
    /// An approved candidate to which `promote` would move no tag.
    Superseded,
    /// An approved release that the mark of a rollback keeps a moving tag away from.
    RolledBack,
    /// An image that has a release tag, and lacks votes.
    Unapproved,
    Disputed,
    Withdrawn,
    Refused,
    Unreadable,
    /// Neither a release nor a candidate, such as the image of another job.
    #[default]
    Other,
}

pub struct RowTag {
    pub name: Tag,
    /// The rule of a release tag. `None` for a candidate tag.
    pub kind: Option<TagKind>,
    /// Why the image is not approved under this tag.
    pub refusal: Option<RefusalSummary>,
    /// Whether the release has the quorum of this tag, and only lacks the higher one that `verify` requires.
    pub is_for_lower_environment: bool,
    /// The facts of the check of a release tag.
    pub check: Option<CheckedTag>,
    /// Why the refusal needs no alarm.
    pub excuse: Option<Excuse>,
    /// Whether the tag is refused, and has a version from before the first vote, and its image is no candidate.
    pub is_from_before_votes: bool,
    /// The version of the commit that a version tag has in its name. For other tags, the version in the verdict.
    pub version: Option<ReleaseVersion>,
}

/// The result of a dry run of `promote`.
pub struct Promotion {
    pub image: Reference,
    pub tags: Vec<PlannedTag>,
    pub release_tags: ReleaseTags,
    pub is_refused: bool,
    /// Why a release log does not take the release.
    pub log_refusal: Option<Refusal>,
    pub malformed_version_tag: Option<MalformedVersionTag>,
    /// A command that writes a tag. If the plan is refused, it has options that get past the blocking tags.
    pub command: Option<PrintedCommand>,
    /// Replaces `command` if tags are behind the release, because it may undo a rollback.
    pub completing_command: Option<PrintedCommand>,
    /// A command that moves the blocking tags back from a newer release that is not approved.
    pub rollback_command: Option<PrintedCommand>,
}

/// What the scheduled job must do with a release.
pub struct JobTask {
    pub step: JobStep,
    /// The tags that return to this release from a withdrawn one.
    pub returned_tags: Vec<Tag>,
    /// The text of the warning or the error.
    pub detail: Option<String>,
    pub remedies: Vec<Remedy>,
}

pub struct PlannedTag {
    pub name: Tag,
    pub is_immutable: bool,
    pub action: TagAction,
    pub refusal: Option<(Reason, String)>,
}

/// A waiver after whose end a statement about the image counts again.
pub struct EndingWaiver {
    pub builder: String,
    pub until: Timestamp,
}

/// Why a verdict is no approval.
#[derive(Clone)]
pub struct RefusalSummary {
    pub reason: Option<Reason>,
    pub detail: String,
    pub lacks_votes: bool,
    /// The lines of a policy that may remove the cause, with their explanation.
    pub repairs: String,
}

/// The effect of a new policy on a row, with the refusal of the policy that does not approve it.
pub enum ApprovalChange {
    Loses(RefusalSummary),
    Gains(RefusalSummary),
}

/// The manifests and tags that a release needs.
#[derive(Clone, Default)]
pub struct KeepList {
    pub digests: BTreeSet<Digest>,
    pub tags: BTreeSet<Tag>,
    pub is_complete: bool,
}

impl ReleaseRow {
    pub fn release_tags(&self) -> impl Iterator<Item = &RowTag> {
        self.tags.iter().filter(|tag| tag.kind.is_some())
    }

    pub fn has_approved_tag(&self) -> bool {
        self.error.is_none() && self.tags.iter().any(RowTag::is_approved_release_tag)
    }

    /// Whether the release is from before the quorum was raised, or below `min_sequence`, and none of its tags needs attention.
    pub fn is_history(&self) -> bool {
        self.state == ReleaseState::Unapproved && !self.has_alarm()
    }

    pub fn has_expired_quorum(&self) -> bool {
        self.outlook.as_ref().is_some_and(|outlook| outlook.has_expired_quorum)
    }

    pub fn has_alarm(&self) -> bool {
        self.tags.iter().any(RowTag::is_alarm)
    }

    pub fn candidate_tag(&self) -> Option<&Tag> {
        self.tags.iter().find(|tag| tag.kind.is_none()).map(|tag| &tag.name)
    }

    /// The tags that a rollback or an interrupted promotion has left on an older release.
    pub fn list_tags_behind(&self) -> Vec<Tag> {
        self.promotion.as_ref().map_or_default(|promotion| promotion.release_tags.list_tags_behind())
    }

    pub(super) fn is_affected_by_new_policy(&self) -> bool {
        self.change.is_some() || !self.ended_disputes.is_empty()
    }

    /// The reason for the state, if the state needs one.
    pub(super) fn detail(&self) -> Option<String> {
        match (&self.error, self.state) {
            (Some(error), _) => Some(error.to_string_with_causes()),
            (None, _) if self.lacks_version => Some(
                "to release this build, create its git tag, and have each builder build it and attest again with `--ref GIT_TAG`"
                    .to_owned(),
            ),
            (None, ReleaseState::RolledBack) => {
                Some("no moving tag returns to it. Checks approve it until the policy withdraws it".to_owned())
            }
            (None, ReleaseState::Superseded) => Some("no tag of the policy would move to it".to_owned()),
            (None, _) => self.refusal.as_ref().map(|refusal| refusal.detail.clone()),
        }
    }
}

impl ReleaseState {
    pub(super) fn code(self) -> &'static str {
        match self {
            Self::Released => "released",
            Self::Ready => "ready",
            Self::Waiting => "waiting",
            Self::Superseded => "superseded",
            Self::RolledBack => "rolled-back",
            Self::Unapproved => "unapproved",
            Self::Disputed => "disputed",
            Self::Withdrawn => "withdrawn",
            Self::Refused => "refused",
            Self::Unreadable => "unreadable",
            Self::Other => "other",
        }
    }
}

impl RowTag {
    pub fn is_version_tag(&self) -> bool {
        self.kind == Some(TagKind::Immutable)
    }

    pub fn new(name: Tag, kind: Option<TagKind>, refusal: Option<RefusalSummary>) -> Self {
        Self {
            name,
            kind,
            refusal,
            version: None,
            is_for_lower_environment: false,
            check: None,
            excuse: None,
            is_from_before_votes: false,
        }
    }

    pub fn is_approved_release_tag(&self) -> bool {
        self.kind.is_some() && self.refusal.is_none()
    }

    pub fn only_lacks_revoked_votes(&self) -> bool {
        self.check.as_ref().is_some_and(CheckedTag::only_lacks_revoked_votes)
    }

    /// Whether it is a release tag that must not name this image.
    pub fn is_alarm(&self) -> bool {
        self.kind.is_some()
            && self.refusal.is_some()
            && !self.is_for_lower_environment
            && self.excuse.is_none()
    }
}

impl JobTask {
    pub fn new(step: JobStep) -> Self {
        Self { step, returned_tags: Vec::new(), detail: None, remedies: Vec::new() }
    }
}

impl Promotion {
    /// Whether a command can write a tag of the plan.
    pub fn has_command(&self) -> bool {
        self.command.is_some() || self.completing_command.is_some()
    }

    /// The tags that the mark of a rollback keeps away from the release.
    pub fn list_rolled_back_tags(&self) -> Vec<Tag> {
        let kept = self.tags.iter().filter(|tag| matches!(tag.refusal, Some((Reason::TagRolledBack, _))));
        kept.map(|tag| tag.name.clone()).collect()
    }

    /// Whether the plan has a write, even if another tag blocks it.
    pub fn wants_to_write(&self) -> bool {
        self.tags.iter().any(|tag| matches!(tag.action, TagAction::Created | TagAction::Moved))
    }

    /// A tag that a rule forbids to move. An immutable one is the most severe.
    pub fn find_blocking_tag(&self) -> Option<&PlannedTag> {
        self.tags.iter().filter(|tag| tag.action == TagAction::Refused).min_by_key(|tag| !tag.is_immutable)
    }

    /// Why a refused plan is refused.
    pub fn summarize_refusal(&self) -> RefusalSummary {
        let of_log = self.log_refusal.clone().map(|Refusal { reason, detail }| (reason, detail));
        let (reason, detail) = match of_log.or_else(|| self.find_blocking_tag()?.refusal.clone()) {
            Some((reason, detail)) => (Some(reason), format!("{reason}: {detail}")),
            None => (None, self.describe_missed_version()),
        };
        RefusalSummary { reason, detail, lacks_votes: false, repairs: String::new() }
    }

    fn describe_missed_version(&self) -> String {
        match &self.malformed_version_tag {
            Some(MalformedVersionTag { git_tag, suggestion }) => {
                format!("its git tag `{git_tag}` is no version; a form such as `{suggestion}` is one")
            }
            None => "its candidate tag has a version, but its votes name no git tag".to_owned(),
        }
    }
}

impl RefusalSummary {
    pub fn of(verdict: &Verdict) -> Option<Self> {
        if verdict.approval().is_some() {
            return None;
        }

        let of_image = verdict.refusals.iter().map(|refusal| refusal.reason);
        let of_votes = verdict.platforms.iter().flat_map(|row| &row.cells).filter_map(|cell| cell.reason);
        Some(Self {
            reason: of_image.chain(of_votes).next(),
            detail: describe_refusal(verdict),
            lacks_votes: matches!(verdict.outcome, VerdictOutcome::Short),
            repairs: describe_repairs(&verdict.repairs),
        })
    }
}

impl KeepList {
    pub fn extend(&mut self, other: &Self) {
        self.digests.extend(&other.digests);
        self.tags.extend(other.tags.iter().cloned());
    }
}
