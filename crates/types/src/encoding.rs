//! Turns the files that people save into text. Signed data does not pass through here, because it must be exact.

use encoding_rs::{Encoding, UTF_8};

/// Why a file is not usable as text. The message contains no part of the file, which may be a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    #[error("line {line} is not valid {encoding}: save the file as UTF-8")]
    Damaged { line: usize, encoding: &'static str },
    #[error(
        "line {line} has a NUL character, as in UTF-16 that PowerShell's `>>` has appended: write that part again as UTF-8"
    )]
    Nul { line: usize },
    #[error("it is {encoding}: save the file as UTF-8")]
    NotUtf8 { encoding: &'static str },
}

/// The text of a file in UTF-8, or in UTF-16 with a byte order mark, as PowerShell writes it.
#[derive(Clone)]
pub struct DecodedText {
    text: String,
    encoding: &'static Encoding,
    is_damaged: bool,
}

/// Decodes a file, and removes its byte order mark.
pub fn decode_text(bytes: &[u8]) -> DecodedText {
    let (text, encoding, is_damaged) = UTF_8.decode(bytes);
    DecodedText { text: text.into_owned(), encoding, is_damaged }
}

/// The unchanged text of a file that must be UTF-8, with its byte order mark. This is for a policy, a cluster file and a
/// manifest with `--pin`: git, Helm and older replicas read only UTF-8, and digests and edits need the original bytes.
pub fn require_utf8(bytes: &[u8]) -> Result<String, TextError> {
    let decoded = decode_text(bytes);
    if !decoded.is_utf8() {
        return Err(TextError::NotUtf8 { encoding: decoded.encoding.name() });
    }
    decoded.into_intact().map(|_| String::from_utf8_lossy(bytes).into_owned())
}

impl DecodedText {
    pub fn is_utf8(&self) -> bool {
        self.encoding == UTF_8
    }

    /// The text, unless it is damaged.
    pub fn into_intact(self) -> Result<String, TextError> {
        let find_line = |wanted: char| self.text.split('\n').position(|line| line.contains(wanted));

        if self.is_damaged {
            let line = find_line(char::REPLACEMENT_CHARACTER).unwrap_or(0) + 1;
            return Err(TextError::Damaged { line, encoding: self.encoding.name() });
        }
        if let Some(index) = find_line('\0') {
            return Err(TextError::Nul { line: index + 1 });
        }
        Ok(self.text)
    }

    /// The text with U+FFFD for each damaged part. This is for searches, and for files whose comments may be in Latin-1.
    pub fn into_lossy(self) -> String {
        self.text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encode_utf_16(text: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(to_bytes).collect()
    }

    #[test]
    fn files_of_editors_and_shells_have_the_same_text() {
        for saved in [
            "é=1".into(),
            "\u{feff}é=1".into(),
            encode_utf_16("\u{feff}é=1", u16::to_le_bytes),
            encode_utf_16("\u{feff}é=1", u16::to_be_bytes),
        ] {
            assert_eq!(decode_text(&saved).into_intact().as_deref(), Ok("é=1"));
        }
        assert_eq!(decode_text(b"").into_intact().as_deref(), Ok(""));
    }

    #[test]
    fn damage_is_reported_with_its_line() {
        let cut_off = [encode_utf_16("\u{feff}a\nb\n", u16::to_le_bytes), vec![b'c']].concat();
        let appended = [b"a\n".to_vec(), encode_utf_16("b\n", u16::to_le_bytes)].concat();
        for (saved, expected) in [
            (b"a\nM\xfcller".to_vec(), TextError::Damaged { line: 2, encoding: "UTF-8" }),
            (cut_off, TextError::Damaged { line: 3, encoding: "UTF-16LE" }),
            (appended, TextError::Nul { line: 2 }),
        ] {
            assert_eq!(decode_text(&saved).into_intact(), Err(expected));
        }
        assert_eq!(decode_text(b"M\xfcller").into_lossy(), "M\u{fffd}ller");
    }

    #[test]
    fn a_file_that_must_be_utf8_keeps_its_bytes() {
        for text in ["", "é\r\n", "\u{feff}é"] {
            assert_eq!(require_utf8(text.as_bytes()).as_deref(), Ok(text));
        }
        let utf_16 = encode_utf_16("\u{feff}a", u16::to_be_bytes);
        assert_eq!(require_utf8(&utf_16), Err(TextError::NotUtf8 { encoding: "UTF-16BE" }));
        assert_eq!(require_utf8(b"\xfc"), Err(TextError::Damaged { line: 1, encoding: "UTF-8" }));
    }
}
