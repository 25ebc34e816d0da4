//! The result of `resolve`.

use quorate_types::oci::{Descriptor, Repository};
use serde_json::Value;

use super::json::{DescriptorJson, ImageJson, json_types, to_json_document};
use super::render::RenderReport;
use super::style::TextStyle;

json_types! {
    pub(super) struct ResolveJson { image: ImageJson, descriptor: DescriptorJson }
}

/// An image and the descriptor of its manifest.
pub(crate) struct ResolveReport {
    pub(crate) repository: Repository,
    pub(crate) manifest: Descriptor,
}

impl RenderReport for ResolveReport {
    fn render_text(&self, _: TextStyle) -> String {
        self.manifest.digest.to_string()
    }

    fn render_json(&self) -> Value {
        let Self { repository, manifest } = self;
        let body =
            ResolveJson { image: ImageJson::new(repository, manifest.digest), descriptor: manifest.into() };
        to_json_document("application/vnd.quorate.resolve.v1+json", body)
    }
}
