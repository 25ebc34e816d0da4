//! The JSON document of `status`.

use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::{PlatformRow, VoteStatus};
use serde_json::Value;

use super::{
    ApprovalChange, KeepList, LeftOut, MEDIA_TYPE, RefusalSummary, ReleaseRow, RepositoryStatus, StatusReport,
};
use crate::report::json::{
    ErrorJson, FileDigestJson, json_types, to_json_document, to_optional_string, to_strings,
};

json_types! {
    pub(in crate::report) struct StatusJson<'a> {
        /// Whether each repository is `complete`. If not, a clean-up must not rely on the lists in `keep`.
        complete: bool,
        policy: FileDigestJson,
        new_policy: Option<FileDigestJson>,
        repositories: Vec<RepositoryStatusJson<'a>>,
        /// The command that advances a release, or that shows a problem.
        next: Option<&'a str>,
    }

    struct RepositoryStatusJson<'a> {
        repository: String,
        /// Whether the registry knows the repository, nothing was left out, and all lists in `keep` are complete.
        complete: bool,
        left_out: LeftOutJson,
        error: Option<ErrorJson>,
        /// The releases and candidates, newest first.
        releases: Vec<ReleaseStatusJson<'a>>,
    }

    struct LeftOutJson { releases: usize, candidates: usize, tags: usize }

    struct ReleaseStatusJson<'a> {
        state: &'static str
            as Words(&["released", "ready", "waiting", "disputed", "withdrawn", "refused", "unreadable"]),
        reason: Option<&'static str> as Reason,
        detail: Option<String>,
        /// If the release is not approved, its version, commit and sequence may rest on a single statement.
        version: Option<String>,
        commit: Option<&'a str> as Commit,
        sequence: Option<u64>,
        digest: Option<String> as Digest,
        tags: Vec<&'a str>,
        /// The release tags among `tags` that `verify` refuses.
        unapproved_tags: Vec<&'a str>,
        votes: Vec<VoteCountJson<'a>>,
        /// The effect of `--new-policy`.
        change: Option<ApprovalChangeJson<'a>>,
        keep: KeepListJson,
    }

    struct VoteCountJson<'a> {
        platform: String as Platform,
        have: usize,
        need: usize,
        /// The builders without a counted vote that can still vote.
        missing: Vec<&'a str>,
    }

    struct ApprovalChangeJson<'a> {
        approval: &'static str as Words(&["lost", "gained"]),
        reason: Option<&'static str> as Reason,
        /// The refusal of the policy that does not approve the release.
        detail: &'a str,
    }

    struct KeepListJson {
        complete: bool,
        /// The manifests of the index, its images, their votes and other attachments, in this repository.
        digests: Vec<String> as Digest,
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
        next: report.next_command.as_deref(),
    };
    to_json_document(MEDIA_TYPE, body)
}

fn to_repository_json(status: &RepositoryStatus) -> RepositoryStatusJson<'_> {
    let LeftOut { releases, candidates, tags } = status.left_out;
    let has_all_rows = status.exists && status.error.is_none() && status.left_out == LeftOut::default();

    RepositoryStatusJson {
        repository: status.repository.to_string(),
        complete: has_all_rows && status.rows.iter().all(|row| row.keep.is_complete),
        left_out: LeftOutJson { releases, candidates, tags },
        error: status.error.as_ref().map(Into::into),
        releases: status.rows.iter().map(to_release_json).collect(),
    }
}

fn to_release_json(row: &ReleaseRow) -> ReleaseStatusJson<'_> {
    let refusal = row.verdict.as_ref().ok().and_then(RefusalSummary::of);
    let unapproved_tags = row.release_tags().filter(|tag| tag.refusal.is_some());
    let KeepList { digests, tags, is_complete } = &row.keep;

    ReleaseStatusJson {
        state: row.state().code(),
        reason: refusal.and_then(|refusal| refusal.reason).map(Reason::code),
        detail: row.detail(),
        version: to_optional_string(row.version()),
        commit: row.commit().map(CommitHash::as_str),
        sequence: row.sequence,
        digest: to_optional_string(row.digest),
        tags: row.tags.iter().map(|tag| tag.name.as_str()).collect(),
        unapproved_tags: unapproved_tags.map(|tag| tag.name.as_str()).collect(),
        votes: row.verdict.iter().flat_map(|verdict| &verdict.platforms).map(to_vote_count_json).collect(),
        change: row.change.as_ref().map(to_change_json),
        keep: KeepListJson { complete: *is_complete, digests: to_strings(digests), tags: to_strings(tags) },
    }
}

fn to_vote_count_json(row: &PlatformRow) -> VoteCountJson<'_> {
    let missing = row.cells.iter().filter(|cell| {
        matches!(cell.status, VoteStatus::Missing | VoteStatus::Rejected | VoteStatus::Waived)
            && cell.can_still_count()
    });

    VoteCountJson {
        platform: row.platform.to_string(),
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
