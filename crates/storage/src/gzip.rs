//! gzip compression on all cores. The output depends only on the input, not on the machine, the number of
//! cores or the size of the writes.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::num::NonZero;
use std::thread::{self, JoinHandle};

use flate2::Crc;
use zlib_rs::{Deflate, DeflateError, DeflateFlush, compress_bound};

/// The bytes that one thread compresses. A block may refer to data in the previous block.
const BLOCK_BYTES: usize = 1 << 20;
/// The most blocks that are compressed at a time. Each needs more than 2 MiB of memory.
const MAX_CONCURRENT_BLOCKS: usize = 16;
const WINDOW_BYTES: usize = 1 << 15;
const WINDOW_BITS: u8 = 15;
/// The output is about as large as skopeo's. Higher levels cost several percent more time for each percent.
const COMPRESSION_LEVEL: i32 = 3;
/// Space for the end markers of a block, in addition to zlib's bound.
const END_MARKER_BYTES: usize = 64;
/// A gzip header for deflate without name, time and operating system (RFC 1952).
const GZIP_HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];

/// Compresses all written bytes into one gzip stream.
pub(crate) struct ParallelGzipEncoder<W> {
    output: W,
    /// The bytes since the last complete block.
    block: Block,
    running_threads: VecDeque<JoinHandle<io::Result<Block>>>,
    max_threads: usize,
    crc: Crc,
    length: u64,
}

/// The buffers of one block. Later blocks use them again, because new memory costs a page fault for each page.
#[derive(Default)]
struct Block {
    /// The end of the previous block, to which this one may refer.
    window: Vec<u8>,
    input: Vec<u8>,
    output: Vec<u8>,
    output_length: usize,
    crc: Crc,
}

impl<W: Write> ParallelGzipEncoder<W> {
    /// Starts a stream.
    ///
    /// # Errors
    /// When the header cannot be written.
    pub(crate) fn new(output: W) -> io::Result<Self> {
        Self::with_threads(
            output,
            thread::available_parallelism().map_or(1, NonZero::get).min(MAX_CONCURRENT_BLOCKS),
        )
    }

    fn with_threads(mut output: W, max_threads: usize) -> io::Result<Self> {
        output.write_all(&GZIP_HEADER)?;
        let block = Block::default();
        let running_threads = VecDeque::new();
        Ok(Self { output, block, running_threads, max_threads, crc: Crc::new(), length: 0 })
    }

    /// Compresses the remaining bytes, and ends the stream.
    ///
    /// # Errors
    /// When the output cannot be written.
    pub(crate) fn finish(mut self) -> io::Result<W> {
        self.start_block(DeflateFlush::Finish)?;
        while let Some(block) = self.running_threads.pop_front() {
            self.write_block(block)?;
        }

        self.output.write_all(&self.crc.sum().to_le_bytes())?;
        // The length modulo 2^32 (RFC 1952).
        let length = self.length.to_le_bytes();
        self.output.write_all(&length[..4])?;
        Ok(self.output)
    }

    /// Compresses the current block in a new thread, after waiting for a free one.
    fn start_block(&mut self, flush: DeflateFlush) -> io::Result<()> {
        let mut next = Block::default();
        if self.running_threads.len() >= self.max_threads
            && let Some(first) = self.running_threads.pop_front()
        {
            next = self.write_block(first)?;
        }

        let input = &self.block.input;
        input[input.len().saturating_sub(WINDOW_BYTES)..].clone_into(&mut next.window);
        next.input.clear();

        let block = std::mem::replace(&mut self.block, next);
        self.running_threads.push_back(thread::Builder::new().spawn(move || block.compress(flush))?);
        Ok(())
    }

    /// Waits for a block, writes it, and returns its buffers.
    fn write_block(&mut self, block: JoinHandle<io::Result<Block>>) -> io::Result<Block> {
        let block = block.join().map_err(|_| io::Error::other("a compression thread failed"))??;
        self.crc.combine(&block.crc);
        self.output.write_all(&block.output[..block.output_length])?;
        Ok(block)
    }
}

impl<W: Write> Write for ParallelGzipEncoder<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let room = BLOCK_BYTES - self.block.input.len();
        let taken = bytes.len().min(room);
        self.block.input.reserve_exact(room);
        self.block.input.extend_from_slice(&bytes[..taken]);
        self.length += taken as u64;

        if taken == room {
            self.start_block(DeflateFlush::SyncFlush)?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Block {
    fn compress(mut self, flush: DeflateFlush) -> io::Result<Self> {
        let failed = |error: DeflateError| io::Error::other(error.as_str());

        // A new state for each block: the output must not depend on what a thread has compressed before.
        let mut deflate = Deflate::new(COMPRESSION_LEVEL, false, WINDOW_BITS);
        if !self.window.is_empty() {
            deflate.set_dictionary(&self.window).map_err(failed)?;
        }

        let max_length = compress_bound(self.input.len()) + END_MARKER_BYTES;
        if self.output.len() < max_length {
            self.output = vec![0; max_length];
        }

        deflate.compress(&self.input, &mut self.output[..max_length], flush).map_err(failed)?;
        self.output_length = usize::try_from(deflate.total_out()).map_err(io::Error::other)?;
        if deflate.total_in() != self.input.len() as u64 || self.output_length == max_length {
            return Err(io::Error::other("the compression buffer is too small"));
        }

        self.crc.reset();
        self.crc.update(&self.input);
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use flate2::write::GzDecoder;
    use quorate_types::oci::Digest;

    use super::*;

    /// Repeating text across blocks, with random parts that cannot be compressed.
    fn sample_data(length: usize) -> Vec<u8> {
        let mut state = 1_u64;
        let mut noise = || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            state.to_le_bytes()[5]
        };
        let byte = |at: usize| {
            if (at / 300_000).is_multiple_of(2) { b"quorate "[(at % 8) & (at / 97)] } else { noise() }
        };
        (0..length).map(byte).collect()
    }

    fn compress_in_pieces(data: &[u8], max_threads: usize, piece: usize) -> Vec<u8> {
        let mut gzip = ParallelGzipEncoder::with_threads(Vec::new(), max_threads).unwrap();
        data.chunks(piece).for_each(|piece| gzip.write_all(piece).unwrap());
        gzip.finish().unwrap()
    }

    #[test]
    fn the_output_is_one_stream_with_the_same_data() {
        for length in [0, 1, BLOCK_BYTES - 1, BLOCK_BYTES, BLOCK_BYTES + 1, 3 * BLOCK_BYTES + 12_345] {
            let data = sample_data(length);
            let whole = compress_in_pieces(&data, 1, usize::MAX);
            assert_eq!(compress_in_pieces(&data, 5, 70_001), whole, "{length}");
            let mut decoder = GzDecoder::new(Vec::new());
            decoder.write_all(&whole).unwrap();
            assert!(decoder.finish().unwrap() == data, "{length}");
        }
    }

    const PINNED_DIGEST: &str = "sha256:9a0df947957fd30ddedffe7538d5a7d7fe8dc20f9fb535a41006a75790614c14";

    /// Users compare layer digests across machines.
    #[test]
    fn the_output_is_the_same_on_all_machines() {
        let packed = compress_in_pieces(&sample_data(2 * BLOCK_BYTES + 1), 3, 4096);
        assert_eq!(Digest::of(&packed).to_string(), PINNED_DIGEST);
    }
}
