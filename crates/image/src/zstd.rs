//! Decodes zstd frames (RFC 8878) in pieces.

use std::io::{self, Write};

use quorate_types::limits::MAX_ZSTD_RATIO;
use ruzstd::decoding::errors::FrameDecoderError;
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

/// The maximum window of a frame. RFC 8878 requires every decoder to support it (section 3.1.1.1.2).
const MAX_WINDOW_BYTES: u64 = 8 << 20;
/// This much output is always allowed. Four bytes can become 128 KiB of zeros, and layers do contain zeros.
const OUTPUT_ALWAYS_ALLOWED: u64 = 1 << 30;
/// The first bytes of a frame.
pub(super) const FRAME_MAGIC: [u8; 4] = 0xfd2f_b528_u32.to_le_bytes();
/// The maximum size of a block, compressed and decompressed.
const MAX_BLOCK_BYTES: usize = 128 << 10;
const BLOCK_HEADER_BYTES: usize = 3;
const CHECKSUM_BYTES: usize = 4;
/// The magic number of a frame, and its descriptor.
const FRAME_START_BYTES: usize = FRAME_MAGIC.len() + 1;
/// The magic number of a skippable frame, and its size.
const SKIPPABLE_START_BYTES: usize = 8;
/// The type of a block that repeats a single byte.
const RLE_BLOCK: usize = 1;

/// Whether the bytes begin a skippable frame (RFC 8878, section 3.1.2). `pzstd` writes one before each frame.
pub(super) fn is_skippable_frame(head: &[u8]) -> bool {
    matches!(head, [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..])
}

/// Decodes frames without a dictionary, and writes their content to `W`. Skippable frames are ignored.
///
/// Any other data before, between or after the frames is an error, because decoders treat it differently.
/// After an error, the decoder cannot be used any more.
///
/// The checksum must be present if the header announces it, but is not compared. Callers compare the SHA-256
/// of the content.
pub struct ZstdDecoder<W> {
    output: W,
    frame_decoder: FrameDecoder,
    next_part: ZstdFramePart,
    /// The bytes of the current part. The part is complete when there are `needed` bytes.
    buffer: Vec<u8>,
    needed_bytes: usize,
    /// Whether the header states the size of the content.
    has_content_size: bool,
    has_checksum: bool,
    may_skip_first_frame: bool,
    /// The remaining bytes of a skippable frame.
    bytes_to_skip: usize,
    input_bytes: u64,
    output_bytes: u64,
    /// The content size of all earlier frames. `None` before the first frame.
    earlier_frames_bytes: Option<u64>,
}

/// The part of the frame that is decoded next. The decoder receives one complete block at a time, so that it
/// never decodes more than one before the output is written.
enum ZstdFramePart {
    Start,
    SkippableStart,
    Header,
    BlockHeader,
    Block,
}

impl<W: Write> ZstdDecoder<W> {
    pub(super) fn new(output: W) -> Self {
        let mut frame_decoder = FrameDecoder::new();
        frame_decoder.set_max_window_size(MAX_WINDOW_BYTES);
        Self {
            output,
            frame_decoder,
            next_part: ZstdFramePart::Start,
            buffer: Vec::new(),
            needed_bytes: FRAME_START_BYTES,
            has_content_size: false,
            has_checksum: false,
            may_skip_first_frame: true,
            bytes_to_skip: 0,
            input_bytes: 0,
            output_bytes: 0,
            earlier_frames_bytes: None,
        }
    }

    /// A decoder that requires an ordinary frame first. podman and buildah only recognise zstd by such a frame. They
    /// unpack another layer as a plain tar archive, which a skippable frame can be too.
    pub(super) fn for_layer(output: W) -> Self {
        Self { may_skip_first_frame: false, ..Self::new(output) }
    }

