//! Tar headers that equal those of Go's `archive/tar`, byte for byte, because nix2container uses it. If an
//! entry does not fit into a ustar header, a pax header precedes it.

use quorate_types::oci::tar::TAR_BLOCK_BYTES;

/// The maximum length of a path or link target in a ustar header.
const MAX_NAME_BYTES: usize = 100;
/// The maximum length of a path's prefix in a ustar header.
const MAX_PREFIX_BYTES: usize = 155;
/// The maximum file size in a ustar header: 11 octal digits.
const MAX_USTAR_SIZE: u64 = 0o777_7777_7777;

/// The place of a field in a ustar header.
#[derive(Clone, Copy)]
struct HeaderField {
    offset: usize,
    length: usize,
}

const NAME: HeaderField = HeaderField { offset: 0, length: MAX_NAME_BYTES };
const MODE: HeaderField = HeaderField { offset: 100, length: 8 };
const UID: HeaderField = HeaderField { offset: 108, length: 8 };
const GID: HeaderField = HeaderField { offset: 116, length: 8 };
const SIZE: HeaderField = HeaderField { offset: 124, length: 12 };
const MTIME: HeaderField = HeaderField { offset: 136, length: 12 };
const CHECKSUM: HeaderField = HeaderField { offset: 148, length: 8 };
const TYPE_FLAG: HeaderField = HeaderField { offset: 156, length: 1 };
const LINK_NAME: HeaderField = HeaderField { offset: 157, length: MAX_NAME_BYTES };
const MAGIC_AND_VERSION: HeaderField = HeaderField { offset: 257, length: 8 };
const USER_NAME: HeaderField = HeaderField { offset: 265, length: 32 };
const GROUP_NAME: HeaderField = HeaderField { offset: 297, length: 32 };
const DEVICE_MAJOR: HeaderField = HeaderField { offset: 329, length: 8 };
const DEVICE_MINOR: HeaderField = HeaderField { offset: 337, length: 8 };
const NAME_PREFIX: HeaderField = HeaderField { offset: 345, length: MAX_PREFIX_BYTES };

/// The type of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LayerEntryKind {
    /// A regular file, with its size in bytes.
    File(u64),
    /// A directory.
    Directory,
    /// A symbolic link, with its target.
    Symlink(Vec<u8>),
}

/// The permissions and owner of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilePermissions {
    /// Permission bits, at most seven octal digits.
    pub mode: u32,
    /// The owner, at most seven octal digits.
    pub uid: u32,
    /// The group, at most seven octal digits.
    pub gid: u32,
    /// The owner's name, ASCII of at most 32 bytes.
    pub uname: String,
    /// The group's name, ASCII of at most 32 bytes.
    pub gname: String,
}

/// The header of an entry, with a modification time of one second after 1970. The padded content must follow
/// it.
pub fn encode_tar_header(path: &[u8], kind: &LayerEntryKind, permissions: &FilePermissions) -> Vec<u8> {
    let (type_flag, link, size) = match kind {
        LayerEntryKind::File(size) => (b'0', &[][..], *size),
        LayerEntryKind::Directory => (b'5', &[][..], 0),
        LayerEntryKind::Symlink(target) => (b'2', target.as_slice(), 0),
    };

    let split_path = split_ustar_path(path);
    let path_fits_ustar =
        is_ascii_without_nul(path) && (path.len() <= MAX_NAME_BYTES || split_path.is_some());
    let link_fits_ustar = is_ascii_without_nul(link) && link.len() <= MAX_NAME_BYTES;

    let mut block = UstarHeader::default();
    let mut bytes = Vec::new();
    if path_fits_ustar && link_fits_ustar && size <= MAX_USTAR_SIZE {
        let (prefix, name) = split_path.unwrap_or((&[], path));
        block.write_text(NAME, name);
        block.write_text(NAME_PREFIX, prefix);
        block.write_text(LINK_NAME, link);
    } else {
        let mut records = Vec::new();
        if !is_ascii_without_nul(link) || link.len() > MAX_NAME_BYTES {
            add_pax_record(&mut records, "linkpath", link);
        }
        if !is_ascii_without_nul(path) || path.len() > MAX_NAME_BYTES {
            add_pax_record(&mut records, "path", path);
        }
        if size > MAX_USTAR_SIZE {
            add_pax_record(&mut records, "size", size.to_string().as_bytes());
        }
        bytes = encode_pax_header(path, &records);

        block.write_text(NAME, &strip_non_ascii(path));
        block.write_text(LINK_NAME, &strip_non_ascii(link));
    }

    block.write_octal(MODE, u64::from(permissions.mode));
    block.write_octal(UID, u64::from(permissions.uid));
    block.write_octal(GID, u64::from(permissions.gid));
    block.write_octal(SIZE, if size > MAX_USTAR_SIZE { 0 } else { size });
    block.write_octal(MTIME, 1);
    block.write_text(TYPE_FLAG, &[type_flag]);
    block.write_text(USER_NAME, permissions.uname.as_bytes());
    block.write_text(GROUP_NAME, permissions.gname.as_bytes());
    block.write_octal(DEVICE_MAJOR, 0);
    block.write_octal(DEVICE_MINOR, 0);

    bytes.extend(block.finish());
    bytes
}

