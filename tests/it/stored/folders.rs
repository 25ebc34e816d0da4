//! The folders with the stored files of the releases.

use std::path::{Path, PathBuf};

use super::workspace;

/// The commits of the releases that have a folder of stored files.
const RELEASES: [&str; 8] =
    ["af3bda1", "eafd272", "680d4ad", "f11bfe7", "2bfd921", "5dcaff4", "4cb4cfa3", "02426c39"];

/// The folder of each release.
pub(crate) fn release_folders() -> impl Iterator<Item = PathBuf> {
    RELEASES.into_iter().map(|release| workspace::stored_folder().join(release))
}

/// The folder of `first`, and of each later release.
pub(super) fn releases_since(first: &str) -> impl Iterator<Item = PathBuf> {
    release_folders().skip(RELEASES.iter().position(|release| *release == first).unwrap())
}

/// Whether this is the folder of `first`, or of a later release.
pub(super) fn is_since(release: &Path, first: &str) -> bool {
    releases_since(first).any(|folder| folder == release)
}
