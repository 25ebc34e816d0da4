//! A verdict as text for a terminal.

use std::fmt::{Display, Write as _};

use quorate_types::text::{strip_hidden_chars, to_printable_line};
use quorate_verify::policy::{Verdict, VerdictOutcome};

use super::document::{BuildDisagreement, ReportTable, TableCell, VerdictDocument};
use super::split;
use super::style::{
    ReportHeadline, ResultTone, TERMINAL_COLUMNS, TextStyle, push_wrapped_line, shorten_digests,
};
use super::verdict::{ImageVerifyResult, VerifiedImage, describe_missing_votes};

/// The result for one image as text.
pub fn render_verified_text(verified: &VerifiedImage, style: TextStyle) -> String {
    let VerifiedImage { verdict, tag, .. } = verified;
    // Scripts deploy the third word of this line, so an approved image is named by digest, never by a tag.
    let image = match tag {
        _ if verdict.approval().is_some() => verdict.repository.at_digest(verdict.digest).to_string(),
        Some(tag) => format!("{}:{tag}", verdict.repository),
        None => verdict.repository.to_string(),
    };
    render_document_text(&VerdictDocument::from_verified(verified), image, style)
}

/// The results for several images as text.
pub fn render_verify_list_text(results: &[ImageVerifyResult], style: TextStyle) -> String {
    let render_result = |(reference, result): &ImageVerifyResult| match result {
        Ok(verified) => {
            let mut text = render_verified_text(verified, style);
            if matches!(verified.verdict.outcome, VerdictOutcome::Short) {
                push_wrapped_line(
                    &mut text,
                    "",
                    2,
                    &to_printable_line(&describe_missing_votes(&verified.verdict)),
                );
            }
            text
        }
        Err(error) => {
            let mut text =
                ReportHeadline::new(ResultTone::Pending, "undecided").to_terminal_line(reference, style);
            let _ = writeln!(text, "{}", strip_hidden_chars(&error.to_string()));
            for cause in error.causes() {
                let _ = writeln!(text, "  caused by: {}", strip_hidden_chars(&cause));
            }
            if let Some(hint) = error.hint_text() {
                let _ = writeln!(text, "hint: {}", strip_hidden_chars(hint));
            }
            text
        }
    };
    results.iter().map(render_result).collect::<Vec<_>>().join("\n")
}

/// The verdict as text: a headline, the table of platforms and builders, and the reason of each rejected vote.
pub fn render_verdict_text(verdict: &Verdict, style: TextStyle) -> String {
    render_document_text(&VerdictDocument::from_verdict(verdict), &verdict.repository, style)
}

/// The document with `image` in its headline. The next step is left out, because the command prints it on stderr.
pub(super) fn render_document_text(
    document: &VerdictDocument,
    image: impl Display,
    style: TextStyle,
) -> String {
    let mut text = document.headline.to_terminal_line(image, style);
    for line in &document.build_lines {
        let _ = writeln!(text, "  {}", to_printable_line(line));
    }
    let _ = writeln!(text, "  {}", document.digest);
    for refusal in &document.refusals {
        push_wrapped_line(&mut text, "✗ ", 2, &shorten_digests(&to_printable_line(refusal)));
    }
    if !document.votes.0.is_empty() {
        text.push('\n');
        render_text_table(&mut text, &document.votes, style);
    }
    if !document.remarks.is_empty() {
        text.push('\n');
    }
    for remark in &document.remarks {
        push_wrapped_line(&mut text, "", 2, &shorten_digests(&to_printable_line(&remark.text)));
        if let Some(found) = &remark.disagreement {
            render_disagreement(&mut text, found);
        }
    }
    if !document.attest_commands.is_empty() {
        text.push_str("\nTo add a vote, build this commit and run (outside CI, add `--key FILE`):\n");
    }
    for command in document.attest_commands.iter().filter_map(|all| all.first()) {
        let _ = writeln!(text, "{command}");
    }
    text.push_str(&split::render_splits_text(document.splits));
    for note in &document.notes {
        let _ = writeln!(text, "{}", to_printable_line(note));
    }
    text
}

/// The different results, each value on its own line, and the statements that contain them.
fn render_disagreement(text: &mut String, disagreement: &BuildDisagreement) {
    for (name, differs, values) in disagreement.compared_fields() {
        if differs {
            for ((side, _), value) in disagreement.sides.iter().zip(values) {
                let _ = writeln!(text, "  ≠ {name} of {}\n    {value}", to_printable_line(side));
            }
        } else if let Some(value) = values.first() {
            let _ = writeln!(text, "  = {name}\n    {value}");
        }
    }
    for (number, statement) in (1..).zip(&disagreement.statements) {
        let _ = writeln!(text, "  statement {number}\n    {statement}");
    }
}

/// A table that is too wide is transposed, and split into several tables if necessary.
fn render_text_table(text: &mut String, table: &ReportTable, style: TextStyle) {
    let ReportTable(all) = table.transposed();
    if table_width(&all) <= TERMINAL_COLUMNS {
        return render_columns(text, &all, style);
    }
    let mut shown = Vec::new();
    for row in &table.0 {
        shown.push(row.clone());
        if table_width(&shown) > TERMINAL_COLUMNS && shown.len() > 2 {
            shown.pop();
            render_columns(text, &shown, style);
            text.push('\n');
            shown.truncate(1);
            shown.push(row.clone());
        }
    }
    render_columns(text, &shown, style);
}

/// The width of a column in characters, with the space after it.
fn column_width(column: &[TableCell]) -> usize {
    column.iter().map(|field| to_printable_line(&field.text).chars().count()).max().unwrap_or(0) + 2
}

fn table_width(columns: &[Vec<TableCell>]) -> usize {
    columns.iter().map(|column| column_width(column)).sum::<usize>().saturating_sub(2)
}

fn render_columns(text: &mut String, columns: &[Vec<TableCell>], style: TextStyle) {
    for number in 0..columns.first().map_or(0, Vec::len) {
        let mut line = String::new();
        for column in columns {
            let Some(field) = column.get(number) else { continue };
            let word = to_printable_line(&field.text);
            let padding = " ".repeat(column_width(column).saturating_sub(word.chars().count()));
            line.push_str(&match field.mark {
                _ if number == 0 => style.paint("1", &word),
                Some(ResultTone::Good) => style.paint("32", &word),
                Some(_) => style.paint("31", &word),
                None => word,
            });
            line.push_str(&padding);
        }
        let _ = writeln!(text, "{}", line.trim_end());
    }
}
