//! Reads tar archives (POSIX ustar and pax, GNU) in pieces.

use std::ops::Range;

/// The size of a block in bytes.
pub const TAR_BLOCK_BYTES: usize = 512;
/// The maximum size of an extended header (pax, GNU).
const MAX_EXTENDED_HEADER_BYTES: u64 = 1 << 20;

// The positions of the fields in a header block.
const NAME_FIELD: Range<usize> = 0..100;
const MODE_FIELD: Range<usize> = 100..108;
const USER_FIELD: Range<usize> = 108..116;
const GROUP_FIELD: Range<usize> = 116..124;
const SIZE_FIELD: Range<usize> = 124..136;
const MTIME_FIELD: Range<usize> = 136..148;
const CHECKSUM_FIELD: Range<usize> = 148..156;
const TYPE_FLAG_OFFSET: usize = 156;
const LINK_FIELD: Range<usize> = 157..257;
const MAGIC_FIELD: Range<usize> = 257..263;
const PREFIX_FIELD: Range<usize> = 345..500;
const GNU_ATIME_FIELD: Range<usize> = 345..357;
const GNU_CTIME_FIELD: Range<usize> = 357..369;

// The type flags of entries.
const REGULAR_FILE: u8 = b'0';
const OLD_REGULAR_FILE: u8 = 0;
const HARD_LINK: u8 = b'1';
const SYMLINK: u8 = b'2';
const FIFO: u8 = b'6';
const CONTIGUOUS_FILE: u8 = b'7';

/// The bit in the first byte of a number that marks GNU's base 256.
const BASE_256_FLAG: u8 = 0x80;

/// The error for a file that is not a valid tar archive.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not a tar archive: {0}")]
pub struct TarError(&'static str);

/// An entry of an archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TarEntry {
    /// The path in the header.
    pub path: String,
    /// The type of the entry.
    pub kind: TarEntryKind,
    /// The size of the content in bytes.
    pub size: u64,
    /// The start of the content, in bytes from the start of the archive.
    pub offset: u64,
    /// The permissions, owner and time in the headers.
    pub attributes: TarAttributes,
}

/// The permissions, owner and time of an entry.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TarAttributes {
    /// The permission bits.
    pub mode: u64,
    /// The numeric ids of the user and group.
    pub owner: (u64, u64),
    /// The modification time in seconds since 1970, as written in the header.
    pub mtime: String,
}

/// The type of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TarEntryKind {
    /// A regular file.
    File {
        /// Whether any user may execute the file.
        executable: bool,
    },
    /// A symbolic link, with its target.
    Symlink(String),
    /// A hard link, with the path of the other entry.
    Link(String),
    /// A directory, device or other entry.
    Other,
}

