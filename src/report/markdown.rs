//! Markdown in which text of other people has no effect.

use std::fmt::Write as _;

use super::document::{Document, Field, Table};
use super::style::Headline;
use crate::error::Error;
use crate::policy::Verdict;
use crate::text::is_hidden_char;

/// Text in one line, without any effect as markup, link or HTML.
pub fn escape(text: &str) -> String {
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
pub fn error(error: &Error) -> String {
    let mut text = format!("### ✗ {}\n\n", escape(&error.to_string()));
    for cause in error.causes() {
        let _ = writeln!(text, "- caused by: {}", escape(&cause));
    }
    if let Some(hint) = error.hint_text() {
        let _ = writeln!(text, "\n{}", escape(hint));
    }
    text
}

impl Headline {
    pub(super) fn markdown(&self) -> String {
        format!("### {} {}\n", self.symbol(), escape(&self.result))
    }
}

/// The result in Markdown: the headline, the next step, the table, and the reason of each rejected vote.
#[doc(hidden)]
pub fn render_verdict(verdict: &Verdict) -> String {
    render(&Document::of(verdict))
}

/// Adds the error of a run and its hint to a summary, unless the summary has this hint.
pub(crate) fn add_next_step(mut summary: String, error: &Error) -> String {
    if let Some(hint) = error.hint_text().map(escape).filter(|hint| !summary.contains(hint)) {
        let _ = writeln!(summary, "\n**{}** Next: {hint}", escape(&error.to_string()));
    }
    summary
}

/// A verdict for the summary of a CI job.
pub(super) fn render(document: &Document) -> String {
    let mut text = format!("{}\n`{}`\n", document.headline.markdown(), document.image);
    if let Some(problem) = &document.problem {
        let next = escape(problem.hint_text().unwrap_or_default());
        let _ = writeln!(text, "\n**{}** Next: {next}", escape(&problem.to_string()));
    }
    list(&mut text, &document.refusals);
    table(&mut text, &document.votes);
    list(&mut text, document.remarks.iter().map(|remark| &remark.text));
    for found in document.remarks.iter().filter_map(|remark| remark.disagreement.as_ref()) {
        let _ = writeln!(text, "\n#### {}", escape(&found.title));
        table(&mut text, &found.table());
    }
    list(&mut text, &document.build);
    let _ = writeln!(text, "- policy `{}`", document.policy);
    text
}

fn list<'a>(text: &mut String, items: impl IntoIterator<Item = &'a String>) {
    text.push('\n');
    for item in items {
        let _ = writeln!(text, "- {}", escape(item));
    }
}

pub(super) fn table(text: &mut String, table: &Table) {
    text.push('\n');
    for (number, row) in table.0.iter().enumerate() {
        let _ = writeln!(text, "| {} |", row.iter().map(field).collect::<Vec<_>>().join(" | "));
        if number == 0 {
            let _ = writeln!(text, "|{}", "---|".repeat(row.len()));
        }
    }
}

fn field(Field { text, is_code, reason, .. }: &Field) -> String {
    // A code span has no escapes.
    let is_span = *is_code && !text.contains(|c| matches!(c, '`' | '|') || is_hidden_char(c));
    let text = if is_span { format!("`{text}`") } else { escape(text) };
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
            escape("a|b\n\n# <img\u{202e} src=x>\u{200b} [y](z) `c`\u{1b}[31m"),
            r"a\|b  \# \<img src\=x\> \[y\]\(z\) \`c\`\[31m"
        );
    }
}
