//! The result of `policy add-builder`.

use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

/// The result of `policy add-builder`.
pub struct AddBuilderReport {
    pub name: String,
    pub operator: String,
    pub key: Option<String>,
    pub issuer: Option<String>,
    pub san: Option<String>,
    /// The `[[builder]]`, as TOML.
    pub lines: String,
}

impl RenderReport for AddBuilderReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.lines.clone()
    }

    fn render_json(&self) -> Value {
        let body = NewBuilderJson {
            name: &self.name,
            operator: &self.operator,
            key: self.key.as_deref(),
            issuer: self.issuer.as_deref(),
            san: self.san.as_deref(),
        };
        to_json_document("application/vnd.quorate.builder.v1+json", body)
    }
}

json_types! {
    pub(crate) struct NewBuilderJson<'a> {
        name: &'a str,
        operator: &'a str,
        /// A public key (PEM).
        #[serde(skip_serializing_if = "Option::is_none")]
        key: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        issuer: Option<&'a str>,
        #[serde(skip_serializing_if = "Option::is_none")]
        san: Option<&'a str>,
    }
}
