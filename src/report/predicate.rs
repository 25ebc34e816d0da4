//! The result of `predicate`.

use serde_json::Value;

use super::render::{RenderReport, to_pretty_json};
use super::style::TextStyle;

/// The predicate of a vote. It is JSON in both formats.
pub(crate) struct PredicateReport(pub(crate) Value);

impl RenderReport for PredicateReport {
    fn render_text(&self, _: TextStyle) -> String {
        to_pretty_json(&self.0)
    }

    fn render_json(&self) -> Value {
        self.0.clone()
    }
}
