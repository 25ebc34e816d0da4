//! Reads and updates the files of this repository.

use std::fs;
use std::path::{Path, PathBuf};

use crate::print_notice;

/// The entries of a folder in order, without the files that editors and file managers leave there.
pub fn list_folder(folder: impl AsRef<Path>) -> Vec<PathBuf> {
    let folder = folder.as_ref();
    let entries = fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));

    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| !is_stray_file(&path.file_name().unwrap().to_string_lossy()));
    paths.sort();
    paths
}

/// The names in [`list_folder`].
pub fn list_names(folder: impl AsRef<Path>) -> Vec<String> {
    list_folder(folder).iter().map(|path| path.file_name().unwrap().to_str().unwrap().to_owned()).collect()
}

/// All files below a path, without those of editors and file managers.
pub fn list_files_below(path: &Path) -> Vec<PathBuf> {
    if path.is_file() {
        return vec![path.to_owned()];
    }
    list_folder(path).iter().flat_map(|entry| list_files_below(entry)).collect()
}

/// The pages in all folders of the manual, as sorted paths below `docs`. Fails if there are too few, so that no test of all pages
/// passes without reading them.
pub fn list_manual_pages() -> Vec<String> {
    const MIN_PAGES: usize = 76;

    let manual = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    let files =
        list_files_below(&manual).into_iter().filter(|file| file.extension().is_some_and(|end| end == "md"));
    let mut pages: Vec<String> =
        files.map(|file| file.strip_prefix(&manual).unwrap().display().to_string()).collect();
    pages.sort();

    assert!(pages.len() >= MIN_PAGES, "the manual has only these pages: {pages:?}");
    pages
}

/// Whether this is the name of a swap file, a lock, a backup, or the settings of a file manager.
fn is_stray_file(name: &str) -> bool {
    name.starts_with(['.', '#'])
        || ["~", ".bak", ".orig", ".swp", ".tmp"].iter().any(|ending| name.ends_with(ending))
        || ["Thumbs.db", "desktop.ini"].contains(&name)
}

/// Whether tests may write their generated files into the repository.
pub fn is_update_requested() -> bool {
    std::env::var("UPDATE_GENERATED").is_ok_and(|value| value == "1")
}

/// Runs a generator if [`is_update_requested`]. `--include-ignored` also starts such tests, and must not replace expected results.
pub fn update_if_requested(what: &str, write: impl FnOnce()) {
    if is_update_requested() {
        write();
    } else {
        print_notice(&format!("{what} are only written with UPDATE_GENERATED=1"));
    }
}
