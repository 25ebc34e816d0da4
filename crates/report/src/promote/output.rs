//! The output formats of `promote`.

use std::collections::BTreeMap;

use quorate_types::oci::Digest;
use serde_json::Value;

use super::PromoteReport;
use super::json::render_promote_json;
use super::render::{render_promote_html, render_promote_markdown, render_promote_text};
use crate::render::{RenderReport, StepOutputs};
use crate::style::TextStyle;
use crate::verify::verdict_step_outputs;

impl RenderReport for PromoteReport {
    fn render_text(&self, style: TextStyle) -> String {
        render_promote_text(self, style)
    }

    fn render_json(&self) -> Value {
        render_promote_json(self)
    }

    fn render_markdown(&self) -> Option<String> {
        Some(render_promote_markdown(self))
    }

    fn render_html(&self) -> Option<String> {
        Some(render_promote_html(self))
    }

    fn step_outputs(&self) -> StepOutputs {
        // Later steps of the job only get an image with its tags.
        let mut outputs = verdict_step_outputs(&self.verdict, self.is_released() && !self.dry_run);
        outputs.push(("outcome", self.outcome().as_str().to_owned()));
        outputs.extend(self.is_pending().then(|| ("pending", "true".to_owned())));
        if self.outcome().is_success() && !self.dry_run {
            outputs.push(("tags", self.tags_on_release().join("\n")));
        }
        outputs
    }

    fn describe_changes(&self) -> Option<String> {
        let mut tags_by_image: BTreeMap<Digest, Vec<String>> = BTreeMap::new();
        for tag in self.tags.iter().filter(|tag| tag.is_written()) {
            if let Some(image) = tag.after {
                tags_by_image.entry(image).or_default().push(format!("`{}`", tag.tag));
            }
        }
        if tags_by_image.is_empty() || self.dry_run || !self.outcome().is_success() {
            return None;
        }

        let moves = tags_by_image.iter().map(|(image, tags)| {
            let verb = if tags.len() == 1 { "has" } else { "have" };
            format!("{} {verb} moved to {image}", tags.join(", "))
        });
        Some(moves.collect::<Vec<_>>().join(", and "))
    }
}
