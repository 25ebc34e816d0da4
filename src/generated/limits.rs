//! The tables of time limits and size limits in the manual.

use std::fmt::Write as _;

use quorate_types::limits::LIMITS;

use crate::cli::timeouts::{self, format_timeout};

/// The page with current tables. The rest of it is written by hand.
pub(super) fn update_page(page: &str) -> String {
    let times = [
        (
            "`verify`, `inspect`, `resolve`, `policy`, `pack`, `promote`",
            format_timeout(timeouts::CHECK_SECONDS),
        ),
        ("`push`, `attest`, and commands that copy images", format_timeout(timeouts::TRANSFER_SECONDS)),
        ("`audit`, `status`", format_timeout(timeouts::AUDIT_SECONDS)),
        ("`anchor`", format_timeout(timeouts::RELEASE_LOG_SECONDS)),
        (
            "`rebuild`",
            format!(
                "{} for each vote, {} for each fetch",
                format_timeout(timeouts::TRANSFER_SECONDS),
                format_timeout(timeouts::SOURCE_FETCH_SECONDS)
            ),
        ),
        ("`monitor`", format_timeout(timeouts::MONITOR_SECONDS) + "; with `--every`, none"),
        ("`node`", format_timeout(timeouts::NODE_SECONDS)),
        ("`webhook`", "none".to_owned()),
    ];
    let sizes = LIMITS.iter().map(|&(label, limit)| {
        let is_size = limit.is_multiple_of(1 << 20);
        (label, if is_size { format!("{} MiB", limit >> 20) } else { format_number(limit) })
    });
    let page = replace_rows(page, "| command | default of `--timeout` |\n|---|---|\n", times);
    replace_rows(&page, "| what | limit |\n|---|---|\n", sizes)
}

fn replace_rows(page: &str, header: &str, rows: impl IntoIterator<Item = (&'static str, String)>) -> String {
    let (before, rest) = page.split_once(header).unwrap();
    let mut page = format!("{before}{header}");
    for (label, value) in rows {
        let _ = writeln!(page, "| {label} | {value} |");
    }
    page.extend(rest.split_inclusive('\n').skip_while(|line| line.starts_with('|')));
    page
}

/// A number with commas between its thousands.
fn format_number(number: u64) -> String {
    match number {
        ..1_000 => number.to_string(),
        _ => format!("{},{:03}", format_number(number / 1_000), number % 1_000),
    }
}