/// The pax header that precedes an entry.
fn encode_pax_header(path: &[u8], records: &[u8]) -> Vec<u8> {
    let (folder, file) = match path.iter().rposition(|byte| *byte == b'/') {
        Some(at) => path.split_at(at + 1),
        None => (&[][..], path),
    };
    let name = strip_non_ascii(&[folder, b"PaxHeaders.0/", file].concat());
    let name = name.get(..MAX_NAME_BYTES).unwrap_or(&name);
    let end = name.iter().rposition(|byte| *byte != b'/').map_or(0, |last| last + 1);

    let mut block = UstarHeader::default();
    block.write_text(NAME, name.get(..end).unwrap_or_default());
    for field in [MODE, UID, GID] {
        block.write_octal(field, 0);
    }
    block.write_octal(SIZE, records.len() as u64);
    block.write_octal(MTIME, 0);
    block.write_text(TYPE_FLAG, b"x");

    let mut bytes = block.finish().to_vec();
    bytes.extend_from_slice(records);
    bytes.resize(bytes.len().next_multiple_of(TAR_BLOCK_BYTES), 0);
    bytes
}

/// Adds a pax record: its own length in decimal, a space, `key=value` and a line end.
fn add_pax_record(records: &mut Vec<u8>, key: &str, value: &[u8]) {
    let rest = key.len() + value.len() + " =\n".len();
    let mut length = rest + rest.to_string().len();
    if length.to_string().len() > rest.to_string().len() {
        length = rest + length.to_string().len();
    }

    records.extend(format!("{length} {key}=").into_bytes());
    records.extend_from_slice(value);
    records.push(b'\n');
}

/// Splits a long path into the prefix and name of a ustar header.
fn split_ustar_path(path: &[u8]) -> Option<(&[u8], &[u8])> {
    if path.len() <= MAX_NAME_BYTES || !is_ascii_without_nul(path) {
        return None;
    }

    let head = path.get(..path.len().min(MAX_PREFIX_BYTES + 1))?;
    let at = head.iter().rposition(|byte| *byte == b'/')?;
    let prefix = path.get(..at)?;
    let name = path.get(at + 1..)?;
    (at > 0 && !name.is_empty() && name.len() <= MAX_NAME_BYTES).then_some((prefix, name))
}

fn is_ascii_without_nul(text: &[u8]) -> bool {
    text.iter().all(|byte| byte.is_ascii() && *byte != 0)
}

fn strip_non_ascii(text: &[u8]) -> Vec<u8> {
    text.iter().copied().filter(|byte| byte.is_ascii() && *byte != 0).collect()
}

struct UstarHeader([u8; TAR_BLOCK_BYTES]);

impl Default for UstarHeader {
    fn default() -> Self {
        Self([0; TAR_BLOCK_BYTES])
    }
}

impl UstarHeader {
    fn field_mut(&mut self, offset: usize, length: usize) -> &mut [u8] {
        self.0.get_mut(offset..offset + length).unwrap_or_default()
    }

    /// Writes as much of the text as fits. If the cut text ends in a slash, the slash is removed, because it
    /// would turn a file into a directory.
    fn write_text(&mut self, field: HeaderField, text: &[u8]) {
        let HeaderField { offset, length } = field;
        let cut = text.get(..length).unwrap_or(text);
        let kept = if text.len() > length && cut.ends_with(b"/") {
            let end = cut.iter().rposition(|byte| *byte != b'/').map_or(0, |last| last + 1);
            cut.get(..end).unwrap_or_default()
        } else {
            cut
        };

        for (to, from) in self.field_mut(offset, length).iter_mut().zip(kept) {
            *to = *from;
        }
    }

