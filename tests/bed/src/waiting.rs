//! How tests wait. They wait for events, so that a busy machine only makes them slower.

use std::io::Read as _;
use std::process::Child;
use std::time::{Duration, Instant, SystemTime};

/// After this, an event is not going to come.
pub const MAX_WAIT: Duration = Duration::from_secs(300);
/// The pause between two checks that each take a request or a process.
pub const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Waits until a condition holds.
#[track_caller]
pub fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !holds() {
        assert!(begun.elapsed() < MAX_WAIT, "waited in vain: {what}");
        std::thread::sleep(Duration::from_millis(2));
    }
}

/// Waits until a condition holds that takes a request or a process to check.
#[track_caller]
pub fn poll_until(what: &str, mut holds: impl FnMut() -> bool) {
    wait_until(what, || {
        std::thread::sleep(POLL_INTERVAL);
        holds()
    });
}

/// Waits until the clock has passed the end of a lifetime, if a check of its expiry would change the test.
#[track_caller]
pub fn wait_for_expiry(what: &str, end: SystemTime) {
    wait_until(what, || SystemTime::now() > end);
}

/// Reads the stderr of a process up to the end of `text`. The rest stays in the pipe.
#[track_caller]
pub fn wait_for_message(child: &mut Child, text: &str) {
    let (stderr, mut read) = (child.stderr.as_mut().unwrap(), Vec::new());
    while !read.ends_with(text.as_bytes()) {
        let mut byte = [0];
        let length = stderr.read(&mut byte).unwrap();
        assert!(length > 0, "the process ended without `{text}`:\n{}", String::from_utf8_lossy(&read));
        read.extend(byte);
    }
}

/// Runs a test of a time limit with `--timeout` in seconds. The test returns `false` if the time was over before the
/// step that it is about. Then it is repeated with more time.
#[track_caller]
pub fn with_rising_timeout(mut test: impl FnMut(u64) -> bool) {
    assert!([1, 4, 16, 64].into_iter().any(&mut test), "the step was not reached in time");
}

/// Repeats a test with higher latency of the servers until it returns no errors. On a busy machine,
/// concurrent requests overlap only if the responses take long enough. Requests that depend on each other
/// never overlap.
#[track_caller]
pub fn with_rising_latency(test: impl Fn(Duration) -> Vec<String>) {
    let mut errors = Vec::new();
    for milliseconds in [100, 1000, 5000] {
        errors = test(Duration::from_millis(milliseconds));
        if errors.is_empty() {
            return;
        }
    }
    panic!("{}", errors.join("\n\n"));
}
