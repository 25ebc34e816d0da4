//! The records of a pax header, which replace fields of the next entry.

use super::error::{SPARSE_FILE, TarError};
use super::header::parse_text_field;

pub(super) const MALFORMED_PAX_HEADER: TarError = TarError::invalid("a pax header is malformed");

/// The fields that a pax header has replaced. The last record of a key applies, and an empty value replaces nothing.
#[derive(Debug, Default)]
pub(super) struct PaxFields {
    pub(super) path: Option<String>,
    pub(super) link: Option<String>,
    pub(super) size: Option<String>,
    pub(super) user: Option<i64>,
    pub(super) group: Option<i64>,
    pub(super) mtime: Option<String>,
}

/// Splits off the first record, `LENGTH KEY=VALUE\n`. Returns `KEY=VALUE`, and the later records.
pub(super) fn split_pax_record(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let space = bytes.iter().position(|byte| *byte == b' ')?;
    let length: usize = std::str::from_utf8(bytes.get(..space)?).ok()?.parse().ok()?;
    Some((bytes.get(space + 1..length)?.strip_suffix(b"\n")?, bytes.get(length..)?))
}

impl PaxFields {
    /// Applies `KEY=VALUE`. Returns why Go refuses the record, or reads another entry than this reader.
    pub(super) fn apply_record(&mut self, record: &[u8]) -> Option<TarError> {
        let mut parts = record.splitn(2, |byte| *byte == b'=');
        let (Some(key), Some(value)) = (parts.next(), parts.next()) else {
            return Some(MALFORMED_PAX_HEADER);
        };

        let text = (!value.is_empty()).then(|| parse_text_field(value));
        let number = text.as_deref().and_then(|text| text.parse::<i64>().ok());
        let is_valid = match key {
            b"path" | b"linkpath" | b"uname" | b"gname" => !value.contains(&0),
            b"size" | b"uid" | b"gid" => value.is_empty() || number.is_some() && !value.contains(&0),
            b"mtime" | b"atime" | b"ctime" => text.as_deref().is_none_or(is_time) && !value.contains(&0),
            _ if key.starts_with(b"GNU.sparse.") => return Some(SPARSE_FILE),
            _ => !key.is_empty() && !key.contains(&0),
        };

        match key {
            b"path" => self.path = text,
            b"linkpath" => self.link = text,
            b"size" => self.size = text,
            b"uid" => self.user = number,
            b"gid" => self.group = number,
            b"mtime" => self.mtime = text,
            _ => {}
        }
        (!is_valid).then_some(MALFORMED_PAX_HEADER)
    }
}

fn is_time(text: &str) -> bool {
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
    seconds.parse::<i64>().is_ok() && fraction.bytes().all(|byte| byte.is_ascii_digit())
}
