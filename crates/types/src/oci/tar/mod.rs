//! Reads tar archives (POSIX ustar and pax, GNU) in pieces.
//!
//! Container runtimes unpack layers with Go's `archive/tar`, so this reader finds the entries that Go finds. It also accepts
//! some archives that Go refuses, and does not expand sparse files. [`TarReader::finish_exactly`] refuses both.

mod error;
mod header;
mod pax;

pub use error::TarError;
use error::{CUT_SHORT, INVALID_NUMBER, NO_SIZE, SPARSE_FILE};
use header::{HeaderBlock, HeaderFormat, parse_text_field};
use pax::{MALFORMED_PAX_HEADER, PaxFields, split_pax_record};

/// The size of a block in bytes.
pub const TAR_BLOCK_BYTES: usize = 512;
/// The maximum size of an extended header (pax, GNU).
const MAX_EXTENDED_HEADER_BYTES: u64 = 1 << 20;
/// In a block with further holes of a sparse file, the byte that announces another such block.
const MORE_HOLES_OFFSET: usize = 504;

// The type flags of entries.
const REGULAR_FILE: u8 = b'0';
const OLD_REGULAR_FILE: u8 = 0;
const HARD_LINK: u8 = b'1';
const SYMLINK: u8 = b'2';
const CHARACTER_DEVICE: u8 = b'3';
const BLOCK_DEVICE: u8 = b'4';
const FOLDER: u8 = b'5';
const FIFO: u8 = b'6';
const CONTIGUOUS_FILE: u8 = b'7';
const GNU_SPARSE_FILE: u8 = b'S';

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
    pending: ExtendedHeaders,
    /// The number of bytes that were read.
    position: u64,
    /// The first reason why a runtime may not get the entries that the visitor got.
    doubt: Option<TarError>,
}

/// The extended headers before the next entry. A later header replaces an earlier one of its type.
#[derive(Debug, Default)]
struct ExtendedHeaders {
    pax: Option<PaxFields>,
    gnu_path: Option<String>,
    gnu_link: Option<String>,
}

#[derive(Debug, Default, Clone, Copy)]
enum TarReaderState {
    #[default]
    Header,
    /// The blocks that continue the header of a sparse file, whose content has `size` bytes.
    Holes {
        size: u64,
    },
    Body {
        kind: TarBodyKind,
        remaining: u64,
    },
    /// The rest of the last block of a body.
    Padding,
    /// After the first block of zeros.
    Ending,
    End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TarBodyKind {
    /// The content of an entry.
    Entry,
    Pax,
    GlobalPax,
    GnuPath,
    GnuLink,
}

impl<V: Visit> TarReader<V> {
    /// Creates a reader that passes the entries to `visitor`.
    pub fn new(visitor: V) -> Self {
        Self {
            visitor,
            state: TarReaderState::Header,
            buffer: Vec::new(),
            pending: ExtendedHeaders::default(),
            position: 0,
            doubt: None,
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
            let rest_of_block = TAR_BLOCK_BYTES as u64 - self.position % TAR_BLOCK_BYTES as u64;
            let wanted = match self.state {
                TarReaderState::End => return Ok(()),
                TarReaderState::Body { remaining, .. } => remaining,
                _ => rest_of_block,
            };
            let (piece, rest) =
                bytes.split_at(usize::try_from(wanted).unwrap_or(usize::MAX).min(bytes.len()));
            let missing = wanted - piece.len() as u64;
            self.position += piece.len() as u64;
            bytes = rest;

            self.state = match self.state {
                TarReaderState::Body { kind, .. } => self.read_body(kind, piece, missing)?,
                TarReaderState::Padding => self.state_after_body(),
                state => {
                    self.buffer.extend_from_slice(piece);
                    if missing == 0 { self.read_block()? } else { state }
                }
            };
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
            TarReaderState::Body { .. } | TarReaderState::Holes { .. } => Err(CUT_SHORT),
            TarReaderState::Header if !self.buffer.is_empty() => Err(CUT_SHORT),
            _ => Ok(self.visitor),
        }
    }

