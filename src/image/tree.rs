//! Computes the narHash of files and folders.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use crate::nix::NarHash;
use crate::nix::nar::NarHasher;

/// Bytes read at a time.
const READ_SIZE: usize = 1 << 18;
/// Limits the stack. No path that Nix supports can be nested deeper.
const MAX_DEPTH: usize = 1024;
/// The limit of Linux for symbolic links in a path.
const MAX_LINKS: usize = 40;

/// The store path to which a path such as `result` leads.
///
/// As in Nix, links are followed only until the store. A store path that is itself a link has its own
/// narHash.
///
/// # Errors
/// When a link is broken, or there are too many links.
pub fn store_path(path: &Path) -> io::Result<PathBuf> {
    let mut path = std::path::absolute(path)?;
    for _ in 0..MAX_LINKS {
        let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else {
            return fs::canonicalize(path);
        };
        let (folder, name) = (fs::canonicalize(folder)?, name.to_owned());
        path = folder.join(&name);
        let stored = folder.ends_with("nix/store") && is_store_name(&name);
        if stored || !fs::symlink_metadata(&path)?.is_symlink() {
            return Ok(path);
        }
        path = folder.join(fs::read_link(&path)?);
    }
    Err(io::Error::other("too many levels of symbolic links"))
}

/// Whether this is the name of a store path: 32 characters of base32, a dash, and a name.
fn is_store_name(name: &OsStr) -> bool {
    let (hash, rest) = name.as_encoded_bytes().split_at_checked(32).unwrap_or_default();
    hash.iter().all(|b| b.is_ascii_digit() || b.is_ascii_lowercase()) && rest.starts_with(b"-")
}

/// The narHash of a file, folder or symbolic link, as `nix hash path` prints it.
///
/// # Errors
/// When a file cannot be read, changes while it is read, has another type, or is nested more than 1024 levels
/// deep.
pub fn nar_hash(path: &Path) -> io::Result<NarHash> {
    let mut hasher = NarHasher::default();
    let mut buffer = vec![0; READ_SIZE];
    node(&mut hasher, path, &mut buffer, 0)?;
    Ok(hasher.finish())
}

fn node(hasher: &mut NarHasher, path: &Path, buffer: &mut [u8], depth: usize) -> io::Result<()> {
    let at = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
    let other = |why: &str| io::Error::other(format!("{}: {why}", path.display()));
    if depth > MAX_DEPTH {
        return Err(other("nested too deep"));
    }
    let metadata = fs::symlink_metadata(path).map_err(at)?;
    let kind = metadata.file_type();
    if kind.is_symlink() {
        hasher.add_symlink(bytes_of(fs::read_link(path).map_err(at)?.as_os_str()));
    } else if kind.is_dir() {
        let mut names = fs::read_dir(path)
            .and_then(|entries| entries.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>())
            .map_err(at)?;
        names.sort_by(|a, b| bytes_of(a).cmp(bytes_of(b)));
        hasher.begin_directory();
        for name in names {
            hasher.begin_entry(bytes_of(&name));
            node(hasher, &path.join(&name), buffer, depth + 1)?;
            hasher.end_entry();
        }
        hasher.end_directory();
    } else if kind.is_file() {
        let mut file = File::open(path).map_err(at)?;
        let length = metadata.len();
        hasher.begin_file(is_executable(&metadata), length);
        let mut left = length;
        loop {
            let read = file.read(buffer).map_err(at)?;
            if read == 0 {
                break;
            }
            left = left.checked_sub(read as u64).ok_or_else(|| other("grew while it was read"))?;
            hasher.add_content(&buffer[..read]);
        }
        if left > 0 {
            return Err(other("shrank while it was read"));
        }
        hasher.end_file(length);
    } else {
        return Err(other("is neither a file, a directory nor a symbolic link"));
    }
    Ok(())
}

#[cfg(unix)]
pub(super) fn bytes_of(name: &std::ffi::OsStr) -> &[u8] {
    std::os::unix::ffi::OsStrExt::as_bytes(name)
}
#[cfg(not(unix))]
pub(super) fn bytes_of(name: &std::ffi::OsStr) -> &[u8] {
    name.as_encoded_bytes()
}

/// Like Nix, only checks the permission of the owner.
#[cfg(unix)]
fn is_executable(metadata: &Metadata) -> bool {
    std::os::unix::fs::PermissionsExt::mode(&metadata.permissions()) & 0o100 != 0
}
#[cfg(not(unix))]
fn is_executable(_: &Metadata) -> bool {
    false
}
