//! The result of `completions`.

use serde_json::Value;

use super::json::{document, json_types};
use super::render::Render;

json_types! {
    pub(super) struct CompletionsJson<'a> { shell: &'a str, script: &'a str }
}

/// The completions for a shell.
pub(crate) struct CompletionScript {
    pub(crate) shell: String,
    pub(crate) script: String,
}

impl Render for CompletionScript {
    fn bytes(&self) -> Option<Vec<u8>> {
        Some(self.script.clone().into_bytes())
    }

    fn json(&self) -> Value {
        let Self { shell, script } = self;
        document("application/vnd.quorate.completions.v1+json", CompletionsJson { shell, script })
    }
}
