//! Manifests that earlier runs have downloaded, each in a file that is named after its digest.
//!
//! The content is hashed on each read, so the folder needs no trust. It never shows that a registry still has a manifest.
//! Errors only cost a download, and never fail a command.

use std::cmp::Reverse;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::SystemTime;

use quorate_types::limits::{MAX_MANIFEST_BYTES, MAX_MANIFEST_CACHE_BYTES};
use quorate_types::oci::Digest;
use rustix::fs::{Mode, OFlags};
use tempfile::NamedTempFile;

/// A file takes whole blocks of the disk.
const BLOCK_BYTES: u64 = 4096;

/// The folder with the manifests. It shrinks to its limit when this value is dropped.
pub(super) struct ManifestFolder {
    path: PathBuf,
    max_bytes: u64,
    written_bytes: AtomicU64,
}

impl ManifestFolder {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, max_bytes: MAX_MANIFEST_CACHE_BYTES, written_bytes: AtomicU64::default() }
    }

    /// The manifest with this digest, if the folder has it undamaged.
    pub(super) fn read(&self, digest: Digest) -> Option<Vec<u8>> {
        // Without `NONBLOCK`, opening a named pipe would wait for a writer.
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file = File::from(rustix::fs::open(self.path.join(digest.to_hex()), flags, Mode::empty()).ok()?);

        let mut bytes = Vec::new();
        (&file).take(MAX_MANIFEST_BYTES).read_to_end(&mut bytes).ok()?;
        let _ = file.set_modified(SystemTime::now());
        (Digest::of(&bytes) == digest).then_some(bytes)
    }

    pub(super) fn write(&self, digest: Digest, bytes: &[u8]) {
        let size = round_up_to_blocks(bytes.len() as u64);
        if self.written_bytes.fetch_add(size, Ordering::Relaxed) + size > self.max_bytes {
            return;
        }

        if let Err(error) = write_private_file(&self.path, digest, bytes) {
            tracing::debug!(folder = %self.path.display(), %error, "the manifest cache cannot be written");
        }
    }

    /// Removes the files that were not read for the longest time, until the others fit the limit.
    fn remove_oldest_files(&self) {
        let mut files = Vec::new();
        for entry in fs::read_dir(&self.path).into_iter().flatten().flatten() {
            let Ok(metadata) = entry.metadata() else { continue };
            files.push((Reverse(metadata.modified().ok()), round_up_to_blocks(metadata.len()), entry.path()));
        }
        files.sort();

        let mut total_bytes: u64 = 0;
        for (_, size, path) in files {
            total_bytes = total_bytes.saturating_add(size);
            if total_bytes > self.max_bytes {
                let _ = fs::remove_file(path);
            }
        }
    }
}

impl Drop for ManifestFolder {
    fn drop(&mut self) {
        if *self.written_bytes.get_mut() > 0 {
            self.remove_oldest_files();
        }
    }
}

fn round_up_to_blocks(bytes: u64) -> u64 {
    bytes.max(1).next_multiple_of(BLOCK_BYTES)
}

/// Replaces a file atomically. It gets the mode 0600, because the repository may be private.
fn write_private_file(folder: &Path, digest: Digest, bytes: &[u8]) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(bytes)?;
    file.persist(folder.join(digest.to_hex()))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_folder_shrinks_to_its_limit_and_keeps_the_recently_read_manifests() {
        let temporary = tempfile::tempdir().unwrap();
        let open = || {
            let mut folder = ManifestFolder::new(temporary.path().to_owned());
            folder.max_bytes = 2 * BLOCK_BYTES;
            folder
        };
        let [a, b, c] = [b"a", b"b", b"c"].map(|bytes| Digest::of(bytes));

        let folder = open();
        for (digest, bytes) in [(a, b"a"), (b, b"b"), (c, b"c")] {
            folder.write(digest, bytes);
        }
        assert_eq!(folder.read(c), None, "one run writes at most the limit");
        for digest in [a, b] {
            let file = File::open(temporary.path().join(digest.to_hex())).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        }
        drop(folder);

        let folder = open();
        assert_eq!(folder.read(a).unwrap(), b"a");
        folder.write(c, b"c");
        drop(folder);
        assert_eq!([a, b, c].map(|digest| open().read(digest).is_some()), [true, false, true]);
    }
}
