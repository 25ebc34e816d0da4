//! The report of `verify`, and its JSON documents. `promote` and `audit` print parts of them.

use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, NixSystem, Platform, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::{BuilderCell, PlatformRow, Verdict};
use serde_json::Value;

use crate::document::VerdictDocument;
use crate::json::{
    FileDigestJson, ImageJson, NoteJson, NullVerdictJson, UndecidedJson, WithMediaType, json_types,
    to_json_document, to_optional_string, with_media_type,
};
use crate::render::{RenderReport, StepOutputs};
use crate::split::{SplitJson, to_split_json};
use crate::style::TextStyle;
use crate::verdict::{
    ImageVerifyResult, LIST_MEDIA_TYPE, MEDIA_TYPE, VerifiedImage, find_most_severe_result,
};
use crate::{html, markdown, text};

json_types! {
    pub(crate) struct VerifyListJson<'a> {
        verdict: Option<&'static str> as Verdict,
        images: Vec<ImageResultJson<'a>>,
    }
    #[serde(rename = "Asked")]
    struct ImageResultJson<'a> { reference: String, result: WithMediaType<VerifyResultJson<'a>> as Document("verify") }
    #[serde(untagged)]
    pub(crate) enum VerifyResultJson<'a> { Decided(VerifyJson<'a>), Undecided(UndecidedJson<NullVerdictJson>) }
    pub(crate) struct VerifyJson<'a> {
        #[serde(flatten)]
        verdict: VerdictJson<'a>,
        /// The tag by which the user named the image.
        tag: Option<&'a str>,
        /// Limits of the check that the verdict does not show.
        notes: Vec<NoteJson>,
        /// With `--explain-dissent`: the differences between the images of builders that dissent.
        split: Option<Vec<SplitJson<'a>>>,
        /// The position of the release in each release log of the policy (`[[anchor]]`).
        #[serde(rename = "anchors")]
        log_entries: Vec<ReleaseLogEntryJson<'a>>,
    }
    #[serde(rename = "Held")]
    struct ReleaseLogEntryJson<'a> {
        /// The name of the log.
        log: &'a str,
        /// The position of the release in the log, from 0.
        index: u64,
        size: u64 as Minimum(1),
        /// When the last of the required witnesses signed the log with this release.
        #[serde(rename = "seen")]
        witnessed_at: String,
    }

    /// The fields that `verify` and `promote` share.
    pub(crate) struct VerdictJson<'a> {
        verdict: &'static str as Verdict,
        image: ImageJson,
        policy: FileDigestJson,
        environment: Option<&'a str>,
        refusals: Vec<RefusalJson<'a>>,
        /// The version of the release. If the release is not approved, it may rest on a single statement.
        version: Option<String> as AddedLater,
        group: Option<GroupJson<'a>>,
        platforms: Vec<PlatformVotesJson<'a>>,
        waived: Vec<WaivedJson<'a>>,
        ignored: Vec<IgnoredJson<'a>>,
        /// The dissents about other releases of the same image. They do not block this release.
        other_dissents: Vec<OtherDissentJson<'a>> as AddedLater,
    }
    struct OtherDissentJson<'a> {
        version: Option<String>,
        commit: &'a CommitHash,
        platform: Platform,
        builder: &'a str,
        reason: &'static str as Reason,
        statements: Vec<Digest>,
    }
    struct RefusalJson<'a> { reason: &'static str as Reason, detail: &'a str }
    struct GroupJson<'a> {
        name: String,
        commit: &'a CommitHash,
        sequence: u64,
        source: Option<&'a str>,
        target: Option<&'a str>,
    }
    struct WaivedJson<'a> {
        statement: Digest,
        builder: &'a str,
        manifest: Digest,
        detail: &'a str,
    }
    struct IgnoredJson<'a> {
        bundle: Digest,
        manifest: Option<Digest>,
        reason: &'static str as Reason,
        detail: &'a str,
    }
    #[serde(rename = "Row")]
    struct PlatformVotesJson<'a> {
        platform: Platform,
        system: Option<NixSystem>,
        digest: Option<Digest>,
        have: usize,
        need: usize,
        cells: Vec<BuilderVoteJson<'a>>,
    }
    #[serde(rename = "Cell")]
    struct BuilderVoteJson<'a> {
        builder: &'a str,
        operator: &'a str,
        status: &'static str as Words(&["counted", "missing", "rejected", "waived", "dissent", "equivocation"]),
        reason: Option<&'static str> as Reason,
        detail: Option<&'a str>,
        statements: Vec<Digest>,
        said: Vec<ContentJson>,
        nar_hash: Option<NarHash>,
        config_digest: Option<Digest>,
    }
    struct ContentJson {
        statement: Digest,
        nar_hash: NarHash,
        config_digest: Digest,
    }
}

