//! Digests of files without the times in them.
//!
//! A reader hashes every byte of a file, and replaces only the times. Two files with equal digests therefore differ in
//! nothing else. If a reader does not understand a part of a file, it hashes the rest unchanged.

use std::ops::Range;

use quorate_types::oci::Digest;
use ring::digest::{Context, SHA256};

/// The magic numbers of Python 3.7 and later. Earlier versions have another header.
const PYC_MAGIC_NUMBERS: Range<u16> = 3392..20_000;
const AR_MAGIC: &[u8] = b"!<arch>\n";
const ZIP_ENTRY: &[u8] = b"PK\x03\x04";
const ZIP_DIRECTORY_ENTRY: &[u8] = b"PK\x01\x02";
const ZIP_DESCRIPTOR: &[u8] = b"PK\x07\x08";
/// The flag of a zip entry whose size follows its data.
const ZIP_HAS_DESCRIPTOR: u64 = 1 << 3;
/// Forms of a date with a time of day: `9` is a digit, `_` a digit or a space, `a` a letter, and `T` a `T` or a space.
const DATE_FORMS: [&[u8]; 3] = [b"9999-99-99T99:99:99", b"aaa aaa _9 99:99:99", b"aaa, 99 aaa 9999 99:99:99"];
const MINUTES_AND_SECONDS_BYTES: usize = 6;
const MAX_FRACTION_DIGITS: usize = 9;

// The starts of files that end in a time.
const PYC_START_BYTES: usize = 12;
const GZIP_START_BYTES: usize = 8;
const TIME_BYTES: usize = 4;

// The header of a member of an ar archive.
const AR_HEADER_BYTES: usize = 60;
const AR_TIME: Range<usize> = 16..28;
const AR_SIZE: Range<usize> = 48..58;

// The header of a zip entry. Its length and offsets exclude the signature.
const ZIP_SIGNATURE_BYTES: usize = 4;
const ZIP_ENTRY_BYTES: usize = 26;
const ZIP_ENTRY_FLAGS: Range<usize> = 2..4;
const ZIP_ENTRY_TIME: Range<usize> = 6..10;
const ZIP_ENTRY_COMPRESSED_SIZE: Range<usize> = 14..18;
const ZIP_ENTRY_NAME_LENGTH_AT: usize = 22;
const ZIP_ENTRY_EXTRA_LENGTH_AT: usize = 24;

// An entry of the central directory, also without the signature.
const ZIP_DIRECTORY_ENTRY_BYTES: usize = 42;
const ZIP_DIRECTORY_TIME: Range<usize> = 8..12;
const ZIP_DIRECTORY_NAME_LENGTH_AT: usize = 24;
const ZIP_DIRECTORY_EXTRA_LENGTH_AT: usize = 26;
const ZIP_DIRECTORY_COMMENT_LENGTH: Range<usize> = 28..30;

// The IDs of extra fields of a zip entry.
const EXTRA_ZIP64: u64 = 0x0001;
const EXTRA_NTFS: u64 = 0x000a;
const EXTRA_TIMESTAMP: u64 = 0x5455;
const EXTRA_OLD_UNIX: u64 = 0x5855;

/// A file format that contains times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TimedFormat {
    /// PEP 552.
    Pyc,
    /// PKWARE's `APPNOTE.TXT`.
    Zip,
    /// RFC 1952.
    Gzip,
    Ar,
    /// `shadow(5)`.
    Shadow,
    Text,
}

/// Hashes a binary file in pieces, without its times.
pub(super) struct TimelessHasher {
    format: TimedFormat,
    hash: Context,
    /// The header that is being read.
    header: Vec<u8>,
    state: ParserState,
}

#[derive(Debug, Clone, Copy)]
enum ParserState {
    /// Reads a header with this length.
    Header(RecordHeader, usize),
    /// Passes this many bytes. The next member of the archive follows.
    Data(u64),
    /// Passes the data of a zip entry, up to its descriptor. `recent` has the last 16 bytes.
    UpToDescriptor {
        recent: u128,
        length: u64,
    },
    Rest,
}

