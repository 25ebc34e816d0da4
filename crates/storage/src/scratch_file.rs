//! Runs the compression of a layer on a thread of its own, into a scratch file.

use std::fs::File;
use std::io::{self, Write};
use std::sync::{Arc, Weak};

use quorate_image::hashing::HashingWriter;
use quorate_system::progress;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest};
use tempfile::NamedTempFile;
use tokio::sync::Semaphore;

use crate::blob_source::{BlobSource, OutgoingBlob, unreadable_blob_error};
use crate::compressor::Compressor;

/// Limits the layers that are compressed at a time. Each uses all cores, while one thread reads and hashes.
static COMPRESSIONS: Semaphore = Semaphore::const_new(2);

impl Compressor {
    /// Compresses a layer into a scratch file.
    pub(crate) async fn compress_layer(self, layer: OutgoingBlob) -> Result<OutgoingBlob, Error> {
        let _work = progress::COMPRESSING.add_work(layer.descriptor.size);
        compress_into_scratch_file(layer.descriptor.digest, move |file| {
            let mut written = HashingWriter::new(file);
            layer.write_compressed(self, &mut written)?;
            Ok(self.blob_descriptor(written.digest(), written.length()))
        })
        .await
    }
}

/// Lets `compress` write a blob, and return its descriptor. Errors name the blob by `digest`.
///
/// Compressions begin in the order of the calls. If this future is dropped, the compression ends at its next write.
pub(crate) async fn compress_into_scratch_file(
    digest: Digest,
    compress: impl FnOnce(&mut dyn Write) -> Result<Descriptor, Error> + Send + 'static,
) -> Result<OutgoingBlob, Error> {
    let turn = COMPRESSIONS.acquire().await;
    let waiting = Arc::new(());
    let waiter = Arc::downgrade(&waiting);

    let compression = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        let file = NamedTempFile::new().map_err(|error| unreadable_blob_error(digest, error))?;
        let descriptor = compress(&mut AwaitedFile { file: file.as_file(), waiter })?;
        Ok(OutgoingBlob { descriptor, source: BlobSource::ScratchFile(Arc::new(file.into_temp_path())) })
    });

    compression.await.map_err(|_| Error::undecided("interrupted"))?
}

/// A file that can only be written while a future waits for it.
struct AwaitedFile<'a> {
    file: &'a File,
    waiter: Weak<()>,
}

impl Write for AwaitedFile<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.waiter.strong_count() == 0 {
            return Err(io::Error::other("the blob is not needed any more"));
        }
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_compression_ends_when_its_future_is_dropped() {
        let ((began, has_begun), (ended, has_ended)) = (oneshot::channel(), oneshot::channel());
        let endless = compress_into_scratch_file(Digest::of(b""), |file| {
            began.send(file.write(b"first").is_ok()).unwrap();
            while file.write(b"").is_ok() {}
            ended.send(()).unwrap();
            Err(Error::undecided("ended"))
        });
        tokio::select! {
            _ = endless => panic!("the compression ended too early"),
            has_written = has_begun => assert!(has_written.unwrap()),
        }
        has_ended.await.unwrap();
    }
}
