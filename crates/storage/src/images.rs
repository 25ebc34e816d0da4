//! Reads images from registries and layouts, and copies them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _, Write};
use std::sync::{Arc, Mutex};

use futures_util::future::try_join_all;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use quorate_clients::registry::{BodySink, MAX_BLOBS_IN_PROGRESS, RawManifest, Registry};
use quorate_image::hashing::HashingWriter;
use quorate_image::{ImageLocation, ImageStore};
use quorate_system::progress;
use quorate_system::sync::lock;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::{Descriptor, Digest, Manifest};

use crate::layout::ImageLayout;
use crate::scratch_file::scratch_folder_error;

/// Bytes read from a file at a time.
const READ_SIZE: usize = 64 * 1024;

/// Reads the manifest or index at `location`.
///
/// # Errors
/// When it does not exist, or cannot be read.
pub async fn require_manifest_at(
    registry: &Registry,
    location: &ImageLocation,
) -> Result<RawManifest, Error> {
    find_manifest_at(registry, location).await?.ok_or_else(|| missing_image_error(location))
}

/// Reads the manifest or index at `location`; `None` if it does not exist.
///
/// # Errors
/// When it cannot be read.
pub async fn find_manifest_at(
    registry: &Registry,
    location: &ImageLocation,
) -> Result<Option<RawManifest>, Error> {
    match location {
        ImageLocation::Registry(reference) => Ok(registry.fetch_manifest(reference).await?),
        ImageLocation::Layout(reference) => {
            let layout = ImageLayout::open(&reference.path)?;
            let listed = layout.find_image(&reference.entry)?;
            Ok(listed.map(|listed| layout.descriptor(&listed)).transpose()?.flatten())
        }
    }
}

/// The error for an image that does not exist.
pub fn missing_image_error(reference: &impl std::fmt::Display) -> Error {
    Error::not_found(format!("there is no image `{reference}`"))
        .hint("check the reference; nothing was changed")
}

/// Reads a manifest or index by its digest. `None` if the store does not have it.
pub async fn fetch_stored_manifest(
    registry: &Registry,
    store: &ImageStore,
    digest: Digest,
) -> Result<Option<RawManifest>, Error> {
    match store {
        ImageStore::Repository(repository) => {
            Ok(registry.fetch_manifest(&repository.at_digest(digest)).await?)
        }
        ImageStore::Layout(path) => ImageLayout::open(path)?.read_manifest(digest),
    }
}

/// Reads a blob of at most `limit` bytes into memory. `None` if the store does not have it.
///
/// # Errors
/// When the blob cannot be read, or does not match its descriptor.
pub async fn fetch_stored_blob(
    registry: &Registry,
    store: &ImageStore,
    descriptor: &Descriptor,
    limit: u64,
) -> Result<Option<Vec<u8>>, Error> {
    match store {
        ImageStore::Repository(repository) => {
            Ok(registry.fetch_blob(repository, descriptor.digest, Some(descriptor.size), limit).await?)
        }
        ImageStore::Layout(path) => {
            let found = ImageLayout::open(path)?.read_blob(descriptor.digest, limit)?;
            match found {
                Some(bytes) if bytes.len() as u64 != descriptor.size => Err(Error::invalid_request(format!(
                    "the blob {} in `{store}` has {} bytes, its descriptor states {}",
                    descriptor.digest,
                    bytes.len(),
                    descriptor.size
                ))),
                found => Ok(found),
            }
        }
    }
}

/// Reads a blob of at most `limit` bytes into memory, without checking the size in its descriptor. The
/// decision checks that, and refuses the image if it is wrong.
pub async fn fetch_blob_by_digest(
    registry: &Registry,
    store: &ImageStore,
    digest: Digest,
    limit: u64,
) -> Result<Option<Vec<u8>>, Error> {
    match store {
        ImageStore::Repository(repository) => {
            Ok(registry.fetch_blob(repository, digest, None, limit).await?)
        }
        ImageStore::Layout(path) => ImageLayout::open(path)?.read_blob(digest, limit),
    }
}

/// A blob that was streamed into a writer. The caller must check its length and digest.
pub(crate) struct StreamedBlob<W> {
    /// Covers all bytes, also those after an error of the writer.
    pub(crate) hash: HashingWriter,
    /// The writer, or its first error.
    pub(crate) writer: io::Result<W>,
}

/// Streams a blob into a writer. Each attempt gets a new writer from `new_writer`. `None` if the store does not have the blob.
pub(crate) async fn stream_blob_into<W: Write + Send + 'static>(
    registry: &Registry,
    store: &ImageStore,
    descriptor: &Descriptor,
    new_writer: impl Fn() -> io::Result<W> + Send + 'static,
) -> Result<Option<StreamedBlob<W>>, Error> {
    let start_attempt = move || StreamedBlob { hash: HashingWriter::default(), writer: new_writer() };
    let streamed = Arc::new(Mutex::new(Some(start_attempt())));

    let shared = streamed.clone();
    let sink = move |piece: Option<&[u8]>| match (piece, &mut *lock(&shared)) {
        (Some(bytes), Some(StreamedBlob { hash, writer: content })) => {
            hash.update(bytes);
            if let Ok(writer) = content
                && let Err(error) = writer.write_all(bytes)
            {
                *content = Err(error);
            }
        }
        (_, attempt) => *attempt = Some(start_attempt()),
    };

    let found = stream_blob_pieces(registry, store, descriptor, Arc::new(Mutex::new(sink))).await?;
    let last_attempt = lock(&streamed).take();
    if found { Ok(last_attempt) } else { Ok(None) }
}