#[derive(Debug, Clone, Copy)]
enum RecordHeader {
    /// The start of a file, with a time of four bytes at its end.
    EndingInTime,
    ArMember,
    /// After a descriptor, up to `spare` further words may belong to its sizes.
    ZipSignature {
        spare: u8,
    },
    ZipEntry,
    ZipDirectoryEntry,
    /// The name and the extra fields of an entry. `data` is the size of what follows, if it is known.
    ZipNames {
        name_length: usize,
        data: Option<u64>,
    },
}

impl TimelessHasher {
    /// A hasher for the format that the first bytes of a file show. It expects the whole file, including these bytes.
    pub(super) fn for_file(path: &str, head: &[u8]) -> Option<Self> {
        let (format, state) = match *head {
            [low, high, b'\r', b'\n', 0, 0, 0, 0, ..]
                if PYC_MAGIC_NUMBERS.contains(&u16::from_le_bytes([low, high]))
                    && path.rsplit('.').next() == Some("pyc") =>
            {
                (TimedFormat::Pyc, ParserState::Header(RecordHeader::EndingInTime, PYC_START_BYTES))
            }
            [0x1f, 0x8b, 8, ..] => {
                (TimedFormat::Gzip, ParserState::Header(RecordHeader::EndingInTime, GZIP_START_BYTES))
            }
            _ if head.starts_with(AR_MAGIC) => (TimedFormat::Ar, ParserState::Data(AR_MAGIC.len() as u64)),
            _ if head.starts_with(ZIP_ENTRY) => (TimedFormat::Zip, ParserState::Data(0)),
            _ => return None,
        };

        Some(Self { format, hash: Context::new(&SHA256), header: Vec::new(), state })
    }

    pub(super) fn update(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let used = self.read_part(bytes);
            bytes = &bytes[used..];
        }
    }

    pub(super) fn finish(mut self) -> (TimedFormat, Digest) {
        self.hash.update(&self.header);
        (self.format, Digest::from_hasher(self.hash))
    }

    /// Reads bytes up to the next change of the state, and returns how many.
    fn read_part(&mut self, bytes: &[u8]) -> usize {
        let used = match &mut self.state {
            &mut ParserState::Header(kind, length) => {
                let used = bytes.len().min(length - self.header.len());
                self.header.extend_from_slice(&bytes[..used]);
                if self.header.len() == length {
                    self.state = clear_times(kind, &mut self.header);
                    self.hash.update(&self.header);
                    self.header.clear();
                }
                return used;
            }
            ParserState::Data(left) => {
                let used = usize::try_from(*left).unwrap_or(usize::MAX).min(bytes.len());
                *left -= used as u64;
                if *left == 0 {
                    self.state = match self.format {
                        TimedFormat::Ar => ParserState::Header(RecordHeader::ArMember, AR_HEADER_BYTES),
                        _ => {
                            ParserState::Header(RecordHeader::ZipSignature { spare: 0 }, ZIP_SIGNATURE_BYTES)
                        }
                    };
                }
                used
            }
            ParserState::UpToDescriptor { recent, length } => {
                let end = bytes.iter().position(|byte| {
                    // Drops the oldest byte, which is the lowest.
                    *recent = *recent >> 8 | u128::from(*byte) << 120;
                    *length += 1;
                    is_zip_data_descriptor(*recent, *length)
                });
                if end.is_some() {
                    self.state =
                        ParserState::Header(RecordHeader::ZipSignature { spare: 2 }, ZIP_SIGNATURE_BYTES);
                }
                end.map_or(bytes.len(), |last| last + 1)
            }
            ParserState::Rest => bytes.len(),
        };

        self.hash.update(&bytes[..used]);
        used
    }
}

