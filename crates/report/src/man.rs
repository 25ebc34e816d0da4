//! The result of `man`.

use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

json_types! {
    pub(crate) struct ManJson<'a> { pages: &'a [ManPage] }
    /// A manual page. It has its text only if it is not written to a file.
    pub struct ManPage {
        /// The name of the page, or the file to which it was written.
        pub file: String,
        /// The page, if it was not written to a file.
        pub text: Option<String>,
    }
}

/// The one page that is printed, or the pages that were written to files.
pub struct ManReport(pub Vec<ManPage>);

impl RenderReport for ManReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.0.iter().map(|page| page.file.as_str()).collect::<Vec<_>>().join("\n")
    }

    fn raw_output(&self) -> Option<Vec<u8>> {
        self.0.first()?.text.clone().map(String::into_bytes)
    }

    fn render_json(&self) -> Value {
        to_json_document("application/vnd.quorate.man.v1+json", ManJson { pages: &self.0 })
    }
}
