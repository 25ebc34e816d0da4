//! The JSON document of `status`.

use quorate_types::oci::{Digest, Platform, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::plan::scheduled_job::{FailureCause, JobStep, SkipCause};
use quorate_verify::policy::{PlatformRow, VoteStatus};
use serde_json::Value;

use super::remedy::Remedy;
use super::{
    ApprovalChange, JobTask, KeepList, LeftOut, MEDIA_TYPE, Promotion, ReleaseRow, RepositoryStatus,
    StatusReport,
};
use crate::builder_report::BuilderReportJson;
use crate::json::{ErrorJson, FileDigestJson, json_types, to_json_document, to_optional_string, to_strings};
use crate::promote::TagAction;

json_types! {
    pub(crate) struct StatusJson<'a> {
        /// Whether each repository is `complete`. If not, a clean-up must not rely on the lists in `keep`.
        complete: bool,
        policy: FileDigestJson,
        new_policy: Option<FileDigestJson>,
        repositories: Vec<RepositoryStatusJson<'a>>,
        /// The command that advances a release, or that shows a problem.
        next: Option<String>,
    }

    struct RepositoryStatusJson<'a> {
        repository: String,
        /// Whether deleting the manifests of this repository that no `keep` lists changes no verdict.
        complete: bool,
        /// The reasons why `complete` is false.
        incomplete_because: Vec<String>,
        left_out: LeftOutJson,
        error: Option<ErrorJson>,
        /// The releases and candidates, newest first.
        releases: Vec<ReleaseStatusJson<'a>>,
        remedies: Vec<RemedyJson<'a>>,
    }

    struct RemedyJson<'a> {
        /// The problem, and the condition under which the command is right.
        detail: &'a str,
        command: &'a str,
    }

    struct LeftOutJson { releases: usize, candidates: usize, tags: usize }

    struct ReleaseStatusJson<'a> {
        state: &'static str
            as Words(&[
                "released", "ready", "waiting", "superseded", "rolled-back", "unapproved", "disputed", "withdrawn", "refused",
                "unreadable", "other",
            ]),
        reason: Option<&'static str> as Reason,
        detail: Option<String>,
        /// If the release is not approved, its version, commit and sequence may rest on a single statement.
        version: Option<String>,
        commit: Option<&'a CommitHash>,
        sequence: Option<u64>,
        digest: Option<Digest>,
        tags: Vec<&'a str>,
        /// The release tags among `tags` that `verify` refuses.
        unapproved_tags: Vec<&'a str>,
        votes: Vec<VoteCountJson<'a>>,
        /// The reports of the builders whose votes are missing. They are not signed, and anyone with push access can forge them.
        builder_reports: Vec<BuilderReportJson<'a>> as AddedLater,
        /// The plan of `promote`, if it approves the release.
        promotion: Option<PromotionJson<'a>>,
        /// With `--scheduled-job`: what that job must do with the release.
        job: Option<JobTaskJson<'a>>,
        /// The end of a waiver for a statement about the image, if it is within 14 days.
        waiver_ends: Option<String> as DateTime,
        /// The effect of `--new-policy`.
        change: Option<ApprovalChangeJson<'a>>,
        /// The dissents and conflicting votes that would no longer count with `--new-policy`.
        ended_disputes: Vec<EndedDisputeJson<'a>> as AddedLater,
        keep: KeepListJson,
    }

    struct PromotionJson<'a> {
        /// The argument of `promote`. With `--expect-commit`, it names this release.
        image: String,
        /// Whether the promotion would succeed, and create an immutable tag.
        creates_version_tag: bool,
        tags: Vec<PlannedTagJson<'a>>,
    }

    struct JobTaskJson<'a> {
        /// With `skip`, the job warns. With `fail`, it first promotes the other releases.
        action: &'static str as Words(&["none", "promote", "skip", "fail"]),
        /// The values of `--tag` for the promotion.
        tags: Vec<&'a str>,
        /// The tags that first return to this release from a withdrawn one, whatever the action is.
        returned_tags: Vec<String> as AddedLater,
        /// Why the job skips the release, or fails.
        cause: Option<&'static str>
            as Words(&["git-tag-missing", "replaced", "no-version-tag", "dissent", "refused", "tags-behind", "withdrawn"]),
        detail: Option<&'a str>,
        remedies: Vec<RemedyJson<'a>>,
    }

    struct PlannedTagJson<'a> {
        tag: &'a str,
        /// If one tag is `refused`, no tag is written.
        action: &'static str as Words(&["created", "moved", "unchanged", "refused", "skipped"]),
        reason: Option<&'static str> as Reason,
        detail: Option<&'a str>,
    }

    struct VoteCountJson<'a> {
        platform: Platform,
        have: usize,
        need: usize,
        /// The builders without a counted vote that can still vote.
        missing: Vec<&'a str>,
    }

    struct EndedDisputeJson<'a> { builder: &'a str, platform: Platform }

    struct ApprovalChangeJson<'a> {
        approval: &'static str as Words(&["lost", "gained"]),
        reason: Option<&'static str> as Reason,
        /// The refusal of the policy that does not approve the release.
        detail: &'a str,
    }

    struct KeepListJson {
        complete: bool,
        /// The manifests of the index, its images, their votes and other attachments, and the release logs. Votes and logs
        /// can be in other repositories.
        digests: Vec<Digest>,
        /// The tags of these manifests. Many registries delete a manifest together with one of its tags.
        tags: Vec<String>,
    }
}

