//! The report of `verify`, and its JSON documents. `promote` and `audit` print parts of them.

use serde_json::Value;

use super::json::{
    DigestJson, ImageJson, NoVerdict, NoteJson, Typed, UndecidedJson, document, json_types, optional,
    strings, typed,
};
use super::render::{Render, StepOutputs};
use super::split::{SplitJson, split_json};
use super::style::Style;
use super::verdict::{Asked, LIST_MEDIA_TYPE, MEDIA_TYPE, Verified, most_severe};
use super::{html, markdown, text};
use crate::error::Error;
use crate::oci::Tag;
use crate::policy::{BuilderCell, PlatformRow, Verdict};
use crate::reason::Reason;

json_types! {
    pub(super) struct VerifyListJson<'a> {
        verdict: Option<&'static str> as Verdict,
        images: Vec<AskedJson<'a>>,
    }
    #[serde(rename = "Asked")]
    struct AskedJson<'a> { reference: String, result: Typed<VerifyResultJson<'a>> as VerifyDocument }
    #[serde(untagged)]
    pub(super) enum VerifyResultJson<'a> { Decided(VerifyJson<'a>), Undecided(UndecidedJson<NoVerdict>) }
    pub(super) struct VerifyJson<'a> {
        #[serde(flatten)]
        verdict: VerdictJson<'a>,
        /// The tag by which the user named the image.
        tag: Option<&'a str>,
        /// Limits of the check that the verdict does not show.
        notes: Vec<NoteJson>,
        /// With `--explain-split`: the differences between the images of builders that disagree.
        split: Option<Vec<SplitJson<'a>>>,
        /// The position of the release in each release log of the policy (`[[anchor]]`).
        anchors: Vec<HeldJson<'a>>,
    }
    #[serde(rename = "Held")]
    struct HeldJson<'a> {
        /// The name of the log.
        log: &'a str,
        /// The position of the release in the log, from 0.
        index: u64,
        size: u64 as Minimum(1),
        /// When the last of the required witnesses signed the log with this release.
        seen: String,
    }

    /// The fields that `verify` and `promote` share.
    pub(super) struct VerdictJson<'a> {
        verdict: &'static str as Verdict,
        image: ImageJson,
        policy: DigestJson,
        environment: Option<&'a str>,
        refusals: Vec<RefusalJson<'a>>,
        group: Option<GroupJson<'a>>,
        platforms: Vec<RowJson<'a>>,
        waived: Vec<WaivedJson<'a>>,
        ignored: Vec<IgnoredJson<'a>>,
    }
    struct RefusalJson<'a> { reason: &'static str as Reason, detail: &'a str }
    struct GroupJson<'a> {
        name: String,
        commit: &'a str as Commit,
        sequence: u64,
        source: Option<&'a str>,
        target: Option<&'a str>,
    }
    struct WaivedJson<'a> {
        statement: String as Digest,
        builder: &'a str,
        manifest: String as Digest,
        detail: &'a str,
    }
    struct IgnoredJson<'a> {
        bundle: String as Digest,
        manifest: Option<String> as Digest,
        reason: &'static str as Reason,
        detail: &'a str,
    }
    #[serde(rename = "Row")]
    struct RowJson<'a> {
        platform: String as Platform,
        system: Option<&'static str> as System,
        digest: Option<String> as Digest,
        have: usize,
        need: usize,
        cells: Vec<CellJson<'a>>,
    }
    #[serde(rename = "Cell")]
    struct CellJson<'a> {
        builder: &'a str,
        operator: &'a str,
        status: &'static str as Words(&["counted", "missing", "rejected", "waived", "dissent", "equivocation"]),
        reason: Option<&'static str> as Reason,
        detail: Option<&'a str>,
        statements: Vec<String> as Digest,
        said: Vec<ContentJson>,
        nar_hash: Option<String> as NarHash,
        config_digest: Option<String> as Digest,
    }
    struct ContentJson {
        statement: String as Digest,
        nar_hash: String as NarHash,
        config_digest: String as Digest,
    }
}

/// The JSON document of `verify`.
pub fn json(verified: &Verified) -> Value {
    document(MEDIA_TYPE, verified_json(verified))
}

/// The JSON document on several images: the most severe verdict, and the document of each image.
pub fn list_json(all: &[Asked]) -> Value {
    let worst = most_severe(all).and_then(|(_, result)| result.as_ref().ok());
    let verdict = worst.map(|verified| verified.verdict.outcome.as_str());
    let images = all
        .iter()
        .map(|(asked, result)| AskedJson { reference: asked.to_string(), result: result_json(result) });
    document(LIST_MEDIA_TYPE, VerifyListJson { verdict, images: images.collect() })
}

pub(super) fn result_json(result: &Result<Verified, Error>) -> Typed<VerifyResultJson<'_>> {
    let body = match result {
        Ok(verified) => VerifyResultJson::Decided(verified_json(verified)),
        Err(error) => VerifyResultJson::Undecided(UndecidedJson::new(error, NoVerdict { verdict: () })),
    };
    typed(MEDIA_TYPE, body)
}

