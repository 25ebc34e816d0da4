//! The result of `completions`.

use serde_json::Value;

use super::json::{json_types, to_json_document};
use super::render::RenderReport;

json_types! {
    pub(super) struct CompletionsJson<'a> { shell: &'a str, script: &'a str }
}

/// The completions for a shell.
pub(crate) struct CompletionScript {
    pub(crate) shell: String,
    pub(crate) script: String,
}

impl RenderReport for CompletionScript {
    fn raw_output(&self) -> Option<Vec<u8>> {
        Some(self.script.clone().into_bytes())
    }

    fn render_json(&self) -> Value {
        let Self { shell, script } = self;
        to_json_document("application/vnd.quorate.completions.v1+json", CompletionsJson { shell, script })
    }
}