    /// Like [`Self::finish`], but only succeeds if the visitor has got exactly the entries that a runtime unpacks.
    #[doc(hidden)]
    pub fn finish_exactly(mut self) -> Result<V, TarError> {
        match self.doubt.take() {
            Some(doubt) => Err(doubt),
            None if !self.buffer.is_empty() => Err(CUT_SHORT),
            None => self.finish(),
        }
    }

    fn note_doubt(&mut self, doubt: TarError) {
        self.doubt.get_or_insert(doubt);
    }

    /// Reads the complete block in the buffer, and returns the next state.
    fn read_block(&mut self) -> Result<TarReaderState, TarError> {
        let block = std::mem::take(&mut self.buffer);
        let is_zero = block.iter().all(|byte| *byte == 0);

        match self.state {
            TarReaderState::Holes { .. } if block.get(MORE_HOLES_OFFSET) != Some(&0) => Ok(self.state),
            TarReaderState::Holes { size } => self.read_body(TarBodyKind::Entry, &[], size),
            TarReaderState::Ending => {
                if !is_zero {
                    self.note_doubt(TarError::invalid("data follows a single block of zeros"));
                }
                Ok(TarReaderState::End)
            }
            _ if is_zero => Ok(TarReaderState::Ending),
            _ => self.read_header(HeaderBlock(&block)),
        }
    }

    fn read_header(&mut self, header: HeaderBlock<'_>) -> Result<TarReaderState, TarError> {
        if !header.has_valid_checksum() {
            return Err(TarError::invalid("a header has a wrong checksum"));
        }
        if !header.has_valid_numbers() {
            self.note_doubt(INVALID_NUMBER);
        }

        let stated_size = header.size().ok_or(NO_SIZE)?;
        let kind = match header.type_flag() {
            b'x' => TarBodyKind::Pax,
            b'g' => TarBodyKind::GlobalPax,
            b'L' => TarBodyKind::GnuPath,
            b'K' => TarBodyKind::GnuLink,
            _ => return self.begin_entry(header, stated_size),
        };

        let size = u64::try_from(stated_size).map_err(|_| NO_SIZE)?;
        if size > MAX_EXTENDED_HEADER_BYTES {
            return Err(TarError::invalid("an extended header is too large"));
        }
        self.read_body(kind, &[], size)
    }

    /// Passes an entry to the visitor, with the fields of its extended headers.
    fn begin_entry(&mut self, header: HeaderBlock<'_>, stated_size: i64) -> Result<TarReaderState, TarError> {
        let ExtendedHeaders { pax, gnu_path, gnu_link } = std::mem::take(&mut self.pending);
        let pax = pax.unwrap_or_default();
        let is_set = |name: &String| !name.is_empty();
        let path = gnu_path.filter(is_set).or(pax.path).unwrap_or_else(|| header.path());
        let link = gnu_link.filter(is_set).or(pax.link).unwrap_or_else(|| header.link_target());

        // Old archives mark a folder only by the end of its path.
        let is_old_folder = header.type_flag() == OLD_REGULAR_FILE && path.ends_with('/');
        let type_flag = if is_old_folder { FOLDER } else { header.type_flag() };
        let size = match (type_flag, pax.size) {
            // Links, devices and folders have no content, even if their headers state a size.
            (HARD_LINK..=FIFO, _) => 0,
            (_, Some(size)) => {
                size.parse().map_err(|_| TarError::invalid("a pax header has a malformed size"))?
            }
            (_, None) => stated_size,
        };
        let size = u64::try_from(size).map_err(|_| NO_SIZE)?;

        let [mode, user, group, mtime] = header.attributes();
        let numbers = [mode, pax.user.unwrap_or(user), pax.group.unwrap_or(group)];
        let has_negative_size = stated_size < 0 && !(HARD_LINK..=FIFO).contains(&header.type_flag());
        if has_negative_size || numbers.iter().any(|number| *number < 0) {
            self.note_doubt(INVALID_NUMBER);
        }
        if let Some(doubt) = find_unsupported_type(header) {
            self.note_doubt(doubt);
        }

        let [mode, user, group] = numbers.map(i64::cast_unsigned);
        let kind = match type_flag {
            REGULAR_FILE | OLD_REGULAR_FILE | CONTIGUOUS_FILE => {
                TarEntryKind::File { executable: mode & 0o111 != 0 }
            }
            HARD_LINK => TarEntryKind::Link(link),
            SYMLINK => TarEntryKind::Symlink(link),
            _ => TarEntryKind::Other,
        };
        let mtime = pax.mtime.unwrap_or_else(|| mtime.to_string());
        let attributes = TarAttributes { mode, owner: (user, group), mtime };
        self.visitor.header(HeaderPart::Block(header.0));
        self.visitor.entry(TarEntry { path, kind, size, offset: self.position, attributes });

        if type_flag == GNU_SPARSE_FILE && header.has_more_holes() {
            return Ok(TarReaderState::Holes { size });
        }
        self.read_body(TarBodyKind::Entry, &[], size)
    }

