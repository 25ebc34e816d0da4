//! Compares narHashes with another implementation of the NAR format, on generated trees.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

use proptest::prelude::*;
use quorate_storage::tree::compute_nar_hash;
use quorate_types::nix::NarHash;
use quorate_types::oci::Digest;

#[derive(Debug, Clone)]
enum Node {
    File { content: Vec<u8>, executable: bool },
    Link(String),
    Directory(Vec<(String, Node)>),
}

fn any_name() -> impl Strategy<Value = String> {
    // Names whose order differs between bytes and letters, and unusual names.
    prop_oneof!["[a-zA-Z0-9._-]{1,12}", "[~äßé ()+]{1,6}"].prop_filter("a name", |n| n != "." && n != "..")
}

fn any_node() -> impl Strategy<Value = Node> {
    let leaf = prop_oneof![
        (prop::collection::vec(any::<u8>(), 0..40), any::<bool>())
            .prop_map(|(content, executable)| Node::File { content, executable }),
        "[a-z/.]{1,20}".prop_map(Node::Link),
        Just(Node::Directory(Vec::new())),
    ];
    leaf.prop_recursive(4, 24, 6, |inner| {
        prop::collection::btree_map(any_name(), inner, 0..6)
            .prop_map(|entries| Node::Directory(entries.into_iter().collect()))
    })
}

fn write_node(path: &Path, node: &Node) {
    match node {
        Node::File { content, executable } => {
            fs::write(path, content).unwrap();
            let mode = if *executable { 0o755 } else { 0o644 };
            fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
        }
        Node::Link(target) => symlink(target, path).unwrap(),
        Node::Directory(entries) => {
            fs::create_dir(path).unwrap();
            for (name, node) in entries {
                // On macOS, names that differ only in case are one file.
                if fs::symlink_metadata(path.join(name)).is_err() {
                    write_node(&path.join(name), node);
                }
            }
        }
    }
}

fn reference_hash(path: &Path) -> NarHash {
    let mut nar = nix_nar::Encoder::new(path).unwrap();
    let mut bytes = Vec::new();
    std::io::copy(&mut nar, &mut bytes).unwrap();
    NarHash::from_bytes(*Digest::of(&bytes).as_bytes())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn both_implementations_agree(node in any_node()) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("tree");
        write_node(&path, &node);
        prop_assert_eq!(compute_nar_hash(&path).unwrap(), reference_hash(&path));
    }
}

#[test]
fn padding_is_right_around_eight() {
    let folder = tempfile::tempdir().unwrap();
    for length in [0, 1, 7, 8, 9, 15, 16, 17, (1 << 18) - 1, 1 << 18, (1 << 18) + 1] {
        let path = folder.path().join(length.to_string());
        fs::write(&path, vec![7; length]).unwrap();
        assert_eq!(compute_nar_hash(&path).unwrap(), reference_hash(&path), "{length} bytes");
    }
}

#[test]
fn sockets_and_missing_files_are_errors() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("socket");
    let _listener = std::os::unix::net::UnixListener::bind(&socket).unwrap();
    assert!(compute_nar_hash(&socket).unwrap_err().to_string().contains("neither a file"));
    assert!(compute_nar_hash(&folder.path().join("absent")).unwrap_err().to_string().contains("absent"));
}

#[test]
#[cfg_attr(target_os = "macos", ignore = "APFS refuses names that are not UTF-8")]
fn names_that_are_not_utf8_are_hashed_by_their_bytes() {
    use std::os::unix::ffi::OsStrExt as _;
    let folder = tempfile::tempdir().unwrap();
    let tree = folder.path().join("tree");
    fs::create_dir(&tree).unwrap();
    for name in [&b"\xff\xfe"[..], b"\x80", b"z", "ä".as_bytes()] {
        fs::write(tree.join(std::ffi::OsStr::from_bytes(name)), name).unwrap();
    }
    // From `nix-store --dump | sha256sum` of Nix 2.8. `tests/peers/builds/nar.rs` runs Nix itself.
    assert_eq!(
        compute_nar_hash(&tree).unwrap().to_string(),
        "sha256-rPiJNffRtwZ69r6C2KJM/HnJPS8CPBS0KHeYtHKb/F0="
    );
}
