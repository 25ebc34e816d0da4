//! The result of `predicate`.

use serde_json::Value;

use super::render::{Render, to_pretty_json};
use super::style::Style;

/// The predicate of a vote. It is JSON in both formats.
pub(crate) struct PredicateReport(pub(crate) Value);

impl Render for PredicateReport {
    fn text(&self, _: Style) -> String {
        to_pretty_json(&self.0)
    }

    fn json(&self) -> Value {
        self.0.clone()
    }
}
