//! The entries of a layer, in bounded memory.
//!
//! A listing keeps the first paths in sorted order that fit. The caller reads a larger layer again for the next paths.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::{Bound, Range};
use std::sync::Arc;

use quorate_types::oci::Digest;
use quorate_types::oci::tar::{HeaderPart, TarEntry, TarEntryKind, Visit};
use quorate_types::path::normalize_archive_path;
use ring::digest::{Context, SHA256};

use crate::content::{ContentReader, FileFacts, SHADOW_PATH};
use crate::difference::cut_long_value;
use crate::timeless::TimedFormat;

/// The memory of one listing. It is enough for about 70,000 entries.
const MAX_LISTING_BYTES: usize = 20 << 20;
/// What the map and the allocator need for each entry.
const ENTRY_OVERHEAD_BYTES: usize = 80;
/// Longer paths are cut, and end in their digest.
const MAX_PATH_CHARS: usize = 1_024;
const PERMISSION_BITS: u64 = 0o7777;
/// The pax records that the fields of an entry already have, or that only hold times.
const KNOWN_PAX_KEYS: [&[u8]; 9] =
    [b"path", b"linkpath", b"size", b"uid", b"gid", b"mtime", b"atime", b"ctime", b"LIBARCHIVE.creationtime"];
/// What overlayfs notes on a copy of a lower entry, and on its folder. Without root, older versions of buildah write it to the
/// layer (<https://github.com/containers/storage/pull/1847>). Other attributes of overlayfs can hide or replace files.
const OVERLAY_MARKS: [&[u8]; 2] =
    [b"SCHILY.xattr.user.overlay.origin=", b"SCHILY.xattr.user.overlay.impure=y"];
const EXECUTE_BITS: u64 = 0o111;

// The fields of a ustar header.
const NAME: Range<usize> = 0..100;
const TYPE_FLAG: Range<usize> = 156..157;
const LINK_NAME: Range<usize> = 157..257;
const MAGIC_AND_OWNER_NAMES: Range<usize> = 257..329;
const DEVICE_NUMBERS: Range<usize> = 329..345;
const NAME_PREFIX: Range<usize> = 345..500;

const FOLDER_TYPE_FLAG: &[u8] = b"5";

/// The paths that a listing keeps.
#[derive(Debug, Clone)]
pub struct PathSelection {
    after: Option<Box<str>>,
    /// The first path that no longer fitted.
    before: Option<Box<str>>,
    only: Option<Arc<BTreeSet<String>>>,
    max_bytes: usize,
}

impl Default for PathSelection {
    fn default() -> Self {
        Self::with_max_bytes(MAX_LISTING_BYTES)
    }
}

impl PathSelection {
    /// The first paths that fit this memory.
    pub fn with_max_bytes(max_bytes: usize) -> Self {
        Self { after: None, before: None, only: None, max_bytes }
    }

    /// Only `/etc/shadow`.
    pub fn of_shadow_file() -> Self {
        Self::of_paths([SHADOW_PATH.to_owned()].into())
    }

    pub(super) fn of_paths(paths: BTreeSet<String>) -> Self {
        Self { only: Some(Arc::new(paths)), ..Self::default() }
    }

    pub(super) fn contains(&self, path: &str) -> bool {
        self.after.as_deref().is_none_or(|after| path > after)
            && self.before.as_deref().is_none_or(|before| path < before)
            && self.only.as_ref().is_none_or(|only| only.contains(path))
    }

    /// The paths after `last`.
    pub(super) fn continue_after(&self, last: &str) -> Self {
        Self { after: Some(last.into()), before: None, ..self.clone() }
    }

    /// Whether later paths were left out.
    pub(super) fn is_cut(&self) -> bool {
        self.before.is_some()
    }
}

/// The type of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EntryType {
    /// A file, or a hard link to a file of the listing.
    File,
    Folder,
    Symlink,
    /// A hard link whose target is not in the listing.
    HardLink,
    /// A device, a pipe or an unknown type.
    Special,
}

/// The first bytes of a digest. One of the two builds is given, so a forger would need a second preimage.
pub(super) type Fingerprint = [u8; 12];

fn to_fingerprint(digest: Digest) -> Fingerprint {
    digest.as_bytes().first_chunk().copied().unwrap_or_default()
}

