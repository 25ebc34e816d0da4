//! Where the content of an outgoing blob comes from. It is verified whenever it is read.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use flate2::CrcWriter;
use quorate_image::hashing::HashingWriter;
use quorate_image::nix::layer::StorePath;
use quorate_system::progress::{BYTES_COMPRESSED, CountingWriter};
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, Repository, media_type};
use quorate_types::reason::PushCode;
use tempfile::TempPath;

use crate::build_files::BuildFiles;
use crate::compressor::Compressor;
use crate::store_layer;

/// Bytes read at a time.
const READ_SIZE: usize = 1 << 18;
/// The most store paths that a message lists.
const MAX_LISTED_PATHS: usize = 5;

/// A blob of an image that is pushed.
#[derive(Clone)]
pub(crate) struct OutgoingBlob {
    pub(crate) descriptor: Descriptor,
    pub(crate) source: BlobSource,
}

impl OutgoingBlob {
    pub(crate) fn is_uncompressed_layer(&self) -> bool {
        self.descriptor.media_type == media_type::LAYER
    }

    /// Writes the content, and verifies size and digest.
    pub(crate) fn write_verified(&self, output: &mut dyn Write) -> Result<(), Error> {
        self.source.write_verified(&self.descriptor, output)
    }

    /// Writes a layer in compressed form, and verifies its `diff_id`.
    pub(crate) fn write_compressed(
        &self,
        compressor: Compressor,
        output: &mut dyn Write,
    ) -> Result<(), Error> {
        compressor.compress(
            output,
            |encoder| self.write_verified(&mut CountingWriter(encoder, &BYTES_COMPRESSED)),
            |error| unreadable_blob_error(self.descriptor.digest, error),
        )
    }
}

/// The blobs that this run has sent to a repository, or found there.
#[derive(Clone)]
pub(crate) struct StoredBlobs {
    pub(crate) repository: Repository,
    pub(crate) digests: BTreeSet<Digest>,
}

/// The source of a blob's content.
#[derive(Clone)]
pub(crate) enum BlobSource {
    Bytes(Arc<[u8]>),
    /// A whole file of a build result.
    File(PathBuf, BuildFiles),
    /// An archive, and the offset at which the blob begins. If the blob was hashed before, its CRC-32 is
    /// there too.
    Archived(PathBuf, u64, Option<u32>),
    /// A scratch file that was written here.
    ScratchFile(Arc<TempPath>),
    /// The tar archive of these store paths.
    StorePaths(Arc<[StorePath]>, BuildFiles),
    /// A layer that this machine has compressed before. It is only compressed for a repository that lacks the blob.
    Reused(Compressor, Arc<OutgoingBlob>),
}

impl BlobSource {
    fn write_verified(&self, descriptor: &Descriptor, output: &mut dyn Write) -> Result<(), Error> {
        let mut hashing = HashingWriter::new(output);
        let written = match self {
            Self::Bytes(bytes) => hashing.write_all(bytes),
            Self::Archived(path, offset, Some(expected_crc)) => {
                // The blob was hashed before. A CRC-32 is enough to detect a change, and is much faster.
                let mut crc_writer = CrcWriter::new(hashing.into_inner());
                copy_file_range(path, *offset, descriptor.size, &mut crc_writer)
                    .map_err(|error| unreadable_blob_error(descriptor.digest, error))?;
                return if crc_writer.crc().sum() == *expected_crc {
                    Ok(())
                } else {
                    Err(file_changed_error(path))
                };
            }
            Self::File(path, files) => copy_whole_file(path, files, &mut hashing),
            Self::Archived(path, offset, None) => {
                copy_file_range(path, *offset, descriptor.size, &mut hashing)
            }
            Self::Reused(compressor, layer) => Ok(layer.write_compressed(*compressor, &mut hashing)?),
            Self::ScratchFile(path) => copy_file_range(path, 0, descriptor.size, &mut hashing),
            Self::StorePaths(paths, files) => store_layer::write_store_layer(paths, files, &mut hashing),
        };
        written.map_err(|error| unreadable_blob_error(descriptor.digest, error))?;

        let digest = hashing.digest();
        let length = hashing.length();
        if let Self::Archived(path, ..) = self
            && digest != descriptor.digest
        {
            return Err(Error::invalid_request(format!("the image in `{}` cannot be used", path.display()))
                .caused_by(format!(
                    "a layer has the digest {digest}, the configuration names {}",
                    descriptor.digest
                ))
                .hint("the archive is damaged, or changed while it was read: make or copy it again"));
        }

        if (digest, length) != (descriptor.digest, descriptor.size) {
            return Err(self.layer_differs_error(descriptor));
        }

        Ok(())
    }

    /// The error for a blob whose content differs from its descriptor.
    ///
    /// It states neither the actual digest nor the size, because the build may have named a secret (invariant 10).
    fn layer_differs_error(&self, descriptor: &Descriptor) -> Error {
        let error = Error::refusal(format!(
            "a layer differs from its digest in the image ({})",
            PushCode::LayerDiffers
        ))
        .caused_by(format!(
            "the image names {} of {} bytes, and the layer has other content",
            descriptor.digest, descriptor.size
        ));

        match self {
            Self::StorePaths(paths, _) => error.hint(damaged_store_hint(paths)),
            Self::Reused(..) => {
                error.hint("the layer cache names another blob: push again with `--no-reuse`")
            }
            _ => error.hint("the file changed since the image was built: build the image again"),
        }
    }
}

/// The next step if store paths do not make the layer that was built. A build only returns them again.
fn damaged_store_hint(paths: &[StorePath]) -> String {
    let shown: Vec<&str> = paths.iter().take(MAX_LISTED_PATHS).map(|path| path.path.as_str()).collect();
    let more = paths.len().saturating_sub(MAX_LISTED_PATHS);
    let more = if more == 0 { String::new() } else { format!(" and {more} more") };

    format!(
        "a file in the Nix store may be damaged, and `nix build` would not notice. The layer is made of {}{more}. \
         `nix-store --verify --check-contents --repair` repairs the store. If it finds no damage, another version of \
         nix2container made the image: build it again on this machine. If that does not help, push it with \
         nix2container's `copyTo`",
        shown.join(", ")
    )
}

fn file_changed_error(path: &Path) -> Error {
    Error::undecided(format!("`{}` changed while it was read", path.display()))
        .hint("push it when no process writes to it any more")
}

/// The size in the image is not used: with it, a build could test its guesses for a secret byte by byte.
fn copy_whole_file(path: &Path, files: &BuildFiles, output: &mut impl Write) -> io::Result<()> {
    let (on_disk, size) = files.find_regular_file(path)?;
    copy_file_range(&on_disk, 0, size, output)
}

fn copy_file_range(path: &Path, offset: u64, length: u64, output: &mut impl Write) -> io::Result<()> {
    let with_path = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
    let mut file = File::open(path).map_err(with_path)?;
    file.seek(SeekFrom::Start(offset)).map_err(with_path)?;
    io::copy(&mut BufReader::with_capacity(READ_SIZE, file.take(length)), output).map(|_| ())
}

pub(crate) fn unreadable_blob_error(digest: Digest, error: io::Error) -> Error {
    Error::invalid_request(format!("the blob {digest} of the image cannot be read")).caused_by(error).hint(
        "if store paths are missing, get them with `nix build`; if the store is not at `/`, name its location \
         with `--store-root`",
    )
}
