//! The result of `resolve`.

use quorate_types::oci::{Descriptor, Repository};
use serde_json::Value;

use crate::json::{DescriptorJson, ImageJson, json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

json_types! {
    pub(crate) struct ResolveJson { image: ImageJson, descriptor: DescriptorJson }
}

/// An image and the descriptor of its manifest.
pub struct ResolveReport {
    pub repository: Repository,
    pub manifest: Descriptor,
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