/// The JSON document of `verify`.
pub fn render_verify_json(verified: &VerifiedImage) -> Value {
    to_json_document(MEDIA_TYPE, to_verify_json(verified))
}

/// The JSON document on several images: the most severe verdict, and the document of each image.
pub fn render_verify_list_json(results: &[ImageVerifyResult]) -> Value {
    let worst = find_most_severe_result(results).and_then(|(_, result)| result.as_ref().ok());
    let verdict = worst.map(|verified| verified.verdict.outcome.as_str());
    let images = results.iter().map(|(reference, result)| ImageResultJson {
        reference: reference.to_string(),
        result: to_verify_result_json(result),
    });
    to_json_document(LIST_MEDIA_TYPE, VerifyListJson { verdict, images: images.collect() })
}

pub(crate) fn to_verify_result_json(
    result: &Result<VerifiedImage, Error>,
) -> WithMediaType<VerifyResultJson<'_>> {
    let body = match result {
        Ok(verified) => VerifyResultJson::Decided(to_verify_json(verified)),
        Err(error) => VerifyResultJson::Undecided(UndecidedJson::new(error, NullVerdictJson { verdict: () })),
    };
    with_media_type(MEDIA_TYPE, body)
}

fn to_verify_json(verified: &VerifiedImage) -> VerifyJson<'_> {
    let notes =
        verified.notes.iter().map(|note| NoteJson { code: note.code(), detail: note.text().to_owned() });
    let log_entries = verified.log_entries.iter().map(|entry| ReleaseLogEntryJson {
        log: &entry.log,
        index: entry.index,
        size: entry.size,
        witnessed_at: entry.witnessed_at.to_string(),
    });

    VerifyJson {
        verdict: to_verdict_json(&verified.verdict),
        tag: verified.tag.as_ref().map(Tag::as_str),
        notes: notes.collect(),
        split: verified.split.as_ref().map(|splits| splits.iter().map(to_split_json).collect()),
        log_entries: log_entries.collect(),
    }
}

pub(crate) fn to_verdict_json(verdict: &Verdict) -> VerdictJson<'_> {
    let refusals = verdict
        .refusals
        .iter()
        .map(|refusal| RefusalJson { reason: refusal.reason.code(), detail: &refusal.detail });
    let group = verdict.group.as_ref().map(|group| GroupJson {
        name: group.name.to_string(),
        commit: &group.commit,
        sequence: group.sequence,
        source: group.source.as_deref(),
        target: group.target.as_deref(),
    });

    let waived = verdict.waived.iter().map(|waived| WaivedJson {
        statement: waived.statement,
        builder: &waived.builder,
        manifest: waived.manifest,
        detail: &waived.detail,
    });
    let ignored = verdict.ignored.iter().map(|ignored| IgnoredJson {
        bundle: ignored.bundle,
        manifest: ignored.manifest,
        reason: ignored.reason.code(),
        detail: &ignored.detail,
    });
    let other_dissents = verdict.other_dissents.iter().map(|dissent| OtherDissentJson {
        version: to_optional_string(dissent.version.as_ref()),
        commit: &dissent.commit,
        platform: dissent.platform.clone(),
        builder: &dissent.builder,
        reason: dissent.reason.code(),
        statements: dissent.statements.clone(),
    });

    VerdictJson {
        verdict: verdict.outcome.as_str(),
        image: ImageJson::new(&verdict.repository, verdict.digest),
        policy: verdict.policy.into(),
        environment: verdict.environment.as_deref(),
        refusals: refusals.collect(),
        version: to_optional_string(verdict.version.as_ref()),
        group,
        platforms: verdict.platforms.iter().map(to_platform_votes_json).collect(),
        waived: waived.collect(),
        ignored: ignored.collect(),
        other_dissents: other_dissents.collect(),
    }
}

