//! The result of `policy withdraw`.

use quorate_types::oci::{Digest, Repository};
use serde_json::Value;

use crate::json::{ImageJson, json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

/// The result of `policy withdraw`.
pub struct WithdrawReport {
    /// The first release.
    pub repository: Repository,
    pub digest: Digest,
    /// The listed digests of all releases.
    pub configs: Vec<Digest>,
    pub reason: String,
    /// The entries, as TOML.
    pub lines: String,
}

impl RenderReport for WithdrawReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.lines.clone()
    }

    fn render_json(&self) -> Value {
        let body = WithdrawJson {
            image: ImageJson::new(&self.repository, self.digest),
            configs: self.configs.clone(),
            reason: &self.reason,
        };
        to_json_document("application/vnd.quorate.withdraw.v1+json", body)
    }
}

json_types! {
    pub(crate) struct WithdrawJson<'a> { image: ImageJson, configs: Vec<Digest>, reason: &'a str }
}
