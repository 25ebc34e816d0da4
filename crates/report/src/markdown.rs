//! Markdown in which text of other people has no effect.

use std::fmt::Write as _;

use quorate_types::error::Error;
use quorate_types::text::is_hidden_char;

use crate::document::{ReportTable, TableCell, VerdictDocument};
use crate::style::ReportHeadline;

/// Text in one line, without any effect as markup, link or HTML.
pub fn escape_markdown(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\n' => escaped.push(' '),
            // A backslash escapes any ASCII punctuation (CommonMark, section 2.4).
            c if c.is_ascii_punctuation() => escaped.extend(['\\', c]),
            c if is_hidden_char(c) => {}
            c => escaped.push(c),
        }
    }
    escaped
}

/// An error with its causes and its hint.
pub fn render_error_markdown(error: &Error) -> String {
    let mut text = format!("### ✗ {}\n\n", escape_markdown(&error.to_string()));
    for cause in error.causes() {
        let _ = writeln!(text, "- caused by: {}", escape_markdown(&cause));
    }
    if let Some(hint) = error.hint_text() {
        let _ = writeln!(text, "\n{}", escape_markdown(hint));
    }
    text
}

impl ReportHeadline {
    pub(crate) fn to_markdown(&self) -> String {
        format!("### {} {}\n", self.symbol(), escape_markdown(&self.result))
    }
}

/// Adds the error of a run and its hint to a summary, unless the summary has this hint.
pub fn add_next_step(mut summary: String, error: &Error) -> String {
    if let Some(hint) = error.hint_text().map(escape_markdown).filter(|hint| !summary.contains(hint)) {
        let _ = writeln!(summary, "\n**{}** Next: {hint}", escape_markdown(&error.to_string()));
    }
    summary
}

/// A verdict for the summary of a CI job.
pub(crate) fn render_document_markdown(document: &VerdictDocument) -> String {
    let mut text = format!("{}\n`{}`\n", document.headline.to_markdown(), document.image);
    if let Some(problem) = &document.problem {
        let hint = escape_markdown(problem.hint_text().unwrap_or_default());
        let _ = writeln!(text, "\n**{}** Next: {hint}", escape_markdown(&problem.to_string()));
    }

    render_markdown_list(&mut text, &document.refusals);
    render_markdown_table(&mut text, &document.votes);
    render_markdown_list(&mut text, document.remarks.iter().map(|remark| &remark.text));

    for disagreement in document.remarks.iter().filter_map(|remark| remark.disagreement.as_ref()) {
        let _ = writeln!(text, "\n#### {}", escape_markdown(&disagreement.title()));
        render_markdown_table(&mut text, &disagreement.to_table());
        for (label, statement) in disagreement.label_statements() {
            let _ = writeln!(text, "\n{label}: `{statement}`");
        }
    }

    render_markdown_list(&mut text, &document.build_lines);
    let _ = writeln!(text, "- policy `{}`", document.policy);
    text
}

fn render_markdown_list<'a>(text: &mut String, items: impl IntoIterator<Item = &'a String>) {
    text.push('\n');
    for item in items {
        let _ = writeln!(text, "- {}", escape_markdown(item));
    }
}

pub(crate) fn render_markdown_table(text: &mut String, table: &ReportTable) {
    text.push('\n');
    for (number, row) in table.0.iter().enumerate() {
        let _ =
            writeln!(text, "| {} |", row.iter().map(format_markdown_cell).collect::<Vec<_>>().join(" | "));
        if number == 0 {
            let _ = writeln!(text, "|{}", "---|".repeat(row.len()));
        }
    }
}

fn format_markdown_cell(TableCell { text, is_code, reason, .. }: &TableCell) -> String {
    // A code span has no escapes.
    let is_span = *is_code && !text.contains(|c| matches!(c, '`' | '|') || is_hidden_char(c));
    let text = if is_span { format!("`{text}`") } else { escape_markdown(text) };
    match reason {
        Some(reason) => format!("{text} `{reason}`"),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_is_shown_and_not_obeyed() {
        assert_eq!(
            escape_markdown("a|b\n\n# <img\u{202e} src=x>\u{200b} [y](z) `c`\u{1b}[31m"),
            r"a\|b  \# \<img src\=x\> \[y\]\(z\) \`c\`\[31m"
        );
    }
}
