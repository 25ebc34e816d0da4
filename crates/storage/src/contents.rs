//! Reads layers and configurations to compare them. No decision depends on the result.

use std::io::{self, Write};
use std::sync::Arc;

use quorate_clients::registry::Registry;
use quorate_diagnosis::{LayerListing, PathSelection};
use quorate_image::ImageStore;
use quorate_image::decompress::{CompressionFormat, Decompressor};
use quorate_system::progress;
use quorate_types::error::Error;
use quorate_types::oci::tar::TarReader;
use quorate_types::oci::{Descriptor, Digest, ImageConfig};

use crate::outgoing_image::OutgoingImage;
use crate::{images, layers};

/// The largest layer, compressed or not: 8 GiB.
const MAX_LAYER_BYTES: u64 = 8 << 30;

/// Lists the selected entries of a stored layer, whose index in its image is `at`. Its first bytes determine the
/// compression. `None` if the store does not have the layer.
pub async fn list_stored_layer(
    registry: &Registry,
    store: &ImageStore,
    layer: Digest,
    at: usize,
    selection: PathSelection,
) -> Result<Option<LayerListing>, Error> {
    // The layer may be compressed with zstd, which needs much memory. That is only known after the first
    // bytes.
    let _permit = layers::acquire_zstd_permit().await?;
    let descriptor = Descriptor { digest: layer, size: MAX_LAYER_BYTES, ..Descriptor::from_content("", b"") };
    let new_lister = move || Ok(LayerFileLister::new(LayerListing::new(at, selection.clone())));

    // In tasks of their own, the two layers of a comparison are decompressed on two cores.
    let registry = registry.clone();
    let store = store.clone();
    let task =
        tokio::spawn(
            async move { images::stream_blob_into(&registry, &store, &descriptor, new_lister).await },
        );
    let Some(streamed) = task.await.map_err(|_| Error::undecided("interrupted"))?? else {
        return Ok(None);
    };

    if streamed.hash.digest() != layer {
        return Err(Error::undecided(format!("the registry returned other content for the layer {layer}")));
    }

    streamed
        .writer
        .and_then(LayerFileLister::finish)
        .map(Some)
        .map_err(|error| incomparable_layer_error(layer, error))
}

/// Lists the selected entries in a layer of a build result. The first layer has the index 0.
pub async fn list_built_layer(
    outgoing: Arc<OutgoingImage>,
    at: usize,
    selection: PathSelection,
) -> Result<LayerListing, Error> {
    let read = tokio::task::spawn_blocking(move || {
        let mut lister = LayerFileLister::new(LayerListing::new(at, selection));
        outgoing.write_layer(at, &mut lister)?;
        lister.finish().map_err(|error| incomparable_layer_error(at + 1, error))
    });
    read.await.map_err(|_| Error::undecided("interrupted"))?
}

fn incomparable_layer_error(layer: impl std::fmt::Display, error: io::Error) -> Error {
    Error::undecided(format!("the layer {layer} cannot be compared")).caused_by(error)
}

/// Reads a configuration of which only the digest is known; `None` if the store does not have it.
///
/// # Errors
/// When the configuration cannot be read, is larger than 4 MiB, or has another digest.
pub async fn fetch_config_bytes(
    registry: &Registry,
    store: impl Into<ImageStore>,
    digest: Digest,
) -> Result<Option<Vec<u8>>, Error> {
    let descriptor = Descriptor { digest, size: ImageConfig::MAX_BYTES, ..Descriptor::from_content("", b"") };
    let Some(read) =
        images::stream_blob_into(registry, &store.into(), &descriptor, || Ok(Vec::new())).await?
    else {
        return Ok(None);
    };

    if read.hash.digest() != digest {
        return Err(Error::undecided(format!(
            "the registry returned other content for the configuration {digest}"
        )));
    }

    Ok(read.writer.ok())
}

/// A layer that is being read.
#[derive(Default)]
struct LayerFileLister {
    /// The first bytes, until there are enough to determine the compression.
    head: Vec<u8>,
    /// The empty listing, until the compression is known.
    listing: LayerListing,
    archive: Option<io::Result<Decompressor<TarFileLister>>>,
}

impl LayerFileLister {
    fn new(listing: LayerListing) -> Self {
        Self { listing, ..Self::default() }
    }

    fn feed(&mut self, bytes: &[u8]) {
        if self.archive.is_some() {
            return self.unpack(bytes);
        }

        self.head.extend_from_slice(bytes);
        if self.head.len() >= CompressionFormat::MAGIC_BYTES {
            self.start_unpacking();
        }
    }

    /// Determines the compression from the first bytes, and unpacks them.
    fn start_unpacking(&mut self) {
        let head = std::mem::take(&mut self.head);
        let files = TarFileLister { contents: TarReader::new(std::mem::take(&mut self.listing)), length: 0 };
        self.archive = Some(Ok(Decompressor::new(CompressionFormat::detect(&head), files)));
        self.unpack(&head);
    }

    fn unpack(&mut self, bytes: &[u8]) {
        if let Some(Ok(archive)) = &mut self.archive
            && let Err(error) = archive.write_all(bytes)
        {
            self.archive = Some(Err(error));
        }
    }

    /// The files in the layer.
    fn finish(mut self) -> io::Result<LayerListing> {
        if self.archive.is_none() {
            self.start_unpacking();
        }

        let archive =
            self.archive.unwrap_or_else(|| Ok(Decompressor::Uncompressed(TarFileLister::default())));
        archive
            .and_then(Decompressor::finish)
            .and_then(|archive| archive.contents.finish_exactly().map_err(io::Error::other))
    }
}

impl Write for LayerFileLister {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.feed(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Receives the uncompressed archive of a layer.
#[derive(Default)]
struct TarFileLister {
    contents: TarReader<LayerListing>,
    length: u64,
}

impl Write for TarFileLister {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.length += bytes.len() as u64;
        if self.length > MAX_LAYER_BYTES {
            return Err(io::Error::other(format!("it contains more than {MAX_LAYER_BYTES} bytes")));
        }

        progress::BYTES_COMPARED.add(bytes.len());
        self.contents.feed(bytes).map_err(io::Error::other)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use ruzstd::encoding::{CompressionLevel, compress_to_vec};

    use super::*;

    /// The size of the pieces does not matter.
    #[test]
    fn the_first_bytes_determine_the_compression() {
        // An empty archive consists of two blocks of zeros.
        let plain = vec![0; 1024];
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        gzip.write_all(&plain).unwrap();
        let compressed = compress_to_vec(plain.as_slice(), CompressionLevel::Fastest);
        let read = |bytes: &[u8], piece: usize| {
            let mut lister = LayerFileLister::default();
            bytes.chunks(piece).for_each(|piece| lister.feed(piece));
            lister.finish()
        };
        let gzip = gzip.finish().unwrap();
        for piece in [1, 3, 4, 5, 512, 4096] {
            assert!(read(&plain, piece).is_ok(), "in pieces of {piece}");
            for layer in [&gzip, &compressed] {
                assert!(read(layer, piece).is_ok(), "in pieces of {piece}");
                assert!(read(&layer[..layer.len() - 1], piece).is_err(), "cut short, in pieces of {piece}");
            }
        }
        assert!(read(&compressed[..3], 1).is_err());
    }
}