fn to_platform_votes_json(row: &PlatformRow) -> PlatformVotesJson<'_> {
    PlatformVotesJson {
        platform: row.platform.clone(),
        system: row.system,
        digest: row.digest,
        have: row.have,
        need: row.need,
        cells: row.cells.iter().map(to_builder_vote_json).collect(),
    }
}

fn to_builder_vote_json(cell: &BuilderCell) -> BuilderVoteJson<'_> {
    let said = cell.statements.iter().filter_map(|(statement, content)| {
        content.map(|content| ContentJson {
            statement: *statement,
            nar_hash: content.nar_hash,
            config_digest: content.config_digest,
        })
    });

    BuilderVoteJson {
        builder: &cell.builder,
        operator: &cell.operator,
        status: cell.status.as_str(),
        reason: cell.reason.map(Reason::code),
        detail: cell.detail.as_deref(),
        statements: cell.statements.keys().copied().collect(),
        said: said.collect(),
        nar_hash: cell.content.map(|content| content.nar_hash),
        config_digest: cell.content.map(|content| content.config_digest),
    }
}

/// The result of `verify`, for one image or several.
pub struct VerifyReport {
    pub results: Vec<ImageVerifyResult>,
    /// Whether only some platforms were checked. Later steps of a job must not use the image then.
    pub is_partial: bool,
}

impl VerifyReport {
    /// The result, if the user named only one image.
    fn single_result(&self) -> Option<&VerifiedImage> {
        if let [(_, Ok(verified))] = self.results.as_slice() { Some(verified) } else { None }
    }
}

impl RenderReport for VerifyReport {
    fn render_text(&self, style: TextStyle) -> String {
        match self.single_result() {
            Some(verified) => text::render_verified_text(verified, style),
            None => text::render_verify_list_text(&self.results, style),
        }
    }

    fn render_json(&self) -> Value {
        self.single_result().map_or_else(|| render_verify_list_json(&self.results), render_verify_json)
    }

    fn render_markdown(&self) -> Option<String> {
        let summaries = self.results.iter().map(|(_, result)| match result {
            Ok(verified) => markdown::render_document_markdown(&VerdictDocument::from_verified(verified)),
            Err(error) => markdown::render_error_markdown(error),
        });
        Some(summaries.collect::<Vec<_>>().join("\n"))
    }

    fn render_html(&self) -> Option<String> {
        Some(html::render_verify_html(&self.results))
    }

    fn step_outputs(&self) -> StepOutputs {
        match find_most_severe_result(&self.results) {
            Some((_, Ok(worst))) => {
                verdict_step_outputs(&worst.verdict, self.results.len() == 1 && !self.is_partial)
            }
            _ => vec![("verdict", "undecided".to_owned())],
        }
    }
}

/// The step outputs of a verdict. They name the image only if it is approved and `may_name_image` is set.
pub(crate) fn verdict_step_outputs(verdict: &Verdict, may_name_image: bool) -> StepOutputs {
    let mut outputs = vec![("verdict", verdict.outcome.as_str().to_owned())];
    if may_name_image && verdict.approval().is_some() {
        outputs.push(("image", format!("{}@{}", verdict.repository, verdict.digest)));
        outputs.push(("digest", verdict.digest.to_string()));
    }
    outputs
}
