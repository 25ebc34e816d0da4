//! The clock of this machine.

use jiff::Timestamp;

/// The current time. All code reads the clock here.
pub fn now() -> Timestamp {
    Timestamp::now()
}

/// The time that has passed since `time`. Zero if it is in the future.
pub(crate) fn elapsed_since(time: Timestamp) -> std::time::Duration {
    now().duration_since(time).try_into().unwrap_or_default()
}
