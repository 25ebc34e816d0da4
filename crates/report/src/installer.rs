//! The result of `rebuild --print-installer`.

use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;

json_types! {
    // The script that installs a service.
    pub struct InstallerScript { pub service: String, pub script: String }
}

impl RenderReport for InstallerScript {
    fn raw_output(&self) -> Option<Vec<u8>> {
        Some(self.script.clone().into_bytes())
    }

    fn render_json(&self) -> Value {
        to_json_document("application/vnd.quorate.installer.v1+json", self)
    }
}
