//! The result of `policy replace-key`, `policy revoke` and `policy add-platform`.

use quorate_types::text::to_printable_line;
use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

pub struct PolicyEditReport {
    pub file: String,
    /// The removed lines, each after `-`, and the added lines, each after `+`.
    pub changed_lines: Vec<String>,
    pub dry_run: bool,
}

impl RenderReport for PolicyEditReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.changed_lines.iter().map(|line| to_printable_line(line) + "\n").collect()
    }

    fn render_json(&self) -> Value {
        let body =
            PolicyEditJson { file: &self.file, changed_lines: &self.changed_lines, dry_run: self.dry_run };
        to_json_document("application/vnd.quorate.policy-edit.v1+json", body)
    }
}

json_types! {
    pub(crate) struct PolicyEditJson<'a> {
        file: &'a str,
        /// The removed lines, each after `-`, and the added lines, each after `+`. Empty if the policy had the change already.
        changed_lines: &'a [String],
        dry_run: bool,
    }
}
