//! Image archives in files or from the output of a program.
//!
//! Input that cannot be read again is copied to a scratch file. In uncompressed files, layers are skipped.

use std::fs::File;
use std::io::{self, Read, Seek as _, SeekFrom, Write};
use std::path::Path;

use quorate_image::decompress::{CompressionFormat, Decompressor};
use quorate_image::nix::archive::{ArchiveReader, ArchiveSelection, ArchivedImage};

use crate::layers;

/// Bytes read at a time.
const READ_SIZE: usize = 1 << 18;
/// Bytes read at a time if layers are skipped. It is small, because the first read of each layer is hashed too.
const SCAN_READ_SIZE: usize = 1 << 15;
/// The largest archive, without compression: 64 GiB.
const MAX_ARCHIVE_BYTES: u64 = 64 << 30;
const TOO_LARGE_MESSAGE: &str = "the archive has more than 64 GiB";

/// Why the files of a build cannot be read as an image.
pub(crate) type ImageReadError = Box<dyn std::error::Error + Send + Sync>;

/// Reads an archive completely, and copies the uncompressed content to `copy`.
///
/// # Errors
/// When the archive is malformed.
pub(crate) fn read_image_archive(
    mut input: impl Read,
    packing: CompressionFormat,
    copy: &mut dyn Write,
) -> Result<ArchiveReader, ImageReadError> {
    let sink = ArchiveSink { reader: ArchiveReader::default(), length: 0, copy };
    let mut unpacker = Decompressor::new(packing, sink);

    let mut buffer = vec![0; READ_SIZE];
    loop {
        let read = input.read(&mut buffer)?;
        if read == 0 {
            break;
        }
        unpacker.write_all(buffer.get(..read).unwrap_or_default())?;
    }

    Ok(unpacker.finish()?.reader)
}

/// Reads an uncompressed archive, and skips uncompressed layers. The caller must check these when it reads
/// them.
///
/// # Errors
/// When the archive is malformed.
pub(crate) fn scan_uncompressed_archive(path: &Path) -> Result<ArchiveReader, ImageReadError> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    if length > MAX_ARCHIVE_BYTES {
        return Err(TOO_LARGE_MESSAGE.into());
    }

    let mut reader = ArchiveReader::default();
    let mut buffer = vec![0; SCAN_READ_SIZE];
    let mut offset = 0;
    loop {
        let read = file.read(&mut buffer)?;
        if read == 0 {
            return Ok(reader);
        }

        reader.feed(buffer.get(..read).unwrap_or_default())?;
        offset += read as u64;

        let skipped_bytes = reader.skip_layer_bytes(length.saturating_sub(offset));
        if skipped_bytes > 0 {
            offset = file.seek(SeekFrom::Start(offset + skipped_bytes))?;
        }
    }
}

/// The wanted image of an archive that was read.
pub(crate) fn select_archived_image(
    reader: ArchiveReader,
    wanted: &ArchiveSelection,
) -> Result<ArchivedImage, ImageReadError> {
    let archived = reader.finish_with_selection(wanted)?;
    check_layer_descriptors(&archived)?;
    Ok(archived)
}

/// The wanted images of an archive that was read, for all systems.
pub(crate) fn list_archived_images(
    reader: ArchiveReader,
    wanted: &ArchiveSelection,
) -> Result<Vec<ArchivedImage>, ImageReadError> {
    let images = reader.finish_with_all_images(wanted)?;
    images.iter().try_for_each(check_layer_descriptors)?;
    Ok(images)
}

fn check_layer_descriptors(archived: &ArchivedImage) -> Result<(), ImageReadError> {
    // A docker-archive has no manifest, so there is nothing to check.
    let manifest_layers = archived.manifest.iter().flat_map(|manifest| &manifest.layers);
    for (layer, diff_id) in manifest_layers.zip(&archived.config.diff_ids) {
        layers::check_layer_descriptor(layer, *diff_id)
            .map_err(|mismatch| format!("{} ({})", mismatch.detail, mismatch.reason))?;
    }
    Ok(())
}

struct ArchiveSink<'a> {
    reader: ArchiveReader,
    length: u64,
    copy: &'a mut dyn Write,
}

impl Write for ArchiveSink<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.length += bytes.len() as u64;
        if self.length > MAX_ARCHIVE_BYTES {
            return Err(io::Error::other(TOO_LARGE_MESSAGE));
        }

        self.reader.feed(bytes).map_err(io::Error::other)?;
        self.copy.write_all(bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