/// A part of the headers of an entry, as the archive has it.
#[derive(Debug, Clone, Copy)]
pub enum HeaderPart<'a> {
    /// The block that begins the entry.
    Block(&'a [u8]),
    /// `KEY=VALUE` of a pax header.
    PaxRecord(&'a [u8]),
    /// A long path or link target of GNU tar.
    LongName(&'a [u8]),
}

/// Receives the entries of an archive, in their order.
pub trait Visit {
    /// Receives the headers of the next entry.
    #[doc(hidden)]
    fn header(&mut self, _part: HeaderPart<'_>) {}
    /// Begins an entry. Its content follows.
    fn entry(&mut self, entry: TarEntry);
    /// Receives the next bytes of the entry's content.
    fn content(&mut self, bytes: &[u8]);
    /// Ends the entry.
    fn end(&mut self);
}

/// Reads an archive, and passes its entries to a visitor.
#[derive(Debug, Default)]
pub struct TarReader<V> {
    visitor: V,
    state: TarReaderState,
    /// The header that is being read, or the content of an extended header.
    buffer: Vec<u8>,
    /// The fields of an extended header. They apply to the next entry.
    next_path: Option<String>,
    next_link: Option<String>,
    next_size: Option<u64>,
    next_user: Option<u64>,
    next_group: Option<u64>,
    next_mtime: Option<String>,
    /// The number of bytes that were read.
    position: u64,
}

#[derive(Debug, Default)]
enum TarReaderState {
    #[default]
    Header,
    Body {
        kind: TarBodyKind,
        remaining: u64,
        padding: u64,
    },
    End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TarBodyKind {
    /// The content of an entry.
    Entry,
    Pax,
    GnuPath,
    GnuLink,
    /// The content of a header that is not needed.
    Ignored,
}

impl<V: Visit> TarReader<V> {
    /// Creates a reader that passes the entries to `visitor`.
    pub fn new(visitor: V) -> Self {
        Self {
            visitor,
            state: TarReaderState::Header,
            buffer: Vec::new(),
            next_path: None,
            next_link: None,
            next_size: None,
            next_user: None,
            next_group: None,
            next_mtime: None,
            position: 0,
        }
    }

    /// The visitor that receives the entries.
    pub fn visitor(&self) -> &V {
        &self.visitor
    }

    /// The visitor that receives the entries, mutable.
    pub fn visitor_mut(&mut self) -> &mut V {
        &mut self.visitor
    }

    /// Reads the next piece.
    ///
    /// # Errors
    /// If a header is invalid. Like `tar`, the reader ignores everything after the end of the archive.
    pub fn feed(&mut self, mut bytes: &[u8]) -> Result<(), TarError> {
        while !bytes.is_empty() {
            match &mut self.state {
                TarReaderState::End => return Ok(()),
                TarReaderState::Header => {
                    let (piece, rest) = bytes.split_at(bytes.len().min(TAR_BLOCK_BYTES - self.buffer.len()));
                    self.buffer.extend_from_slice(piece);
                    self.position += piece.len() as u64;
                    bytes = rest;

                    if self.buffer.len() == TAR_BLOCK_BYTES {
                        let header = std::mem::take(&mut self.buffer);
                        self.state = self.read_header(&header)?;
                    }
                }
                TarReaderState::Body { kind: body, remaining, padding } => {
                    let length = usize::try_from(*remaining).unwrap_or(usize::MAX).min(bytes.len());
                    let (piece, rest) = bytes.split_at(length);
                    match body {
                        TarBodyKind::Entry => self.visitor.content(piece),
                        TarBodyKind::Ignored => {}
                        TarBodyKind::Pax | TarBodyKind::GnuPath | TarBodyKind::GnuLink => {
                            self.buffer.extend_from_slice(piece);
                        }
                    }

                    *remaining -= piece.len() as u64;
                    self.position += piece.len() as u64;
                    bytes = rest;

                    if *remaining == 0 {
                        let skip = usize::try_from(*padding).unwrap_or(usize::MAX).min(bytes.len());
                        *padding -= skip as u64;
                        self.position += skip as u64;
                        bytes = bytes.get(skip..).unwrap_or_default();
                        if *padding == 0 {
                            let body = *body;
                            self.state = TarReaderState::Header;
                            self.finish_body(body)?;
                        }
                    }
                }
            }
        }

        Ok(())
    }

    /// Skips up to `max_bytes` bytes of the current entry, and returns how many. The next piece begins after them.
    /// The last byte is never skipped, because reading it ends the entry.
    pub fn skip_content(&mut self, max_bytes: u64) -> u64 {
        let TarReaderState::Body { kind: TarBodyKind::Entry, remaining, .. } = &mut self.state else {
            return 0;
        };

        let skipped = remaining.saturating_sub(1).min(max_bytes);
        *remaining -= skipped;
        self.position += skipped;
        skipped
    }

    /// The visitor, after all pieces were read.
    ///
    /// # Errors
    /// If the archive ends within an entry.
    pub fn finish(self) -> Result<V, TarError> {
        match self.state {
            TarReaderState::Body { remaining, .. } if remaining > 0 => Err(TarError("it is cut short")),
            TarReaderState::Header if !self.buffer.is_empty() => Err(TarError("it is cut short")),
            _ => Ok(self.visitor),
        }
    }

    fn read_header(&mut self, header: &[u8]) -> Result<TarReaderState, TarError> {
        if header.iter().all(|byte| *byte == 0) {
            return Ok(TarReaderState::End);
        }

        let field = |range: Range<usize>| header.get(range).unwrap_or_default();
        // The checksum counts its own field as spaces.
        let checksum: u64 = header
            .iter()
            .enumerate()
            .map(|(at, byte)| if CHECKSUM_FIELD.contains(&at) { u64::from(b' ') } else { u64::from(*byte) })
            .sum();
        if parse_octal_field(field(CHECKSUM_FIELD)) != Some(checksum) {
            return Err(TarError("a header has a wrong checksum"));
        }

        let stated_size = parse_numeric_field(field(SIZE_FIELD)).ok_or(TarError("a header has no size"))?;
        let type_flag = header.get(TYPE_FLAG_OFFSET).copied().unwrap_or_default();
        let extended = match type_flag {
            b'x' => Some(TarBodyKind::Pax),
            b'L' => Some(TarBodyKind::GnuPath),
            b'K' => Some(TarBodyKind::GnuLink),
            // A global pax header.
            b'g' => Some(TarBodyKind::Ignored),
            _ => None,
        };
        let (size, body) = if let Some(body) = extended {
            if stated_size > MAX_EXTENDED_HEADER_BYTES {
                return Err(TarError("an extended header is too large"));
            }
            (stated_size, body)
        } else {
            (self.begin_entry(header, type_flag, stated_size), TarBodyKind::Entry)
        };

        if size == 0 {
            self.finish_body(body)?;
            return Ok(TarReaderState::Header);
        }
        Ok(TarReaderState::Body {
            kind: body,
            remaining: size,
            padding: (TAR_BLOCK_BYTES as u64 - size % TAR_BLOCK_BYTES as u64) % TAR_BLOCK_BYTES as u64,
        })
    }

    /// Passes an entry to the visitor, with the fields of its extended headers. Returns the size of its content.
    fn begin_entry(&mut self, header: &[u8], type_flag: u8, stated_size: u64) -> u64 {
        let field = |range: Range<usize>| header.get(range).unwrap_or_default();
        let path = self.next_path.take();
        let link = self.next_link.take();
        let size = self.next_size.take();

        let size = match type_flag {
            // Links, devices and directories have no content, even if their headers state a size.
            HARD_LINK..=FIFO => 0,
            _ => size.unwrap_or(stated_size),
        };
        let path = path.unwrap_or_else(|| parse_header_path(header));
        let link = link.unwrap_or_else(|| parse_text_field(field(LINK_FIELD)));
        let kind = match type_flag {
            REGULAR_FILE | OLD_REGULAR_FILE | CONTIGUOUS_FILE => TarEntryKind::File {
                executable: parse_octal_field(field(MODE_FIELD)).is_some_and(|mode| mode & 0o111 != 0),
            },
            HARD_LINK => TarEntryKind::Link(link),
            SYMLINK => TarEntryKind::Symlink(link),
            _ => TarEntryKind::Other,
        };

        let user = self.next_user.take();
        let group = self.next_group.take();
        let number_field = |range: Range<usize>| parse_numeric_field(field(range)).unwrap_or_default();
        let attributes = TarAttributes {
            mode: number_field(MODE_FIELD),
            owner: (
                user.unwrap_or_else(|| number_field(USER_FIELD)),
                group.unwrap_or_else(|| number_field(GROUP_FIELD)),
            ),
            mtime: self.next_mtime.take().unwrap_or_else(|| number_field(MTIME_FIELD).to_string()),
        };

        self.visitor.header(HeaderPart::Block(header));
        self.visitor.entry(TarEntry { path, kind, size, offset: self.position, attributes });
        size
    }

    fn finish_body(&mut self, body: TarBodyKind) -> Result<(), TarError> {
        let buffer = std::mem::take(&mut self.buffer);
        if matches!(body, TarBodyKind::GnuPath | TarBodyKind::GnuLink) {
            self.visitor.header(HeaderPart::LongName(&buffer));
        }

        match body {
            TarBodyKind::Entry => self.visitor.end(),
            TarBodyKind::Ignored => {}
            TarBodyKind::GnuPath => self.next_path = Some(parse_text_field(&buffer)),
            TarBodyKind::GnuLink => self.next_link = Some(parse_text_field(&buffer)),
            TarBodyKind::Pax => self.read_pax_records(&buffer)?,
        }
        Ok(())
    }

    /// Reads the records of a pax header: `LENGTH KEY=VALUE\n`.
    fn read_pax_records(&mut self, mut bytes: &[u8]) -> Result<(), TarError> {
        const MALFORMED_PAX_HEADER: TarError = TarError("a pax header is malformed");

        while !bytes.is_empty() {
            let space = bytes.iter().position(|byte| *byte == b' ').ok_or(MALFORMED_PAX_HEADER)?;
            let length = std::str::from_utf8(bytes.get(..space).unwrap_or_default()).ok();
            let length: usize = length.and_then(|length| length.parse().ok()).ok_or(MALFORMED_PAX_HEADER)?;
            let record = bytes.get(space + 1..length).and_then(|record| record.strip_suffix(b"\n"));
            let record = record.ok_or(MALFORMED_PAX_HEADER)?;

            self.visitor.header(HeaderPart::PaxRecord(record));
            if let Some(path) = record.strip_prefix(b"path=") {
                self.next_path = Some(parse_text_field(path));
            } else if let Some(link) = record.strip_prefix(b"linkpath=") {
                self.next_link = Some(parse_text_field(link));
            } else if let Some(size) = record.strip_prefix(b"size=") {
                let size = std::str::from_utf8(size).ok().and_then(|size| size.parse().ok());
                self.next_size = Some(size.ok_or(TarError("a pax header has a malformed size"))?);
            } else if let Some(mtime) = record.strip_prefix(b"mtime=") {
                self.next_mtime = Some(parse_text_field(mtime));
            } else if let Some(user) = record.strip_prefix(b"uid=") {
                self.next_user = parse_text_field(user).parse().ok();
            } else if let Some(group) = record.strip_prefix(b"gid=") {
                self.next_group = parse_text_field(group).parse().ok();
            }

            bytes = bytes.get(length..).unwrap_or_default();
        }

        Ok(())
    }
}

/// Returns the path in a header block: the prefix, if the format has one, and the name.
fn parse_header_path(header: &[u8]) -> String {
    let field = |range: Range<usize>| header.get(range).unwrap_or_default();
    let name = parse_text_field(field(NAME_FIELD));

    // A GNU header has two times at the place of the prefix. Go before 1.8 wrote a prefix there too, and
    // Go still reads it if the fields are not times.
    let is_time = |time: &[u8]| time.first() >= Some(&BASE_256_FLAG) || parse_octal_field(time).is_some();
    let has_path_prefix = match field(MAGIC_FIELD) {
        b"ustar\0" => true,
        b"ustar " => !is_time(field(GNU_ATIME_FIELD)) || !is_time(field(GNU_CTIME_FIELD)),
        _ => false,
    };

    let prefix = if has_path_prefix { parse_text_field(field(PREFIX_FIELD)) } else { String::new() };
    if prefix.is_empty() { name } else { format!("{prefix}/{name}") }
}

/// Reads a number in a header: octal digits, or GNU's base 256.
fn parse_numeric_field(field: &[u8]) -> Option<u64> {
    match field {
        [first, rest @ ..] if first & BASE_256_FLAG != 0 => {
            rest.iter().try_fold(u64::from(first & !BASE_256_FLAG), |sum, byte| {
                sum.checked_mul(256)?.checked_add(u64::from(*byte))
            })
        }
        _ => parse_octal_field(field),
    }
}

fn parse_octal_field(field: &[u8]) -> Option<u64> {
    let text = std::str::from_utf8(field).ok()?.trim_matches(['\0', ' ']);
    if text.is_empty() { Some(0) } else { u64::from_str_radix(text, 8).ok() }
}

/// The text before the first zero byte.
fn parse_text_field(field: &[u8]) -> String {
    String::from_utf8_lossy(field.split(|byte| *byte == 0).next().unwrap_or_default()).into_owned()
}
