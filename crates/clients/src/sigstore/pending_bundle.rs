//! Signed bundles that are not attached yet. They are stored so that the next run completes them: a log may already have
//! their entries.

use std::path::{Path, PathBuf};

use quorate_system::files;
use quorate_types::oci::Digest;

/// The file of one bundle. `None` if there is no folder for state: then the bundle is not stored.
#[derive(Debug, Default)]
pub struct PendingBundleFile(Option<PathBuf>);

impl PendingBundleFile {
    /// The file for the statement with this digest.
    pub fn new(statement: &Digest) -> Self {
        Self(
            files::state_folder("unattached")
                .map(|folder| folder.join(format!("{}.json", statement.to_hex()))),
        )
    }

    /// The bundle that an earlier run stored. It is not verified.
    pub fn read(&self) -> Option<Vec<u8>> {
        files::read_file(self.0.as_deref()?).ok()
    }

    /// Stores a bundle. If that fails, the next run signs again.
    pub fn write(&self, bundle: &[u8]) {
        let Some(file) = &self.0 else { return };
        let folder = file.parent().map_or(Ok(()), std::fs::create_dir_all);
        if let Err(error) = folder.and_then(|()| files::write_file(file, bundle)) {
            tracing::debug!(file = %file.display(), %error, "a signed bundle is not stored");
        }
    }

    /// Deletes the file when the bundle is attached.
    pub fn remove(&self) {
        if let Some(file) = &self.0 {
            let _ = std::fs::remove_file(file);
        }
    }

    /// The file, if it exists.
    pub fn path(&self) -> Option<&Path> {
        self.0.as_deref().filter(|file| file.is_file())
    }
}