/// Whether the last 16 of `length` bytes are a descriptor with the size of the bytes before it.
fn is_zip_data_descriptor(recent: u128, length: u64) -> bool {
    let bytes = recent.to_le_bytes();
    bytes[0] == b'P'
        && bytes.starts_with(ZIP_DESCRIPTOR)
        && length.checked_sub(16).is_some_and(|size| size & u64::from(u32::MAX) == read_number(&bytes[8..12]))
}

/// Clears the times in a complete header, and returns what follows it.
fn clear_times(kind: RecordHeader, header: &mut [u8]) -> ParserState {
    let length_at = |header: &[u8], at: usize| usize::from(u16::from_le_bytes([header[at], header[at + 1]]));
    match kind {
        RecordHeader::EndingInTime => {
            header.iter_mut().rev().take(TIME_BYTES).for_each(|byte| *byte = 0);
            ParserState::Rest
        }
        RecordHeader::ArMember => {
            let is_time = header[AR_TIME].iter().all(|byte| byte.is_ascii_digit() || *byte == b' ');
            let size = std::str::from_utf8(&header[AR_SIZE])
                .ok()
                .and_then(|size| size.trim_end().parse::<u64>().ok());
            let Some(size) = size else { return ParserState::Rest };
            if !is_time || !header.ends_with(b"`\n") {
                return ParserState::Rest;
            }

            header[AR_TIME].fill(b' ');
            // Members are padded to an even size.
            ParserState::Data(size + size % 2)
        }
        RecordHeader::ZipSignature { .. } if header == ZIP_ENTRY => {
            ParserState::Header(RecordHeader::ZipEntry, ZIP_ENTRY_BYTES)
        }
        RecordHeader::ZipSignature { .. } if header == ZIP_DIRECTORY_ENTRY => {
            ParserState::Header(RecordHeader::ZipDirectoryEntry, ZIP_DIRECTORY_ENTRY_BYTES)
        }
        RecordHeader::ZipSignature { spare: 0 } => ParserState::Rest,
        RecordHeader::ZipSignature { spare } => {
            ParserState::Header(RecordHeader::ZipSignature { spare: spare - 1 }, ZIP_SIGNATURE_BYTES)
        }
        RecordHeader::ZipEntry => {
            header[ZIP_ENTRY_TIME].fill(0);
            let has_size = read_number(&header[ZIP_ENTRY_FLAGS]) & ZIP_HAS_DESCRIPTOR == 0;
            let name_length = length_at(header, ZIP_ENTRY_NAME_LENGTH_AT);
            let data = has_size.then(|| read_number(&header[ZIP_ENTRY_COMPRESSED_SIZE]));
            ParserState::Header(
                RecordHeader::ZipNames { name_length, data },
                name_length + length_at(header, ZIP_ENTRY_EXTRA_LENGTH_AT),
            )
        }
        RecordHeader::ZipDirectoryEntry => {
            header[ZIP_DIRECTORY_TIME].fill(0);
            let name_length = length_at(header, ZIP_DIRECTORY_NAME_LENGTH_AT);
            let comment_length = Some(read_number(&header[ZIP_DIRECTORY_COMMENT_LENGTH]));
            ParserState::Header(
                RecordHeader::ZipNames { name_length, data: comment_length },
                name_length + length_at(header, ZIP_DIRECTORY_EXTRA_LENGTH_AT),
            )
        }
        RecordHeader::ZipNames { name_length, data } => {
            let large_size = clear_extra_times(&mut header[name_length..]);
            match data {
                // This value means that the size is in the Zip64 field.
                Some(size) if size == u64::from(u32::MAX) => {
                    large_size.map_or(ParserState::Rest, ParserState::Data)
                }
                Some(size) => ParserState::Data(size),
                None => ParserState::UpToDescriptor { recent: 0, length: 0 },
            }
        }
    }
}

