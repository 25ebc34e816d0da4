//! Compresses the layers of an outgoing image, apart from those that this machine has compressed before.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::try_join;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use quorate_clients::registry::{MAX_BLOBS_IN_PROGRESS, Registry};
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, Manifest, Repository};
use tokio::sync::{SetOnce, mpsc};

use crate::blob_source::{BlobSource, OutgoingBlob};
use crate::compressor::Compressor;
use crate::layer_cache::LayerCache;
use crate::outgoing_image::OutgoingImage;
use crate::sending::EarlyUpload;

/// How the layers of one image are compressed.
pub struct CompressionPlan<'a> {
    image: &'a OutgoingImage,
    compressor: Compressor,
    cache: &'a LayerCache,
    /// The blobs that the cache knows, by the digest of their layer.
    cached_blobs: BTreeMap<Digest, Descriptor>,
}

impl<'a> CompressionPlan<'a> {
    pub fn new(image: &'a OutgoingImage, compressor: Compressor, cache: &'a LayerCache) -> Self {
        let cached_blobs = list_uncompressed_layers(image)
            .filter_map(|layer| Some((layer.digest, cache.find_compressed(layer, compressor)?)))
            .collect();
        Self { image, compressor, cache, cached_blobs }
    }

    /// Whether the cache has every layer that is large enough for an entry.
    pub fn is_cached(&self) -> bool {
        list_uncompressed_layers(self.image).all(|layer| {
            self.cached_blobs.contains_key(&layer.digest) || !LayerCache::is_worth_an_entry(layer)
        })
    }

    /// The image with compressed layers. Layers that the cache knows are not read. An image with a manifest of the
    /// build is not changed.
    ///
    /// # Errors
    /// When a layer cannot be read, or does not have the digest in the image.
    pub async fn compress(&self, early_upload: Option<EarlyUpload<'_>>) -> Result<OutgoingImage, Error> {
        if !self.image.made {
            return Ok(self.image.clone());
        }

        let (finished, mut queue) = mpsc::unbounded_channel();
        let upload = async {
            let Some(upload) = early_upload else { return Ok(None) };
            Ok(Some(upload.send_blobs(stream::poll_fn(|context| queue.poll_recv(context))).await))
        };
        let (blobs, stored_blobs) = try_join(self.compress_blobs(finished), upload).await?;

        let uncompressed_blobs = self.image.blobs.clone();
        OutgoingImage { uncompressed_blobs, stored_blobs, ..self.image.clone() }.with_blobs(blobs)
    }

    /// The blobs of the compressed image. Each is also passed to `finished`, as soon as its digest is known.
    async fn compress_blobs(
        &self,
        finished: mpsc::UnboundedSender<OutgoingBlob>,
    ) -> Result<Vec<OutgoingBlob>, Error> {
        // Equal layers are compressed once. Small layers come first: their uploads mostly wait, and large layers are
        // compressed meanwhile.
        let sort_key = |blob: &OutgoingBlob| {
            (blob.descriptor.size, blob.descriptor.digest, blob.is_uncompressed_layer())
        };
        let distinct: BTreeMap<_, _> =
            self.image.blobs.iter().map(|blob| (sort_key(blob), blob.clone())).collect();

        let finished = &finished;
        // A closure with a borrowed argument would keep this future from being `Send`.
        let compressions = distinct.into_iter().map(|(key, blob)| async move {
            let blob = self.compress_blob(blob).await?;
            // The queue lives as long as this function runs.
            let _ = finished.send(blob.clone());
            Ok::<_, Error>((key, blob))
        });
        let compressed: BTreeMap<_, _> =
            stream::iter(compressions).buffer_unordered(MAX_BLOBS_IN_PROGRESS).try_collect().await?;

        let blobs = self.image.blobs.iter().map(|blob| match compressed.get(&sort_key(blob)) {
            Some(layer) if blob.is_uncompressed_layer() => layer.clone(),
            _ => blob.clone(),
        });
        Ok(blobs.collect())
    }

