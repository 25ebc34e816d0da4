//! The paragraphs and lists of the text that `init` prints.

use std::fmt::Write as _;

use quorate_types::text::to_printable_line;

use crate::style::push_line_wrapped_at;

/// A sentence that is wrapped, and lines below it that stay as they are, because the user copies them.
pub(super) struct AdviceParagraph {
    text: String,
    verbatim_lines: Vec<String>,
}

impl AdviceParagraph {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), verbatim_lines: Vec::new() }
    }

    pub(super) fn with_lines(mut self, lines: impl IntoIterator<Item = String>) -> Self {
        self.verbatim_lines.extend(lines);
        self
    }

    pub(super) fn write(&self, text: &mut String, label: &str, columns: usize) {
        let indent = label.chars().count();
        push_line_wrapped_at(text, label, indent, &to_printable_line(&self.text), columns);
        for line in &self.verbatim_lines {
            let _ = writeln!(text, "{:indent$}  {}", "", to_printable_line(line));
        }
    }
}

/// Writes lists with their headings. An empty list is left out.
pub(super) fn write_sections(text: &mut String, sections: &[(&str, Vec<AdviceParagraph>)], columns: usize) {
    for (heading, paragraphs) in sections.iter().filter(|(_, paragraphs)| !paragraphs.is_empty()) {
        let _ = writeln!(text, "{heading}:");
        for paragraph in paragraphs {
            paragraph.write(text, "  - ", columns);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_are_wrapped_and_commands_stay_whole() {
        let mut text = String::new();
        let step = AdviceParagraph::new("push a git tag to release:")
            .with_lines(["git push origin v1.0.0".to_owned()]);
        step.write(&mut text, "  1. ", 20);
        assert_eq!(text, "  1. push a git tag\n     to release:\n       git push origin v1.0.0\n");
    }
}
