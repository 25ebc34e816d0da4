//! The result of `nar-hash`.

use serde_json::Value;

use super::json::{document, json_types};
use super::render::Render;
use super::style::Style;
use crate::nix::NarHash;

json_types! {
    pub(super) struct NarHashJson<'a> { path: &'a str, nar_hash: String as NarHash, base32: String }
}

/// A path and its hash.
pub(crate) struct NarHashReport {
    pub(crate) path: String,
    pub(crate) hash: NarHash,
}

impl Render for NarHashReport {
    fn text(&self, _: Style) -> String {
        self.hash.to_string()
    }

    fn json(&self) -> Value {
        let Self { path, hash } = self;
        let body = NarHashJson { path, nar_hash: hash.to_string(), base32: hash.to_base32() };
        document("application/vnd.quorate.nar-hash.v1+json", body)
    }
}
