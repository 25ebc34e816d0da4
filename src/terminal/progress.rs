//! The progress line on a terminal: the elapsed time, and the amount of data sent, received and compared.

use std::fmt::Write as _;
use std::io::Write as _;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use crate::http::traffic::{BYTES_RECEIVED, BYTES_SENT};
use crate::image::contents::COMPARED;

/// Shorter runs show no progress.
const SHOW_AFTER: Duration = Duration::from_secs(2);
const UPDATE_INTERVAL: Duration = Duration::from_millis(500);

/// Whether the last line on the terminal is the progress line.
static IS_PROGRESS_SHOWN: AtomicBool = AtomicBool::new(false);

/// Shows progress until this future is dropped.
pub(crate) async fn show_progress() {
    let begin = Instant::now();
    tokio::time::sleep(SHOW_AFTER).await;
    loop {
        print_progress_line(&format_progress_line(
            begin.elapsed(),
            BYTES_SENT.total(),
            BYTES_RECEIVED.total(),
            COMPARED.total(),
        ));
        tokio::time::sleep(UPDATE_INTERVAL).await;
    }
}

fn print_progress_line(line: &str) {
    let mut terminal = std::io::stderr().lock();
    IS_PROGRESS_SHOWN.store(true, Relaxed);
    let _ = write!(terminal, "\r{line}\x1b[K").and_then(|()| terminal.flush());
}

/// Removes the progress line, before other output.
pub(crate) fn clear_progress() {
    let mut terminal = std::io::stderr().lock();
    if IS_PROGRESS_SHOWN.swap(false, Relaxed) {
        let _ = write!(terminal, "\r\x1b[K").and_then(|()| terminal.flush());
    }
}

fn format_progress_line(time: Duration, sent: u64, received: u64, compared: u64) -> String {
    let mut line = format!("… {} s", time.as_secs());
    for (bytes, what) in [(sent, "sent"), (received, "received"), (compared, "compared")] {
        // Small transfers, such as manifests, are not worth showing.
        if bytes >= 100_000 {
            let _ = write!(line, ", {}.{} MB {what}", bytes / 1_000_000, bytes / 100_000 % 10);
        }
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_has_the_time_and_large_transfers() {
        let after = Duration::from_millis(12_900);
        assert_eq!(format_progress_line(after, 0, 99_999, 0), "… 12 s");
        assert_eq!(format_progress_line(after, 0, 0, 1_250_000_000), "… 12 s, 1250.0 MB compared");
        assert_eq!(
            format_progress_line(after, 34_560_000, 100_000, 0),
            "… 12 s, 34.5 MB sent, 0.1 MB received"
        );
    }
}
