//! Sends the blobs of an outgoing image. A blob is verified in a file before it is sent.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::pin::pin;

use futures_util::stream::{self, Stream, StreamExt as _, TryStreamExt as _};
use quorate_clients::registry::{MAX_BLOBS_IN_PROGRESS, Registry};
use quorate_system::progress;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use tokio::sync::SetOnce;

use crate::blob_source::{BlobSource, OutgoingBlob, StoredBlobs, unreadable_blob_error};
use crate::outgoing_image::OutgoingImage;
use crate::scratch_file::{compress_into_scratch_file, fill_scratch_file};

/// The upload of blobs while further layers are compressed.
#[derive(Clone, Copy)]
pub struct EarlyUpload<'a> {
    pub registry: &'a Registry,
    pub repository: &'a Repository,
    /// Whether blobs may be uploaded. Until it is set, only HEAD requests are sent.
    pub is_allowed: &'a SetOnce<bool>,
}

impl EarlyUpload<'_> {
    /// Sends blobs until one fails. [`OutgoingImage::send_blobs`] sends the others, and reports a lasting error.
    pub(crate) async fn send_blobs(self, blobs: impl Stream<Item = OutgoingBlob>) -> StoredBlobs {
        let Self { registry, repository, is_allowed } = self;
        let stored = blobs.map(|blob| async move {
            let digest = blob.descriptor.digest;
            if !registry.has_blob(repository, digest).await? {
                if !*is_allowed.wait().await {
                    return Ok(None);
                }
                upload_blob(registry, repository, blob).await?;
            }
            Ok::<_, Error>(Some(digest))
        });

        let mut stored = pin!(stored.buffer_unordered(MAX_BLOBS_IN_PROGRESS));
        let mut digests = BTreeSet::new();
        while let Some(Ok(digest)) = stored.next().await {
            digests.extend(digest);
        }

        StoredBlobs { repository: repository.clone(), digests }
    }
}

impl OutgoingImage {
    /// Sends the blobs to a repository. Existing blobs are skipped. Blobs in one of the `mount_sources` repositories
    /// of the same registry are mounted.
    ///
    /// # Errors
    /// When a blob cannot be read or sent, or does not have the digest in the image.
    pub async fn send_blobs(
        &self,
        registry: &Registry,
        to: &Repository,
        mount_sources: &[Repository],
    ) -> Result<(), Error> {
        // Equal layers are one blob.
        let mut blobs: BTreeMap<_, _> =
            self.blobs.iter().map(|blob| (blob.descriptor.digest, blob.clone())).collect();
        if let Some(stored) = &self.stored_blobs
            && stored.repository == *to
        {
            blobs.retain(|digest, _| !stored.digests.contains(digest));
        }

        stream::iter(blobs.into_values().map(|blob| send_blob(registry, to, blob, mount_sources)))
            .buffer_unordered(MAX_BLOBS_IN_PROGRESS)
            .try_collect()
            .await
    }
}

async fn send_blob(
    registry: &Registry,
    to: &Repository,
    blob: OutgoingBlob,
    mount_sources: &[Repository],
) -> Result<(), Error> {
    for from in mount_sources {
        if registry.mount_blob(to, from, blob.descriptor.digest).await? {
            return Ok(());
        }
    }

    if registry.can_skip_blob_upload(to, blob.descriptor.digest).await? {
        return Ok(());
    }

    upload_blob(registry, to, blob).await
}

async fn upload_blob(registry: &Registry, to: &Repository, mut blob: OutgoingBlob) -> Result<(), Error> {
    let digest = blob.descriptor.digest;
    let _work = progress::UPLOADING.add_work(blob.descriptor.size);

    if matches!(blob.source, BlobSource::Reused(..)) {
        blob = compress_into_scratch_file(move |file| blob.write_verified(file).map(|()| blob.descriptor))
            .await?;
    }

    let _turn = registry.wait_for_transfer_turn(blob.descriptor.size).await;
    let opened = tokio::task::spawn_blocking(move || open_verified_blob(&blob));
    let (file, part) = opened.await.map_err(|_| Error::undecided("interrupted"))??;
    Ok(registry.upload_file(to, file, part, digest).await?)
}

/// A file, and the part of it that is the blob. A blob that is in a file already is not copied.
fn open_verified_blob(blob: &OutgoingBlob) -> Result<(File, Range<u64>), Error> {
    let failed = |error| unreadable_blob_error(blob.descriptor.digest, error);
    let (file, start) = match &blob.source {
        BlobSource::ScratchFile(path) => (File::open(&**path).map_err(failed)?, 0),
        BlobSource::Archived(path, offset, _) => {
            blob.write_verified(&mut io::sink())?;
            (File::open(path).map_err(failed)?, *offset)
        }
        _ => {
            let (file, ()) = fill_scratch_file(tempfile::tempfile(), |file| blob.write_verified(file))?;
            (file, 0)
        }
    };

    Ok((file, start..start + blob.descriptor.size))
}