    /// The writer. Fails if a frame is incomplete.
    pub(super) fn finish(self) -> io::Result<W> {
        match self.next_part {
            ZstdFramePart::Start
                if self.buffer.is_empty()
                    && self.bytes_to_skip == 0
                    && self.earlier_frames_bytes.is_some() =>
            {
                Ok(self.output)
            }
            _ => Err(invalid_data_error("the last zstd frame is cut short")),
        }
    }

    /// Decodes the current part, which is complete.
    fn decode_part(&mut self) -> io::Result<()> {
        match self.next_part {
            ZstdFramePart::Start if is_skippable_frame(&self.buffer) => {
                if self.earlier_frames_bytes.is_none() && !self.may_skip_first_frame {
                    return Err(invalid_data_error(
                        "it begins with a skippable frame, as `pzstd` writes it, so podman could unpack other files",
                    ));
                }
                self.next_part = ZstdFramePart::SkippableStart;
                self.needed_bytes = SKIPPABLE_START_BYTES;
            }
            ZstdFramePart::SkippableStart => {
                let size = self.buffer.last_chunk().copied().map_or_default(u32::from_le_bytes);
                self.bytes_to_skip = usize::try_from(size).unwrap_or(usize::MAX);
                self.begin_part(ZstdFramePart::Start, FRAME_START_BYTES);
            }
            ZstdFramePart::Start => self.decode_frame_start()?,
            ZstdFramePart::Header => self.decode_frame_header()?,
            ZstdFramePart::BlockHeader => self.decode_block_header()?,
            ZstdFramePart::Block => self.decode_block()?,
        }

        Ok(())
    }

    fn decode_frame_start(&mut self) -> io::Result<()> {
        let Some(&[descriptor]) = self.buffer.strip_prefix(&FRAME_MAGIC) else {
            return Err(invalid_data_error(match self.earlier_frames_bytes {
                None => "it does not begin with a zstd frame",
                Some(_) => "there is other data after the last zstd frame",
            }));
        };
        if descriptor & 0b1011 != 0 {
            return Err(invalid_data_error("the zstd frame has a dictionary or a reserved flag"));
        }

        let single_segment = descriptor & 0b10_0000 != 0;
        let content_size = match descriptor >> 6 {
            0 => usize::from(single_segment),
            flag => 1 << flag,
        };

        self.has_checksum = descriptor & 0b100 != 0;
        self.has_content_size = content_size > 0;
        self.next_part = ZstdFramePart::Header;
        self.needed_bytes += usize::from(!single_segment) + content_size;
        Ok(())
    }

    fn decode_frame_header(&mut self) -> io::Result<()> {
        self.frame_decoder.init(self.buffer.as_slice()).map_err(|error| match error {
            FrameDecoderError::WindowSizeTooBig { requested, max } => invalid_data_error(&format!(
                "the zstd frame needs a window of {requested} bytes, but at most {max} are allowed"
            )),
            error => io::Error::other(error),
        })?;

        self.begin_part(ZstdFramePart::BlockHeader, BLOCK_HEADER_BYTES);
        Ok(())
    }

    fn decode_block_header(&mut self) -> io::Result<()> {
        let Some(&header) = self.buffer.first_chunk::<BLOCK_HEADER_BYTES>() else { return Ok(()) };
        let [low, middle, high] = header.map(usize::from);
        let header = low | middle << 8 | high << 16;

        let is_last = header & 1 == 1;
        let kind = header >> 1 & 3;
        let size = header >> 3;
        if size > MAX_BLOCK_BYTES {
            return Err(invalid_data_error("a block of the zstd frame is too large"));
        }

        self.needed_bytes += if kind == RLE_BLOCK { 1 } else { size };
        self.needed_bytes += if is_last && self.has_checksum { CHECKSUM_BYTES } else { 0 };
        self.next_part = ZstdFramePart::Block;
        Ok(())
    }

