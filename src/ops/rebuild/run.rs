//! Builds one job, and builds it again if the result differs.
//!
//! Neither a clean-up nor missing space may cause a dissent (invariant 46):
//!
//! - If the folder of a differing build is gone or incomplete, the image is built again first. Images that `rebuild`
//!   has freed itself cause no build.
//! - If `--build-only` cannot repeat a differing build from an unknown run, it deletes that result.

use quorate_rebuild::build_order::{BuildAttempt, BuildOrder};
use quorate_rebuild::failure_hint::{has_failed_download, lacks_emulator};
use quorate_rebuild::job::{RebuildJob, ResultRefScope};
use quorate_rebuild::job_folder::JobFolder;
use quorate_rebuild::machine::BuildMachine;
use quorate_rebuild::mirror::GitMirror;
use quorate_rebuild::output::BuildFolder;
use quorate_rebuild::removal::warn_if_not_removed;
use quorate_rebuild::sandbox::BuildConditions;
use quorate_rebuild::state::{BuildRecord, RebuildState, StateFolder};
use quorate_report::builder_report::FailureCause;
use quorate_report::rebuild::{MISSING_SPACE_FINDING, RebuildRow, RebuildStatus};
use quorate_system::clock;
use quorate_types::error::{Error, ErrorKind};
use quorate_verify::attestation::BuildContent;
use quorate_verify::policy::model::names::short_ref_name;

use super::disk_space::{FIRST_BUILD, KeptBuilds, SECOND_BUILD, list_build_folders};
use super::vote::uncounted_vote_error;
use super::{RebuildRun, new_job_row};

/// Why a job has no result.
enum JobFailure {
    /// No build can start until a person frees disk space, so this failure is notified.
    MissingSpace(Error),
    Other(Error),
}

impl From<Error> for JobFailure {
    fn from(error: Error) -> Self {
        Self::Other(error)
    }
}