/// What is known of an entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ListedEntry {
    pub(super) kind: EntryType,
    /// The digest of the content, or of the target of a link.
    pub(super) content: Digest,
    pub(super) size: u64,
    pub(super) timeless: Option<(TimedFormat, Fingerprint)>,
    pub(super) is_program: bool,
    pub(super) is_script: bool,
    pub(super) mode: u64,
    pub(super) owner: (u64, u64),
    /// The modification time in seconds and nanoseconds.
    pub(super) mtime: (i64, u32),
    /// Everything else that changes the unpacked file: extended attributes, device numbers, entries that it replaces,
    /// and the target to which a hard link gives other permissions.
    pub(super) attributes: Fingerprint,
    /// Everything else in the headers: their format, names of owners, the spelling of the path.
    pub(super) format: Fingerprint,
    pub(super) has_overlay_mark: bool,
    /// The index of the layer, and of the entry in the layer.
    pub(super) position: (u32, u32),
    pub(super) facts: Option<Box<FileFacts>>,
}

impl ListedEntry {
    pub(super) fn link_target(&self) -> Option<&str> {
        match self.facts.as_deref()? {
            FileFacts::Link(target) => Some(target),
            _ => None,
        }
    }

    pub(super) fn has_attributes(&self) -> bool {
        self.attributes != Fingerprint::default()
    }

    /// A copy of bounded size.
    pub(super) fn copy_without_records(&self) -> Self {
        Self { facts: self.link_target().map(|target| Box::new(FileFacts::Link(target.to_owned()))), ..*self }
    }

    pub(super) fn layer(&self) -> usize {
        self.position.0 as usize
    }

    fn count_bytes(&self, path: &str) -> usize {
        size_of::<Self>()
            + ENTRY_OVERHEAD_BYTES
            + path.len()
            + self.facts.as_deref().map_or(0, FileFacts::heap_bytes)
    }
}

/// The headers of the next entry.
#[derive(Default)]
struct PendingHeaders {
    block: Vec<u8>,
    attributes: Option<Context>,
    format: Option<Context>,
    has_overlay_mark: bool,
}

fn add_to_hash(hash: &mut Option<Context>, bytes: &[u8]) {
    let hash = hash.get_or_insert_with(|| Context::new(&SHA256));
    hash.update(&(bytes.len() as u64).to_le_bytes());
    hash.update(bytes);
}

fn finish_hash(hash: Option<Context>) -> Fingerprint {
    hash.map_or_default(|hash| to_fingerprint(Digest::from_hasher(hash)))
}

/// The selected entries of a layer, or of several merged layers. A tar reader fills it.
#[derive(Default)]
pub struct LayerListing {
    entries: BTreeMap<Box<str>, Box<ListedEntry>>,
    selection: PathSelection,
    bytes: usize,
    /// The position of the next entry.
    position: (u32, u32),
    headers: PendingHeaders,
    reading: Option<(Box<str>, ListedEntry, Option<ContentReader>)>,
}

impl fmt::Debug for LayerListing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LayerListing").field("entries", &self.entries.len()).finish_non_exhaustive()
    }
}

impl LayerListing {
    /// An empty listing for the layer with this index.
    pub fn new(layer: usize, selection: PathSelection) -> Self {
        Self { selection, position: (u32::try_from(layer).unwrap_or(u32::MAX), 0), ..Self::default() }
    }

    /// The paths that this listing is complete for. The next layer only needs these.
    pub fn selection(&self) -> PathSelection {
        self.selection.clone()
    }

    /// Adds a higher layer that was read with [`Self::selection`]. Its entries replace those with the same paths.
    pub fn merge_upper(&mut self, upper: Self) {
        if self.entries.is_empty() {
            *self = upper;
            return;
        }

        if let Some(before) = &upper.selection.before {
            let dropped = self.entries.split_off(before);
            self.bytes -= dropped.iter().map(|(path, entry)| entry.count_bytes(path)).sum::<usize>();
        }
        self.selection = upper.selection;

        for (path, entry) in upper.entries {
            self.insert(path, entry);
        }
    }

    pub(super) fn covers(&self, path: &str) -> bool {
        self.selection.contains(path)
    }

    pub(super) fn get(&self, path: &str) -> Option<&ListedEntry> {
        self.entries.get(path).map(AsRef::as_ref)
    }

