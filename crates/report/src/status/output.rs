//! The output formats of `status`.

use serde_json::Value;

use super::{StatusReport, json, render};
use crate::RenderReport;
use crate::style::TextStyle;

impl RenderReport for StatusReport {
    fn render_text(&self, style: TextStyle) -> String {
        render::render_status_text(self, style)
    }

    fn render_json(&self) -> Value {
        json::render_status_json(self)
    }

    fn render_markdown(&self) -> Option<String> {
        Some(render::render_status_markdown(self))
    }
}
