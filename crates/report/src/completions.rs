//! The result of `completions`.

use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;

json_types! {
    // The completions for a shell.
    pub struct CompletionScript { pub shell: String, pub script: String }
}

impl RenderReport for CompletionScript {
    fn raw_output(&self) -> Option<Vec<u8>> {
        Some(self.script.clone().into_bytes())
    }

    fn render_json(&self) -> Value {
        to_json_document("application/vnd.quorate.completions.v1+json", self)
    }
}
