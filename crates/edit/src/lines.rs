//! `toml_edit` only writes `\n`, so each unchanged line gets its own end back.

use similar::{Algorithm, DiffTag, capture_diff_slices};

const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The text without a byte order mark, and with `\n` at the end of each line.
pub(crate) fn normalize(text: &str) -> String {
    split_mark(text).1.lines().flat_map(|line| [line, "\n"]).collect()
}

/// The `edited` text with the line ends of the `original`. A new line ends like the first line.
pub(crate) fn restore_line_ends(original: &str, edited: &str) -> String {
    let (mark, original) = split_mark(original);
    let with_ends: Vec<&str> = original.split_inclusive('\n').collect();
    let usual_end = if with_ends.first().is_some_and(|line| line.ends_with("\r\n")) { "\r\n" } else { "\n" };
    let [old, new] = [original, edited].map(|text| text.lines().collect::<Vec<_>>());

    let mut text = mark.to_owned();
    for change in capture_diff_slices(Algorithm::Myers, &old, &new) {
        let lines = if change.tag() == DiffTag::Equal {
            &with_ends[change.old_range()]
        } else {
            &new[change.new_range()]
        };
        for line in lines {
            text.push_str(line);
            if !line.ends_with('\n') {
                text.push_str(usual_end);
            }
        }
    }
    text
}

/// The removed lines, each after `-`, and the added lines, each after `+`.
pub fn list_changed_lines(before: &str, after: &str) -> Vec<String> {
    let [old, new] = [before, after].map(|text| text.lines().collect::<Vec<_>>());

    let mut lines = Vec::new();
    for change in capture_diff_slices(Algorithm::Myers, &old, &new) {
        if change.tag() != DiffTag::Equal {
            lines.extend(old[change.old_range()].iter().map(|line| format!("-{line}")));
            lines.extend(new[change.new_range()].iter().map(|line| format!("+{line}")));
        }
    }
    lines
}

fn split_mark(text: &str) -> (&str, &str) {
    text.strip_prefix(BYTE_ORDER_MARK).map_or(("", text), |rest| (BYTE_ORDER_MARK, rest))
}
