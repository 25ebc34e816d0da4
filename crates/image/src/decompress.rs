//! Decompression while the bytes come in: all members of a gzip file (RFC 1952), or all frames of a zstd file. Bytes
//! that belong to none of them are refused, because decoders differ on them.

use std::io::{self, Write};

use flate2::write::MultiGzDecoder;
use quorate_types::oci::media_type;

use crate::zstd;
use crate::zstd::ZstdDecoder;

/// The compression of a layer or an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CompressionFormat {
    /// No compression.
    Uncompressed,
    /// One or more gzip members.
    Gzip,
    /// One or more zstd frames.
    Zstd,
}

impl CompressionFormat {
    /// The number of bytes that [`CompressionFormat::detect`] needs.
    pub const MAGIC_BYTES: usize = zstd::FRAME_MAGIC.len();

    /// Detects the compression from the first bytes. No archive or JSON document begins with a magic number.
    pub fn detect(head: &[u8]) -> Self {
        match head {
            [0x1f, 0x8b, ..] => Self::Gzip,
            head if head.starts_with(&zstd::FRAME_MAGIC) || zstd::is_skippable_frame(head) => Self::Zstd,
            _ => Self::Uncompressed,
        }
    }

    /// The media type of a layer with this compression.
    pub fn layer_media_type(self) -> &'static str {
        match self {
            Self::Uncompressed => media_type::LAYER,
            Self::Gzip => media_type::LAYER_GZIP,
            Self::Zstd => media_type::LAYER_ZSTD,
        }
    }

    /// The name of the format in messages.
    pub fn name(self) -> &'static str {
        match self {
            Self::Uncompressed => "tar",
            Self::Gzip => "gzip",
            Self::Zstd => "zstd",
        }
    }
}

/// Decompresses bytes, and writes them to `W`. Errors are final.
pub enum Decompressor<W: Write> {
    /// Passes the bytes on.
    Uncompressed(W),
    /// The output of DEFLATE is at most 1032 times as large as its input.
    Gzip(Box<MultiGzDecoder<W>>),
    /// The decoder limits its window and its output.
    Zstd(Box<ZstdDecoder<W>>),
}

impl<W: Write> Decompressor<W> {
    /// Starts a stream with a known compression.
    pub fn new(format: CompressionFormat, output: W) -> Self {
        match format {
            CompressionFormat::Uncompressed => Self::Uncompressed(output),
            CompressionFormat::Gzip => Self::Gzip(Box::new(MultiGzDecoder::new(output))),
            CompressionFormat::Zstd => Self::Zstd(Box::new(ZstdDecoder::new(output))),
        }
    }

    /// Starts the stream of a layer, which a container runtime must decode in the same way (invariant 12).
    pub fn for_layer(format: CompressionFormat, output: W) -> Self {
        match format {
            CompressionFormat::Zstd => Self::Zstd(Box::new(ZstdDecoder::for_layer(output))),
            CompressionFormat::Uncompressed | CompressionFormat::Gzip => Self::new(format, output),
        }
    }

    /// Ends the stream, and returns the writer.
    ///
    /// # Errors
    /// When the stream is incomplete, or its checksum is wrong.
    pub fn finish(self) -> io::Result<W> {
        match self {
            Self::Uncompressed(to) => Ok(to),
            Self::Gzip(decoder) => decoder.finish(),
            Self::Zstd(decoder) => decoder.finish(),
        }
    }
}

impl<W: Write> Write for Decompressor<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Uncompressed(to) => to.write(bytes),
            Self::Gzip(decoder) => decoder.write(bytes),
            Self::Zstd(decoder) => decoder.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Uncompressed(to) => to.flush(),
            Self::Gzip(decoder) => decoder.flush(),
            Self::Zstd(decoder) => decoder.flush(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compress_gzip(content: &[u8]) -> Vec<u8> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        encoder.write_all(content).unwrap();
        encoder.finish().unwrap()
    }

    fn compress_zstd(content: &[u8]) -> Vec<u8> {
        ruzstd::encoding::compress_to_vec(content, ruzstd::encoding::CompressionLevel::Fastest)
    }

    fn decompress_in_chunks(
        format: CompressionFormat,
        bytes: &[u8],
        chunk_size: usize,
    ) -> io::Result<Vec<u8>> {
        let mut decompressor = Decompressor::new(format, Vec::new());
        bytes.chunks(chunk_size).try_for_each(|piece| decompressor.write_all(piece))?;
        decompressor.finish()
    }

    #[test]
    fn content_is_the_same_however_it_comes() {
        let content: Vec<u8> = (0..100_000_u32).flat_map(u32::to_le_bytes).collect();
        for (format, bytes) in [
            (CompressionFormat::Uncompressed, content.clone()),
            (CompressionFormat::Gzip, compress_gzip(&content)),
            (CompressionFormat::Zstd, compress_zstd(&content)),
            (
                CompressionFormat::Gzip,
                [
                    compress_gzip(&content[..7]),
                    compress_gzip(b""),
                    compress_gzip(&content[7..]),
                    compress_gzip(b""),
                ]
                .concat(),
            ),
            (
                CompressionFormat::Zstd,
                [compress_zstd(&content[..70_000]), compress_zstd(&content[70_000..])].concat(),
            ),
        ] {
            assert_eq!(CompressionFormat::detect(&bytes), format);
            for piece in [1, 7, 4096, 1 << 20] {
                assert!(
                    decompress_in_chunks(format, &bytes, piece).unwrap() == content,
                    "{format:?} in {piece}"
                );
            }
        }
    }

    #[test]
    fn bytes_outside_of_gzip_members_are_refused() {
        // The decoder of zstd has its own tests.
        let good = compress_gzip(b"layer");
        let mut damaged = good.clone();
        let middle = damaged.len() - 6;
        damaged[middle] ^= 1;
        for (what, bad) in [
            ("half a second member", [&good[..], &good[..good.len() - 1]].concat()),
            ("the first byte of a second member", [&good[..], &good[..1]].concat()),
            ("a second member with a wrong checksum", [good.clone(), damaged.clone()].concat()),
            ("a tail of zeros", [good.clone(), vec![0; 8]].concat()),
            ("a tail", [&good[..], b"tail"].concat()),
            ("cut short", good[..good.len() - 1].to_vec()),
            ("a wrong checksum", damaged),
            ("no gzip", b"layer".to_vec()),
            ("another form", compress_zstd(b"layer")),
            ("nothing", Vec::new()),
        ] {
            for piece in [1, 1 << 20] {
                assert!(
                    decompress_in_chunks(CompressionFormat::Gzip, &bad, piece).is_err(),
                    "{what}, in pieces of {piece}"
                );
            }
        }
    }
}
