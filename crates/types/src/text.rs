//! Makes text from registries, signers and files safe to show.

/// Removes characters that control a terminal or are invisible. Line ends stay.
pub fn strip_hidden_chars(text: &str) -> String {
    text.chars().filter(|c| *c == '\n' || !is_hidden_char(*c)).collect()
}

/// Like [`strip_hidden_chars`], but in one line. So foreign text cannot imitate a line of quorate's own output.
pub fn to_printable_line(text: &str) -> String {
    strip_hidden_chars(text).replace('\n', " ")
}

/// The maximum length of an explanation, which may contain foreign text.
const MAX_EXPLANATION_CHARS: usize = 1_000;

/// Cuts a long explanation.
pub fn truncate_explanation(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(MAX_EXPLANATION_CHARS) {
        text.truncate(end);
        text.push('…');
    }
    text
}

/// Whether a character is a control character, or an invisible one that reorders, joins or hides others
/// (Unicode category Cf).
pub fn is_hidden_char(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_explanations_are_cut() {
        assert_eq!(truncate_explanation("é".repeat(1_000)), "é".repeat(1_000));
        assert_eq!(truncate_explanation("é".repeat(1_001)), format!("{}…", "é".repeat(1_000)));
    }

    #[test]
    fn foreign_text_cannot_control_a_terminal() {
        assert_eq!(strip_hidden_chars("a\u{1b}[2Jb\u{202e}c\u{200b}\r\nd\u{9b}é✓"), "a[2Jbc\ndé✓");
    }
}
