//! Reads images from registries and layouts, and copies them.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read as _, Write};
use std::sync::{Arc, Mutex};

use futures_util::future::try_join_all;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};

use super::layout::Layout;
use crate::error::Error;
use crate::oci::hashing::HashingWriter;
use crate::oci::{Descriptor, Digest, ImageLocation, ImageStore, Manifest};
use crate::registry::{BodySink, RawManifest, Registry};
use crate::sync::lock;

/// The most blobs of an image that are transferred at a time.
pub(super) const MAX_CONCURRENT_TRANSFERS: usize = 4;
/// Bytes read from a file at a time.
const READ_SIZE: usize = 64 * 1024;

/// Reads the manifest or index at `place`.
///
/// # Errors
/// When it does not exist, or cannot be read.
pub async fn find(registry: &Registry, place: &ImageLocation) -> Result<RawManifest, Error> {
    look(registry, place).await?.ok_or_else(|| absent(place))
}

/// Reads the manifest or index at `place`; `None` if it does not exist.
///
/// # Errors
/// When it cannot be read.
pub async fn look(registry: &Registry, place: &ImageLocation) -> Result<Option<RawManifest>, Error> {
    match place {
        ImageLocation::Registry(reference) => Ok(registry.fetch_manifest(reference).await?),
        ImageLocation::Layout(reference) => {
            let layout = Layout::open(&reference.path)?;
            let listed = layout.find(&reference.entry)?;
            Ok(listed.map(|listed| layout.named(&listed)).transpose()?.flatten())
        }
    }
}

/// The error for an image that does not exist.
pub fn absent(named: &impl std::fmt::Display) -> Error {
    Error::invalid_request(format!("there is no image `{named}`"))
        .hint("check the reference; nothing was changed")
}

/// Reads a manifest or index by its digest. `None` if the store does not have it.
pub async fn manifest(
    registry: &Registry,
    store: &ImageStore,
    digest: Digest,
) -> Result<Option<RawManifest>, Error> {
    match store {
        ImageStore::Repository(repository) => {
            Ok(registry.fetch_manifest(&repository.at_digest(digest)).await?)
        }
        ImageStore::Layout(path) => Layout::open(path)?.manifest(digest),
    }
}

/// Reads a blob of at most `limit` bytes into memory. `None` if the store does not have it.
///
/// # Errors
/// When the blob cannot be read, or does not match its descriptor.
pub async fn blob(
    registry: &Registry,
    store: &ImageStore,
    named: &Descriptor,
    limit: u64,
) -> Result<Option<Vec<u8>>, Error> {
    match store {
        ImageStore::Repository(repository) => {
            Ok(registry.fetch_blob(repository, named.digest, Some(named.size), limit).await?)
        }
        ImageStore::Layout(path) => {
            let found = Layout::open(path)?.content(named.digest, limit)?;
            match found {
                Some(bytes) if bytes.len() as u64 != named.size => Err(Error::invalid_request(format!(
                    "the blob {} in `{store}` has {} bytes, its descriptor states {}",
                    named.digest,
                    bytes.len(),
                    named.size
                ))),
                found => Ok(found),
            }
        }
    }
}

/// Reads a blob of at most `limit` bytes into memory, without checking the size in its descriptor. The
/// decision checks that, and refuses the image if it is wrong.
pub async fn content(
    registry: &Registry,
    store: &ImageStore,
    digest: Digest,
    limit: u64,
) -> Result<Option<Vec<u8>>, Error> {
    match store {
        ImageStore::Repository(repository) => {
            Ok(registry.fetch_blob(repository, digest, None, limit).await?)
        }
        ImageStore::Layout(path) => Layout::open(path)?.content(digest, limit),
    }
}

/// A blob that was streamed into a writer. The caller must check its length and digest.
pub(super) struct Streamed<W> {
    /// Covers all bytes, also those after an error of the writer.
    pub(super) hash: HashingWriter,
    /// The writer, or its first error.
    pub(super) content: io::Result<W>,
}

/// Streams a blob into a writer. Each attempt gets a new writer from `start`. `None` if the store does not have the blob.
pub(super) async fn read<W: Write + Send + 'static>(
    registry: &Registry,
    store: &ImageStore,
    named: &Descriptor,
    start: impl Fn() -> io::Result<W> + Send + 'static,
) -> Result<Option<Streamed<W>>, Error> {
    let start = move || Streamed { hash: HashingWriter::default(), content: start() };
    let streamed = Arc::new(Mutex::new(Some(start())));
    let shared = streamed.clone();
    let sink = move |piece: Option<&[u8]>| match (piece, &mut *lock(&shared)) {
        (Some(bytes), Some(Streamed { hash, content })) => {
            hash.update(bytes);
            if let Ok(writer) = content
                && let Err(error) = writer.write_all(bytes)
            {
                *content = Err(error);
            }
        }
        (_, attempt) => *attempt = Some(start()),
    };
    let found = read_pieces(registry, store, named, Arc::new(Mutex::new(sink))).await?;
    Ok(lock(&streamed).take().filter(|_| found))
}