    fn decode_block(&mut self) -> io::Result<()> {
        let one_block = BlockDecodingStrategy::UptoBlocks(1);
        let is_last =
            self.frame_decoder.decode_blocks(self.buffer.as_slice(), one_block).map_err(io::Error::other)?;
        self.output_bytes += self.frame_decoder.collect_to_writer(&mut self.output)? as u64;
        self.begin_part(ZstdFramePart::BlockHeader, BLOCK_HEADER_BYTES);

        let max_output_bytes =
            self.input_bytes.saturating_mul(MAX_ZSTD_RATIO).saturating_add(OUTPUT_ALWAYS_ALLOWED);
        if self.output_bytes > max_output_bytes {
            return Err(invalid_data_error(&format!(
                "{} bytes became {}, more than 1 GiB and {MAX_ZSTD_RATIO} times as many",
                self.input_bytes, self.output_bytes
            )));
        }

        if is_last {
            self.begin_part(ZstdFramePart::Start, FRAME_START_BYTES);
            let announced = self.frame_decoder.content_size();
            let content = self.output_bytes - self.earlier_frames_bytes.unwrap_or_default();
            if self.has_content_size && content != announced {
                return Err(invalid_data_error(&format!(
                    "the zstd frame states a size of {announced} bytes, but contains {content}"
                )));
            }
            self.earlier_frames_bytes = Some(self.output_bytes);
        }

        Ok(())
    }

    fn begin_part(&mut self, part: ZstdFramePart, needed_bytes: usize) {
        self.input_bytes += self.buffer.len() as u64;
        self.buffer.clear();
        self.next_part = part;
        self.needed_bytes = needed_bytes;
    }
}

