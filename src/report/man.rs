//! The result of `man`.

use serde_json::Value;

use super::json::{document, json_types};
use super::render::Render;
use super::style::Style;

json_types! {
    pub(super) struct ManJson<'a> { pages: &'a [ManPage] }
    /// A manual page. It has its text only if it is not written to a file.
    pub(crate) struct ManPage {
        /// The name of the page, or the file to which it was written.
        pub file: String,
        /// The page, if it was not written to a file.
        pub text: Option<String>,
    }
}

/// The one page that is printed, or the pages that were written to files.
pub(crate) struct ManReport(pub(crate) Vec<ManPage>);

impl Render for ManReport {
    fn text(&self, _: Style) -> String {
        self.0.iter().map(|page| page.file.as_str()).collect::<Vec<_>>().join("\n")
    }

    fn bytes(&self) -> Option<Vec<u8>> {
        self.0.first()?.text.clone().map(String::into_bytes)
    }

    fn json(&self) -> Value {
        document("application/vnd.quorate.man.v1+json", ManJson { pages: &self.0 })
    }
}