    /// Reads a piece of a body, after which `remaining` bytes follow. Go also accepts a last body without its padding.
    fn read_body(
        &mut self,
        kind: TarBodyKind,
        piece: &[u8],
        remaining: u64,
    ) -> Result<TarReaderState, TarError> {
        match kind {
            TarBodyKind::Entry if piece.is_empty() => {}
            TarBodyKind::Entry => self.visitor.content(piece),
            _ => self.buffer.extend_from_slice(piece),
        }
        if remaining > 0 {
            return Ok(TarReaderState::Body { kind, remaining });
        }

        self.finish_body(kind)?;
        Ok(self.state_after_body())
    }

    fn state_after_body(&self) -> TarReaderState {
        if self.position.is_multiple_of(TAR_BLOCK_BYTES as u64) {
            TarReaderState::Header
        } else {
            TarReaderState::Padding
        }
    }

    fn finish_body(&mut self, kind: TarBodyKind) -> Result<(), TarError> {
        let body = std::mem::take(&mut self.buffer);
        let replaces_header = match kind {
            TarBodyKind::Entry => {
                self.visitor.end();
                false
            }
            TarBodyKind::GlobalPax => {
                // Go returns this header as an entry, and a runtime removes the file that has its name.
                self.note_doubt(TarError::unsupported("a global pax header"));
                self.pending = ExtendedHeaders::default();
                false
            }
            TarBodyKind::Pax => {
                let fields = self.read_pax_records(&body)?;
                self.pending.pax.replace(fields).is_some()
            }
            TarBodyKind::GnuPath | TarBodyKind::GnuLink => {
                self.visitor.header(HeaderPart::LongName(&body));
                let ExtendedHeaders { gnu_path, gnu_link, .. } = &mut self.pending;
                let name = if kind == TarBodyKind::GnuPath { gnu_path } else { gnu_link };
                name.replace(parse_text_field(&body)).is_some()
            }
        };

        // The visitor has already got the earlier header, which Go ignores.
        if replaces_header {
            self.note_doubt(TarError::unsupported("two extended headers of one type for one entry"));
        }
        Ok(())
    }

    fn read_pax_records(&mut self, mut bytes: &[u8]) -> Result<PaxFields, TarError> {
        let mut fields = PaxFields::default();
        while !bytes.is_empty() {
            let (record, rest) = split_pax_record(bytes).ok_or(MALFORMED_PAX_HEADER)?;
            self.visitor.header(HeaderPart::PaxRecord(record));
            if let Some(doubt) = fields.apply_record(record) {
                self.note_doubt(doubt);
            }
            bytes = rest;
        }
        Ok(fields)
    }
}

/// Why a runtime does not create the file that the fields of a header describe.
fn find_unsupported_type(header: HeaderBlock<'_>) -> Option<TarError> {
    match header.type_flag() {
        GNU_SPARSE_FILE => Some(SPARSE_FILE),
        CONTIGUOUS_FILE => Some(TarError::unsupported("a contiguous file")),
        // Go ignores the numbers, and the device 0:0 hides a file in overlayfs.
        CHARACTER_DEVICE | BLOCK_DEVICE if header.format() == HeaderFormat::V7 => {
            Some(TarError::unsupported("a device in the format of Unix V7"))
        }
        _ => None,
    }
}
