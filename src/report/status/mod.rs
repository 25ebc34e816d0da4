//! The report of `status`: the releases and candidates of repositories.

pub(super) mod json;
mod render;

use std::collections::BTreeSet;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::{TagKind, Verdict, VerdictOutcome};
use serde_json::Value;

use super::RenderReport;
use super::style::TextStyle;
use super::verdict::{describe_refusal, describe_repairs};

/// The media type of `status`'s JSON document.
pub(crate) const MEDIA_TYPE: &str = "application/vnd.quorate.status.v1+json";

pub(crate) struct StatusReport {
    pub(crate) repositories: Vec<RepositoryStatus>,
    pub(crate) policy: Digest,
    /// The policy of `--new-policy`.
    pub(crate) new_policy: Option<Digest>,
    pub(crate) next_command: Option<String>,
    pub(crate) now: Timestamp,
}

pub(crate) struct RepositoryStatus {
    pub(crate) repository: Repository,
    /// Some registries also deny this if the login may not read the repository.
    pub(crate) exists: bool,
    /// The newest row comes first.
    pub(crate) rows: Vec<ReleaseRow>,
    pub(crate) left_out: LeftOut,
    /// A failed read that belongs to no row, such as the list of tags.
    pub(crate) error: Option<Error>,
}

/// The numbers of images and tags that were not read without `--all`.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LeftOut {
    pub(crate) releases: usize,
    pub(crate) candidates: usize,
    pub(crate) tags: usize,
}

/// One release or candidate: one commit of one index.
pub(crate) struct ReleaseRow {
    /// `None` if the tag could not be resolved.
    pub(crate) digest: Option<Digest>,
    pub(crate) verdict: Result<Verdict, Error>,
    /// The sequence of the votes, or else the commit time in the index.
    pub(crate) sequence: Option<u64>,
    pub(crate) tags: Vec<RowTag>,
    /// What a promotion of the approved candidate would do, if the row may still need one.
    pub(crate) promotion: Option<PromotionEffect>,
    pub(crate) change: Option<ApprovalChange>,
    pub(crate) keep: KeepList,
}

pub(crate) struct RowTag {
    pub(crate) name: Tag,
    /// The rule of a release tag. `None` for a candidate tag.
    pub(crate) kind: Option<TagKind>,
    /// Why the image is not approved under this tag.
    pub(crate) refusal: Option<RefusalSummary>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PromotionEffect {
    Nothing,
    MovesTags,
    CreatesVersionTag,
}

/// Why a verdict is no approval.
#[derive(Clone)]
pub(crate) struct RefusalSummary {
    pub(crate) reason: Option<Reason>,
    pub(crate) detail: String,
    pub(crate) lacks_votes: bool,
    /// The lines of a policy that may remove the cause, with their explanation.
    pub(crate) repairs: String,
}

/// The effect of a new policy on a row, with the refusal of the policy that does not approve it.
pub(crate) enum ApprovalChange {
    Loses(RefusalSummary),
    Gains(RefusalSummary),
}

/// The manifests and tags that a release needs.
#[derive(Clone, Default)]
pub(crate) struct KeepList {
    pub(crate) digests: BTreeSet<Digest>,
    pub(crate) tags: BTreeSet<Tag>,
    pub(crate) is_complete: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReleaseState {
    Released,
    Ready,
    Waiting,
    Disputed,
    Withdrawn,
    Refused,
    Unreadable,
}

impl StatusReport {
    pub(crate) fn rows(&self) -> impl Iterator<Item = &ReleaseRow> {
        self.repositories.iter().flat_map(|status| &status.rows)
    }

