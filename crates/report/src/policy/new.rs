//! The result of `policy new`.

use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

/// The result of `policy new`: a policy as TOML.
pub struct NewPolicyReport(pub String);

json_types! {
    pub(crate) struct NewPolicyJson<'a> { text: &'a str }
}

impl RenderReport for NewPolicyReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.0.clone()
    }

    fn render_json(&self) -> Value {
        to_json_document("application/vnd.quorate.policy-new.v1+json", NewPolicyJson { text: &self.0 })
    }
}
