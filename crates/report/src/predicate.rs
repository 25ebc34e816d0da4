//! The result of `predicate`.

use serde_json::Value;

use crate::render::{RenderReport, to_pretty_json};
use crate::style::TextStyle;

/// The predicate of a vote. It is JSON in both formats.
pub struct PredicateReport(pub Value);

impl RenderReport for PredicateReport {
    fn render_text(&self, _: TextStyle) -> String {
        to_pretty_json(&self.0)
    }

    fn render_json(&self) -> Value {
        self.0.clone()
    }
}
