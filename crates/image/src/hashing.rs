//! The digest and length of a stream.

use std::io::{self, Write};

use quorate_types::oci::Digest;
use ring::digest::{Context, SHA256};

/// Hashes and counts the bytes that are written through it.
#[derive(Clone)]
pub struct HashingWriter<W = io::Sink> {
    inner: W,
    hasher: Context,
    length: u64,
}

impl Default for HashingWriter {
    fn default() -> Self {
        Self::new(io::sink())
    }
}

impl HashingWriter {
    /// Adds bytes. Without a writer behind the hash, this cannot fail.
    pub fn update(&mut self, bytes: &[u8]) {
        self.hash_and_count(bytes);
    }
}

impl<W> HashingWriter<W> {
    /// Passes all bytes on to a writer.
    pub fn new(inner: W) -> Self {
        Self { inner, hasher: Context::new(&SHA256), length: 0 }
    }

    /// The digest of the bytes so far.
    pub fn digest(&self) -> Digest {
        Digest::from_hasher(self.hasher.clone())
    }

    /// The number of bytes so far.
    pub fn length(&self) -> u64 {
        self.length
    }

    /// The writer that received the bytes.
    pub fn into_inner(self) -> W {
        self.inner
    }

    fn hash_and_count(&mut self, bytes: &[u8]) {
        self.hasher.update(bytes);
        self.length += bytes.len() as u64;
    }
}

impl<W: Write> Write for HashingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.inner.write_all(bytes)?;
        self.hash_and_count(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}
