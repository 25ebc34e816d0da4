//! The result of `resolve`.

use serde_json::Value;

use super::json::{DescriptorJson, ImageJson, document, json_types};
use super::render::Render;
use super::style::Style;
use crate::oci::{Descriptor, Repository};

json_types! {
    pub(super) struct ResolveJson { image: ImageJson, descriptor: DescriptorJson }
}

/// An image and the descriptor of its manifest.
pub(crate) struct ResolveReport {
    pub(crate) repository: Repository,
    pub(crate) manifest: Descriptor,
}

impl Render for ResolveReport {
    fn text(&self, _: Style) -> String {
        self.manifest.digest.to_string()
    }

    fn json(&self) -> Value {
        let Self { repository, manifest } = self;
        let body =
            ResolveJson { image: ImageJson::new(repository, manifest.digest), descriptor: manifest.into() };
        document("application/vnd.quorate.resolve.v1+json", body)
    }
}
