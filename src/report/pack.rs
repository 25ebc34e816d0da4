//! The result of `pack`.

use std::fmt::Write as _;

use serde_json::Value;

use super::json::{DigestJson, ImageJson, document, json_types, optional};
use super::render::Render;
use super::style::{Headline, Mark, Style};
use super::text::render_verdict;
use crate::oci::{Digest, Tag};
use crate::policy::Verdict;

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.packed.v1+json";

/// The result of `pack`.
#[derive(Debug)]
pub struct Report {
    /// The verdict on the image in the bundle.
    pub verdict: Verdict,
    /// The offline bundle, if the image is approved.
    pub packed: Option<Packed>,
}

/// An offline bundle.
#[derive(Debug)]
pub struct Packed {
    /// The digest.
    pub digest: Digest,
    /// The size in bytes.
    pub size: usize,
    /// The number of signed bundles.
    pub bundles: usize,
    /// The tag under which the offline bundle is attached.
    pub tag: Option<Tag>,
}

/// The offline bundle as text, or the verdict of a refused image.
pub fn text(report: &Report, style: Style) -> String {
    let Some(packed) = &report.packed else { return render_verdict(&report.verdict, style) };
    let mut text = Headline::new(Mark::Good, "packed").text(&report.verdict.repository, style);
    let _ = writeln!(text, "  {}", report.verdict.digest);
    let _ = writeln!(text, "  {} votes and attestations, {} bytes", packed.bundles, packed.size);
    if let Some(tag) = &packed.tag {
        let _ = writeln!(text, "  attached as\n  {tag}");
    }
    text
}

json_types! {
    pub(super) struct PackJson {
        outcome: &'static str as Words(&["packed", "refused"]),
        verdict: &'static str as Verdict,
        image: ImageJson,
        policy: DigestJson,
        pack: Option<PackedJson>,
    }
    struct PackedJson { digest: String as Digest, size: usize, bundles: usize, tag: Option<String> }
}

/// The JSON document of `pack`.
pub fn json(report: &Report) -> Value {
    let Report { verdict, packed } = report;
    let body = PackJson {
        outcome: if packed.is_some() { "packed" } else { "refused" },
        verdict: verdict.outcome.as_str(),
        image: ImageJson::new(&verdict.repository, verdict.digest),
        policy: verdict.policy.into(),
        pack: packed.as_ref().map(|packed| PackedJson {
            digest: packed.digest.to_string(),
            size: packed.size,
            bundles: packed.bundles,
            tag: optional(packed.tag.as_ref()),
        }),
    };
    document(MEDIA_TYPE, body)
}

impl Render for Report {
    fn text(&self, style: Style) -> String {
        text(self, style)
    }

    fn json(&self) -> Value {
        json(self)
    }
}