    pub(super) fn entries(&self) -> impl DoubleEndedIterator<Item = (&str, &ListedEntry)> {
        self.entries.iter().map(|(path, entry)| (path.as_ref(), entry.as_ref()))
    }

    pub(super) fn entries_with_prefix<'a>(
        &'a self,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a ListedEntry)> {
        let later = self.entries.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        later.map(|(path, entry)| (&**path, &**entry)).take_while(move |(path, _)| path.starts_with(prefix))
    }

    fn insert(&mut self, path: Box<str>, entry: Box<ListedEntry>) {
        if !self.selection.contains(&path) {
            return;
        }

        self.bytes += entry.count_bytes(&path);
        self.bytes -= self.entries.get(&path).map_or(0, |replaced| replaced.count_bytes(&path));
        self.entries.insert(path, entry);

        while self.bytes > self.selection.max_bytes && self.entries.len() > 1 {
            let Some((path, entry)) = self.entries.pop_last() else { break };
            self.bytes -= entry.count_bytes(&path);
            self.selection.before = Some(path);
        }
    }

    fn describe_entry(&self, path: &str, entry: &TarEntry, headers: PendingHeaders) -> ListedEntry {
        let PendingHeaders { block, mut attributes, mut format, has_overlay_mark } = headers;
        let field = |range: Range<usize>| block.get(range).unwrap_or_default();

        let (kind, target) = match &entry.kind {
            TarEntryKind::File { .. } => (EntryType::File, None),
            TarEntryKind::Symlink(target) => (EntryType::Symlink, Some(target.clone())),
            TarEntryKind::Link(target) => (EntryType::HardLink, Some(to_listed_path(target))),
            TarEntryKind::Other if field(TYPE_FLAG) == FOLDER_TYPE_FLAG => (EntryType::Folder, None),
            TarEntryKind::Other => (EntryType::Special, None),
        };

        if kind == EntryType::Special {
            add_to_hash(&mut attributes, &[field(TYPE_FLAG), field(DEVICE_NUMBERS)].concat());
        }

        // Names that are not UTF-8 may look equal.
        if [Some(path), target.as_deref()]
            .iter()
            .flatten()
            .any(|name| name.contains(char::REPLACEMENT_CHARACTER))
        {
            add_to_hash(&mut attributes, &[field(NAME), field(LINK_NAME), field(NAME_PREFIX)].concat());
        }

        // A link may point to an earlier entry with the same path. A folder that is only listed again hides no content.
        let is_repeated_folder =
            |earlier_content: Digest| kind == EntryType::Folder && earlier_content == Digest::of(b"");
        if let Some(ListedEntry { content, mode, owner, attributes: earlier, .. }) = self.get(path)
            && !is_repeated_folder(*content)
        {
            add_to_hash(&mut attributes, format!("{content} {mode} {owner:?} {earlier:?}").as_bytes());
        }

        let mtime = parse_time(&entry.attributes.mtime).unwrap_or_else(|| {
            add_to_hash(&mut attributes, entry.attributes.mtime.as_bytes());
            (0, 0)
        });

        let type_bits = (entry.attributes.mode & !PERMISSION_BITS).to_le_bytes();
        let spelling = [entry.path.starts_with(['.', '/']), entry.path.ends_with('/')].map(u8::from);
        add_to_hash(
            &mut format,
            &[field(TYPE_FLAG), field(MAGIC_AND_OWNER_NAMES), &type_bits, &spelling].concat(),
        );

        ListedEntry {
            kind,
            content: Digest::of(target.as_deref().unwrap_or_default().as_bytes()),
            size: entry.size,
            timeless: None,
            is_program: entry.kind == TarEntryKind::File { executable: true },
            is_script: false,
            mode: entry.attributes.mode & PERMISSION_BITS,
            owner: entry.attributes.owner,
            mtime,
            attributes: finish_hash(attributes),
            format: finish_hash(format),
            has_overlay_mark,
            position: self.position,
            facts: target.map(|target| Box::new(FileFacts::Link(cut_long_path(target)))),
        }
    }

    /// Gives a hard link the content of its target.
    fn resolve_hard_link(&self, link: &mut ListedEntry) {
        if link.kind != EntryType::HardLink {
            return;
        }
        link.is_program |= link.mode & EXECUTE_BITS != 0;

        let target = link.link_target().and_then(|path| self.get(path));
        if let Some(target) = target
            && target.kind == EntryType::File
        {
            link.kind = EntryType::File;
            link.content = target.content;
            link.size = target.size;
            link.timeless = target.timeless;
            link.is_program |= target.is_program;

            // A runtime applies the header of a link to the file that both paths share.
            if (link.mode, link.owner) != (target.mode, target.owner) {
                let changed = format!("{:?} {:?}", link.link_target(), link.attributes);
                link.attributes = to_fingerprint(Digest::of(changed.as_bytes()));
            }
        }
    }
}

