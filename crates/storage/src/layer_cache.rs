//! This machine's record of the layers that it has compressed, or decompressed and hashed in full.
//!
//! Only this record lets `push` and `attest` skip a layer. Each entry is one file, with a checksum of its key and
//! value. An entry counts only if the checksum is right and the file is private to this user. Without an entry, the
//! layer is processed again, so errors of the cache never fail a command.

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use quorate_image::decompress::CompressionFormat;
use quorate_system::files;
use quorate_types::oci::{Descriptor, Digest};
use rustix::fs::{Mode, OFlags};
use tempfile::NamedTempFile;

use crate::compressor::Compressor;

/// Layers with less content are always processed, and get no entry.
const MIN_LAYER_BYTES: u64 = 64 << 10;
/// The most bytes that are read of an entry.
const MAX_ENTRY_BYTES: u64 = 256;
/// The permission bits for the group and for other users.
const GROUP_AND_OTHER_BITS: u32 = 0o077;

/// The folder with the entries. The default has no folder, and stores nothing.
#[derive(Debug, Clone, Default)]
pub struct LayerCache(Option<PathBuf>);

impl LayerCache {
    /// The cache of this user.
    pub fn open() -> Self {
        Self(files::cache_folder("layers"))
    }

    /// Whether this machine has seen that `blob` decompresses to the content with the digest `diff_id`.
    pub(crate) fn is_checked(&self, blob: &Descriptor, packing: CompressionFormat, diff_id: Digest) -> bool {
        self.read_entry(&content_key(blob, packing)) == Some(diff_id.to_string())
    }

    /// Records that `blob` decompresses to `length` bytes with the digest `diff_id`.
    pub(crate) fn record_checked(
        &self,
        blob: &Descriptor,
        packing: CompressionFormat,
        diff_id: Digest,
        length: u64,
    ) {
        if length >= MIN_LAYER_BYTES {
            self.write_entry(&content_key(blob, packing), &diff_id.to_string());
        }
    }

    /// The blob that `compressor` wrote on this machine for an uncompressed layer.
    ///
    /// A blob that was only checked is never returned. It may come from another compressor, and would change the
    /// digest of the image.
    pub(crate) fn find_compressed(&self, layer: &Descriptor, compressor: Compressor) -> Option<Descriptor> {
        let entry = self.read_entry(&self.compression_key(layer, compressor)?)?;
        let (digest, size) = entry.split_once(' ')?;
        Some(compressor.blob_descriptor(digest.parse().ok()?, size.parse().ok()?))
    }

    /// Records that `compressor` wrote `blob` for an uncompressed layer.
    pub(crate) fn record_compressed(&self, layer: &Descriptor, compressor: Compressor, blob: &Descriptor) {
        if let Some(key) = self.compression_key(layer, compressor) {
            self.write_entry(&key, &format!("{} {}", blob.digest, blob.size));
        }
        self.record_checked(blob, compressor.packing(), layer.digest, layer.size);
    }

    /// Whether a layer is large enough for an entry.
    pub(crate) fn is_worth_an_entry(layer: &Descriptor) -> bool {
        layer.size >= MIN_LAYER_BYTES
    }

    /// `None` if the layer gets no entry.
    fn compression_key(&self, layer: &Descriptor, compressor: Compressor) -> Option<String> {
        if self.0.is_none() || !Self::is_worth_an_entry(layer) {
            return None;
        }

        let version = env!("CARGO_PKG_VERSION");
        let fingerprint = compressor.fingerprint()?;
        Some(format!("blob for {} {} by {version} {fingerprint}", layer.digest, layer.size))
    }

    fn read_entry(&self, key: &str) -> Option<String> {
        let entry = read_private_file(&self.0.as_ref()?.join(entry_file_name(key))).ok()?;
        let (value, _) = entry.split_once('\n')?;
        (entry == format_entry(key, value)).then(|| value.to_owned())
    }

    fn write_entry(&self, key: &str, value: &str) {
        let Some(folder) = &self.0 else { return };
        if let Err(error) = write_private_file(folder, &entry_file_name(key), &format_entry(key, value)) {
            tracing::debug!(folder = %folder.display(), %error, "the layer cache cannot be written");
        }
    }
}

fn content_key(blob: &Descriptor, packing: CompressionFormat) -> String {
    // Up to 0.11.0, a zstd layer also got an entry if it began with a skippable frame.
    let rule = if packing == CompressionFormat::Zstd { " from an ordinary frame" } else { "" };
    format!("content of {} {} as {}{rule}", blob.digest, blob.size, packing.name())
}

fn entry_file_name(key: &str) -> String {
    Digest::of(key.as_bytes()).to_hex()
}

/// The content of an entry's file: the value and the checksum.
fn format_entry(key: &str, value: &str) -> String {
    format!("{value}\n{}\n", Digest::of(format!("{key}\n{value}").as_bytes()))
}

/// Reads a regular file that only this user can have written.
fn read_private_file(path: &Path) -> io::Result<String> {
    // Without `NONBLOCK`, opening a named pipe would wait for a writer.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);

    let metadata = file.metadata()?;
    let is_own = metadata.uid() == rustix::process::geteuid().as_raw();
    if !metadata.is_file() || !is_own || metadata.mode() & GROUP_AND_OTHER_BITS != 0 {
        return Err(io::ErrorKind::PermissionDenied.into());
    }

    io::read_to_string(file.take(MAX_ENTRY_BYTES))
}

/// Replaces a file atomically. It gets the mode of a temporary file, 0600.
fn write_private_file(folder: &Path, name: &str, content: &str) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(content.as_bytes())?;
    file.persist(folder.join(name))?;
    Ok(())
}
