//! The ways in which `push` compresses a layer. Each writes the same bytes on every machine.

use std::io::{self, Write};
use std::sync::OnceLock;

use flate2::Compression;
use flate2::write::GzEncoder;

use super::blob_source::{BlobSource, OutgoingBlob, unreadable_blob_error};
use super::gzip::ParallelGzipEncoder;
use super::scratch_file::compress_into_scratch_file;
use crate::error::Error;
use crate::oci::decompress::CompressionFormat;
use crate::oci::hashing::HashingWriter;
use crate::oci::{Descriptor, Digest, media_type};

const FIRST_RELEASE_GZIP_LEVEL: Compression = Compression::new(6);
const ZSTD_LEVEL: i32 = 3;

/// A compression format with fixed settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Compressor {
    /// One gzip member, compressed on all cores.
    Gzip,
    /// One gzip member, as the first release wrote it with `miniz_oxide`.
    GzipOfFirstRelease,
    /// One zstd frame.
    Zstd,
}

impl Compressor {
    pub(super) fn packing(self) -> CompressionFormat {
        if self == Self::Zstd { CompressionFormat::Zstd } else { CompressionFormat::Gzip }
    }

    /// The descriptor of a blob that this compressor wrote.
    pub(super) fn blob_descriptor(self, digest: Digest, size: u64) -> Descriptor {
        let media_type = if self == Self::Zstd { media_type::LAYER_ZSTD } else { media_type::LAYER_GZIP };
        Descriptor { digest, size, ..Descriptor::from_content(media_type, b"") }
    }

    /// Compresses a layer into a scratch file.
    pub(super) async fn compress_layer(self, layer: OutgoingBlob) -> Result<OutgoingBlob, Error> {
        compress_into_scratch_file(layer.descriptor.digest, move |file| {
            let mut written = HashingWriter::new(file);
            self.write_compressed(&layer, &mut written)?;
            Ok(self.blob_descriptor(written.digest(), written.length()))
        })
        .await
    }

    /// Writes a layer in compressed form, and verifies its `diff_id`.
    pub(super) fn write_compressed(self, layer: &OutgoingBlob, output: &mut dyn Write) -> Result<(), Error> {
        let failed = |error: io::Error| unreadable_blob_error(layer.descriptor.digest, error);
        let finished = match self {
            Self::Gzip => {
                let mut encoder = ParallelGzipEncoder::new(output).map_err(failed)?;
                layer.write_verified(&mut encoder)?;
                encoder.finish()
            }
            Self::GzipOfFirstRelease => {
                let mut encoder = GzEncoder::new(output, FIRST_RELEASE_GZIP_LEVEL);
                layer.write_verified(&mut encoder)?;
                encoder.finish()
            }
            Self::Zstd => {
                let mut encoder = zstd::Encoder::new(output, ZSTD_LEVEL).map_err(failed)?;
                layer.write_verified(&mut encoder)?;
                encoder.finish()
            }
        };
        finished.map(drop).map_err(failed)
    }

    /// The digest of a compressed sample. It tells compressors apart, also versions of their libraries that write
    /// other bytes.
    pub(super) fn fingerprint(self) -> Option<Digest> {
        static FINGERPRINTS: [OnceLock<Option<Digest>>; 3] = [const { OnceLock::new() }; 3];
        *FINGERPRINTS.get(self as usize)?.get_or_init(|| {
            let sample: Vec<u8> = (0_u64..4096).flat_map(|at| (at * at).to_be_bytes()).collect();
            let descriptor = Descriptor::from_content(media_type::LAYER, &sample);
            let (layer, mut blob) =
                (OutgoingBlob { descriptor, source: BlobSource::Bytes(sample.into()) }, Vec::new());
            self.write_compressed(&layer, &mut blob).ok().map(|()| Digest::of(&blob))
        })
    }
}

#[cfg(test)]
mod tests {
    use tempfile::NamedTempFile;

    use super::*;

    fn sample_layer() -> (Descriptor, Vec<u8>) {
        let bytes: Vec<u8> = (0_u64..400_000).flat_map(|at| (at * at).to_be_bytes()).collect();
        (Descriptor::from_content(media_type::LAYER, &bytes), bytes)
    }

    #[test]
    fn each_compressor_has_its_own_fingerprint() {
        let [gzip, first, zstd] = [Compressor::Gzip, Compressor::GzipOfFirstRelease, Compressor::Zstd]
            .map(|compressor| compressor.fingerprint().unwrap());
        assert!(gzip != first && first != zstd && zstd != gzip);
    }

    /// Builders with different versions of `quorate` must get the same digest.
    #[test]
    fn zstd_always_writes_the_same_bytes() {
        let (layer, bytes) = sample_layer();
        let mut file = NamedTempFile::new().unwrap();
        file.write_all(&bytes).unwrap();
        // One write, and many.
        for source in [BlobSource::Bytes(bytes.into()), BlobSource::FileRange(file.path().to_owned(), 0)] {
            let mut blob = Vec::new();
            let layer = OutgoingBlob { descriptor: layer.clone(), source };
            Compressor::Zstd.write_compressed(&layer, &mut blob).unwrap();
            assert_eq!(
                Digest::of(&blob).to_hex(),
                "1bc009e8e4d2a44cecb645bb32ce34ebe8f21f59e89592f6315a073a7ebd12d7"
            );
        }
    }
}
