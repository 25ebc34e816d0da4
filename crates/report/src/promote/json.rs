//! The result of `promote` as JSON.

use quorate_types::oci::Digest;
use quorate_verify::policy::Approval;
use quorate_verify::unread_votes::is_pending;
use serde_json::Value;

use super::{MEDIA_TYPE, PromoteReport, PromotionRecordOutcome, TagRemoval, TagReport, UntagReport};
use crate::anchor::{LoggedReleaseJson, LoggedReleaseReport};
use crate::attachments::AttachmentJson;
use crate::builder_report::BuilderReportJson;
use crate::json::{ErrorJson, json_types, to_json_document, to_json_value, to_optional_string};
use crate::verify::{VerdictJson, to_verdict_json};

json_types! {
    pub(crate) struct PromoteJson<'a> {
        #[serde(flatten)]
        verdict: VerdictJson<'a>,
        outcome: &'static str as Words(&["moved", "unchanged", "refused", "undecided"]),
        /// Whether the version only waits for the votes of other builders. Each of its platforms has a counted vote.
        pending: bool as AddedLater,
        /// The versions of the commit that this promotion releases. Empty if the release is not approved.
        versions: Vec<PromotedVersionJson> as AddedLater,
        /// The reports of the builders whose votes are missing. They are not signed, and anyone with push access can forge them.
        builder_reports: Vec<BuilderReportJson<'a>> as AddedLater,
        dry_run: bool,
        tags: Vec<TagJson<'a>>,
        untagged: Vec<UntaggedJson<'a>>,
        /// With `--record`: the signed record of the promotion.
        record: Option<RecordJson<'a>>,
        /// The position of the release in each release log of the policy (`[[anchor]]`).
        #[serde(rename = "anchored")]
        logged_releases: Vec<LoggedReleaseJson>,
        /// With `--to`: the content that was copied from another repository.
        copied: Option<CopiedJson>,
        #[serde(skip_serializing_if = "Option::is_none")]
        error: Option<ErrorJson>,
    }
    pub(crate) struct TagJson<'a> {
        #[serde(flatten)]
        state: TagStateJson<'a>,
        /// In a dry run, the image on which the real run would leave the tag. Otherwise it equals `after`. If `action` is
        /// `skipped`, it can be a newer release than the promoted one.
        after_real_run: Option<Digest> as AddedLater,
    }
    // The journal stores these fields.
    pub(super) struct TagStateJson<'a> {
        tag: &'a str,
        before: Option<Digest>,
        after: Option<Digest>,
        action: &'static str
            as Words(&["created", "moved", "unchanged", "refused", "skipped", "restored", "elsewhere", "unknown"]),
        allowed: Option<&'static str>,
        reason: Option<&'static str> as Reason,
        detail: Option<&'a String>,
    }
    struct PromotedVersionJson {
        version: String,
        /// The git tags by which the votes state this version, such as `refs/tags/v1.4.2`.
        refs: Vec<String>,
    }
    struct UntaggedJson<'a> {
        tag: &'a str,
        action: &'static str as Words(&["removed", "planned", "absent", "kept"]),
        detail: Option<&'a str>,
    }
    #[serde(tag = "action", rename_all_fields = "camelCase")]
    pub(super) enum RecordJson<'a> {
        Planned,
        Already { bundle: Digest, time: Option<String> as DateTime },
        Attached {
            bundle: Digest,
            time: Option<String> as DateTime,
            log_index: Option<u64>,
            manifest: Digest,
            #[serde(rename = "place")]
            location: &'a str,
        },
    }
    struct CopiedJson {
        from: String,
        images: usize,
        attestations: usize,
        attachments: Vec<AttachmentJson> as Attachments and AddedLater,
    }
}

/// The JSON document of `promote`.
pub fn render_promote_json(report: &PromoteReport) -> Value {
    let untagged = report.untagged.iter().map(|UntagReport { tag, removal }| UntaggedJson {
        tag: tag.as_str(),
        action: removal.as_str(),
        detail: if let TagRemoval::Kept(detail) = removal { Some(detail) } else { None },
    });

    let versions = (report.verdict.approval().into_iter().flat_map(Approval::refs_by_version))
        .map(|(version, refs)| PromotedVersionJson { version: version.to_string(), refs: refs.clone() });

    let body = PromoteJson {
        verdict: to_verdict_json(&report.verdict),
        outcome: report.outcome().as_str(),
        pending: is_pending(&report.verdict),
        versions: versions.collect(),
        builder_reports: report.builder_reports.to_json(),
        dry_run: report.dry_run,
        tags: report.tags.iter().map(to_tag_json).collect(),
        untagged: untagged.collect(),
        record: report.record.as_ref().map(to_record_json),
        logged_releases: report.logged_releases.iter().map(LoggedReleaseReport::to_json).collect(),
        copied: report.copied.as_ref().map(|copied| CopiedJson {
            from: copied.from.to_string(),
            images: copied.images,
            attestations: copied.attestations,
            attachments: report.attachments.iter().map(AttachmentJson::from).collect(),
        }),
        error: report.unfinished.as_ref().map(Into::into),
    };
    to_json_document(MEDIA_TYPE, body)
}

pub(crate) fn to_tag_json(report: &TagReport) -> TagJson<'_> {
    TagJson { state: to_tag_state_json(report), after_real_run: report.after_real_run }
}

pub(super) fn to_tag_state_json(report: &TagReport) -> TagStateJson<'_> {
    let (reason, detail) = report.refusal.as_ref().map(|(reason, detail)| (reason.code(), detail)).unzip();
    TagStateJson {
        tag: report.tag.as_str(),
        before: report.before,
        after: report.after,
        action: report.action.as_str(),
        allowed: report.allowed,
        reason,
        detail,
    }
}

pub(super) fn to_record_json(record: &PromotionRecordOutcome) -> RecordJson<'_> {
    match record {
        PromotionRecordOutcome::Planned => RecordJson::Planned,
        PromotionRecordOutcome::Already { bundle, time } => {
            RecordJson::Already { bundle: *bundle, time: to_optional_string(*time) }
        }
        PromotionRecordOutcome::Attached { bundle, time, log_index, attached } => RecordJson::Attached {
            bundle: *bundle,
            time: to_optional_string(*time),
            log_index: *log_index,
            manifest: attached.manifest,
            location: &attached.location,
        },
    }
}

impl PromotionRecordOutcome {
    /// The record as in JSON and in the journal.
    pub fn to_json(&self) -> Value {
        to_json_value(to_record_json(self))
    }

    /// Problems that did not stop the promotion.
    pub fn notes(&self) -> &[String] {
        if let Self::Attached { attached, .. } = self { &attached.notes } else { &[] }
    }
}

impl TagReport {
    /// The tag as in the journal.
    pub fn to_json(&self) -> Value {
        to_json_value(to_tag_state_json(self))
    }
}
