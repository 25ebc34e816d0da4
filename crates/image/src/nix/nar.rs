//! Nix archives (NAR). The SHA-256 of this format is the narHash.
//!
//! The format is that of `nix-store --dump`. Each string begins with its length as a 64-bit little-endian
//! number, and is padded with zeros to a multiple of eight bytes.

use quorate_types::nix::NarHash;
use ring::digest::{Context, SHA256};

/// Computes the narHash of a file tree. The caller reports the tree in order.
///
/// The entries of a directory come between [`NarHasher::begin_directory`] and [`NarHasher::end_directory`]. Each one begins
/// with [`NarHasher::begin_entry`] and ends with [`NarHasher::end_entry`].
pub struct NarHasher(Context);

impl Default for NarHasher {
    fn default() -> Self {
        let mut hasher = Self(Context::new(&SHA256));
        hasher.write_string(b"nix-archive-1");
        hasher
    }
}

impl NarHasher {
    /// Begins a regular file of `length` bytes. [`NarHasher::add_content`] and [`NarHasher::end_file`] follow.
    pub fn begin_file(&mut self, executable: bool, length: u64) {
        self.write_strings(&[b"(", b"type", b"regular"]);
        if executable {
            self.write_strings(&[b"executable", b""]);
        }
        self.write_string(b"contents");
        self.0.update(&length.to_le_bytes());
    }

    /// Adds the next bytes of the file.
    pub fn add_content(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    /// Ends the file of `length` bytes.
    pub fn end_file(&mut self, length: u64) {
        self.write_padding(length);
        self.write_string(b")");
    }

    /// Adds a symbolic link to `target`.
    pub fn add_symlink(&mut self, target: &[u8]) {
        self.write_strings(&[b"(", b"type", b"symlink", b"target", target, b")"]);
    }

    /// Begins a directory.
    pub fn begin_directory(&mut self) {
        self.write_strings(&[b"(", b"type", b"directory"]);
    }

    /// Begins an entry of the directory. Entries must come in the byte order of their names.
    pub fn begin_entry(&mut self, name: &[u8]) {
        self.write_strings(&[b"entry", b"(", b"name", name, b"node"]);
    }

    /// Ends an entry of the directory.
    pub fn end_entry(&mut self) {
        self.write_string(b")");
    }

    /// Ends the directory.
    pub fn end_directory(&mut self) {
        self.write_string(b")");
    }

    /// The narHash of the tree.
    pub fn finish(self) -> NarHash {
        let mut hash = [0; 32];
        hash.copy_from_slice(self.0.finish().as_ref());
        NarHash::from_bytes(hash)
    }

    fn write_strings(&mut self, strings: &[&[u8]]) {
        for string in strings {
            self.write_string(string);
        }
    }

    fn write_string(&mut self, bytes: &[u8]) {
        let length = bytes.len() as u64;
        self.0.update(&length.to_le_bytes());
        self.0.update(bytes);
        self.write_padding(length);
    }

    fn write_padding(&mut self, length: u64) {
        let pad = (8 - length % 8) % 8;
        // `pad` is less than eight.
        self.0.update(&[0; 8][..usize::try_from(pad).unwrap_or(0)]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_directory_has_the_hash_that_nix_prints() {
        let mut nar = NarHasher::default();
        nar.begin_directory();
        nar.end_directory();
        assert_eq!(nar.finish().to_string(), "sha256-pQpattmS9VmO3ZIQUFn66az8GSmB4IvYhTTCFn6SUmo=");
    }
}
