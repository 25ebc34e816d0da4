//! The progress bar on a terminal. Between steps, it shows the elapsed time and the amount of data.

use std::fmt::Write as _;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use quorate_system::foreground::is_terminal_lent;
use quorate_system::progress::{BYTES_COMPARED, BYTES_RECEIVED, BYTES_SENT, find_current_step};
use quorate_system::sync::lock;

/// Shorter runs show no progress.
const SHOW_AFTER: Duration = Duration::from_secs(1);
const UPDATE_INTERVAL: Duration = Duration::from_millis(200);

/// The bar, while it is the last line on the terminal.
static SHOWN_BAR: Mutex<Option<ProgressBar>> = Mutex::new(None);

/// Shows progress until this future is dropped.
pub(crate) async fn show_progress() {
    let begin = Instant::now();
    tokio::time::sleep(SHOW_AFTER).await;
    loop {
        if !is_terminal_lent() {
            draw_progress(begin.elapsed());
        }
        tokio::time::sleep(UPDATE_INTERVAL).await;
    }
}

fn draw_progress(elapsed: Duration) {
    let step = find_current_step();
    let template = match &step {
        Some(step) if step.is_in_bytes => {
            "{msg} [{wide_bar}] {decimal_bytes}/{decimal_total_bytes}, {elapsed}"
        }
        Some(_) => "{msg} [{wide_bar}] {pos}/{len}, {elapsed}",
        None => "{msg}",
    };
    let Ok(style) = ProgressStyle::with_template(template) else { return };

    let mut shown = lock(&SHOWN_BAR);
    let bar = shown.get_or_insert_with(|| ProgressBar::new(0).with_elapsed(elapsed));
    bar.set_style(style.progress_chars("=> "));
    if let Some(step) = step {
        bar.update(|state| {
            state.set_len(step.total);
            state.set_pos(step.position);
        });
        bar.set_message(step.label);
    } else {
        bar.set_message(format_progress_line(
            elapsed,
            BYTES_SENT.total(),
            BYTES_RECEIVED.total(),
            BYTES_COMPARED.total(),
        ));
    }
}

/// Removes the bar, before other output.
pub fn clear_progress() {
    if let Some(bar) = lock(&SHOWN_BAR).take() {
        bar.finish_and_clear();
    }
}

fn format_progress_line(time: Duration, sent: u64, received: u64, compared: u64) -> String {
    const MB: u64 = 1_000_000;
    const TENTH_MB: u64 = MB / 10;

    let mut line = format!("… {} s", time.as_secs());
    for (bytes, what) in [(sent, "sent"), (received, "received"), (compared, "compared")] {
        // Small transfers, such as manifests, are not worth showing.
        if bytes >= TENTH_MB {
            let _ = write!(line, ", {}.{} MB {what}", bytes / MB, bytes / TENTH_MB % 10);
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
