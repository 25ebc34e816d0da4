//! Scratch files in `TMPDIR`, and the compression of a layer into one of them, on a thread of its own.

use std::io::{self, Write};
use std::sync::{Arc, Weak};

use quorate_image::hashing::HashingWriter;
use quorate_system::{files, progress};
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::Descriptor;
use tempfile::NamedTempFile;
use tokio::sync::Semaphore;

use crate::blob_source::{BlobSource, OutgoingBlob};
use crate::compressor::Compressor;

/// Limits the layers that are compressed at a time. Each uses all cores, while one thread reads and hashes.
static COMPRESSIONS: Semaphore = Semaphore::const_new(2);

/// The error for a scratch file that cannot be created or written. `kind` keeps the released exit code of a command.
pub(crate) fn scratch_folder_error(kind: ErrorKind, cause: io::Error) -> Error {
    let folder = std::env::temp_dir();
    let error = Error::new(kind, format!("cannot write a scratch file in `{}`", folder.display()));
    files::blame_folder(error, cause, &folder, "TMPDIR")
}

/// Lets `fill` write into a scratch file that was just `created`.
///
/// `fill` reads an image, and would blame that image for a failed write. The error of the folder replaces its error.
pub(crate) fn fill_scratch_file<F: Write, T>(
    created: io::Result<F>,
    fill: impl FnOnce(&mut dyn Write) -> Result<T, Error>,
) -> Result<(F, T), Error> {
    let folder_error = |cause| scratch_folder_error(ErrorKind::Request, cause);
    let mut writer = ScratchWriter { file: created.map_err(folder_error)?, failure: None };

    let filled = fill(&mut writer);
    match writer.failure {
        Some(cause) => Err(folder_error(cause)),
        None => Ok((writer.file, filled?)),
    }
}

/// Remembers the first failed write.
struct ScratchWriter<F> {
    file: F,
    failure: Option<io::Error>,
}

impl<F: Write> Write for ScratchWriter<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_all(bytes).map(|()| bytes.len()).map_err(|error| {
            let kind = error.kind();
            self.failure.get_or_insert(error);
            kind.into()
        })
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Compressor {
    /// Compresses a layer into a scratch file.
    pub(crate) async fn compress_layer(self, layer: OutgoingBlob) -> Result<OutgoingBlob, Error> {
        let _work = progress::COMPRESSING.add_work(layer.descriptor.size);
        compress_into_scratch_file(move |file| {
            let mut written = HashingWriter::new(file);
            layer.write_compressed(self, &mut written)?;
            Ok(self.blob_descriptor(written.digest(), written.length()))
        })
        .await
    }
}

/// Lets `compress` write a blob, and return its descriptor.
///
/// Compressions begin in the order of the calls. If this future is dropped, the compression ends at its next write.
pub(crate) async fn compress_into_scratch_file(
    compress: impl FnOnce(&mut dyn Write) -> Result<Descriptor, Error> + Send + 'static,
) -> Result<OutgoingBlob, Error> {
    let turn = COMPRESSIONS.acquire().await;
    let waiting = Arc::new(());
    let waiter = Arc::downgrade(&waiting);

    let compression = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        let (file, descriptor) =
            fill_scratch_file(NamedTempFile::new(), |file| compress(&mut AwaitedFile { file, waiter }))?;
        Ok(OutgoingBlob { descriptor, source: BlobSource::ScratchFile(Arc::new(file.into_temp_path())) })
    });

    compression.await.map_err(|_| Error::undecided("interrupted"))?
}

/// A file that can only be written while a future waits for it.
struct AwaitedFile<'a> {
    file: &'a mut dyn Write,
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
        let endless = compress_into_scratch_file(|file| {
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