impl Visit for LayerListing {
    fn header(&mut self, part: HeaderPart<'_>) {
        let (HeaderPart::Block(bytes) | HeaderPart::PaxRecord(bytes) | HeaderPart::LongName(bytes)) = part;
        let is_text = || std::str::from_utf8(bytes).is_ok();
        match (part, bytes.split(|byte| *byte == b'=').next().unwrap_or_default()) {
            (HeaderPart::Block(_), _) => bytes.clone_into(&mut self.headers.block),
            (HeaderPart::LongName(_), _) if is_text() => {}
            (HeaderPart::PaxRecord(_), key) if KNOWN_PAX_KEYS.contains(&key) && is_text() => {}
            (HeaderPart::PaxRecord(_), b"uname" | b"gname") => add_to_hash(&mut self.headers.format, bytes),
            (HeaderPart::PaxRecord(record), _) if OVERLAY_MARKS.contains(&record) => {
                self.headers.has_overlay_mark = true;
                add_to_hash(&mut self.headers.format, record);
            }
            _ => add_to_hash(&mut self.headers.attributes, bytes),
        }
    }

    fn entry(&mut self, entry: TarEntry) {
        let path = cut_long_path(to_listed_path(&entry.path));
        let headers = std::mem::take(&mut self.headers);

        if self.selection.contains(&path) {
            let mut listed = self.describe_entry(&path, &entry, headers);
            self.resolve_hard_link(&mut listed);
            let has_content = matches!(entry.kind, TarEntryKind::File { .. }) || entry.size > 0;
            let reader = has_content.then(|| ContentReader::new(&path, entry.size));
            self.reading = Some((path.into(), listed, reader));
        }

        self.position.1 = self.position.1.saturating_add(1);
    }

    fn content(&mut self, bytes: &[u8]) {
        if let Some((_, _, Some(reader))) = &mut self.reading {
            reader.update(bytes);
        }
    }

    fn end(&mut self) {
        let Some((path, mut entry, reader)) = self.reading.take() else { return };
        if let Some(file) = reader.map(ContentReader::finish) {
            entry.timeless = file.timeless.map(|(format, digest)| (format, to_fingerprint(digest)));
            entry.content = file.digest;
            entry.facts = file.facts.map(Box::new);
            entry.is_program |= file.is_program;
            entry.is_script = file.is_script;
        }

        self.insert(path, Box::new(entry));
    }
}

/// A path as a runtime unpacks it, without a leading slash. So `var/log/../../bin/sh` is no log.
fn to_listed_path(path: &str) -> String {
    let path = normalize_archive_path(path);
    if path.is_empty() { ".".to_owned() } else { path }
}

fn cut_long_path(path: String) -> String {
    if path.len() <= MAX_PATH_CHARS {
        return path;
    }
    // Without its folders, the path matches no rule.
    format!("{}{}", cut_long_value(&path).replace('/', "\\"), Digest::of(path.as_bytes()))
}

fn parse_time(text: &str) -> Option<(i64, u32)> {
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
    let nanoseconds = if fraction.is_empty() { 0 } else { format!("{fraction:0<9.9}").parse().ok()? };
    Some((seconds.parse().ok()?, nanoseconds))
}

/// Whether an entry with this path deletes other files (image-spec, `layer.md`).
pub(super) fn is_whiteout(path: &str) -> bool {
    path.rsplit('/').next().is_some_and(|name| name.starts_with(".wh."))
}

/// The folders above a path, from the nearest.
pub(super) fn list_folders_above(path: &str) -> impl Iterator<Item = &str> {
    path.rmatch_indices('/').map(|(at, _)| &path[..at])
}
