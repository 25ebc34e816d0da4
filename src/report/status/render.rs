//! The report of `status` for people: as text, and as the summary of a CI job.

use std::fmt::Write as _;

use jiff::Timestamp;
use quorate_types::text::to_printable_line;

use super::{ApprovalChange, LeftOut, ReleaseRow, ReleaseState, RepositoryStatus, StatusReport};
use crate::report::document::{ReportTable, TableCell};
use crate::report::markdown::{escape_markdown, render_markdown_table};
use crate::report::style::{
    ResultTone, TextStyle, format_count, join_with_conjunction, push_wrapped_line, sequence_as_time,
    shorten_digests, text_columns, wrap_command,
};
use crate::report::verdict::format_vote_count;

const HEADER: [&str; 6] = ["version", "commit", "age", "votes", "state", "tags"];
/// The content of a cell whose value is not known.
const UNKNOWN: &str = "-";

/// The cells of a row, and the sentences below them.
struct RowText {
    cells: [TableCell; HEADER.len()],
    remarks: Vec<String>,
}

pub(super) fn render_status_text(report: &StatusReport, style: TextStyle) -> String {
    let mut sections = Vec::new();
    for status in &report.repositories {
        let mut text = format!("{}\n", style.bold(&status.repository.to_string()));
        push_table(&mut text, &describe_rows(report, status), style);
        for line in describe_repository(report, status) {
            push_wrapped_line(&mut text, "", 2, &to_printable_line(&line));
        }
        sections.push(text);
    }

    if let Some(command) = &report.next_command {
        sections.push(format!("Next:\n{}\n", wrap_command(&to_printable_line(command))));
    }
    sections.join("\n")
}

pub(super) fn render_status_markdown(report: &StatusReport) -> String {
    let mut text = String::new();
    for status in &report.repositories {
        let _ = writeln!(text, "\n### `{}`", status.repository);

        let mut table = vec![HEADER.into_iter().chain(["details"]).map(TableCell::plain).collect()];
        for RowText { cells, remarks } in describe_rows(report, status) {
            table.push(cells.into_iter().chain([TableCell::plain(remarks.join("; "))]).collect());
        }
        if table.len() > 1 {
            render_markdown_table(&mut text, &ReportTable(table));
        }

        for line in describe_repository(report, status) {
            let _ = writeln!(text, "\n{}", escape_markdown(&line));
        }
    }

    if let Some(command) = &report.next_command {
        let _ = writeln!(text, "\nNext:\n\n    {}", to_printable_line(command));
    }
    text
}

/// Adds rows with aligned columns. Tags that do not fit continue in the next line.
fn push_table(text: &mut String, rows: &[RowText], style: TextStyle) {
    if rows.is_empty() {
        return;
    }

    let mut widths = HEADER.map(str::len);
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(&row.cells) {
            *width = cell.text.chars().count().max(*width);
        }
    }

    let header = RowText { cells: HEADER.map(TableCell::plain), remarks: Vec::new() };
    for RowText { cells: [cells @ .., tags], remarks } in std::iter::once(&header).chain(rows) {
        let mut line = String::new();
        let mut used_columns = 0;
        for (cell, width) in cells.iter().zip(widths) {
            line.push_str(&style.paint(cell.mark, &format!("{:width$}  ", cell.text)));
            used_columns += width + 2;
        }

        if used_columns + tags.text.chars().count() <= text_columns() {
            let _ = writeln!(text, "{line}{}", tags.text);
        } else {
            let _ = writeln!(text, "{}", line.trim_end());
            push_wrapped_line(text, "  tags: ", 4, &tags.text);
        }

        for remark in remarks {
            push_wrapped_line(text, "  ", 4, &shorten_digests(&to_printable_line(remark)));
        }
    }
}

/// The rows to show. The preview of a new policy leaves out the rows that are known not to change.
fn describe_rows(report: &StatusReport, status: &RepositoryStatus) -> Vec<RowText> {
    let shown = status
        .rows
        .iter()
        .filter(|row| report.new_policy.is_none() || row.change.is_some() || row.verdict.is_err());
    shown.map(|row| RowText { cells: list_cells(row, report.now), remarks: list_remarks(row) }).collect()
}

