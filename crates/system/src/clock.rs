//! The clock of this machine.

use std::time::{Duration, Instant};

use jiff::Timestamp;

/// The current time. All code reads the clock here.
pub fn now() -> Timestamp {
    let now = Timestamp::now();
    #[cfg(feature = "simulated-time")]
    let now = now + simulation::SKIPPED.get();
    now
}

/// The time that has passed since `time`. Zero if it is in the future.
pub fn elapsed_since(time: Timestamp) -> Duration {
    now().duration_since(time).try_into().unwrap_or_default()
}

/// The current time of a clock that never goes back, for the age of cached data.
pub fn monotonic_now() -> Instant {
    let now = Instant::now();
    #[cfg(feature = "simulated-time")]
    let now = now + simulation::SKIPPED.get();
    now
}

/// The time that has passed since a result of [`monotonic_now`].
pub fn age_of(instant: Instant) -> Duration {
    monotonic_now().saturating_duration_since(instant)
}

/// For the tests of other crates. An installed program does not have it.
#[cfg(feature = "simulated-time")]
pub mod simulation {
    use std::cell::Cell;
    use std::time::Duration;

    thread_local! {
        pub(crate) static SKIPPED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    }

    /// Moves both clocks forward, for the thread of one test. Timers and the time limits of requests stay real.
    pub fn skip_time(duration: Duration) {
        SKIPPED.set(SKIPPED.get() + duration);
    }
}
