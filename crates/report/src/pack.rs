//! The result of `pack`.

use std::fmt::Write as _;

use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::Verdict;
use serde_json::Value;

use crate::json::{FileDigestJson, ImageJson, json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::{ReportHeadline, ResultTone, TextStyle};
use crate::text::render_verdict_text;

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.packed.v1+json";

/// The result of `pack`.
#[derive(Debug)]
pub struct PackReport {
    /// The verdict on the image in the bundle.
    pub verdict: Verdict,
    /// The offline bundle, if the image is approved.
    pub packed: Option<OfflineBundleSummary>,
}

/// The offline bundle as text, or the verdict of a refused image.
pub fn render_pack_text(report: &PackReport, style: TextStyle) -> String {
    let Some(packed) = &report.packed else { return render_verdict_text(&report.verdict, style) };

    let mut text =
        ReportHeadline::new(ResultTone::Good, "packed").to_terminal_line(&report.verdict.repository, style);
    let _ = writeln!(text, "  {}", report.verdict.digest);
    let _ = writeln!(text, "  {} votes and attestations, {} bytes", packed.bundles, packed.size);
    if let Some(tag) = &packed.tag {
        let _ = writeln!(text, "  attached as\n  {tag}");
    }
    text
}

json_types! {
    pub(crate) struct PackJson<'a> {
        outcome: &'static str as Words(&["packed", "refused"]),
        verdict: &'static str as Verdict,
        image: ImageJson,
        policy: FileDigestJson,
        pack: Option<&'a OfflineBundleSummary>,
    }
    #[derive(Debug)]
    #[serde(rename = "Packed")]
    pub struct OfflineBundleSummary {
        pub digest: Digest,
        // In bytes.
        pub size: usize,
        // The number of signed bundles.
        pub bundles: usize,
        // The tag under which the offline bundle is attached.
        pub tag: Option<Tag>,
    }
}

/// The JSON document of `pack`.
pub fn render_pack_json(report: &PackReport) -> Value {
    let PackReport { verdict, packed } = report;
    let body = PackJson {
        outcome: if packed.is_some() { "packed" } else { "refused" },
        verdict: verdict.outcome.as_str(),
        image: ImageJson::new(&verdict.repository, verdict.digest),
        policy: verdict.policy.into(),
        pack: packed.as_ref(),
    };
    to_json_document(MEDIA_TYPE, body)
}

impl RenderReport for PackReport {
    fn render_text(&self, style: TextStyle) -> String {
        render_pack_text(self, style)
    }

    fn render_json(&self) -> Value {
        render_pack_json(self)
    }
}