/// Passes the pieces of a blob to `sink`, and `None` before each attempt. `false` if the store does not have the blob.
async fn read_pieces(
    registry: &Registry,
    store: &ImageStore,
    named: &Descriptor,
    sink: BodySink,
) -> Result<bool, Error> {
    match store {
        ImageStore::Repository(repository) => {
            Ok(registry.stream_blob(repository, named.digest, named.size, sink).await?)
        }
        ImageStore::Layout(path) => {
            let Some(file) = Layout::open(path)?.reader(named.digest)? else { return Ok(false) };
            // One more byte shows that the blob is larger than its descriptor.
            let mut file = file.take(named.size.saturating_add(1));
            let reading = blocking(move || {
                let mut sink = lock(&sink);
                let mut piece = vec![0; READ_SIZE];
                sink(None);
                loop {
                    match file.read(&mut piece)? {
                        0 => return Ok(()),
                        length => sink(Some(piece.get(..length).unwrap_or_default())),
                    }
                }
            });
            reading.await.map_err(|error| {
                Error::undecided(format!("cannot read the blob {} in `{store}`", named.digest))
                    .caused_by(error)
            })?;
            Ok(true)
        }
    }
}

/// Copies images to another store. Existing blobs are kept, and blobs of the same registry are mounted.
/// Manifests are written last.
///
/// # Errors
/// When a blob is missing, has another digest, or cannot be read or written.
pub async fn bring(
    registry: &Registry,
    images: &[(ImageStore, &Manifest)],
    to: &ImageStore,
) -> Result<(), Error> {
    // A layer that several images share is copied once.
    let blobs: BTreeMap<Digest, (&ImageStore, &Descriptor)> = images
        .iter()
        .flat_map(|(from, image)| image.layers.iter().chain([&image.config]).map(move |blob| (from, blob)))
        .map(|(from, blob)| (blob.digest, (from, blob)))
        .collect();
    stream::iter(blobs.into_values().map(|(from, blob)| bring_blob(registry, from, to, blob)))
        .buffer_unordered(MAX_CONCURRENT_TRANSFERS)
        .try_collect::<()>()
        .await?;
    match to {
        ImageStore::Repository(repository) => {
            let pushes = images
                .iter()
                .map(|(_, image)| registry.push_manifest(repository, &image.media_type, image.bytes()));
            try_join_all(pushes).await?;
        }
        ImageStore::Layout(path) => {
            let layout = Layout::create(path)?;
            images.iter().try_for_each(|(_, image)| layout.write_blob(image.bytes()).map(|_| ()))?;
        }
    }
    Ok(())
}

async fn bring_blob(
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
        (_, ImageStore::Repository(to)) if registry.has_blob(to, blob.digest).await? => return Ok(()),
        (_, ImageStore::Layout(path)) if Layout::create(path)?.has(blob) => return Ok(()),
        _ => {}
    }
    if let (ImageStore::Repository(from), ImageStore::Repository(to)) = (from, to)
        && from.host() != to.host()
        && registry.relay_blob(from, to, blob).await?
    {
        return Ok(());
    }
    let file = fetch(registry, from, blob).await?;
    match to {
        ImageStore::Repository(to) => registry.upload_file(to, file, 0..blob.size, blob.digest).await?,
        ImageStore::Layout(path) => {
            let (layout, digest) = (Layout::create(path)?, blob.digest);
            blocking(move || layout.adopt(file, digest)).await.map_err(|error| {
                Error::undecided(format!("cannot write the blob {digest} to `{to}`")).caused_by(error)
            })?;
        }
    }
    Ok(())
}

/// Reads a blob into an unnamed file, and verifies its size and digest.
async fn fetch(registry: &Registry, from: &ImageStore, blob: &Descriptor) -> Result<File, Error> {
    let failed = |error: io::Error| {
        Error::undecided(format!("cannot store the blob {} in a temporary file", blob.digest))
            .caused_by(error)
    };
    let Some(file) = read(registry, from, blob, tempfile::tempfile).await? else {
        return Err(Error::invalid_request(format!("`{from}` does not have the blob {}", blob.digest))
            .hint("push the image there again"));
    };
    let (length, digest) = (file.hash.length(), file.hash.digest());
    if length != blob.size || digest != blob.digest {
        return Err(Error::undecided(format!(
            "`{from}` returned {length} bytes with digest {digest} for the blob {} of {} bytes",
            blob.digest, blob.size
        )));
    }
    file.content.map_err(failed)
}

/// Runs blocking file operations on a thread of their own.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|_| Err(io::Error::other("interrupted")))
}