fn list_cells(row: &ReleaseRow, now: Timestamp) -> [TableCell; HEADER.len()] {
    let platforms = row.verdict.iter().flat_map(|verdict| &verdict.platforms);
    let weakest_platform =
        platforms.filter(|platform| platform.digest.is_some()).min_by_key(|platform| platform.have);
    let [version, commit, age, votes] = [
        row.version().map(ToString::to_string),
        row.commit().map(|commit| format!("{:.7}", commit.as_str())),
        row.sequence.and_then(sequence_as_time).map(|time| format_age(time, now)),
        weakest_platform.map(format_vote_count),
    ]
    .map(|text| TableCell::plain(text.as_deref().unwrap_or(UNKNOWN)));

    let state = row.state();
    let (label, tone) = match state {
        ReleaseState::Ready => ("ready to promote", ResultTone::Good),
        ReleaseState::Released => (state.code(), ResultTone::Good),
        ReleaseState::Waiting | ReleaseState::Unreadable => (state.code(), ResultTone::Pending),
        ReleaseState::Disputed | ReleaseState::Withdrawn | ReleaseState::Refused => {
            (state.code(), ResultTone::Bad)
        }
    };

    // The candidate tag of a release has served its purpose.
    let tags = row.tags.iter().filter(|tag| tag.kind.is_some() || state != ReleaseState::Released);
    let tags: Vec<&str> = tags.map(|tag| tag.name.as_str()).collect();

    [
        version,
        commit,
        age,
        votes,
        TableCell { mark: Some(tone), ..TableCell::plain(label) },
        TableCell::plain(tags.join(", ")),
    ]
}

fn list_remarks(row: &ReleaseRow) -> Vec<String> {
    match &row.change {
        Some(ApprovalChange::Loses(refusal)) => {
            return vec![format!("✗ loses its approval: {}", refusal.detail)];
        }
        Some(ApprovalChange::Gains(refusal)) => {
            return vec![format!("✓ gains its approval; today: {}", refusal.detail)];
        }
        None => {}
    }

    let mut remarks = Vec::from_iter(row.detail());
    for tag in row.release_tags() {
        let Some(refusal) = &tag.refusal else { continue };
        let mark = format!("✗ `{}` names an unapproved image", tag.name);
        remarks.push(if remarks.contains(&refusal.detail) {
            mark
        } else {
            format!("{mark}: {}", refusal.detail)
        });
    }
    remarks
}

/// The sentences below the table of a repository.
fn describe_repository(report: &StatusReport, status: &RepositoryStatus) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(error) = &status.error {
        lines.push(format!("✗ unreadable: {}", error.to_string_with_causes()));
    } else if !status.exists {
        lines.push(
            "the registry has no such repository; if it has releases, check its name and the login"
                .to_owned(),
        );
    } else if status.rows.is_empty() {
        lines.push("no releases and no candidates".to_owned());
    } else if report.new_policy.is_some() {
        let changed = status.rows.iter().filter(|row| row.change.is_some()).count();
        let compared = status.rows.iter().filter(|row| row.verdict.is_ok()).count();
        lines.push(format!(
            "the new policy changes the result for {changed} of {}",
            format_count(compared, "release")
        ));
    }

    let LeftOut { releases, candidates, tags } = status.left_out;
    let counts = [(releases, "older release"), (candidates, "candidate"), (tags, "tag")];
    let left_out: Vec<String> = counts
        .into_iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, noun)| format_count(count, noun))
        .collect();
    if !left_out.is_empty() {
        lines
            .push(format!("left out: {}; `--all` shows everything", join_with_conjunction(&left_out, "and")));
    }

    lines
}

fn format_age(time: Timestamp, now: Timestamp) -> String {
    let age = now.duration_since(time);
    match age.as_hours() {
        ..2 => format!("{} min", age.as_mins().max(0)),
        hours @ 2..48 => format!("{hours} h"),
        hours => format!("{} d", hours / 24),
    }
}
