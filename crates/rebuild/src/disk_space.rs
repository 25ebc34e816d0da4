//! Keeps disk space free for builds.

use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_system::messages::Messages;
use quorate_types::error::Error;

use crate::free_space::count_free_bytes;
use crate::machine::{BuildMachine, BuildRecipe};
use crate::removal::warn_if_not_removed;
use crate::unwritable::FOLDER_OPTIONS;

const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const MB: u64 = 1_000_000;
const GB: u64 = 1_000 * MB;
/// With less space, even the search for work may fail.
const NEARLY_FULL_BELOW: u64 = 100 * MB;

/// The files of earlier builds that no vote needs. Each list begins with the oldest files.
#[derive(Default)]
pub struct RemovableFiles {
    /// Failed builds, and logs.
    pub leftovers: Vec<PathBuf>,
    /// The folders of the building half for jobs that are no longer open.
    pub old_results: Vec<PathBuf>,
    /// The images of each job whose builds differ. A person may still want to compare them.
    pub differences: Vec<Vec<PathBuf>>,
}

impl BuildMachine {
    fn bytes_to_start(&self) -> u64 {
        self.min_free_gb.saturating_mul(GB).max(MB)
    }

    /// A running build is stopped when only a tenth of `min_free_gb` is left.
    fn bytes_to_continue(&self) -> u64 {
        (self.bytes_to_start() / 10).max(MB)
    }

    /// Fails if a disk that a build would fill has less than `min_free_gb`.
    pub fn require_space_to_start(&self, builds: &Path) -> Result<(), Error> {
        self.require_free_bytes(builds, self.bytes_to_start())
    }

    pub(crate) fn require_space_to_continue(&self, builds: &Path) -> Result<(), Error> {
        self.require_free_bytes(builds, self.bytes_to_continue())
    }

    /// Returns an error as soon as a running build must stop.
    pub(crate) async fn wait_for_full_disk(&self, builds: &Path) -> Error {
        loop {
            tokio::time::sleep(DISK_CHECK_INTERVAL).await;
            if let Err(error) = self.require_space_to_continue(builds) {
                return error;
            }
        }
    }

    /// Removes files from each disk that has less than `min_free_gb`. The files that are easiest to spare go first.
    pub async fn free_space(&self, removable: &RemovableFiles, messages: &dyn Messages) {
        let count_missing_bytes =
            |path: &Path| count_free_bytes(path).map_or(0, |free| self.bytes_to_start().saturating_sub(free));
        // The path itself may be a link to another disk.
        let lacks_space = |path: &Path| path.parent().is_some_and(|folder| count_missing_bytes(folder) > 0);

        for path in removable.leftovers.iter().chain(&removable.old_results) {
            if lacks_space(path) {
                warn_if_not_removed(self.remove_folder(path, messages).await, messages);
            }
        }

        if let BuildRecipe::Flake(flake) = &self.recipe {
            let freed =
                Box::pin(flake.free_space(self.sandbox.as_ref(), count_missing_bytes, messages)).await;
            warn_if_not_removed(freed, messages);
        }

        for images in &removable.differences {
            if images.iter().any(|image| lacks_space(image)) {
                messages.note("the images of an earlier difference are removed, to free disk space");
                for image in images {
                    warn_if_not_removed(self.remove_folder(image, messages).await, messages);
                }
            }
        }
    }

    fn require_free_bytes(&self, builds: &Path, bytes: u64) -> Result<(), Error> {
        let nix_folders = match &self.recipe {
            BuildRecipe::Flake(flake) => flake.list_filled_folders(),
            BuildRecipe::Command(_) => Vec::new(),
        };
        for folder in nix_folders.iter().map(PathBuf::as_path).chain([builds]) {
            if let Some(free) = count_free_bytes(folder)
                && free < bytes
            {
                let problem = format!("only {} MB are free in `{}`", free / MB, folder.display());
                return Err(Error::undecided(problem).hint(format!(
                    "free some disk space, or choose another place with {FOLDER_OPTIONS}; `--min-free` is {} GB",
                    self.min_free_gb
                )));
            }
        }
        Ok(())
    }
}

/// Whether the disk of a folder may be too full for a git fetch, or for the state.
pub fn is_nearly_full(folder: &Path) -> bool {
    count_free_bytes(folder).is_some_and(|free| free < NEARLY_FULL_BELOW)
}
