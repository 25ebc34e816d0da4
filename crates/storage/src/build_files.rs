//! The files to which a build result may lead (invariant 10).
//!
//! The code that was built chooses the paths and links in its result, and the job that reads them has secrets.
//!
//! The paths of an image JSON must stay in `nix/store` below `--store-root`. A result in a Nix store must stay in that
//! store.

use std::io;
use std::path::{Path, PathBuf};

use crate::tree::{is_store_path, resolve_store_path};

/// The kind of the error for a path that leads outside. Linux reports it for `RESOLVE_BENEATH` too.
const LEADS_OUTSIDE: io::ErrorKind = io::ErrorKind::CrossesDevices;

pub(crate) const LEADS_OUTSIDE_HINT: &str = "the build may be trying to read a secret of this machine, so find out what wrote \
    this path. If it is intended, let the build copy the file into its result";

/// How a link at the end of a path is treated. Links among its parent folders are always followed.
#[derive(Clone, Copy)]
pub(crate) enum LastLink {
    Follow,
    Keep,
}

/// Finds the files that a build result names.
#[derive(Clone)]
pub(crate) struct BuildFiles {
    /// All paths begin here, also absolute ones.
    root: PathBuf,
    /// No path may lead out of this folder.
    boundary: PathBuf,
}

impl BuildFiles {
    /// The Nix store below `--store-root`, or the store that contains the image JSON. nix2container only names store paths.
    pub(crate) fn for_image_json(json: &Path, store_root: &Path) -> Self {
        let root = resolve_folder(store_root);
        let store = find_nix_store(json).filter(|store| store.starts_with(&root));
        Self { boundary: store.unwrap_or_else(|| root.join("nix/store")), root }
    }

    /// The files of an OCI layout. In a Nix store, they may be in other store paths.
    pub(crate) fn for_layout(folder: &Path) -> Self {
        let root = resolve_folder(folder);
        Self { boundary: find_nix_store(folder).unwrap_or_else(|| root.clone()), root }
    }

    /// The place of a path on this machine. Fails if `..` or a link leads out of the build's files.
    pub(crate) fn resolve(&self, path: &Path, last_link: LastLink) -> io::Result<PathBuf> {
        resolve_within(&self.boundary, &self.root.join(path.strip_prefix("/").unwrap_or(path)), last_link)
    }

    /// The place and the size of a regular file. A pipe would block, and a device is no part of a build.
    pub(crate) fn find_regular_file(&self, path: &Path) -> io::Result<(PathBuf, u64)> {
        let on_disk = self.resolve(path, LastLink::Follow)?;
        let metadata = on_disk.metadata()?;
        if !metadata.is_file() {
            return Err(io::Error::other(format!("{} is not a file", path.display())));
        }
        Ok((on_disk, metadata.len()))
    }

    /// Refuses a path that leads outside before any layer is read. The path may be missing, because not each layer is read.
    pub(crate) fn check(&self, path: &Path, last_link: LastLink) -> io::Result<()> {
        match self.resolve(path, last_link) {
            Err(error) if leads_outside(&error) => Err(error),
            _ => Ok(()),
        }
    }
}

/// Fails if `result` is a store path that is itself a link to a file outside its store.
pub(crate) fn check_stays_in_nix_store(result: &Path) -> io::Result<()> {
    let Some(store) = find_nix_store(result) else { return Ok(()) };
    resolve_within(&store, result, LastLink::Follow).map(|_| ())
}

pub(crate) fn leads_outside(error: &io::Error) -> bool {
    error.kind() == LEADS_OUTSIDE
}

fn resolve_within(boundary: &Path, path: &Path, last_link: LastLink) -> io::Result<PathBuf> {
    let resolved = match (last_link, path.parent(), path.file_name()) {
        (LastLink::Keep, Some(folder), Some(name)) => folder.canonicalize().map(|folder| folder.join(name)),
        _ => path.canonicalize(),
    };
    let resolved =
        resolved.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;

    if resolved.starts_with(boundary) {
        return Ok(resolved);
    }
    Err(io::Error::new(LEADS_OUTSIDE, format!("`{}` leads out of `{}`", path.display(), boundary.display())))
}

/// The path of a folder without links. If the folder is missing, no path below it can be resolved either.
fn resolve_folder(folder: &Path) -> PathBuf {
    // Each path would begin with an empty one.
    let folder = Path::new(".").join(folder);
    folder.canonicalize().unwrap_or(folder)
}

/// The Nix store that contains a build result.
fn find_nix_store(result: &Path) -> Option<PathBuf> {
    let resolved = resolve_store_path(result).ok()?;
    resolved.ancestors().find(|path| is_store_path(path))?.parent().map(Path::to_owned)
}
