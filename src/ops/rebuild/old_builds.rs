//! Removes the files of earlier builds: after some time, or if disk space is missing.

use std::fs;
use std::path::PathBuf;

use jiff::SignedDuration;
use quorate_rebuild::disk_space::RemovableFiles;
use quorate_rebuild::machine::BuildMachine;
use quorate_rebuild::output::BuildFolder;
use quorate_rebuild::removal::{discard_folder, warn_if_not_removed};
use quorate_rebuild::state::RebuildState;
use quorate_system::{clock, files};
use quorate_types::error::Error;

use super::RebuildRun;
use super::run::{FIRST_BUILD, SECOND_BUILD};

/// A build that no run has needed for this long is removed, with its images.
const REMOVE_UNUSED_BUILD_AFTER: SignedDuration = SignedDuration::from_hours(30 * 24);

impl RebuildRun<'_> {
    pub(super) async fn forget_old_builds(&self, state: &mut RebuildState) {
        let now = clock::now();
        state.new_tags.retain(|_, seen| {
            now.duration_since(*seen) < REMOVE_UNUSED_BUILD_AFTER
                || self.scope.since.includes_time(seen.as_second(), now)
        });

        let is_old =
            |used| !self.dry_run && (self.retry || now.duration_since(used) > REMOVE_UNUSED_BUILD_AFTER);
        for (id, _) in state.builds.iter().filter(|(_, record)| is_old(record.used)) {
            warn_if_not_removed(
                discard_folder(&self.published_folder.join(id), self.messages),
                self.messages,
            );
            warn_if_not_removed(self.remove_builds(id).await, self.messages);
        }
        state.builds.retain(|_, record| !is_old(record.used));
    }

    /// Removes the builds of a job, unless they belong to the building half.
    pub(super) async fn remove_builds(&self, id: &str) -> Result<(), Error> {
        match &self.machine {
            Some(machine) => machine.remove_folder(&self.builds_folder.join(id), self.messages).await,
            None => Ok(()),
        }
    }

    /// Frees the space for a build of the job `current_id`. Fails if it is not enough.
    pub(super) async fn make_space_for_build(
        &self,
        machine: &BuildMachine,
        state: &RebuildState,
        current_id: &str,
    ) -> Result<(), Error> {
        if machine.require_space_to_start(&self.builds_folder).is_err() {
            let leftovers = self.list_leftovers(state);
            let differences = self.list_images_of_differences(state, current_id);
            machine.free_space(&RemovableFiles { leftovers, differences }, self.messages).await;
        }
        machine.require_space_to_start(&self.builds_folder)
    }

    /// Gives the space of a build back to the machine. The report still needs its log, and the images of differences only
    /// yield to another build.
    pub(super) async fn free_space_after_build(
        &self,
        machine: &BuildMachine,
        state: &RebuildState,
        built: &BuildFolder,
    ) {
        if machine.require_space_to_start(&self.builds_folder).is_err() {
            let mut leftovers = self.list_leftovers(state);
            leftovers.retain(|path| *path != built.log_path());
            machine.free_space(&RemovableFiles { leftovers, differences: Vec::new() }, self.messages).await;
        }
    }

    /// The failed builds and the logs, oldest first. Only the state shows which folders `rebuild` has created (invariant 45).
    fn list_leftovers(&self, state: &RebuildState) -> Vec<PathBuf> {
        let mut folders: Vec<BuildFolder> =
            state.builds.keys().flat_map(|id| self.list_build_folders(id)).collect();
        folders.sort_by_cached_key(BuildFolder::read_end_time);

        let paths =
            folders.iter().flat_map(|folder| folder.list_leftovers().into_iter().chain([folder.log_path()]));
        paths.filter(|path| !files::is_absent(path)).collect()
    }

    /// The built and the published images of each other job whose results are stored, oldest first. The results and the causes
    /// stay, so that the difference is still reported without a new build.
    fn list_images_of_differences(&self, state: &RebuildState, current_id: &str) -> Vec<Vec<PathBuf>> {
        // The results of the building half wait for `--sign-only`.
        if self.sign.is_none() {
            return Vec::new();
        }

        let mut jobs = Vec::new();
        for (id, record) in state.builds.iter().filter(|(id, _)| *id != current_id) {
            let folders = self.list_build_folders(id);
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

    pub(super) fn list_build_folders(&self, id: &str) -> [BuildFolder; 2] {
        [FIRST_BUILD, SECOND_BUILD].map(|number| BuildFolder::new(&self.builds_folder, id, number))
    }
}
