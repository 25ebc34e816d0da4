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

/// Converts UTF-8 or UTF-16 with a byte-order mark, as editors and shells on Windows write it, to UTF-8
/// without one. Other bytes do not change.
pub fn decode_byte_order_mark(mut bytes: Vec<u8>) -> Vec<u8> {
    let decode_utf_16 = |to_unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes[2..].chunks_exact(2).map(|pair| to_unit([pair[0], pair[1]])).collect();
        String::from_utf16(&units).map(String::into_bytes).ok()
    };

    let decoded = match bytes[..] {
        [0xff, 0xfe, ..] => decode_utf_16(u16::from_le_bytes),
        [0xfe, 0xff, ..] => decode_utf_16(u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, ..] => Some(bytes.split_off(3)),
        _ => None,
    };
    decoded.unwrap_or(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_marks_are_removed() {
        let encode_utf_16 = |to_bytes: fn(u16) -> [u8; 2]| {
            "\u{feff}é=1".encode_utf16().flat_map(to_bytes).collect::<Vec<u8>>()
        };
        for saved in [
            "é=1".into(),
            "\u{feff}é=1".into(),
            encode_utf_16(u16::to_le_bytes),
            encode_utf_16(u16::to_be_bytes),
        ] {
            assert_eq!(decode_byte_order_mark(saved), "é=1".as_bytes());
        }
        for other in [vec![], vec![0xff, 0xfe, 0x00, 0xd8], vec![0x30, 0x82]] {
            assert_eq!(decode_byte_order_mark(other.clone()), other);
        }
    }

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
