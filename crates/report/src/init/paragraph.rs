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

/// Leaves out the folder of a workflow, if the previous workflow in the text had the same folder.
#[derive(Default)]
pub(super) struct WorkflowPathShortener {
    last_folder: String,
}

impl WorkflowPathShortener {
    pub(super) fn shorten(&mut self, sentence: &str) -> String {
        let shorten_word = |word| match str::split_once(word, "/workflows/") {
            Some((folder, file)) if folder == self.last_folder => file,
            Some((folder, _)) => {
                folder.clone_into(&mut self.last_folder);
                word
            }
            None => word,
        };
        sentence.split(' ').map(shorten_word).collect::<Vec<_>>().join(" ")
    }
}

/// A page of the manual. An installed program has no copy of it.
pub(super) fn cite_page(path: &str) -> String {
    format!("{path} in quorate's source")
}

pub(super) fn render_next_steps(steps: &[AdviceParagraph], columns: usize) -> String {
    let mut text = "Next steps:\n".to_owned();
    for (number, step) in (1..).zip(steps) {
        step.write(&mut text, &format!("{number:>3}. "), columns);
    }
    text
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
