//! A verdict as text for a terminal.

use std::fmt::{Display, Write as _};

use super::document::{Disagreement, Document, Field, Table};
use super::split;
use super::style::{COLUMNS, Headline, Mark, Style, shortened, wrap};
use super::verdict::{Asked, Verified, lacking};
use crate::policy::{Verdict, VerdictOutcome};
use crate::text::{strip_hidden_chars, to_printable_line};

/// The result for one image as text.
pub fn render_verified(verified: &Verified, style: Style) -> String {
    let Verified { verdict, tag, .. } = verified;
    // Scripts deploy the third word of this line, so an approved image is named by digest, never by a tag.
    let image = match tag {
        _ if verdict.approval().is_some() => verdict.repository.at_digest(verdict.digest).to_string(),
        Some(tag) => format!("{}:{tag}", verdict.repository),
        None => verdict.repository.to_string(),
    };
    render(&Document::of_verified(verified), image, style)
}

/// The results for several images as text.
pub fn render_list(all: &[Asked], style: Style) -> String {
    let one = |(asked, result): &Asked| match result {
        Ok(found) => {
            let mut text = render_verified(found, style);
            if matches!(found.verdict.outcome, VerdictOutcome::Short) {
                wrap(&mut text, "", 2, &to_printable_line(&lacking(&found.verdict)));
            }
            text
        }
        Err(error) => {
            let mut text = Headline::new(Mark::Open, "undecided").text(asked, style);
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
    all.iter().map(one).collect::<Vec<_>>().join("\n")
}

/// The verdict as text: a headline, the table of platforms and builders, and the reason of each rejected vote.
pub fn render_verdict(verdict: &Verdict, style: Style) -> String {
    render(&Document::of(verdict), &verdict.repository, style)
}

/// The document with `image` in its headline. The next step is left out, because the command prints it on stderr.
pub(super) fn render(document: &Document, image: impl Display, style: Style) -> String {
    let mut text = document.headline.text(image, style);
    for line in &document.build {
        let _ = writeln!(text, "  {}", to_printable_line(line));
    }
    let _ = writeln!(text, "  {}", document.digest);
    for refusal in &document.refusals {
        wrap(&mut text, "✗ ", 2, &shortened(&to_printable_line(refusal)));
    }
    if !document.votes.0.is_empty() {
        text.push('\n');
        table(&mut text, &document.votes, style);
    }
    if !document.remarks.is_empty() {
        text.push('\n');
    }
    for remark in &document.remarks {
        wrap(&mut text, "", 2, &shortened(&to_printable_line(&remark.text)));
        if let Some(found) = &remark.disagreement {
            disagreement(&mut text, found);
        }
    }
    if !document.commands.is_empty() {
        text.push_str("\nTo add a vote, build this commit and run (outside CI, add `--key FILE`):\n");
    }
    for command in document.commands.iter().filter_map(|all| all.first()) {
        let _ = writeln!(text, "{command}");
    }
    text.push_str(&split::text(document.splits));
    for note in &document.notes {
        let _ = writeln!(text, "{}", to_printable_line(note));
    }
    text
}

/// The different results, each value on its own line, and the statements that contain them.
fn disagreement(text: &mut String, found: &Disagreement) {
    for (name, differs, values) in found.fields() {
        if differs {
            for ((side, _), value) in found.sides.iter().zip(values) {
                let _ = writeln!(text, "  ≠ {name} of {}\n    {value}", to_printable_line(side));
            }
        } else if let Some(value) = values.first() {
            let _ = writeln!(text, "  = {name}\n    {value}");
        }
    }
    for (number, statement) in (1..).zip(&found.statements) {
        let _ = writeln!(text, "  statement {number}\n    {statement}");
    }
}

/// A table that is too wide is transposed, and split into several tables if necessary.
fn table(text: &mut String, table: &Table, style: Style) {
    let Table(all) = table.transposed();
    if width(&all) <= COLUMNS {
        return columns(text, &all, style);
    }
    let mut shown = Vec::new();
    for row in &table.0 {
        shown.push(row.clone());
        if width(&shown) > COLUMNS && shown.len() > 2 {
            shown.pop();
            columns(text, &shown, style);
            text.push('\n');
            shown.truncate(1);
            shown.push(row.clone());
        }
    }
    columns(text, &shown, style);
}

/// The width of a column in characters, with the space after it.
fn column_width(column: &[Field]) -> usize {
    column.iter().map(|field| to_printable_line(&field.text).chars().count()).max().unwrap_or(0) + 2
}

fn width(columns: &[Vec<Field>]) -> usize {
    columns.iter().map(|column| column_width(column)).sum::<usize>().saturating_sub(2)
}

fn columns(text: &mut String, columns: &[Vec<Field>], style: Style) {
    for number in 0..columns.first().map_or(0, Vec::len) {
        let mut line = String::new();
        for column in columns {
            let Some(field) = column.get(number) else { continue };
            let word = to_printable_line(&field.text);
            let padding = " ".repeat(column_width(column).saturating_sub(word.chars().count()));
            line.push_str(&match field.mark {
                _ if number == 0 => style.paint("1", &word),
                Some(Mark::Good) => style.paint("32", &word),
                Some(_) => style.paint("31", &word),
                None => word,
            });
            line.push_str(&padding);
        }
        let _ = writeln!(text, "{}", line.trim_end());
    }
}