fn verified_json(verified: &Verified) -> VerifyJson<'_> {
    let notes =
        verified.notes.iter().map(|note| NoteJson { code: note.code(), detail: note.text().to_owned() });
    let anchors = verified.anchors.iter().map(|held| HeldJson {
        log: &held.log,
        index: held.index,
        size: held.size,
        seen: held.seen.to_string(),
    });
    VerifyJson {
        verdict: verdict_json(&verified.verdict),
        tag: verified.tag.as_ref().map(Tag::as_str),
        notes: notes.collect(),
        split: verified.split.as_ref().map(|splits| splits.iter().map(split_json).collect()),
        anchors: anchors.collect(),
    }
}

pub(super) fn verdict_json(verdict: &Verdict) -> VerdictJson<'_> {
    let refusals =
        verdict.refusals.iter().map(|one| RefusalJson { reason: one.reason.code(), detail: &one.detail });
    let group = verdict.group.as_ref().map(|group| GroupJson {
        name: group.name.to_string(),
        commit: group.commit.as_str(),
        sequence: group.sequence,
        source: group.source.as_deref(),
        target: group.target.as_deref(),
    });
    let waived = verdict.waived.iter().map(|waived| WaivedJson {
        statement: waived.statement.to_string(),
        builder: &waived.builder,
        manifest: waived.manifest.to_string(),
        detail: &waived.detail,
    });
    let ignored = verdict.ignored.iter().map(|ignored| IgnoredJson {
        bundle: ignored.bundle.to_string(),
        manifest: optional(ignored.manifest),
        reason: ignored.reason.code(),
        detail: &ignored.detail,
    });
    VerdictJson {
        verdict: verdict.outcome.as_str(),
        image: ImageJson::new(&verdict.repository, verdict.digest),
        policy: verdict.policy.into(),
        environment: verdict.environment.as_deref(),
        refusals: refusals.collect(),
        group,
        platforms: verdict.platforms.iter().map(row_json).collect(),
        waived: waived.collect(),
        ignored: ignored.collect(),
    }
}

fn row_json(row: &PlatformRow) -> RowJson<'_> {
    RowJson {
        platform: row.platform.to_string(),
        system: row.system.map(|system| system.as_str()),
        digest: optional(row.digest),
        have: row.have,
        need: row.need,
        cells: row.cells.iter().map(cell_json).collect(),
    }
}

fn cell_json(cell: &BuilderCell) -> CellJson<'_> {
    let said = cell.statements.iter().filter_map(|(statement, content)| {
        content.map(|content| ContentJson {
            statement: statement.to_string(),
            nar_hash: content.nar_hash.to_string(),
            config_digest: content.config_digest.to_string(),
        })
    });
    CellJson {
        builder: &cell.builder,
        operator: &cell.operator,
        status: cell.status.as_str(),
        reason: cell.reason.map(Reason::code),
        detail: cell.detail.as_deref(),
        statements: strings(cell.statements.keys()),
        said: said.collect(),
        nar_hash: cell.content.map(|content| content.nar_hash.to_string()),
        config_digest: cell.content.map(|content| content.config_digest.to_string()),
    }
}

/// The result of `verify`, for one image or several.
pub(crate) struct VerifyReport {
    pub(crate) results: Vec<Asked>,
    /// Whether only some platforms were checked. Later steps of a job must not use the image then.
    pub(crate) is_partial: bool,
}

impl VerifyReport {
    /// The result, if the user named only one image.
    fn single(&self) -> Option<&Verified> {
        if let [(_, Ok(verified))] = self.results.as_slice() { Some(verified) } else { None }
    }
}

impl Render for VerifyReport {
    fn text(&self, style: Style) -> String {
        match self.single() {
            Some(verified) => text::render_verified(verified, style),
            None => text::render_list(&self.results, style),
        }
    }

    fn json(&self) -> Value {
        self.single().map_or_else(|| list_json(&self.results), json)
    }

    fn markdown(&self) -> Option<String> {
        let summaries = self.results.iter().map(|(_, result)| match result {
            Ok(verified) => markdown::render_verdict(&verified.verdict),
            Err(error) => markdown::error(error),
        });
        Some(summaries.collect::<Vec<_>>().join("\n"))
    }

    fn html(&self) -> Option<String> {
        Some(html::verify(&self.results))
    }

    fn step_outputs(&self) -> StepOutputs {
        match most_severe(&self.results) {
            Some((_, Ok(worst))) => {
                verdict_outputs(&worst.verdict, self.results.len() == 1 && !self.is_partial)
            }
            _ => vec![("verdict", "undecided".to_owned())],
        }
    }
}

/// The step outputs of a verdict. They name the image only if it is approved and `may_name_image` is set.
pub(super) fn verdict_outputs(verdict: &Verdict, may_name_image: bool) -> StepOutputs {
    let mut outputs = vec![("verdict", verdict.outcome.as_str().to_owned())];
    if may_name_image && verdict.approval().is_some() {
        outputs.push(("image", format!("{}@{}", verdict.repository, verdict.digest)));
        outputs.push(("digest", verdict.digest.to_string()));
    }
    outputs
}
