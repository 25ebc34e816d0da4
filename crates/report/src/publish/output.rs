//! The output formats of `publish`.

use serde_json::Value;

use super::{OfferReport, PublishReport, json, name_tags_with_verb, render};
use crate::RenderReport;
use crate::style::TextStyle;

impl RenderReport for PublishReport {
    fn render_text(&self, style: TextStyle) -> String {
        render::render_publish_text(self, style)
    }

    fn render_json(&self) -> Value {
        json::render_publish_json(self)
    }

    fn render_markdown(&self) -> Option<String> {
        Some(render::render_publish_markdown(self))
    }

    fn describe_changes(&self) -> Option<String> {
        let written: Vec<_> = self.offers.iter().flat_map(OfferReport::list_written_tags).collect();
        (!written.is_empty() && !self.dry_run).then(|| format!("{} published", name_tags_with_verb(&written)))
    }
}
