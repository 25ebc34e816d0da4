//! The result of `policy add-builder`.

use std::fmt::Write as _;

use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

/// The result of `policy add-builder`: the fields of a `[[builder]]`, in their order.
pub struct AddBuilderReport(Vec<(String, String)>);

impl AddBuilderReport {
    /// `identity_fields` has the fields that identify the builder: its key, or its issuer and identity.
    pub fn new(name: &str, operator: &str, identity_fields: &[(&str, String)]) -> Self {
        let fields = [("name", name), ("operator", operator)].into_iter();
        let fields = fields.chain(identity_fields.iter().map(|(field, value)| (*field, value.as_str())));
        Self(fields.map(|(field, value)| (field.to_owned(), value.to_owned())).collect())
    }

    pub fn to_toml(&self) -> String {
        let mut text = "\n[[builder]]\n".to_owned();
        for (field, value) in &self.0 {
            // A TOML string is written like a JSON string.
            let _ = writeln!(text, "{field} = {}", Value::from(value.as_str()));
        }
        text
    }
}

impl RenderReport for AddBuilderReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.to_toml()
    }

    fn render_json(&self) -> Value {
        let field = |name| self.0.iter().find(|(field, _)| field == name).map(|(_, value)| value.as_str());
        let body = NewBuilderJson {
            name: field("name").unwrap_or_default(),
            operator: field("operator").unwrap_or_default(),
            key: field("key"),
            issuer: field("issuer"),
            san: field("san"),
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