/// Clears the times in the extra fields of a zip entry. Returns the compressed size in its Zip64 field.
fn clear_extra_times(mut fields: &mut [u8]) -> Option<u64> {
    let mut large_size = None;
    while let Some((head, rest)) = std::mem::take(&mut fields).split_at_mut_checked(4) {
        let length = usize::from(u16::from_le_bytes([head[2], head[3]]));
        let Some((field, rest)) = rest.split_at_mut_checked(length) else { break };

        match (read_number(&head[..2]), length) {
            (EXTRA_ZIP64, 16) => large_size = Some(read_number(&field[8..])),
            // The times of NTFS, and the two forms of Info-ZIP.
            (EXTRA_NTFS, 32) => field[8..].fill(0),
            (EXTRA_TIMESTAMP, 5 | 9 | 13) => field[1..].fill(0),
            (EXTRA_OLD_UNIX, 8 | 12) => field[..8].fill(0),
            _ => {}
        }
        fields = rest;
    }

    large_size
}

/// Reads up to eight bytes in little-endian order.
fn read_number(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// The digest of `/etc/shadow` without the days of the last password changes, and the latest of these days.
pub(super) fn hash_shadow_without_days(content: &[u8]) -> (Digest, u32) {
    let mut hash = Context::new(&SHA256);
    let mut latest = 0;
    for line in content.split_inclusive(|byte| *byte == b'\n') {
        for (number, field) in line.split_inclusive(|byte| *byte == b':').enumerate() {
            // Other values are not days: 0 forces a new password.
            match (number, field) {
                (2, [first @ b'1'..=b'9', rest @ .., b':'])
                    if rest.len() == 4 && rest.iter().all(u8::is_ascii_digit) =>
                {
                    let digits = [first].into_iter().chain(rest);
                    latest = latest.max(digits.fold(0, |day, digit| day * 10 + u32::from(digit - b'0')));
                    hash.update(b"10000:");
                }
                _ => hash.update(field),
            }
        }
    }

    (Digest::from_hasher(hash), latest)
}

/// The digest of a text without its dates that have a time of day. `None` if it has none, or is not text.
pub(super) fn hash_text_without_dates(content: &[u8]) -> Option<Digest> {
    if memchr::memchr(0, content).is_some() {
        return None;
    }

    let mut hash = Context::new(&SHA256);
    let mut hashed_until = 0;
    for colon in memchr::memchr_iter(b':', content) {
        // Each form ends with `:99:99`.
        let end = colon + MINUTES_AND_SECONDS_BYTES;
        let is_at_end = |form: &&[u8]| {
            let start = end.checked_sub(form.len()).filter(|start| *start >= hashed_until);
            start
                .and_then(|start| content.get(start..end))
                .is_some_and(|text| matches_digit_pattern(text, form))
        };
        let Some(form) = DATE_FORMS.into_iter().find(is_at_end) else { continue };

        hash.update(&content[hashed_until..end - form.len()]);
        // The text has no zero byte, so this one only stands for a date.
        hash.update(&[0]);

        let fraction = content[end..].strip_prefix(b".").unwrap_or_default();
        let digits =
            fraction.iter().take(MAX_FRACTION_DIGITS).take_while(|byte| byte.is_ascii_digit()).count();
        hashed_until = if digits == 0 { end } else { end + 1 + digits };
    }

    if hashed_until == 0 {
        return None;
    }

    hash.update(&content[hashed_until..]);
    Some(Digest::from_hasher(hash))
}

fn matches_digit_pattern(text: &[u8], form: &[u8]) -> bool {
    text.iter().zip(form).rev().all(|(byte, expected)| match expected {
        b'9' => byte.is_ascii_digit(),
        b'_' => byte.is_ascii_digit() || *byte == b' ',
        b'a' => byte.is_ascii_alphabetic(),
        b'T' => matches!(byte, b'T' | b' '),
        _ => byte == expected,
    })
}