    pub(crate) fn read_errors(&self) -> impl Iterator<Item = &Error> {
        let of_repositories = self.repositories.iter().filter_map(|status| status.error.as_ref());
        of_repositories.chain(self.rows().filter_map(|row| row.verdict.as_ref().err()))
    }
}

impl ReleaseRow {
    pub(crate) fn new(digest: Option<Digest>, verdict: Result<Verdict, Error>, tags: Vec<RowTag>) -> Self {
        let group = verdict.as_ref().ok().and_then(|verdict| verdict.group.as_ref());
        let sequence = group.map(|group| group.sequence);
        Self { digest, verdict, sequence, tags, promotion: None, change: None, keep: KeepList::default() }
    }

    pub(crate) fn state(&self) -> ReleaseState {
        let Ok(verdict) = &self.verdict else { return ReleaseState::Unreadable };

        match verdict.outcome {
            VerdictOutcome::Met(_) if self.promotion == Some(PromotionEffect::CreatesVersionTag) => {
                ReleaseState::Ready
            }
            VerdictOutcome::Met(_) if self.has_approved_tag() => ReleaseState::Released,
            VerdictOutcome::Met(_) => ReleaseState::Ready,
            VerdictOutcome::Short => ReleaseState::Waiting,
            VerdictOutcome::Dissent | VerdictOutcome::Equivocation => ReleaseState::Disputed,
            VerdictOutcome::Refused if verdict.is_withdrawal_disputed => ReleaseState::Disputed,
            VerdictOutcome::Refused if verdict.is_withdrawn() => ReleaseState::Withdrawn,
            VerdictOutcome::Refused => ReleaseState::Refused,
        }
    }

    pub(crate) fn version(&self) -> Option<&ReleaseVersion> {
        self.verdict.as_ref().ok()?.version.as_ref()
    }

    pub(crate) fn commit(&self) -> Option<&CommitHash> {
        Some(&self.verdict.as_ref().ok()?.group.as_ref()?.commit)
    }

    pub(crate) fn release_tags(&self) -> impl Iterator<Item = &RowTag> {
        self.tags.iter().filter(|tag| tag.kind.is_some())
    }

    pub(crate) fn has_approved_tag(&self) -> bool {
        self.verdict.is_ok() && self.release_tags().any(|tag| tag.refusal.is_none())
    }

    pub(crate) fn candidate_tag(&self) -> Option<&Tag> {
        self.tags.iter().find(|tag| tag.kind.is_none()).map(|tag| &tag.name)
    }

    /// The reason for the state, if the state needs one.
    fn detail(&self) -> Option<String> {
        match &self.verdict {
            Err(error) => Some(error.to_string_with_causes()),
            Ok(_)
                if self.state() == ReleaseState::Ready
                    && self.promotion == Some(PromotionEffect::Nothing) =>
            {
                Some("no tag of the policy would move to it".to_owned())
            }
            Ok(verdict) => RefusalSummary::of(verdict).map(|refusal| refusal.detail),
        }
    }
}

impl RefusalSummary {
    pub(crate) fn of(verdict: &Verdict) -> Option<Self> {
        if verdict.approval().is_some() {
            return None;
        }

        let of_image = verdict.refusals.iter().map(|refusal| refusal.reason);
        let of_votes = verdict.platforms.iter().flat_map(|row| &row.cells).filter_map(|cell| cell.reason);
        Some(Self {
            reason: of_image.chain(of_votes).next(),
            detail: describe_refusal(verdict),
            lacks_votes: matches!(verdict.outcome, VerdictOutcome::Short),
            repairs: describe_repairs(verdict),
        })
    }
}

impl ReleaseState {
    fn code(self) -> &'static str {
        match self {
            Self::Released => "released",
            Self::Ready => "ready",
            Self::Waiting => "waiting",
            Self::Disputed => "disputed",
            Self::Withdrawn => "withdrawn",
            Self::Refused => "refused",
            Self::Unreadable => "unreadable",
        }
    }
}

impl RenderReport for StatusReport {
    fn render_text(&self, style: TextStyle) -> String {
        render::render_status_text(self, style)
    }

    fn render_json(&self) -> Value {
        json::render_status_json(self)
    }

    fn render_markdown(&self) -> Option<String> {
        Some(render::render_status_markdown(self))
    }
}