    async fn compress_blob(&self, blob: OutgoingBlob) -> Result<OutgoingBlob, Error> {
        if !blob.is_uncompressed_layer() {
            return Ok(blob);
        }

        let layer = blob.descriptor.clone();
        if let Some(cached) = self.cached_blobs.get(&layer.digest) {
            let source = BlobSource::Reused(self.compressor, Arc::new(blob));
            return Ok(OutgoingBlob { descriptor: cached.clone(), source });
        }

        let compressed = self.compressor.compress_layer(blob).await?;
        self.cache.record_compressed(&layer, self.compressor, &compressed.descriptor);
        Ok(compressed)
    }
}

fn list_uncompressed_layers(image: &OutgoingImage) -> impl Iterator<Item = &Descriptor> {
    image.blobs.iter().filter(|blob| blob.is_uncompressed_layer()).map(|layer| &layer.descriptor)
}

impl OutgoingImage {
    /// Compresses the layers with gzip, unless they are compressed already. An image with a manifest of the
    /// build is not changed.
    ///
    /// With `early_upload`, each compressed layer is uploaded while the next ones are compressed. Errors are
    /// ignored there, because [`OutgoingImage::send_blobs`] sends the missing blobs and reports errors.
    ///
    /// # Errors
    /// When a layer cannot be read, or does not have the digest in the image.
    pub async fn compress_with_gzip(
        self,
        early_upload: Option<(&Registry, &Repository)>,
    ) -> Result<Self, Error> {
        let is_allowed = &SetOnce::new_with(Some(true));
        let early_upload =
            early_upload.map(|(registry, repository)| EarlyUpload { registry, repository, is_allowed });
        let compressed = CompressionPlan::new(&self, Compressor::Gzip, &LayerCache::default())
            .compress(early_upload)
            .await?;

        // A caller may keep the image for a long time, so `send_blobs` asks for every blob again.
        Ok(Self { stored_blobs: None, ..compressed })
    }

    /// Compresses the image as the first release of `quorate` did, if `repository` has that form and not this
    /// one.
    ///
    /// A CI job that is repeated after an update then pushes the same image as before.
    ///
    /// # Errors
    /// When a layer cannot be read, or the registry does not answer.
    pub async fn match_first_release_blobs(
        self,
        registry: &Registry,
        repository: &Repository,
    ) -> Result<Self, Error> {
        let has_manifest = async |manifest: &Manifest| {
            registry
                .fetch_manifest(&repository.at_digest(manifest.digest()))
                .await
                .map(|found| found.is_some())
        };

        let mut blobs = self.uncompressed_blobs.clone();
        let mut layers: Vec<_> = blobs.iter_mut().filter(|blob| blob.is_uncompressed_layer()).collect();
        if layers.is_empty() || has_manifest(&self.manifest).await? {
            return Ok(self);
        }

        // If the registry does not have the smallest layer in that form, the larger ones are not compressed
        // again.
        layers.sort_by_key(|layer| layer.descriptor.size);
        for layer in layers {
            *layer = Compressor::GzipOfFirstRelease.compress_layer(layer.clone()).await?;
            if !registry.has_blob(repository, layer.descriptor.digest).await? {
                return Ok(self);
            }
        }

        match self.clone().with_blobs(blobs) {
            Ok(first_form) if has_manifest(&first_form.manifest).await? => Ok(first_form),
            _ => Ok(self),
        }
    }

    /// Replaces the blobs, and creates the manifest for them. The configuration is the last blob.
    fn with_blobs(mut self, blobs: Vec<OutgoingBlob>) -> Result<Self, Error> {
        let mut layers: Vec<Descriptor> = blobs.iter().map(|blob| blob.descriptor.clone()).collect();
        let config = layers.pop().ok_or_else(|| Error::invalid_request("the image has no configuration"))?;
        self.manifest = Manifest::new_image(config, layers).map_err(|error| {
            Error::undecided("cannot create a manifest for the compressed layers").caused_by(error)
        })?;

        self.blobs = blobs;
        Ok(self)
    }
}
