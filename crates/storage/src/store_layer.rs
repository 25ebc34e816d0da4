//! Writes the layer that nix2container makes of store paths.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io::{self, Read as _, Write};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_image::nix::header::LayerEntryKind;
use quorate_image::nix::layer::{LayerEntries, StorePath};

use crate::build_files::{BuildFiles, LastLink};

/// Bytes read at a time.
const READ_SIZE: usize = 1 << 18;
/// Limits the stack. No path on Linux can be nested deeper.
const MAX_DEPTH: usize = 1024;
/// The size of a block in a tar archive.
const TAR_BLOCK_BYTES: u64 = 512;
/// The two empty blocks at the end of a tar archive.
const TAR_END_BLOCKS: [u8; 1024] = [0; 1024];

/// Writes the tar archive of some store paths. Links stay links.
///
/// # Errors
/// When a file cannot be read, changes while it is read, or cannot be in a layer.
pub(crate) fn write_store_layer(
    paths: &[StorePath],
    files: &BuildFiles,
    output: &mut impl Write,
) -> io::Result<()> {
    let mut entries = LayerEntries::default();
    for path in paths {
        let on_disk = files.resolve(Path::new(&path.path), LastLink::Keep)?;
        collect_tar_entries(&mut entries, path, &on_disk, Path::new(&path.path), 0)?;
    }

    let mut buffer = vec![0; READ_SIZE];
    entries.write_each(&mut |header, content| {
        output.write_all(header)?;
        let Some((source, size)) = content else { return Ok(()) };
        write_padded_file(
            &files.resolve(&path_from_bytes(source), LastLink::Follow)?,
            size,
            &mut buffer,
            output,
        )
    })?;

    output.write_all(&TAR_END_BLOCKS)
}

/// Writes the content of a file of `size` bytes, and fills its last tar block with zeros.
fn write_padded_file(source: &Path, size: u64, buffer: &mut [u8], output: &mut impl Write) -> io::Result<()> {
    let with_path = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", source.display()));
    let mut file = File::open(source).map_err(with_path)?;

    let mut bytes_left = size;
    loop {
        let read = file.read(buffer).map_err(with_path)?;
        if read == 0 {
            break;
        }
        bytes_left = bytes_left
            .checked_sub(read as u64)
            .ok_or_else(|| with_path(io::Error::other("grew while it was read")))?;
        output.write_all(buffer.get(..read).unwrap_or_default())?;
    }
    if bytes_left > 0 {
        return Err(with_path(io::Error::other("shrank while it was read")));
    }

    let padding = usize::try_from((TAR_BLOCK_BYTES - size % TAR_BLOCK_BYTES) % TAR_BLOCK_BYTES).unwrap_or(0);
    output.write_all(TAR_END_BLOCKS.get(..padding).unwrap_or_default())
}

fn collect_tar_entries(
    entries: &mut LayerEntries,
    store_path: &StorePath,
    on_disk: &Path,
    path: &Path,
    depth: usize,
) -> io::Result<()> {
    let with_path =
        |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", on_disk.display()));
    if depth > MAX_DEPTH {
        return Err(with_path(io::Error::other("nested too deep")));
    }

    let metadata = fs::symlink_metadata(on_disk).map_err(with_path)?;
    let file_type = metadata.file_type();
    let is_dir = file_type.is_dir();
    let kind = if file_type.is_symlink() {
        LayerEntryKind::Symlink(fs::read_link(on_disk).map_err(with_path)?.as_os_str().as_bytes().to_vec())
    } else if is_dir {
        LayerEntryKind::Directory
    } else if file_type.is_file() {
        LayerEntryKind::File(metadata.len())
    } else {
        return Err(with_path(io::Error::other("is neither a file, a directory nor a symbolic link")));
    };

    entries
        .add(store_path, path.as_os_str().as_bytes(), kind, permission_bits(&metadata))
        .map_err(|error| with_path(io::Error::other(error)))?;

    if is_dir {
        for entry in fs::read_dir(on_disk).map_err(with_path)? {
            let name = entry.map_err(with_path)?.file_name();
            collect_tar_entries(entries, store_path, &on_disk.join(&name), &path.join(&name), depth + 1)?;
        }
    }

    Ok(())
}

fn path_from_bytes(bytes: &[u8]) -> PathBuf {
    OsStr::from_bytes(bytes).into()
}

fn permission_bits(metadata: &Metadata) -> u32 {
    metadata.permissions().mode() & 0o7777
}
