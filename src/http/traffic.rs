//! The bytes that this process has exchanged with registries, for the progress line.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

pub(crate) static BYTES_SENT: ByteCounter = ByteCounter::new();
pub(crate) static BYTES_RECEIVED: ByteCounter = ByteCounter::new();

pub(crate) struct ByteCounter(AtomicU64);

impl ByteCounter {
    pub(crate) const fn new() -> Self {
        Self(AtomicU64::new(0))
    }

    pub(crate) fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes as u64, Relaxed);
    }

    pub(crate) fn total(&self) -> u64 {
        self.0.load(Relaxed)
    }
}