pub(super) fn render_status_json(report: &StatusReport) -> Value {
    let repositories: Vec<_> = report.repositories.iter().map(to_repository_json).collect();
    let body = StatusJson {
        complete: repositories.iter().all(|repository| repository.complete),
        policy: report.policy.into(),
        new_policy: report.new_policy.map(Into::into),
        repositories,
        next: to_optional_string(report.next_step.as_ref().map(|next| &next.command)),
    };
    to_json_document(MEDIA_TYPE, body)
}

fn to_repository_json(status: &RepositoryStatus) -> RepositoryStatusJson<'_> {
    let LeftOut { releases, candidates, tags, other_tags } = status.left_out;

    RepositoryStatusJson {
        repository: status.repository.to_string(),
        complete: status.is_complete(),
        incomplete_because: [status.list_unread_parts(), status.keep_gaps.clone()].concat(),
        left_out: LeftOutJson { releases, candidates, tags: tags + other_tags },
        error: status.error.as_ref().map(Into::into),
        releases: status.rows.iter().map(to_release_json).collect(),
        remedies: to_remedies_json(&status.remedies),
    }
}

fn to_release_json(row: &ReleaseRow) -> ReleaseStatusJson<'_> {
    let unapproved_tags = row.release_tags().filter(|tag| tag.refusal.is_some());
    let KeepList { digests, tags, is_complete } = &row.keep;

    ReleaseStatusJson {
        state: row.state.code(),
        reason: row.refusal.as_ref().and_then(|refusal| refusal.reason).map(Reason::code),
        detail: row.detail(),
        version: to_optional_string(row.version.as_ref()),
        commit: row.commit.as_ref(),
        sequence: row.sequence,
        digest: row.digest,
        tags: row.tags.iter().map(|tag| tag.name.as_str()).collect(),
        unapproved_tags: unapproved_tags.map(|tag| tag.name.as_str()).collect(),
        votes: row.votes.iter().map(to_vote_count_json).collect(),
        builder_reports: row.builder_reports.to_json(),
        promotion: row.promotion.as_ref().map(to_promotion_json),
        job: row.job.as_ref().map(to_job_task_json),
        waiver_ends: to_optional_string(row.ending_waiver.as_ref().map(|waiver| waiver.until)),
        change: row.change.as_ref().map(to_change_json),
        ended_disputes: (row.ended_disputes.iter())
            .map(|ended| EndedDisputeJson { builder: &ended.builder, platform: ended.platform.clone() })
            .collect(),
        keep: KeepListJson {
            complete: *is_complete,
            digests: digests.iter().copied().collect(),
            tags: to_strings(tags),
        },
    }
}

fn to_promotion_json(promotion: &Promotion) -> PromotionJson<'_> {
    let lacks_version_tag =
        promotion.tags.iter().any(|tag| tag.is_immutable && tag.action == TagAction::Created);
    let tags = promotion.tags.iter().map(|tag| {
        let (reason, detail) =
            tag.refusal.as_ref().map(|(reason, detail)| (reason.code(), detail.as_str())).unzip();
        PlannedTagJson { tag: tag.name.as_str(), action: tag.action.as_str(), reason, detail }
    });

    PromotionJson {
        image: promotion.image.to_string(),
        creates_version_tag: lacks_version_tag && !promotion.is_refused,
        tags: tags.collect(),
    }
}

fn to_job_task_json(JobTask { step, returned_tags, detail, remedies }: &JobTask) -> JobTaskJson<'_> {
    let (action, cause) = match step {
        JobStep::Nothing => ("none", None),
        JobStep::Promote(_) => ("promote", None),
        JobStep::Skip(SkipCause::GitTagMissing(_)) => ("skip", Some("git-tag-missing")),
        JobStep::Skip(SkipCause::Replaced(_)) => ("skip", Some("replaced")),
        JobStep::Skip(SkipCause::NoVersionTag(_)) => ("skip", Some("no-version-tag")),
        JobStep::Skip(SkipCause::Withdrawn(_)) => ("skip", Some("withdrawn")),
        JobStep::Fail(FailureCause::Withdrawn(_)) => ("fail", Some("withdrawn")),
        JobStep::Fail(FailureCause::Dissent) => ("fail", Some("dissent")),
        JobStep::Fail(FailureCause::Refused) => ("fail", Some("refused")),
        JobStep::Fail(FailureCause::TagsBehind(_)) => ("fail", Some("tags-behind")),
    };
    let tags =
        if let JobStep::Promote(tags) = step { tags.iter().map(Tag::as_str).collect() } else { Vec::new() };

    JobTaskJson {
        action,
        tags,
        returned_tags: to_strings(returned_tags),
        cause,
        detail: detail.as_deref(),
        remedies: to_remedies_json(remedies),
    }
}

fn to_remedies_json(remedies: &[Remedy]) -> Vec<RemedyJson<'_>> {
    remedies.iter().map(|Remedy { detail, command, .. }| RemedyJson { detail, command }).collect()
}

fn to_vote_count_json(row: &PlatformRow) -> VoteCountJson<'_> {
    let missing = row.cells.iter().filter(|cell| {
        matches!(cell.status, VoteStatus::Missing | VoteStatus::Rejected | VoteStatus::Waived)
            && cell.can_vote_now()
    });

    VoteCountJson {
        platform: row.platform.clone(),
        have: row.have,
        need: row.need,
        missing: missing.map(|cell| cell.builder.as_str()).collect(),
    }
}

fn to_change_json(change: &ApprovalChange) -> ApprovalChangeJson<'_> {
    let (approval, refusal) = match change {
        ApprovalChange::Loses(refusal) => ("lost", refusal),
        ApprovalChange::Gains(refusal) => ("gained", refusal),
    };
    ApprovalChangeJson { approval, reason: refusal.reason.map(Reason::code), detail: &refusal.detail }
}
