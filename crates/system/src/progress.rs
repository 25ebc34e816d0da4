//! Counts the long work of this process. `quorate_terminal` shows it.

use std::io::{self, Write};
use std::sync::Mutex;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use crate::sync::lock;

pub static BYTES_SENT: ByteCounter = ByteCounter::new();
pub static BYTES_RECEIVED: ByteCounter = ByteCounter::new();
pub static BYTES_COMPRESSED: ByteCounter = ByteCounter::new();
pub static BYTES_COMPARED: ByteCounter = ByteCounter::new();

pub static COMPRESSING: WorkStep = WorkStep::new("compressing layers", Some(&BYTES_COMPRESSED));
pub static UPLOADING: WorkStep = WorkStep::new("uploading layers", Some(&BYTES_SENT));
pub static COPYING: WorkStep = WorkStep::new("copying layers", Some(&BYTES_SENT));
pub static CHECKING: WorkStep = WorkStep::new("checking layers", Some(&BYTES_RECEIVED));
pub static COMPARING: WorkStep = WorkStep::new("comparing layers", None);
pub static RESOLVING: WorkStep = WorkStep::new("resolving tags", None);
pub static JUDGING: WorkStep = WorkStep::new("verifying images", None);

/// If several steps run at once, the first one is shown.
static STEPS: [&WorkStep; 7] =
    [&COMPRESSING, &UPLOADING, &COPYING, &CHECKING, &COMPARING, &RESOLVING, &JUDGING];

pub struct ByteCounter(AtomicU64);

/// One kind of work, added up over all images that are in progress.
pub struct WorkStep {
    label: &'static str,
    /// If the work is measured in bytes: the counter that also grows within one layer.
    bytes: Option<&'static ByteCounter>,
    counts: Mutex<WorkCounts>,
}

struct WorkCounts {
    total: u64,
    finished: u64,
    bytes_at_start: u64,
}

/// A part of a step. It is finished when this is dropped.
#[must_use]
pub struct PendingWork {
    step: &'static WorkStep,
    amount: u64,
}

/// How far a step has come.
pub struct StepProgress {
    pub label: &'static str,
    pub position: u64,
    pub total: u64,
    pub is_in_bytes: bool,
}

/// A writer that counts its bytes.
pub struct CountingWriter<'a>(pub &'a mut dyn Write, pub &'a ByteCounter);

pub fn find_current_step() -> Option<StepProgress> {
    STEPS.iter().find_map(|step| step.progress())
}

impl ByteCounter {
    const fn new() -> Self {
        Self(AtomicU64::new(0))
    }

    pub fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes as u64, Relaxed);
    }

    pub fn total(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

impl WorkStep {
    const fn new(label: &'static str, bytes: Option<&'static ByteCounter>) -> Self {
        Self { label, bytes, counts: Mutex::new(WorkCounts { total: 0, finished: 0, bytes_at_start: 0 }) }
    }

    /// Adds bytes or items to the total. If all earlier work is finished, the step begins again.
    pub fn add_work(&'static self, amount: u64) -> PendingWork {
        let mut counts = lock(&self.counts);
        if counts.finished >= counts.total {
            *counts = WorkCounts {
                total: 0,
                finished: 0,
                bytes_at_start: self.bytes.map_or(0, ByteCounter::total),
            };
        }

        counts.total = counts.total.saturating_add(amount);
        PendingWork { step: self, amount }
    }

    fn progress(&self) -> Option<StepProgress> {
        let WorkCounts { total, finished, bytes_at_start } = *lock(&self.counts);
        if finished >= total {
            return None;
        }

        let streamed = self.bytes.map_or(0, ByteCounter::total).saturating_sub(bytes_at_start);
        Some(StepProgress {
            label: self.label,
            position: streamed.clamp(finished, total),
            total,
            is_in_bytes: self.bytes.is_some(),
        })
    }
}

impl Drop for PendingWork {
    fn drop(&mut self) {
        let mut counts = lock(&self.step.counts);
        counts.finished = counts.finished.saturating_add(self.amount);
    }
}

impl Write for CountingWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).inspect(|written| self.1.add(*written))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_advances_within_a_layer_and_ends_with_its_last_layer() {
        static BYTES: ByteCounter = ByteCounter::new();
        static STEP: WorkStep = WorkStep::new("sending", Some(&BYTES));
        let shown = || STEP.progress().map(|step| (step.position, step.total));

        BYTES.add(1_000);
        let [first, second] = [30, 70].map(|size| STEP.add_work(size));
        BYTES.add(10);
        assert_eq!(shown(), Some((10, 100)));

        drop(second);
        assert_eq!(shown(), Some((70, 100)));

        // Retries send more than the total.
        BYTES.add(500);
        assert_eq!(shown(), Some((100, 100)));

        drop(first);
        assert_eq!(shown(), None);
    }
}
