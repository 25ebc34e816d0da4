//! Chooses the files of earlier builds that are removed if disk space is missing.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_rebuild::disk_space::{RemovableFiles, is_nearly_full};
use quorate_rebuild::machine::BuildMachine;
use quorate_rebuild::output::BuildFolder;
use quorate_rebuild::state::{RebuildState, StateFolder};
use quorate_system::files;
use quorate_system::messages::Messages;
use quorate_types::error::Error;

/// The numbers of the two builds of a job.
pub(super) const FIRST_BUILD: usize = 1;
pub(super) const SECOND_BUILD: usize = 2;

/// The files that earlier builds have left.
pub(crate) struct KeptBuilds<'a> {
    pub(crate) builds_folder: &'a Path,
    pub(crate) published_folder: &'a Path,
    pub(crate) is_building_half: bool,
    /// Only the search for work shows which results of the building half are old.
    pub(crate) old_results: Vec<PathBuf>,
    pub(crate) messages: &'a dyn Messages,
}

impl KeptBuilds<'_> {
    /// Frees a disk on which the run could not even look for work.
    pub(crate) async fn make_space_for_search(
        &self,
        machine: &BuildMachine,
        folder: &StateFolder,
    ) -> Result<(), Error> {
        if is_nearly_full(folder.path()) {
            // The garbage collector of Nix reads the store.
            machine.prepare(self.messages)?;
            machine.free_space(&self.list_removable_files(&folder.state, None), self.messages).await;
        }
        Ok(())
    }

    /// Frees the space for a build of the job `current_id`. Fails if it is not enough.
    pub(super) async fn make_space_for_build(
        &self,
        machine: &BuildMachine,
        state: &RebuildState,
        current_id: &str,
    ) -> Result<(), Error> {
        if machine.require_space_to_start(self.builds_folder).is_err() {
            machine.free_space(&self.list_removable_files(state, Some(current_id)), self.messages).await;
        }
        machine.require_space_to_start(self.builds_folder)
    }

    /// Gives the space of a build back to the machine. The report still needs its log, and the images of differences only
    /// yield to another build.
    pub(super) async fn free_space_after_build(
        &self,
        machine: &BuildMachine,
        state: &RebuildState,
        built: &BuildFolder,
    ) {
        if machine.require_space_to_start(self.builds_folder).is_err() {
            let mut removable = self.list_removable_files(state, None);
            removable.leftovers.retain(|path| *path != built.log_path());
            removable.differences.clear();
            machine.free_space(&removable, self.messages).await;
        }
    }

    fn list_removable_files(&self, state: &RebuildState, current_id: Option<&str>) -> RemovableFiles {
        RemovableFiles {
            leftovers: self.list_leftovers(state),
            old_results: self.old_results.clone(),
            differences: self.list_images_of_differences(state, current_id),
        }
    }

    /// The failed builds and the logs, oldest first. The state shows which folders `rebuild` has created (invariant 45).
    fn list_leftovers(&self, state: &RebuildState) -> Vec<PathBuf> {
        let folders = state.builds.keys().flat_map(|id| list_build_folders(self.builds_folder, id));
        let mut folders: Vec<BuildFolder> = folders.filter(BuildFolder::is_real_folder).collect();
        folders.sort_by_cached_key(BuildFolder::read_end_time);

        let paths =
            folders.iter().flat_map(|folder| folder.list_leftovers().into_iter().chain([folder.log_path()]));
        paths.filter(|path| !files::is_absent(path)).collect()
    }

    /// The built and the published images of each other job whose results are stored, oldest first. The results, the markers
    /// and the causes stay, so that the difference is still reported without a new build.
    fn list_images_of_differences(
        &self,
        state: &RebuildState,
        current_id: Option<&str>,
    ) -> Vec<Vec<PathBuf>> {
        // The results of the building half wait for `--sign-only`.
        if self.is_building_half {
            return Vec::new();
        }

        let mut jobs = Vec::new();
        for (id, record) in state.builds.iter().filter(|(id, _)| Some(id.as_str()) != current_id) {
            let folders = list_build_folders(self.builds_folder, id);
            let stored =
                folders.iter().zip(FIRST_BUILD..).filter(|(_, number)| record.result(*number).is_some());
            let built = stored.flat_map(|(folder, _)| folder.list_result_files());
            let published = fs::read_dir(self.published_folder.join(id)).into_iter().flatten().flatten();
            let layouts = published.map(|entry| entry.path()).filter(|path| path.is_dir());

            let images: Vec<PathBuf> = built.chain(layouts).filter(|path| !files::is_absent(path)).collect();
            jobs.push((folders[0].read_end_time(), images));
        }
        jobs.sort();
        jobs.into_iter().map(|(_, images)| images).collect()
    }
}

pub(super) fn list_build_folders(builds: &Path, id: &str) -> [BuildFolder; 2] {
    [FIRST_BUILD, SECOND_BUILD].map(|number| BuildFolder::new(builds, id, number))
}
