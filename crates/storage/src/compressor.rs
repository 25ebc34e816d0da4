//! The ways in which `push` compresses a layer. Each writes the same bytes on every machine.

use std::io::{self, Write};
use std::sync::OnceLock;

use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_image::decompress::CompressionFormat;
use quorate_types::oci::{Descriptor, Digest, media_type};

use crate::gzip::ParallelGzipEncoder;

const FIRST_RELEASE_GZIP_LEVEL: Compression = Compression::new(6);
const ZSTD_LEVEL: i32 = 3;

/// A compression format with fixed settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Compressor {
    /// One gzip member, compressed on all cores.
    Gzip,
    /// One gzip member, as the first release wrote it with `miniz_oxide`.
    GzipOfFirstRelease,
    /// One zstd frame.
    Zstd,
}

impl Compressor {
    pub(crate) fn packing(self) -> CompressionFormat {
        if self == Self::Zstd { CompressionFormat::Zstd } else { CompressionFormat::Gzip }
    }

    /// The descriptor of a blob that this compressor wrote.
    pub(crate) fn blob_descriptor(self, digest: Digest, size: u64) -> Descriptor {
        let media_type = if self == Self::Zstd { media_type::LAYER_ZSTD } else { media_type::LAYER_GZIP };
        Descriptor { digest, size, ..Descriptor::from_content(media_type, b"") }
    }

    /// Compresses the bytes that `write_content` writes. `failed` converts the errors of the encoder.
    pub(crate) fn compress<E>(
        self,
        output: &mut dyn Write,
        write_content: impl FnOnce(&mut dyn Write) -> Result<(), E>,
        failed: impl Fn(io::Error) -> E + Copy,
    ) -> Result<(), E> {
        let finished = match self {
            Self::Gzip => {
                let mut encoder = ParallelGzipEncoder::new(output).map_err(failed)?;
                write_content(&mut encoder)?;
                encoder.finish()
            }
            Self::GzipOfFirstRelease => {
                let mut encoder = GzEncoder::new(output, FIRST_RELEASE_GZIP_LEVEL);
                write_content(&mut encoder)?;
                encoder.finish()
            }
            Self::Zstd => {
                let mut encoder = zstd::Encoder::new(output, ZSTD_LEVEL).map_err(failed)?;
                write_content(&mut encoder)?;
                encoder.finish()
            }
        };
        finished.map(drop).map_err(failed)
    }

    /// The digest of a compressed sample. It tells compressors apart, also versions of their libraries that write
    /// other bytes.
    pub(crate) fn fingerprint(self) -> Option<Digest> {
        static FINGERPRINTS: [OnceLock<Option<Digest>>; 3] = [const { OnceLock::new() }; 3];
        *FINGERPRINTS.get(self as usize)?.get_or_init(|| {
            let sample: Vec<u8> = (0_u64..4096).flat_map(|at| (at * at).to_be_bytes()).collect();
            let mut blob = Vec::new();
            self.compress(&mut blob, |encoder| encoder.write_all(&sample), |error| error).ok()?;
            Some(Digest::of(&blob))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_compressor_has_its_own_fingerprint() {
        let [gzip, first, zstd] = [Compressor::Gzip, Compressor::GzipOfFirstRelease, Compressor::Zstd]
            .map(|compressor| compressor.fingerprint().unwrap());
        assert!(gzip != first && first != zstd && zstd != gzip);
    }

    /// Builders with different versions of `quorate` must get the same digest.
    #[test]
    fn zstd_always_writes_the_same_bytes() {
        let bytes: Vec<u8> = (0_u64..400_000).flat_map(|at| (at * at).to_be_bytes()).collect();
        for write_size in [bytes.len(), 1 << 18] {
            let mut blob = Vec::new();
            let write_layer = |encoder: &mut dyn Write| {
                bytes.chunks(write_size).try_for_each(|part| encoder.write_all(part))
            };
            Compressor::Zstd.compress(&mut blob, write_layer, |error| error).unwrap();
            assert_eq!(
                Digest::of(&blob).to_hex(),
                "1bc009e8e4d2a44cecb645bb32ce34ebe8f21f59e89592f6315a073a7ebd12d7"
            );
        }
    }
}
