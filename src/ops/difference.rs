//! Compares two images: the fields of their configurations, and the files of the first layer that differs.

use std::sync::Arc;

use futures_util::future::try_join;
use serde_json::Value;

use crate::error::Error;
use crate::image::contents;
use crate::image::layers::{self, Depth};
use crate::image::outgoing::Outgoing;
use crate::oci::difference::{Cause, Difference, Files, archives, fields};
use crate::oci::json::{Shape, parse};
use crate::oci::{Config, Descriptor, Digest, Manifest, Store};
use crate::reason::Mismatch;
use crate::registry::Registry;

/// An image whose configuration could be read.
pub(super) struct ComparedImage {
    pub(super) manifest: Option<Manifest>,
    pub(super) config: Config,
    document: Value,
    layers: Layers,
}

/// Where the layers of an image are.
pub(super) enum Layers {
    Store(Store),
    /// In the output of a build.
    Built(Arc<Outgoing>),
}

impl ComparedImage {
    /// An image with this configuration. `None` if the configuration is malformed.
    pub(super) fn new(manifest: Option<Manifest>, config: &[u8], layers: Layers) -> Option<Self> {
        let document = parse(config, &Shape::Any).ok()?;
        Some(Self { manifest, config: Config::parse(config).ok()?, document, layers })
    }

    /// The differences between two images. If their configurations differ, only the first layer that differs is
    /// read.
    pub(super) async fn differences(
        &self,
        registry: &Registry,
        theirs: &Self,
    ) -> Result<Vec<Difference>, Error> {
        if self.config.digest == theirs.config.digest {
            let Some(manifest) = &theirs.manifest else { return Ok(Vec::new()) };
            // Other blobs for the same configuration may have another compression, or forged content.
            let digests =
                |manifest: &Manifest| manifest.layers.iter().map(|layer| layer.digest).collect::<Vec<_>>();
            if self.manifest.as_ref().is_some_and(|ours| digests(ours) != digests(manifest)) {
                let (ours, others) =
                    try_join(self.check_layers(registry), theirs.check_layers(registry)).await?;
                if let Some(cause) = ours.iter().chain(&others).map(|(cause, _)| *cause).min() {
                    let [ours, theirs] = [ours, others].map(|side| {
                        side.map_or_else(|| "as in the configuration".to_owned(), |(_, detail)| detail)
                    });
                    return Ok(vec![Difference { cause, at: "layers".to_owned(), ours, theirs }]);
                }
            }
            return Ok(self.manifest_differences(manifest));
        }
        let mut found = fields("config", &self.document, &theirs.document);
        found.retain(|difference| !difference.at.starts_with("config/rootfs/"));
        let (ours, others) = (&self.config.diff_ids, &theirs.config.diff_ids);
        if ours.len() != others.len() {
            found.push(Difference {
                cause: Cause::Files,
                at: "layers".to_owned(),
                ours: ours.len().to_string(),
                theirs: others.len().to_string(),
            });
        }
        if let Some(at) = ours.iter().zip(others).position(|(one, other)| one != other) {
            let what = format!("layer {} of {}", at + 1, ours.len());
            found.extend(self.layer(registry, theirs, at, &what).await?);
        }
        Ok(found)
    }

    /// Compares the stored layers with the configuration. Returns the cause and the description of a mismatch.
    async fn check_layers(&self, registry: &Registry) -> Result<Option<(Cause, String)>, Error> {
        let (Layers::Store(store), Some(mut manifest)) = (&self.layers, self.manifest.clone()) else {
            return Ok(None);
        };
        // Only the content is compared, so annotations for lazy pullers are no mismatch.
        manifest.layers.iter_mut().for_each(|layer| layer.annotations.clear());
        let checked = layers::bind(registry, store, &manifest, &self.config, Depth::Bind).await?;
        Ok(checked.err().map(|mismatch| {
            let differs = [Mismatch::LayerDiffers, Mismatch::LayersDiffer].map(Mismatch::code);
            (if differs.contains(&mismatch.reason) { Cause::Files } else { Cause::Unknown }, mismatch.detail)
        }))
    }

    async fn layer(
        &self,
        registry: &Registry,
        theirs: &Self,
        at: usize,
        what: &str,
    ) -> Result<Vec<Difference>, Error> {
        let (Some(ours), Some(others)) = (self.stored_digest(at), theirs.stored_digest(at)) else {
            return Ok(Vec::new());
        };
        let whole = |cause| Difference {
            cause,
            at: what.to_owned(),
            ours: ours.to_string(),
            theirs: others.to_string(),
        };
        let (one, other) = (self.files(registry, at).await?, theirs.files(registry, at).await?);
        let (Some(one), Some(other)) = (one, other) else {
            let missing = Difference {
                theirs: format!("{others}, which is not in the registry"),
                ..whole(Cause::Unknown)
            };
            return Ok(vec![missing]);
        };
        let file = archives(&one, &other);
        let cause = file.cause;
        let at = if file.at.is_empty() { what.to_owned() } else { format!("{what}: {}", file.at) };
        Ok(vec![whole(cause), Difference { at, ..file }])
    }

    /// The digest of a layer as it is stored. Without a manifest, the layer is looked up uncompressed.
    fn stored_digest(&self, at: usize) -> Option<Digest> {
        let named = self.manifest.as_ref().and_then(|manifest| manifest.layers.get(at));
        named.map(|layer| layer.digest).or_else(|| self.config.diff_ids.get(at).copied())
    }

    async fn files(&self, registry: &Registry, at: usize) -> Result<Option<Files>, Error> {
        match &self.layers {
            Layers::Built(outgoing) => contents::files_left(outgoing.clone(), at).await.map(Some),
            Layers::Store(store) => match self.stored_digest(at) {
                Some(stored_digest) => contents::files(registry, store, stored_digest).await,
                None => Ok(None),
            },
        }
    }

    /// The differences between two manifests with the same configuration.
    pub(super) fn manifest_differences(&self, theirs: &Manifest) -> Vec<Difference> {
        let Some(manifest) = &self.manifest else { return Vec::new() };
        let pairs = manifest.layers.iter().zip(&theirs.layers).enumerate();
        let layers =
            pairs.filter(|(_, (one, other))| one.digest != other.digest).map(|(at, (one, other))| {
                let shown = |layer: &Descriptor| {
                    format!("{}, {} bytes, {}", layer.digest, layer.size, layer.media_type)
                };
                let at = format!("layer {} of {}", at + 1, manifest.layers.len());
                Difference { cause: Cause::Compression, at, ours: shown(one), theirs: shown(other) }
            });
        let found: Vec<Difference> = layers.collect();
        if !found.is_empty() {
            return found;
        }
        let document = |manifest: &Manifest| parse(manifest.bytes(), &Shape::Any).unwrap_or_default();
        fields("manifest", &document(manifest), &document(theirs))
    }
}

pub(super) fn unknown(what: &str, why: String) -> Difference {
    Difference { cause: Cause::Unknown, at: what.to_owned(), ours: "read".to_owned(), theirs: why }
}