impl<W: Write> Write for ZstdDecoder<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut rest = bytes;
        loop {
            if self.bytes_to_skip > 0 {
                let skipped = self.bytes_to_skip.min(rest.len());
                rest = rest.get(skipped..).unwrap_or_default();
                self.bytes_to_skip -= skipped;
            }

            let missing = self.needed_bytes.saturating_sub(self.buffer.len());
            let (piece, more) = rest.split_at_checked(missing).unwrap_or((rest, &[]));
            self.buffer.extend_from_slice(piece);
            rest = more;

            if self.buffer.len() < self.needed_bytes {
                return Ok(bytes.len());
            }
            self.decode_part()?;
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

fn invalid_data_error(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use ruzstd::encoding::{CompressionLevel, compress_to_vec};

    use super::*;

    const RAW_BLOCK: usize = 0;
    const REPEATED_BLOCK: usize = 1;
    const COMPRESSED_BLOCK: usize = 2;
    const RESERVED_BLOCK: usize = 3;

    fn decode_in_chunks(bytes: &[u8], chunk_size: usize) -> io::Result<Vec<u8>> {
        let mut decoder = ZstdDecoder::new(Vec::new());
        bytes.chunks(chunk_size).try_for_each(|piece| decoder.write_all(piece))?;
        decoder.finish()
    }

    fn encode_block(is_last: bool, kind: usize, size: usize, body: &[u8]) -> Vec<u8> {
        let header = usize::from(is_last) | kind << 1 | size << 3;
        [&header.to_le_bytes()[..BLOCK_HEADER_BYTES], body].concat()
    }

    /// A frame with this descriptor, header and blocks.
    fn encode_frame(descriptor: u8, header: &[u8], blocks: &[Vec<u8>]) -> Vec<u8> {
        [&FRAME_MAGIC[..], &[descriptor], header, &blocks.concat()].concat()
    }

    /// The output of `seq 3000; head -c 300000 /dev/zero; seq 3000`.
    fn sample_content() -> Vec<u8> {
        let lines: Vec<u8> = (1..=3000).flat_map(|n| format!("{n}\n").into_bytes()).collect();
        [&lines[..], &vec![0; 300_000], &lines].concat()
    }

    #[test]
    fn a_frame_can_be_decoded_in_pieces_of_any_size() {
        // Made with the program `zstd`: at levels 1 (without a checksum), 3 and 19, and from a pipe, which
        // has no size.
        let made: [&[u8]; 4] = [
            include_bytes!("../../../tests/zstd/numbers-1.zst"),
            include_bytes!("../../../tests/zstd/numbers-3.zst"),
            include_bytes!("../../../tests/zstd/numbers-19.zst"),
            include_bytes!("../../../tests/zstd/numbers-pipe.zst"),
        ];
        let own = compress_to_vec(&sample_content()[..], CompressionLevel::Fastest);
        for bytes in made.into_iter().chain([&own[..]]) {
            for piece in [1, 7, 4096, 1 << 20] {
                assert!(decode_in_chunks(bytes, piece).unwrap() == sample_content(), "in pieces of {piece}");
            }
            for end in [0, 3, 5, 8, bytes.len() / 2, bytes.len() - 1] {
                assert!(decode_in_chunks(&bytes[..end], 1 << 20).is_err(), "cut after {end}");
            }
        }
    }

    #[test]
    fn all_frames_are_read_and_nothing_else() {
        let hello = || encode_block(true, RAW_BLOCK, 5, b"hello");
        // A single segment has no window. It states its size of 5 bytes instead.
        let good = encode_frame(0b10_0000, &[5], &[hello()]);
        let skippable = [&0x184d_2a50_u32.to_le_bytes()[..], &2_u32.to_le_bytes(), b"??"].concat();
        let sized_frame = |content: &[u8]| {
            let size = u8::try_from(content.len()).unwrap();
            encode_frame(0b10_0000, &[size], &[encode_block(true, RAW_BLOCK, content.len(), content)])
        };
        let windowed = |descriptor, window| encode_frame(descriptor, &[window], &[hello()]);
        let checked = |sum: &[u8]| [&windowed(0b100, 0)[..], sum].concat();
        let sized =
            |size: u16| encode_frame(0b100_0000, &[&[0], &size.to_le_bytes()[..]].concat(), &[hello()]);
        let large = |size| encode_frame(0, &[13 << 3], &[encode_block(true, REPEATED_BLOCK, size, b"0")]);
        let halves = [
            encode_block(false, RAW_BLOCK, 2, b"he"),
            encode_block(false, RAW_BLOCK, 0, b""),
            encode_block(true, RAW_BLOCK, 3, b"llo"),
        ];
        for (what, read) in [
            ("one segment", good.clone()),
            ("a window", windowed(0, 0)),
            ("a window of 8 MiB", windowed(0, 13 << 3)),
            ("a checksum", checked(b"sums")),
            ("blocks", encode_frame(0, &[0], &halves)),
            (
                "two frames",
                [encode_frame(0, &[0], &[encode_block(true, RAW_BLOCK, 2, b"he")]), sized_frame(b"llo")]
                    .concat(),
            ),
            ("a frame after a checksum", [checked(b"sums"), sized_frame(b"")].concat()),
            ("frames to skip", [&skippable[..], &good, &skippable, &skippable].concat()),
        ] {
            for piece in [1, 1 << 20] {
                assert_eq!(decode_in_chunks(&read, piece).unwrap(), b"hello", "{what}");
            }
        }
        assert_eq!(decode_in_chunks(&large(MAX_BLOCK_BYTES), 1 << 20).unwrap(), vec![b'0'; MAX_BLOCK_BYTES]);
        assert_eq!(
            decode_in_chunks(&encode_frame(0b10_0000, &[0], &[encode_block(true, RAW_BLOCK, 0, b"")]), 1)
                .unwrap(),
            b""
        );
        for (what, bad, expected_error) in [
            ("a tail of zeros", [&good[..], &[0; 8]].concat(), "other data after"),
            ("a tail after a checksum", [checked(b"sums"), vec![0]].concat(), "cut short"),
            ("a second frame that is cut short", [&good[..], &good[..good.len() - 1]].concat(), "cut short"),
            ("a skippable frame that is cut short", [&good[..], &skippable[..9]].concat(), "cut short"),
            ("only a skippable frame", skippable.clone(), "cut short"),
            (
                "a second frame with less content than it states",
                [&good[..], &encode_frame(0b10_0000, &[6], &[hello()])].concat(),
                "states a size of 6 bytes",
            ),
            ("no frame", b"hello".to_vec(), "does not begin"),
            ("nothing", Vec::new(), "cut short"),
            ("no block", encode_frame(0, &[0], &[]), "cut short"),
            (
                "no last block",
                encode_frame(0, &[0], &[encode_block(false, RAW_BLOCK, 5, b"hello")]),
                "cut short",
            ),
            ("half a checksum", checked(b"su"), "cut short"),
            ("a dictionary", encode_frame(0b1, &[0, 7], &[hello()]), "dictionary"),
            ("no dictionary, said at length", encode_frame(0b10, &[0, 0, 0], &[hello()]), "dictionary"),
            ("a reserved flag", encode_frame(0b10_1000, &[5], &[hello()]), "reserved"),
            ("a window of 9 MiB", windowed(0, 13 << 3 | 1), "a window of 9437184 bytes"),
            (
                "one segment of 9 MiB",
                encode_frame(0b1010_0000, &(9_u32 << 20).to_le_bytes(), &[hello()]),
                "needs a window",
            ),
            ("less than it says", encode_frame(0b10_0000, &[6], &[hello()]), "states a size of 6 bytes"),
            ("less than it says, in a window", sized(0), "states a size of 256 bytes"),
            (
                "a reserved kind of block",
                encode_frame(0, &[0], &[encode_block(true, RESERVED_BLOCK, 5, b"hello")]),
                "eserved",
            ),
            ("a block that is too large", large(MAX_BLOCK_BYTES + 1), "too large"),
            (
                "a block larger than the window",
                encode_frame(0, &[0], &[encode_block(true, REPEATED_BLOCK, 1025, b"0")]),
                "",
            ),
            (
                "a block of nonsense",
                encode_frame(0, &[0], &[encode_block(true, COMPRESSED_BLOCK, 5, b"hello")]),
                "",
            ),
        ] {
            for piece in [1, 1 << 20] {
                let error = decode_in_chunks(&bad, piece).expect_err(what);
                assert!(error.to_string().contains(expected_error), "{what}: {error}");
            }
        }
    }

    #[test]
    fn zeros_are_decoded_but_decompression_bombs_are_refused() {
        let bytes_of = |blocks: usize| {
            let mut bytes = encode_frame(0, &[13 << 3], &[]);
            bytes.extend(encode_block(false, REPEATED_BLOCK, MAX_BLOCK_BYTES, b"0").repeat(blocks - 1));
            bytes.extend(encode_block(true, REPEATED_BLOCK, MAX_BLOCK_BYTES, b"0"));
            let mut decoder = ZstdDecoder::new(io::sink());
            let written = decoder.write_all(&bytes);
            (decoder.output_bytes, written.and_then(|()| decoder.finish().map(|_| ())))
        };
        let (output_bytes, read) = bytes_of(8192);
        read.unwrap();
        assert_eq!(output_bytes, 1 << 30);
        let (output_bytes, read) = bytes_of(16 * 8192);
        assert!(read.unwrap_err().to_string().contains("became"));
        assert!(output_bytes < 2 << 30, "{output_bytes}");
    }

    #[test]
    fn damage_is_an_error_or_does_not_change_the_size() {
        let good = include_bytes!("../../../tests/zstd/made.tar.zst");
        let (header, size) = (7, decode_in_chunks(good, 1 << 20).unwrap().len());
        for bit in header * 8..good.len() * 8 {
            let mut damaged = good.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(
                decode_in_chunks(&damaged, 1 << 20).map_or(true, |other| other.len() == size),
                "bit {bit}"
            );
        }
    }
}