impl RebuildRun<'_> {
    pub(super) async fn run_job(
        &self,
        job: &RebuildJob,
        mirror: &GitMirror,
        kept: &KeptBuilds<'_>,
        folder: &mut StateFolder,
    ) -> RebuildRow {
        let row = new_job_row(job);
        let id = self.build_id(job);
        if !folder.state.builds.contains_key(&id) {
            folder.state.builds.entry(id.clone()).or_default().used = clock::now();
            // If this run is killed, the next one must know the folder to remove it. The caller saves again, and reports an error.
            let _ = folder.save();
        }
        let mut record = folder.state.builds.get(&id).cloned().unwrap_or_default();
        record.used = clock::now();

        let row = match self
            .build_compare_and_vote(job, mirror, kept, &mut record, &mut folder.state, row.clone())
            .await
        {
            Ok(row) => row,
            Err(JobFailure::MissingSpace(error)) => row.with_missing_space(&error),
            Err(JobFailure::Other(error)) => self.report_failure(job, &error, row),
        };

        folder.state.builds.insert(id, record);
        if row.status == RebuildStatus::Voted {
            folder.state.identical += 1;
        }
        row
    }

    /// Adds the error of a job, and the log of its last build, to its row.
    fn report_failure(&self, job: &RebuildJob, error: &Error, row: RebuildRow) -> RebuildRow {
        let folders = [2, 1].map(|number| self.build_folder(job, number));
        let last = folders.into_iter().find(|last| last.log_path().exists());

        // The building half could have made its log a link to the key.
        let lines = match &last {
            Some(last) if self.machine.is_some() && !last.is_complete() => last.last_log_lines(),
            _ => Vec::new(),
        };
        let cause = if lacks_emulator(&lines) {
            Some(FailureCause::MissingEmulator)
        } else {
            has_failed_download(&lines).then_some(FailureCause::Download)
        };
        row.with_error(error).with_log(lines, cause).with_files(last.map(|last| last.log_path()))
    }

    async fn build_compare_and_vote(
        &self,
        job: &RebuildJob,
        mirror: &GitMirror,
        kept: &KeptBuilds<'_>,
        record: &mut BuildRecord,
        state: &mut RebuildState,
        row: RebuildRow,
    ) -> Result<RebuildRow, JobFailure> {
        let mut statement = self.prepare_statement(job, mirror).await?;
        if let Some((reason, detail)) = self.predict_rejection(job, &statement) {
            return Ok(row.with_error(&uncounted_vote_error(reason, &detail)).with_reason(reason));
        }
        if self.dry_run {
            return Ok(row.with_status(RebuildStatus::Unbuilt, "would be built"));
        }

        if let Some(machine) = &self.machine {
            Box::pin(self.discard_unusable_builds(job, machine, kept, record, state)).await?;
        }

        let Some(first) = self.ensure_build_result(job, FIRST_BUILD, mirror, kept, record, state).await?
        else {
            return Ok(row.with_status(RebuildStatus::Unbuilt, "waiting for `--build-only`"));
        };
        statement.content = first;

        let agreement = self.agreement(&job.repository, job.target.as_deref());
        let is_unstable =
            |second: BuildContent| agreement.compared_part(second) != agreement.compared_part(first);
        if job.is_expected_result(first) && !record.result(SECOND_BUILD).is_some_and(is_unstable) {
            let row = self.sign_vote(job, statement, row).await?;
            if matches!(row.status, RebuildStatus::Voted | RebuildStatus::Already | RebuildStatus::Rejected) {
                warn_if_not_removed(self.remove_builds(&self.build_id(job)).await, self.messages);
            }
            return Ok(row);
        }

        let Some(second) = self.ensure_build_result(job, SECOND_BUILD, mirror, kept, record, state).await?
        else {
            return Ok(
                row.with_status(RebuildStatus::Unbuilt, "waiting for a second build by `--build-only`")
            );
        };
        if self.sign.is_none() {
            return Ok(row.with_status(RebuildStatus::Built, "built twice, because the first result differs"));
        }

        let folders = list_build_folders(&self.builds_folder, &self.build_id(job));
        if is_unstable(second) {
            return Ok(self.report_unstable(&folders, row).await);
        }

        let row = self.report_difference(job, &folders[1], record, row).await;
        Ok(self.dissent_if_requested(job, statement, row).await)
    }

    /// Removes the builds of a job and their results if they must be made again.
    async fn discard_unusable_builds(
        &self,
        job: &RebuildJob,
        machine: &BuildMachine,
        kept: &KeptBuilds<'_>,
        record: &mut BuildRecord,
        state: &RebuildState,
    ) -> Result<(), Error> {
        let settings = Some(machine.fingerprint());
        if record.settings == settings && !self.lacks_needed_folder(job, record) {
            return Ok(());
        }

        // A building half with a new state folder repeats each open build. It must not lose a result that it cannot replace.
        // But a differing result may come from other settings, and would get a dissent (invariant 46).
        let id = self.build_id(job);
        let first = self.build_folder(job, FIRST_BUILD);
        let is_handed_over = kept.is_building_half
            && record.settings.is_none()
            && first.is_real_folder()
            && first.has_result();
        if is_handed_over
            && !self.retry
            && kept.make_space_for_build(machine, state, &id).await.is_err()
            && self.has_expected_result(job, &first).await
        {
            self.messages.note(&format!(
                "disk space is missing, so {} for {} keeps the result of an earlier run",
                short_ref_name(&job.git_ref),
                job.system.platform()
            ));
            return Ok(());
        }

        self.remove_builds(&id).await?;
        let last_used = record.used;
        *record = BuildRecord::default();
        record.used = last_used;
        record.settings = settings;
        Ok(())
    }

    async fn has_expected_result(&self, job: &RebuildJob, folder: &BuildFolder) -> bool {
        let result = folder.read_result(&self.step_registry(), job.system, &job.nar_hashes).await;
        result.is_ok_and(|result| job.is_expected_result(result))
    }

    /// Whether a stored result is not enough, because the folder of its build is gone or incomplete.
    ///
    /// A vote removes that folder, and a renewed vote needs a new build. For a difference, only the folder shows whether a
    /// fault of this machine can explain it (invariant 46).
    fn lacks_needed_folder(&self, job: &RebuildJob, record: &BuildRecord) -> bool {
        let differs = record.result(FIRST_BUILD).is_some_and(|first| !job.is_expected_result(first));
        let is_lost =
            |number| record.result(number).is_some() && !self.build_folder(job, number).is_complete();
        (job.renews_vote || differs) && (is_lost(FIRST_BUILD) || is_lost(SECOND_BUILD))
    }

    /// The name of a job's folder and stored results. Two halves always build each ref, because the signing half does not
    /// know the recipe.
    pub(super) fn build_id(&self, job: &RebuildJob) -> String {
        let scope = match &self.machine {
            Some(machine) if self.sign.is_some() => machine.result_scope(),
            _ => ResultRefScope::OneRef,
        };
        job.folder_name(scope)
    }

    pub(super) fn build_folder(&self, job: &RebuildJob, build_number: usize) -> BuildFolder {
        BuildFolder::new(&self.builds_folder, &self.build_id(job), build_number)
    }

    /// The result of the first or second build. `None` if the building half has not made it yet.
    async fn ensure_build_result(
        &self,
        job: &RebuildJob,
        build_number: usize,
        mirror: &GitMirror,
        kept: &KeptBuilds<'_>,
        record: &mut BuildRecord,
        state: &mut RebuildState,
    ) -> Result<Option<BuildContent>, JobFailure> {
        let folder = self.build_folder(job, build_number);
        let Some(machine) = &self.machine else {
            // The signing half has no build machine. It reads what the building half has handed over.
            if folder.is_complete() {
                return Ok(Some(
                    folder.read_result(&self.step_registry(), job.system, &job.nar_hashes).await?,
                ));
            }
            let failed = Error::undecided("the build failed").hint("see the output of `--build-only`");
            return if folder.log_path().exists() { Err(failed.into()) } else { Ok(None) };
        };

        if let Some(result) = record.result(build_number) {
            return Ok(Some(result));
        }
        if let Some(failure) = &record.failure
            && clock::now() < failure.retry_at
        {
            let retry = format!(
                "the next attempt is at {:.0}, or now with `--retry`. A restart of the service also repeats it",
                failure.retry_at
            );
            let hint = failure.hint.as_ref().map_or(retry.clone(), |hint| format!("{hint}; {retry}"));
            return Err(Error::undecided(&*failure.detail).hint(hint).into());
        }

        let must_build = !folder.has_result();
        if must_build {
            let id = self.build_id(job);
            Box::pin(kept.make_space_for_build(machine, state, &id))
                .await
                .map_err(JobFailure::MissingSpace)?;
            if kept.is_building_half {
                JobFolder::create(&self.builds_folder, &id, &job.repository)?;
            }
            // The next shortage is a new finding.
            state.notified.remove(MISSING_SPACE_FINDING);
            self.messages.progress(&format!(
                "building {} for {}",
                short_ref_name(&job.git_ref),
                job.system.platform()
            ));
            Box::pin(self.report_start_of_build(job)).await;
        }

        let attempt = match build_number {
            FIRST_BUILD if self.retry => BuildAttempt::Retry,
            FIRST_BUILD => BuildAttempt::First,
            _ => BuildAttempt::Second,
        };
        let order = BuildOrder {
            mirror,
            git_ref: &job.git_ref,
            commit: &job.commit,
            committer_time: job.committer_time,
            system: job.system,
            job: Some(job),
            attempt,
            conditions: BuildConditions::Usual,
        };

        let built = async {
            let effect = if must_build { machine.build(&order, &folder, self.messages).await? } else { None };
            let result = folder.read_result(&self.step_registry(), job.system, &job.nar_hashes).await?;

            // If a fault of this machine may explain a differing image, the build fails, so it causes no dissent.
            if !job.is_expected_result(result)
                && let Some(effect) = effect
            {
                return Err(effect.to_error(ErrorKind::Undecided, "the image cannot be compared"));
            }
            folder.mark_complete().map(|()| result)
        };
        let built = built.await;
        if must_build {
            Box::pin(kept.free_space_after_build(machine, state, &folder)).await;
        }
        let result = built.inspect_err(|error| {
            if error.kind() != ErrorKind::Request {
                record.add_failure(error, clock::now(), self.round);
            }
        })?;

        if must_build {
            record.failure = None;
        }

        // The building half records no result: it must hand over the image itself, in every run.
        if !kept.is_building_half {
            record.add_result(result);
        }
        Ok(Some(result))
    }
}