/// Passes the pieces of a blob to `sink`, and `None` before each attempt. `false` if the store does not have the blob.
async fn stream_blob_pieces(
    registry: &Registry,
    store: &ImageStore,
    descriptor: &Descriptor,
    sink: BodySink,
) -> Result<bool, Error> {
    match store {
        ImageStore::Repository(repository) => {
            Ok(registry.stream_blob(repository, descriptor.digest, descriptor.size, sink).await?)
        }
        ImageStore::Layout(path) => {
            let Some(file) = ImageLayout::open(path)?.open_blob(descriptor.digest)? else { return Ok(false) };

            // One more byte shows that the blob is larger than its descriptor.
            let file = file.take(descriptor.size.saturating_add(1));
            let reading = run_blocking(move || read_into_sink(file, &sink));

            reading.await.map_err(|error| {
                Error::undecided(format!("cannot read the blob {} in `{store}`", descriptor.digest))
                    .caused_by(error)
            })?;
            Ok(true)
        }
    }
}

fn read_into_sink(mut file: io::Take<File>, sink: &BodySink) -> io::Result<()> {
    let mut sink = lock(sink);
    sink(None);

    let mut piece = vec![0; READ_SIZE];
    loop {
        match file.read(&mut piece)? {
            0 => return Ok(()),
            length => sink(Some(piece.get(..length).unwrap_or_default())),
        }
    }
}

/// Copies images to another store. Existing blobs are kept, and blobs of the same registry are mounted.
/// Manifests are written last.
///
/// # Errors
/// When a blob is missing, has another digest, or cannot be read or written.
pub async fn copy_images(
    registry: &Registry,
    images: &[(ImageStore, &Manifest)],
    destination: &ImageStore,
) -> Result<(), Error> {
    // A layer that several images share is copied once.
    let blobs: BTreeMap<Digest, (&ImageStore, &Descriptor)> = images
        .iter()
        .flat_map(|(from, image)| image.layers.iter().chain([&image.config]).map(move |blob| (from, blob)))
        .map(|(from, blob)| (blob.digest, (from, blob)))
        .collect();

    let copies: Vec<_> = blobs
        .into_values()
        .map(|(from, blob)| Box::pin(copy_blob(registry, from, destination, blob)))
        .collect();
    stream::iter(copies).buffer_unordered(MAX_BLOBS_IN_PROGRESS).try_collect::<()>().await?;

    match destination {
        ImageStore::Repository(repository) => {
            let pushes = images
                .iter()
                .map(|(_, image)| registry.push_manifest(repository, &image.media_type, image.bytes()));
            try_join_all(pushes).await?;
        }
        ImageStore::Layout(path) => {
            let layout = ImageLayout::create(path)?;
            for (_, image) in images {
                layout.write_blob(image.bytes())?;
            }
        }
    }

    Ok(())
}

async fn copy_blob(
    registry: &Registry,
    from: &ImageStore,
    to: &ImageStore,
    blob: &Descriptor,
) -> Result<(), Error> {
    match (from, to) {
        (ImageStore::Repository(from), ImageStore::Repository(to))
            if registry.mount_blob(to, from, blob.digest).await? =>
        {
            return Ok(());
        }
        (_, ImageStore::Repository(to)) if registry.can_skip_blob_upload(to, blob.digest).await? => {
            return Ok(());
        }
        (_, ImageStore::Layout(path)) if ImageLayout::create(path)?.has_blob(blob) => return Ok(()),
        _ => {}
    }

    let _work = progress::COPYING.add_work(blob.size);
    let _turn = registry.wait_for_transfer_turn(blob.size).await;

    if let (ImageStore::Repository(from), ImageStore::Repository(to)) = (from, to)
        && from.host() != to.host()
        && registry.relay_blob(from, to, blob).await?
    {
        return Ok(());
    }

    let file = fetch_to_temporary_file(registry, from, blob).await?;
    match to {
        ImageStore::Repository(to) => registry.upload_file(to, file, 0..blob.size, blob.digest).await?,
        ImageStore::Layout(path) => {
            let layout = ImageLayout::create(path)?;
            let digest = blob.digest;
            run_blocking(move || layout.copy_file_to_blob(file, digest)).await.map_err(|error| {
                Error::undecided(format!("cannot write the blob {digest} to `{to}`")).caused_by(error)
            })?;
        }
    }

    Ok(())
}

/// Reads a blob into an unnamed file, and verifies its size and digest.
async fn fetch_to_temporary_file(
    registry: &Registry,
    from: &ImageStore,
    blob: &Descriptor,
) -> Result<File, Error> {
    let Some(file) = stream_blob_into(registry, from, blob, tempfile::tempfile).await? else {
        return Err(Error::invalid_request(format!("`{from}` does not have the blob {}", blob.digest))
            .hint("push the image there again"));
    };

    let length = file.hash.length();
    let digest = file.hash.digest();
    if length != blob.size || digest != blob.digest {
        return Err(Error::undecided(format!(
            "`{from}` returned {length} bytes with digest {digest} for the blob {} of {} bytes",
            blob.digest, blob.size
        )));
    }

    file.writer.map_err(|cause| scratch_folder_error(ErrorKind::Undecided, cause))
}

/// Runs blocking file operations on a thread of their own.
async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|_| Err(io::Error::other("interrupted")))
}
