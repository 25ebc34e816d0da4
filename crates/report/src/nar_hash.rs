//! The result of `nar-hash`.

use quorate_types::nix::NarHash;
use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

json_types! {
    pub(crate) struct NarHashJson<'a> { path: &'a str, nar_hash: NarHash, base32: String }
}

/// A path and its hash.
pub struct NarHashReport {
    pub path: String,
    pub hash: NarHash,
}

impl RenderReport for NarHashReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.hash.to_string()
    }

    fn render_json(&self) -> Value {
        let Self { path, hash } = self;
        let body = NarHashJson { path, nar_hash: *hash, base32: hash.to_base32() };
        to_json_document("application/vnd.quorate.nar-hash.v1+json", body)
    }
}
