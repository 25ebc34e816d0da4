//! Tells the project how far each vote has come (invariant 58), and the builder's owner whether the registry takes votes.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use futures_util::stream::{self, StreamExt as _};
use quorate_rebuild::job::RebuildJob;
use quorate_report::builder_report::{BuilderProgress, BuilderReport};
use quorate_report::rebuild::{RebuildRow, RebuildStatus};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::{Repository, Tag};

use super::{CheckedTask, RebuildProject, RebuildRun, RebuildTask, new_job_row};

const MAX_CONCURRENT_REPORTS: usize = 8;

impl RebuildRun<'_> {
    /// Reports the images that get no build. That comes first, because the builds can take hours.
    pub(super) async fn report_search(&self, tasks: &[(&RebuildProject, CheckedTask)]) {
        let writes = tasks.iter().filter_map(|(project, task)| match task {
            RebuildTask::Report(row) => Some(self.report_row(&project.repository, row)),
            RebuildTask::Run(_) => None,
        });
        stream::iter(writes).buffered(MAX_CONCURRENT_REPORTS).collect::<()>().await;
    }

    pub(super) async fn report_row(&self, repository: &Repository, row: &RebuildRow) {
        if let Some((tag, progress)) = row.to_builder_report(repository, &self.voter.name) {
            self.store_if_changed(repository, &tag, progress).await;
        }
    }

    pub(super) async fn report_start_of_build(&self, job: &RebuildJob) {
        if let Some((tag, _)) = new_job_row(job).to_builder_report(&job.repository, &self.voter.name) {
            self.store_if_changed(&job.repository, &tag, BuilderProgress::Building).await;
        }
    }

    /// The registry has the last report, so a builder without a state keeps its time too.
    async fn store_if_changed(&self, repository: &Repository, tag: &Tag, progress: BuilderProgress) {
        if !self.stores_votes() {
            return;
        }

        // A login may have expired during a build.
        let registry = self.registry.for_new_run();
        let place = self.vote_repository(repository);
        let stored =
            registry.fetch_builder_report(place, tag).await.ok().flatten().and_then(BuilderReport::parse);
        if stored.is_some_and(|stored| stored.progress == progress) {
            return;
        }

        let Some(manifest) = (BuilderReport { progress, time: clock::now() }).to_manifest() else { return };
        // A registry with immutable tags refuses each change.
        if let Err(error) = registry.store_builder_report(place, tag, &manifest).await
            && !error.is_outage()
            && !self.findings.is_refused_report_known.swap(true, Ordering::Relaxed)
        {
            self.messages.warn(&format!(
                "the registry refuses a report, so the project may not see why a vote is missing: {error}"
            ));
        }
    }

    /// A row for each repository that denies this builder's uploads. Otherwise, that would only show at the next release.
    pub(super) async fn list_upload_denials(&self, rows: &[RebuildRow]) -> Vec<RebuildRow> {
        if self.findings.is_upload_checked.swap(true, Ordering::Relaxed)
            || !self.stores_votes()
            || rows.iter().any(|row| row.status == RebuildStatus::Voted)
        {
            return Vec::new();
        }

        let places: BTreeSet<&Repository> =
            self.scope.projects.iter().map(|project| self.vote_repository(&project.repository)).collect();
        let mut denials = Vec::new();
        for place in places {
            match self.step_registry().for_new_run().find_upload_denial(place).await {
                Ok(None) => {}
                Ok(Some(denial)) => {
                    let error = Error::undecided("this builder cannot store votes").wrap(denial.into());
                    denials.push(
                        RebuildRow::new(place, None, None).with_error(&self.offer_own_repository(error)),
                    );
                }
                // An outage shows nothing about the login.
                Err(_) => self.findings.is_upload_checked.store(false, Ordering::Relaxed),
            }
        }
        denials
    }
}
