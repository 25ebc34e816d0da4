//! Computes the narHash of files and folders.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io::{self, Read as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_image::nix::nar::NarHasher;
use quorate_types::nix::NarHash;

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
pub fn resolve_store_path(path: &Path) -> io::Result<PathBuf> {
    let mut path = std::path::absolute(path)?;
    for _ in 0..MAX_LINKS {
        let (Some(folder), Some(name)) = (path.parent(), path.file_name()) else {
            return fs::canonicalize(path);
        };

        let folder = fs::canonicalize(folder)?;
        path = folder.join(name);
        if is_store_path(&path) || !fs::symlink_metadata(&path)?.is_symlink() {
            return Ok(path);
        }

        path = folder.join(fs::read_link(&path)?);
    }

    Err(io::Error::other("too many levels of symbolic links"))
}

/// Whether a path without links is an entry of a Nix store.
pub(crate) fn is_store_path(path: &Path) -> bool {
    path.parent().is_some_and(|folder| folder.ends_with("nix/store"))
        && path.file_name().is_some_and(is_store_name)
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
pub fn compute_nar_hash(path: &Path) -> io::Result<NarHash> {
    let mut hasher = NarHasher::default();
    let mut buffer = vec![0; READ_SIZE];
    hash_nar_node(&mut hasher, path, &mut buffer, 0)?;
    Ok(hasher.finish())
}

fn hash_nar_node(hasher: &mut NarHasher, path: &Path, buffer: &mut [u8], depth: usize) -> io::Result<()> {
    let with_path = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
    let path_error = |why: &str| io::Error::other(format!("{}: {why}", path.display()));
    if depth > MAX_DEPTH {
        return Err(path_error("nested too deep"));
    }

    let metadata = fs::symlink_metadata(path).map_err(with_path)?;
    let kind = metadata.file_type();
    if kind.is_symlink() {
        hasher.add_symlink(fs::read_link(path).map_err(with_path)?.as_os_str().as_bytes());
    } else if kind.is_dir() {
        let mut names = fs::read_dir(path)
            .and_then(|entries| entries.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>())
            .map_err(with_path)?;
        names.sort_by(|a, b| a.as_bytes().cmp(b.as_bytes()));

        hasher.begin_directory();
        for name in names {
            hasher.begin_entry(name.as_bytes());
            hash_nar_node(hasher, &path.join(&name), buffer, depth + 1)?;
            hasher.end_entry();
        }
        hasher.end_directory();
    } else if kind.is_file() {
        let mut file = File::open(path).map_err(with_path)?;
        let length = metadata.len();
        hasher.begin_file(is_executable(&metadata), length);

        let mut bytes_left = length;
        loop {
            let read = file.read(buffer).map_err(with_path)?;
            if read == 0 {
                break;
            }
            bytes_left =
                bytes_left.checked_sub(read as u64).ok_or_else(|| path_error("grew while it was read"))?;
            hasher.add_content(&buffer[..read]);
        }
        if bytes_left > 0 {
            return Err(path_error("shrank while it was read"));
        }

        hasher.end_file(length);
    } else {
        return Err(path_error("is neither a file, a directory nor a symbolic link"));
    }

    Ok(())
}

/// Like Nix, only checks the permission of the owner.
fn is_executable(metadata: &Metadata) -> bool {
    metadata.permissions().mode() & 0o100 != 0
}
