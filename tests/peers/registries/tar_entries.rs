//! Our reader of tar archives finds the entries that Go's `archive/tar` finds, with which runtimes unpack layers.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use quorate_support::clean_command;
use quorate_support::peers::project::run_successfully;
use quorate_support::peers::{Peer, Peers};
use quorate_types::oci::tar::{TAR_BLOCK_BYTES, TarEntry, TarEntryKind, TarError, TarReader, Visit};
use serde_json::{Value, json};

const RANDOM_ARCHIVES: usize = 10_000;

const NAMES: &[&[u8]] = &[b"app", b"./etc/notes", b"bin/", b"", b"caf\xe9", b"a\0b", &[b'n'; 100]];
const TYPES: &[u8] = b"\x00\x0000000123456xxxxxxLLKKgS7Z";
const MAGICS: &[&[u8]] = &[b"ustar\x0000", b"ustar\x0000", b"ustar  \0", b"ustar  \0", b"ustar 00", b""];
const BODY_SIZES: &[usize] = &[0, 0, 5, 512, 1024];
const PAX_RECORDS: &[&str] = &[
    "path=pax/name",
    "path=pax/",
    "path=",
    "path=a\0b",
    "linkpath=pax/target",
    "linkpath=",
    "size=5",
    "size=+512",
    "size=-0",
    "size=-1",
    "size=",
    "size=x",
    "uid=70000",
    "uid=",
    "gid=-1",
    "gid=1.5",
    "mtime=12.5",
    "mtime=-3",
    "mtime=",
    "atime=1e3",
    "uname=root",
    "SCHILY.xattr.user.a=b",
    "GNU.sparse.name=sparse",
    "=a",
    "comment",
];
/// Bytes that replace a part of a header, with their offset. They cover each field, in its usual and its odd forms.
const CHANGES: &[(usize, &[u8])] = &[
    (100, b"   755 \0"),
    (100, b"+000755\0"),
    (100, b"\x80\0\0\0\0\0\x01\xed"),
    (108, b"17\0 9"),
    (108, b"\xff\xff\xff\xff\xff\xff\xff\xff"),
    (116, b"0000009\0"),
    (124, b"\x80\0\0\0\0\0\0\0\0\0\0\x05"),
    (124, b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"),
    (124, b"5\0 7"),
    (124, b"00000002000\0"),
    (136, b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xfe"),
    (136, b"\x81\0\0\0\0\0\0\0\0\0\0\0"),
    (329, b"major"),
    (345, b"usr/lib"),
    (345, b"usr/lib"),
    (345, b"caf\xe9"),
    (345, b"14000000000\0"),
    (345, b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xfe"),
    (345, &[b'1'; 140]),
    (357, b"times"),
    (482, b"\x01"),
    (508, b"tar\0"),
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let needs = [Peer::TarEntries];
    vec![
        peers.trial("tar_entries::archives_of_tar_are_read_alike", needs, |[go]| compare_usual_archives(go)),
        peers.trial("tar_entries::random_archives_are_read_alike", needs, |[go]| compare_random_archives(go)),
    ]
}

fn compare_usual_archives(go: &Path) {
    const SCRIPT: &str = r#"mkdir files; cd files; long=$(printf %0120d 0); mkdir "$long"; echo text >"$long/notes"
        ln "$long/notes" z-hard; ln -s "$long/notes" soft; mkfifo pipe; touch -d 1960-01-01 old; echo code >z-app
        for format in gnu pax; do tar --format=$format --sort=name -cf ../$format.tar .; done
        for hole in $(seq 30); do echo data | dd of=holes bs=64K seek=$hole conv=notrunc status=none; done
        for format in gnu pax; do tar --format=$format --sort=name --sparse -cf ../sparse-$format.tar .; done"#;

    let folder = tempfile::tempdir().unwrap();
    run_successfully(clean_command("sh").args(["-euc", SCRIPT]).current_dir(&folder));
    let archives = ["gnu", "pax", "sparse-gnu", "sparse-pax"]
        .map(|name| fs::read(folder.path().join(name).with_extension("tar")).unwrap());
    assert_eq!(compare_archives(go, &archives), Counts { read_by_go: 4, read_exactly: 2 });
}

fn compare_random_archives(go: &Path) {
    let zeros = Just(vec![0; TAR_BLOCK_BYTES]);
    let parts = vec(prop_oneof![20 => random_entry(), 1 => zeros], 1..5);
    let archive = (parts, 0..3_usize, weighted(0.15, 1..600_usize)).prop_map(|(parts, end_blocks, cut)| {
        let mut archive = [parts.concat(), vec![0; end_blocks * TAR_BLOCK_BYTES]].concat();
        archive.truncate(archive.len().saturating_sub(cut.unwrap_or_default()));
        archive
    });

    let mut runner = TestRunner::deterministic();
    let archives: Vec<Vec<u8>> =
        (0..RANDOM_ARCHIVES).map(|_| archive.new_tree(&mut runner).unwrap().current()).collect();

    // Each of the three results is frequent: an exact reading, a reading with a doubt, and a refusal.
    let counts @ Counts { read_by_go, read_exactly } = compare_archives(go, &archives);
    let rarest = read_exactly.min(read_by_go - read_exactly).min(RANDOM_ARCHIVES - read_by_go);
    assert!(rarest > RANDOM_ARCHIVES / 20, "{counts:?}");
}

/// A header of any type, with its body and padding.
fn random_entry() -> impl Strategy<Value = Vec<u8>> {
    let fields = (select(TYPES), select(NAMES), select(NAMES), select(MAGICS));
    let body = (select(BODY_SIZES), select(&[0, b'a'][..]), vec(select(PAX_RECORDS), 0..3));
    let oddities = (weighted(0.3, vec(select(CHANGES), 1..3)), prop::bool::weighted(0.1));

    (fields, body, oddities).prop_map(
        |((kind, name, link, magic), (size, byte, records), (changes, is_signed))| {
            let body = match kind {
                b'x' | b'g' => records.into_iter().flat_map(format_pax_record).collect(),
                b'L' | b'K' => [link, b"\0"].concat(),
                b'1'..=b'6' => Vec::new(),
                _ => vec![byte; size],
            };

            let size = format!("{:011o}", body.len());
            let usual: [(usize, &[u8]); 8] = [
                (0, name),
                (100, b"0000644"),
                (108, b"0000001"),
                (124, size.as_bytes()),
                (136, b"00000000007"),
                (156, &[kind]),
                (157, link),
                (257, magic),
            ];
            let mut entry = vec![0; TAR_BLOCK_BYTES];
            for (at, bytes) in usual.into_iter().chain(changes.unwrap_or_default()) {
                entry[at..at + bytes.len()].copy_from_slice(bytes);
            }

            entry[148..156].fill(b' ');
            let value = |byte: &u8| if is_signed { i32::from(byte.cast_signed()) } else { i32::from(*byte) };
            let checksum = format!("{:06o}\0", entry.iter().map(value).sum::<i32>().max(0));
            entry[148..155].copy_from_slice(checksum.as_bytes());

            entry.extend(body);
            entry.resize(entry.len().next_multiple_of(TAR_BLOCK_BYTES), 0);
            entry
        },
    )
}

fn format_pax_record(record: &str) -> Vec<u8> {
    format!("{:02} {record}\n", record.len() + "00 \n".len()).into_bytes()
}

#[derive(Debug, Default, PartialEq)]
struct Counts {
    read_by_go: usize,
    read_exactly: usize,
}

/// Checks that `push` can read each archive that Go reads, and that `compare` only gets the entries that Go finds.
fn compare_archives(go: &Path, archives: &[Vec<u8>]) -> Counts {
    let input = tempfile::NamedTempFile::new().unwrap();
    let encoded: Vec<String> = archives.iter().map(|archive| STANDARD.encode(archive)).collect();
    fs::write(&input, json!(encoded).to_string()).unwrap();
    let output = clean_command(go).stdin(input.reopen().unwrap()).output().unwrap();
    let results: Vec<Option<Vec<Value>>> = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(results.len(), archives.len());

    let mut counts = Counts::default();
    for ((archive, encoded), theirs) in archives.iter().zip(&encoded).zip(results) {
        if let Some(theirs) = &theirs {
            counts.read_by_go += 1;
            let ours = read_archive(archive).and_then(TarReader::finish).map(|found| found.ended.len());
            let entries = theirs.iter().filter(|entry| entry["Type"] != b'g').count();
            assert_eq!(ours, Ok(entries), "{encoded}");
        }
        if let Ok(ours) = read_archive(archive).and_then(TarReader::finish_exactly) {
            counts.read_exactly += 1;
            let theirs = theirs.map(|entries| entries.iter().map(describe_go_entry).collect());
            assert_eq!(Some(ours.ended), theirs, "{encoded}");
        }
    }
    counts
}

fn read_archive(archive: &[u8]) -> Result<TarReader<EntryList>, TarError> {
    let mut reader = TarReader::new(EntryList::default());
    archive.chunks(700).try_for_each(|piece| reader.feed(piece))?;
    Ok(reader)
}

#[derive(Debug, PartialEq)]
struct ComparedEntry {
    path: String,
    kind: TarEntryKind,
    mode_and_owner: [u64; 3],
    seconds: i64,
    content: Vec<u8>,
}

#[derive(Default)]
struct EntryList {
    current: Option<ComparedEntry>,
    ended: Vec<ComparedEntry>,
}

impl Visit for EntryList {
    fn entry(&mut self, TarEntry { path, kind, attributes, .. }: TarEntry) {
        let seconds = attributes.mtime.split('.').next().unwrap().parse().unwrap_or(i64::MIN);
        let mode_and_owner = [attributes.mode, attributes.owner.0, attributes.owner.1];
        self.current = Some(ComparedEntry { path, kind, mode_and_owner, seconds, content: Vec::new() });
    }

    fn content(&mut self, bytes: &[u8]) {
        self.current.as_mut().unwrap().content.extend(bytes);
    }

    fn end(&mut self) {
        self.ended.extend(self.current.take());
    }
}

fn describe_go_entry(entry: &Value) -> ComparedEntry {
    let bytes = |field: &str| STANDARD.decode(entry[field].as_str().unwrap_or_default()).unwrap();
    let text = |field: &str| String::from_utf8_lossy(&bytes(field)).into_owned();
    let mode_and_owner = ["Mode", "User", "Group"].map(|field| entry[field].as_u64().unwrap());

    let kind = match u8::try_from(entry["Type"].as_u64().unwrap()).unwrap() {
        b'0' => TarEntryKind::File { executable: mode_and_owner[0] & 0o111 != 0 },
        b'1' => TarEntryKind::Link(text("Link")),
        b'2' => TarEntryKind::Symlink(text("Link")),
        _ => TarEntryKind::Other,
    };
    let seconds = entry["Seconds"].as_i64().unwrap();
    ComparedEntry { path: text("Path"), kind, mode_and_owner, seconds, content: bytes("Content") }
}
