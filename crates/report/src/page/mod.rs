//! The release page: its data, and the view that the program of `crates/page` makes of the data in a browser.

pub mod data;
mod html;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::attestation::provider::install_ring_provider;
use serde::Serialize;
use serde_json::Value;

use self::data::{Base64Bytes, PageData, unusable_part_error};
use crate::verdict::{self, VerifiedImage};
use crate::{render_undecided_json, verify};

/// The output of the page's program: `ReleasePageView` in `crates/page/program.js`.
#[derive(Serialize)]
struct ReleasePageView {
    title: String,
    html: String,
    /// The JSON document of `verify`.
    result: Value,
    /// The digests of the index and its manifests.
    digests: Vec<Digest>,
    /// The digests of the configurations. They are image IDs, which some container engines also give to an image with
    /// other layers.
    configs: Vec<Digest>,
    files: Vec<(String, Base64Bytes)>,
}

/// Checks the data of a page at the time `now`. Input and output are JSON.
pub fn render_view_json(data: &[u8], now: Timestamp) -> String {
    let view = judge_page_data(data, now).unwrap_or_else(|error| ReleasePageView {
        title: "Undecided".to_owned(),
        html: html::render_undecided_page(&error),
        result: render_undecided_json(verdict::MEDIA_TYPE, &error),
        digests: Vec::new(),
        configs: Vec::new(),
        files: Vec::new(),
    });
    serde_json::to_string(&view).unwrap_or_default()
}

fn judge_page_data(data: &[u8], now: Timestamp) -> Result<ReleasePageView, Error> {
    install_ring_provider()?;
    let data: PageData = serde_json::from_slice(data).map_err(unusable_part_error("data"))?;
    let checked = data.judge(now)?;

    let VerifiedImage { verdict, config_digests, .. } = &checked.verified;
    Ok(ReleasePageView {
        title: html::format_release_name(verdict),
        html: html::render_release_page(&data, &checked, now),
        result: verify::render_verify_json(&checked.verified),
        digests: config_digests.keys().chain([&verdict.digest]).copied().collect(),
        configs: config_digests.values().copied().collect(),
        files: checked.files,
    })
}
