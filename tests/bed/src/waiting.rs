//! How tests wait. They wait for events, so that a busy machine only makes them slower.

use std::io::Read as _;
use std::process::Child;
use std::time::{Duration, Instant, SystemTime};

use crate::Registry;

/// After this, an event is not going to come.
pub const MAX_WAIT: Duration = Duration::from_secs(300);
/// The pause between two checks that each take a request or a process.
pub const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How often a step is tried on a machine that stalls.
pub const ATTEMPTS_WITH_STALLS: usize = 5;
/// A pause of this length is a stall, unless the test has caused it.
const MIN_STALL: Duration = Duration::from_millis(500);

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

/// Runs a step that depends on a fixed time limit of the program. The step returns the program's output as an error if
/// it is wrong. It is only repeated if the machine [has stalled](has_stalled).
#[track_caller]
pub fn repeat_after_stall(registry: &Registry, delay: Duration, step: impl Fn() -> Result<(), String>) {
    for attempt in 1..=ATTEMPTS_WITH_STALLS {
        registry.clear_requests();
        let begun = Instant::now();
        let Err(output) = step() else { return };
        assert!(
            attempt < ATTEMPTS_WITH_STALLS && has_stalled(registry, delay, begun),
            "attempt {attempt}: {output}"
        );
    }
}

/// Whether the records of a registry show a stall since `begun`: a pause without any request, or a request that took
/// much longer than the `delay` that the test has caused.
pub fn has_stalled(registry: &Registry, delay: Duration, begun: Instant) -> bool {
    let mut idle_since = begun;
    for request in registry.requests().iter().filter(|request| request.started >= begun) {
        let ended = request.ended.unwrap_or_else(Instant::now);
        if request.started > idle_since + MIN_STALL || ended > request.started + delay + MIN_STALL {
            return true;
        }
        idle_since = idle_since.max(ended);
    }
    idle_since.elapsed() > MIN_STALL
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
