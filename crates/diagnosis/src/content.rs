//! Reads the content of one file in pieces, and keeps what the rules need.

use quorate_types::oci::Digest;
use ring::digest::{Context, SHA256};

use crate::go_build::{GoBuild, GoBuildScanner};
use crate::package_records::{PackageRecord, RecordFormat};
use crate::timeless::{TimedFormat, TimelessHasher, hash_shadow_without_days, hash_text_without_dates};

pub(super) const SHADOW_PATH: &str = "etc/shadow";
/// The number of bytes that identify a format.
const HEAD_BYTES: usize = 8;
/// Larger files are not searched for dates.
const MAX_TEXT_BYTES: usize = 64 << 10;
/// Larger records of package managers are not read.
const MAX_RECORD_BYTES: usize = 4 << 20;
const ELF_MAGIC: &[u8] = b"\x7fELF";
/// The first bytes of programs: ELF, a script, PE, WebAssembly, a Java class, Mach-O, and a static library.
const PROGRAM_MAGIC: [&[u8]; 7] =
    [ELF_MAGIC, b"#!", b"MZ", b"\0asm", b"\xca\xfe\xba\xbe", b"\xcf\xfa\xed\xfe", b"!<arch>\n"];
pub(super) const JAVA_ARCHIVES: [&str; 5] = ["jar", "war", "ear", "aar", "hpi"];
/// Files with these extensions are run or loaded without an executable bit.
const PROGRAM_EXTENSIONS: [&str; 31] = [
    "bash", "beam", "cjs", "class", "dll", "egg", "exs", "gradle", "groovy", "js", "jsp", "jsx", "ko", "kts",
    "lua", "mjs", "node", "phar", "php", "pl", "pm", "pth", "py", "pyc", "pyz", "rb", "sh", "so", "ts",
    "tsx", "wasm",
];

/// What a file contains, if a rule needs more than its digest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FileFacts {
    /// The target of a link.
    Link(String),
    /// The digest and the size in a pointer of Git LFS.
    LfsPointer(Digest, u64),
    GoProgram(GoBuild),
    Packages(PackageRecord),
    /// The latest day in `/etc/shadow`, counted from 1970.
    ShadowDay(u32),
}

impl FileFacts {
    pub(super) fn heap_bytes(&self) -> usize {
        size_of::<Self>()
            + match self {
                Self::Link(target) => target.len(),
                Self::GoProgram(build) => build.heap_bytes(),
                Self::Packages(record) => record.heap_bytes(),
                Self::LfsPointer(..) | Self::ShadowDay(_) => 0,
            }
    }
}

/// The result of a [`ContentReader`].
#[derive(Debug)]
pub(super) struct FileContent {
    pub(super) digest: Digest,
    pub(super) timeless: Option<(TimedFormat, Digest)>,
    pub(super) is_program: bool,
    /// Whether the file begins with `#!`.
    pub(super) is_script: bool,
    pub(super) facts: Option<FileFacts>,
}

/// Reads one file in bounded memory.
pub(super) struct ContentReader {
    path: String,
    hash: Context,
    /// The whole file if it is small, or else its first bytes.
    start: Vec<u8>,
    is_kept_whole: bool,
    /// `None` until the first bytes are known.
    readers: Option<(Option<TimelessHasher>, Option<GoBuildScanner>)>,
}

impl ContentReader {
    pub(super) fn new(path: &str, size: u64) -> Self {
        let is_record = is_shadow(path) || RecordFormat::of_path(path).is_some();
        let is_kept_whole = size <= if is_record { MAX_RECORD_BYTES } else { MAX_TEXT_BYTES } as u64;
        Self {
            path: path.to_owned(),
            hash: Context::new(&SHA256),
            start: Vec::new(),
            is_kept_whole,
            readers: None,
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.hash.update(bytes);

        let (head, rest) = bytes.split_at(HEAD_BYTES.saturating_sub(self.start.len()).min(bytes.len()));
        self.start.extend_from_slice(head);
        if self.readers.is_none() && self.start.len() == HEAD_BYTES {
            let mut hasher = TimelessHasher::for_file(&self.path, &self.start);
            if let Some(hasher) = &mut hasher {
                hasher.update(&self.start);
            }
            self.readers = Some((hasher, self.start.starts_with(ELF_MAGIC).then(GoBuildScanner::default)));
        }

        if let Some((hasher, scanner)) = &mut self.readers {
            if let Some(hasher) = hasher {
                hasher.update(rest);
            }
            if let Some(scanner) = scanner {
                scanner.update(rest);
            }
        }

        if self.is_kept_whole {
            self.start.extend_from_slice(rest);
        }
    }

    pub(super) fn finish(self) -> FileContent {
        let Self { path, hash, start, is_kept_whole, readers } = self;
        let (hasher, scanner) = readers.unwrap_or_default();
        let is_program =
            PROGRAM_MAGIC.iter().any(|magic| start.starts_with(magic)) || has_program_name(&path);

        let mut timeless = hasher.map(TimelessHasher::finish);
        let mut facts = scanner.and_then(GoBuildScanner::finish).map(FileFacts::GoProgram);
        if is_kept_whole && timeless.is_none() && facts.is_none() {
            if is_shadow(&path) {
                let (digest, day) = hash_shadow_without_days(&start);
                timeless = Some((TimedFormat::Shadow, digest));
                facts = Some(FileFacts::ShadowDay(day));
            } else if let Some(format) = RecordFormat::of_path(&path) {
                facts = Some(FileFacts::Packages(format.parse(&path, &start)));
            } else {
                facts = parse_lfs_pointer(&start);
                let digest = if is_program { None } else { hash_text_without_dates(&start) };
                timeless = digest.map(|digest| (TimedFormat::Text, digest));
            }
        }

        FileContent {
            digest: Digest::from_hasher(hash),
            timeless,
            is_program,
            is_script: start.starts_with(b"#!"),
            facts,
        }
    }
}

/// Whether a path is `/etc/shadow`, or its backup.
fn is_shadow(path: &str) -> bool {
    matches!(path.strip_prefix(SHADOW_PATH), Some("" | "-"))
}

pub(super) fn extension_of(path: &str) -> &str {
    path.rsplit_once('.').map_or("", |(_, extension)| extension)
}

fn has_program_name(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    let extension = extension_of(name);
    PROGRAM_EXTENSIONS.contains(&extension) || JAVA_ARCHIVES.contains(&extension) || name.contains(".so.")
}

fn parse_lfs_pointer(content: &[u8]) -> Option<FileFacts> {
    let rest = content.strip_prefix(b"version https://git-lfs.github.com/spec/v1\noid sha256:")?;
    let (hex, size) = std::str::from_utf8(rest).ok()?.strip_suffix('\n')?.split_once("\nsize ")?;
    Some(FileFacts::LfsPointer(Digest::from_hex(hex).ok()?, size.parse().ok()?))
}
