//! The fallback for registries that refuse the field `data` in a manifest.
//!
//! The field only saves readers the download of a bundle. Amazon ECR has refused it in a configuration
//! (<https://github.com/aws/containers-roadmap/issues/2023>).

use quorate_types::oci::Manifest;
use serde_json::Value;

use super::manifest::is_unknown_blob;
use crate::registry::error::RegistryError;

impl RegistryError {
    /// Whether the registry has refused to store a manifest, and may accept it [without `data`](remove_inline_data).
    pub fn may_refuse_inline_data(&self) -> bool {
        let Self::Refused { request_line, reply } = self else { return false };
        let is_manifest_write = &*request_line.method == "PUT" && request_line.url.contains("/manifests/");
        let has_other_cause = reply.is_immutable_tag() || is_unknown_blob(self);
        is_manifest_write && matches!(reply.status, 400 | 405) && !has_other_cause
    }
}

/// The same manifest without `data` in its configuration and layers. `None` if it has no such field.
pub fn remove_inline_data(manifest: &Manifest) -> Option<Manifest> {
    manifest.layers.iter().chain([&manifest.config]).find(|blob| blob.data.is_some())?;

    let mut document: Value = serde_json::from_slice(manifest.bytes()).ok()?;
    document.get_mut("config")?.as_object_mut()?.remove("data");
    for layer in document.get_mut("layers")?.as_array_mut()? {
        layer.as_object_mut()?.remove("data");
    }
    Manifest::parse(document.to_string().into_bytes()).ok()
}

/// Writes a manifest, and after a refusal once more without `data`. Returns the manifest that the registry has accepted.
pub(in crate::registry) async fn write_with_or_without_data<
    T,
    F: Future<Output = Result<T, RegistryError>>,
>(
    manifest: &Manifest,
    write: impl Fn(Manifest) -> F,
) -> Result<(Manifest, T), RegistryError> {
    let refusal = match Box::pin(write(manifest.clone())).await {
        Err(refusal) if refusal.may_refuse_inline_data() => refusal,
        written => return Ok((manifest.clone(), written?)),
    };
    let Some(without_data) = remove_inline_data(manifest) else { return Err(refusal) };

    let written = Box::pin(write(without_data.clone())).await;
    Ok((without_data, written.map_err(|error| error.or_earlier_failure(Some(refusal)))?))
}