    /// Writes octal digits that fill the field except for a final zero byte.
    fn write_octal(&mut self, field: HeaderField, number: u64) {
        let width = field.length - 1;
        let digits = format!("{number:0width$o}");
        self.write_text(HeaderField { length: width, ..field }, digits.as_bytes());
    }

    /// Adds the ustar magic and the checksum.
    fn finish(mut self) -> [u8; TAR_BLOCK_BYTES] {
        self.write_text(MAGIC_AND_VERSION, b"ustar\x0000");
        self.write_text(CHECKSUM, b"        ");
        let sum: u64 = self.0.iter().map(|byte| u64::from(*byte)).sum();
        self.write_text(CHECKSUM, format!("{sum:06o}\0 ").as_bytes());
        self.0
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::oci::tar;
    use quorate_types::oci::tar::{TarEntry, TarReader, Visit};

    use super::*;

    #[derive(Default)]
    struct EntryCollector(Vec<TarEntry>);

    impl Visit for EntryCollector {
        fn entry(&mut self, entry: TarEntry) {
            self.0.push(entry);
        }
        fn content(&mut self, _: &[u8]) {}
        fn end(&mut self) {}
    }

    fn root_permissions() -> FilePermissions {
        let root = "root".to_owned();
        FilePermissions { mode: 0o555, uid: 0, gid: 0, uname: root.clone(), gname: root }
    }

    fn read_first_entry(bytes: &[u8]) -> TarEntry {
        let mut reader = TarReader::new(EntryCollector::default());
        reader.feed(bytes).unwrap();
        reader.visitor().0.first().unwrap().clone()
    }

    #[test]
    fn paths_and_links_of_any_length_are_read_back() {
        let parts = |length: usize| "abcdefg/".repeat(40)[..length].to_owned();
        let texts = (1..300).map(parts).chain((1..300).map(|length| "n".repeat(length)));
        for text in texts.chain(["ünï".to_owned(), "ü".repeat(60)]) {
            let path = format!("/{}x", text.trim_end_matches('/'));
            let bytes = encode_tar_header(path.as_bytes(), &LayerEntryKind::File(0), &root_permissions());
            assert_eq!(bytes.len() % TAR_BLOCK_BYTES, 0);
            assert_eq!(read_first_entry(&bytes).path, path);
            let bytes = encode_tar_header(
                b"/link",
                &LayerEntryKind::Symlink(path.clone().into_bytes()),
                &root_permissions(),
            );
            assert_eq!(read_first_entry(&bytes).kind, tar::TarEntryKind::Symlink(path));
        }
    }

    #[test]
    fn files_of_any_size_are_read_back() {
        for size in [0, 1, 511, 8 << 30, MAX_USTAR_SIZE, MAX_USTAR_SIZE + 1, 1 << 50] {
            let entry = read_first_entry(&encode_tar_header(
                b"/file",
                &LayerEntryKind::File(size),
                &root_permissions(),
            ));
            assert_eq!(entry.size, size);
            assert_eq!(entry.kind, tar::TarEntryKind::File { executable: true });
        }
    }

    #[test]
    fn a_pax_header_is_only_written_if_necessary() {
        let deep = format!("/{}/{}", "d".repeat(150), "f".repeat(100));
        for (path, blocks) in
            [("/a", 1), (deep.as_str(), 1), (&"f".repeat(101), 3), ("/\u{fc}", 3), (&format!("{deep}f"), 3)]
        {
            assert_eq!(
                encode_tar_header(path.as_bytes(), &LayerEntryKind::Directory, &root_permissions()).len(),
                blocks * TAR_BLOCK_BYTES,
                "{path}"
            );
        }
    }

    #[test]
    fn a_record_states_its_own_length() {
        for length in (0..200).chain([980, 990, 991, 992, 1000]) {
            let mut records = Vec::new();
            add_pax_record(&mut records, "path", &vec![b'x'; length]);
            let text = String::from_utf8(records).unwrap();
            assert_eq!(text.split_once(' ').unwrap().0, text.len().to_string());
        }
    }
}
