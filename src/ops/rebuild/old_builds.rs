//! Finds and removes the builds that no run needs any more.

use std::collections::BTreeSet;
use std::path::PathBuf;

use jiff::SignedDuration;
use quorate_rebuild::job_folder::JobFolder;
use quorate_rebuild::removal::{discard_folder, warn_if_not_removed};
use quorate_rebuild::state::RebuildState;
use quorate_system::clock;
use quorate_types::error::Error;

use super::{CheckedTask, RebuildProject, RebuildRun, RebuildTask};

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

    /// The results of the building half that no task needs, oldest first. After an error in `unread`, or in the row of a
    /// commit, it is not known whether a result is needed.
    pub(super) fn list_old_results(
        &self,
        tasks: &[(&RebuildProject, CheckedTask)],
        unread: &[&RebuildProject],
    ) -> Vec<PathBuf> {
        if self.sign.is_some() {
            return Vec::new();
        }

        let mut open_ids: BTreeSet<String> = self.listed_jobs.iter().map(|job| self.build_id(job)).collect();
        let mut unread_commits = Vec::new();
        for (_, task) in tasks {
            match task {
                RebuildTask::Run((job, _)) => open_ids.extend([self.build_id(job)]),
                RebuildTask::Report(row) => unread_commits.extend(row.find_undecided_commit()),
            }
        }

        let may_be_needed = |folder: &JobFolder| {
            open_ids.contains(&folder.name)
                || unread_commits.iter().any(|commit| folder.is_of_commit(commit))
                || unread.iter().any(|project| folder.may_be_of_repository(&project.repository))
        };
        let folders = JobFolder::list(&self.builds_folder).into_iter();
        folders.filter(|folder| !may_be_needed(folder)).map(|folder| folder.path).collect()
    }
}
