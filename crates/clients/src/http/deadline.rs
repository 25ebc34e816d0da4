//! The time limit of a run.

use std::time::{Duration, Instant};

/// The moment after which no request continues, and no retry begins.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Deadline(Instant);

impl Deadline {
    /// The deadline of a time limit that begins now.
    pub(crate) fn after(time_limit: Duration) -> Self {
        Self(Instant::now() + time_limit)
    }

    pub(crate) fn time_left(self) -> Duration {
        self.0.saturating_duration_since(Instant::now())
    }

    /// Whether a pause that begins now ends before the deadline.
    pub(crate) fn allows_pause(self, pause: Duration) -> bool {
        pause < self.time_left()
    }

    /// The result of `work`; `None` if the deadline comes first.
    pub(crate) fn run_within<T>(self, work: impl Future<Output = T>) -> impl Future<Output = Option<T>> {
        futures_util::FutureExt::map(tokio::time::timeout_at(self.0.into(), work), Result::ok)
    }
}
