//! The tasks of the scheduled job. `ScheduledJob::plan` decides them: this file gives it the rows, and words its steps.

use quorate_report::printed_command::PrintedCommand;
use quorate_report::promote::{PromoteReport, TagAction};
use quorate_report::status::{JobTask, ReleaseRow, ReleaseState, Remedy, RepositoryStatus};
use quorate_report::verdict::describe_refusal;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_verify::policy::alarms::RemedyRank;
use quorate_verify::policy::plan::release_tags::ImageVersions;
use quorate_verify::policy::plan::scheduled_job::{
    FailureCause, JobRelease, JobReleaseState, JobStep, ScheduledJob, SkipCause,
};
use quorate_verify::policy::requested_quorum::RequestedQuorum;
use quorate_verify::policy::{VerdictOutcome, VerdictPurpose};

use super::job_options::{JobOptions, list_candidate_tags};
use super::next_step::{
    ApprovedReleases, describe_tags_behind, find_tag_to_explain, format_tag_list, to_verify_command,
};
use super::run::StatusRun;
use super::tags::RepositoryTags;
use crate::ops::promote::{PromoteArguments, preview_promotion};

/// The job's promotion of one release.
struct JobPromotion {
    arguments: PromoteArguments,
    refusal: Option<String>,
    /// The command that carries out its plan.
    command: Option<PrintedCommand>,
}

impl StatusRun<'_> {
    pub(super) fn to_scheduled_job(&self, options: &JobOptions, tags: &RepositoryTags<'_>) -> ScheduledJob {
        let rules = self.context.policy.rules_for_repository(tags.repository);

        let images =
            tags.by_digest.iter().flat_map(|(digest, listed)| listed.iter().map(|tag| (&tag.name, *digest)));

        ScheduledJob {
            prefix: options.prefix.clone(),
            tagged_versions: options.forge_tags.as_ref().map(|forge_tags| forge_tags.list_versions(&rules)),
            image_versions: ImageVersions::from_tags(&rules, images),
        }
    }

    /// Gives each row its task.
    pub(super) async fn plan_job(
        &self,
        options: &JobOptions,
        job: &ScheduledJob,
        status: &mut RepositoryStatus,
    ) {
        let approved = &ApprovedReleases::list(status);
        let repository = &status.repository;
        let mut releases = Vec::new();
        let mut rows = Vec::new();
        let mut withdrawn = Vec::new();
        for row in &mut status.rows {
            row.job = Some(JobTask::new(JobStep::Nothing));
            if row.state == ReleaseState::Withdrawn {
                withdrawn.push((options.list_tags_to_return(job, row), row));
                continue;
            }

            match Box::pin(self.to_job_release(options, job, repository, row)).await {
                Ok(Some((release, promotion))) => {
                    releases.push(release);
                    rows.push((row, promotion));
                }
                Ok(None) => {}
                Err(error) => status.error = status.error.take().or(Some(error)),
            }
        }

        let mut steps = job.plan(&releases);
        let withdrawn_tags: Vec<_> = withdrawn.iter().flat_map(|(tags, _)| tags).cloned().collect();
        let returns = job.plan_returns(&withdrawn_tags, &releases, &mut steps);
        for (tags, row) in withdrawn {
            row.job = Some(describe_withdrawn_step(returns.find_step_of_withdrawn(&tags)));
        }

        let planned = steps.into_iter().zip(returns.by_release);
        for (((step, returned_tags), release), (row, promotion)) in planned.zip(&releases).zip(rows) {
            row.job = Some(JobTask {
                returned_tags,
                ..self.describe_step(step, release, row, approved, &promotion)
            });
        }
    }

    /// `None` if the job can have nothing to do with the row.
    async fn to_job_release(
        &self,
        options: &JobOptions,
        job: &ScheduledJob,
        repository: &Repository,
        row: &ReleaseRow,
    ) -> Result<Option<(JobRelease, JobPromotion)>, Error> {
        let (Some(digest), Some(commit), Some(version), Some(sequence)) =
            (row.digest, row.commit.clone(), row.version.clone(), row.sequence)
        else {
            return Ok(None);
        };
        let candidate_tags = list_candidate_tags(row);

        let quorum =
            RequestedQuorum { operators: options.quorum, environment: options.environment.as_deref() };
        let purpose = VerdictPurpose::Promote(options.tags.clone());
        let mut arguments = PromoteArguments {
            image: repository.at_digest(digest),
            commit: Some(commit.clone()),
            only_versions: job.list_planned_versions(&commit, &version),
            to: None,
            git_ref: None,
            tags: options.tags.clone(),
            adopt: options.adopt.clone(),
            raised_quorum: quorum.resolve(self.context.policy, repository, &purpose)?,
        };

        let mut refusal = None;
        let mut commit_versions = Vec::new();
        let mut untagged_versions = Vec::new();
        let mut command = None;
        let state = match (row.state, &row.promotion) {
            (ReleaseState::RolledBack, _) => JobReleaseState::Released,
            (ReleaseState::Disputed, _) if row.release_tags().next().is_some() => {
                JobReleaseState::DisputedRelease
            }
            (ReleaseState::Disputed, _) => JobReleaseState::DisputedCandidate,
            (_, Some(promotion)) if job.owns(&candidate_tags) => {
                let mut report = preview_promotion(&self.context.with_own_memory(), &arguments).await?;
                if let Some(error) = report.unfinished.take() {
                    return Err(error);
                }
                report.skip_tags_behind();

                commit_versions.clone_from(&report.verdict.commit_versions);
                if let Some((git_tags, approval)) = options.forge_tags.as_ref().zip(report.verdict.approval())
                {
                    untagged_versions = git_tags.list_untagged_versions(approval);
                }
                if job.has_deleted_version(&commit, &commit_versions) {
                    arguments.git_ref.clone_from(&report.verdict.git_ref);
                }

                let of_log = promotion.log_refusal.is_some().then(|| promotion.summarize_refusal().detail);
                refusal = of_log.or_else(|| describe_blocked_plan(&report));
                command = self.advisor(repository).advise(&arguments, &report).filter(|_| refusal.is_none());
                JobReleaseState::Approved {
                    by_policy: promotion.release_tags.clone(),
                    by_job: report.to_release_tags(),
                    is_refused: refusal.is_some(),
                }
            }
            (ReleaseState::Released, _) => JobReleaseState::Released,
            (ReleaseState::Waiting, _) => JobReleaseState::Waiting,
            _ => return Ok(None),
        };

        let release = JobRelease {
            digest,
            commit,
            version,
            commit_versions,
            untagged_versions,
            sequence,
            candidate_tags,
            state,
        };
        Ok(Some((release, JobPromotion { arguments, refusal, command })))
    }

    fn describe_step(
        &self,
        step: JobStep,
        JobRelease { version, commit, .. }: &JobRelease,
        row: &ReleaseRow,
        approved: &ApprovedReleases,
        JobPromotion { arguments, refusal, command }: &JobPromotion,
    ) -> JobTask {
        let image = &arguments.image;
        let remedy =
            |detail: &str, command: PrintedCommand| Remedy::new(detail.to_owned(), command.to_string());
        let problem = match refusal {
            Some(refusal) => format!("{version} is approved, but cannot be promoted ({refusal})"),
            None => format!("a builder dissents about {version}"),
        };

        let (detail, remedies) = match &step {
            JobStep::Nothing | JobStep::Promote(_) => return JobTask::new(step),
            JobStep::Skip(SkipCause::Withdrawn(_)) | JobStep::Fail(FailureCause::Withdrawn(_)) => {
                return describe_withdrawn_step(step);
            }
            JobStep::Skip(SkipCause::GitTagMissing(version)) => {
                let commit = commit.as_str();
                (
                    format!(
                        "{version} is skipped: its git tag was deleted, or no longer points to {commit:.7}"
                    ),
                    vec![],
                )
            }
            JobStep::Skip(SkipCause::Replaced(newer)) => {
                (format!("{problem}; {newer} has replaced it"), vec![])
            }
            JobStep::Skip(SkipCause::NoVersionTag(tags)) => {
                let tags = format_tag_list(tags);
                let detail = format!(
                    "{version} is skipped: the job writes no version tag, so moving {tags} could undo a rollback"
                );
                (
                    detail,
                    command.iter().map(|command| remedy("to release it, run", command.clone())).collect(),
                )
            }
            JobStep::Fail(FailureCause::Dissent) => {
                let tagged = find_tag_to_explain(row).map(|tag| image.repository.at_tag(tag.clone()));
                let verify =
                    self.user_options.complete(to_verify_command(tagged.as_ref().unwrap_or(image), row));
                (problem, self.list_dissent_remedies(&image.repository, row, approved, &verify))
            }
            JobStep::Fail(FailureCause::Refused) => {
                let dry_run = self.advisor(&image.repository).advise_dry_run(arguments.to_command());
                (problem, vec![remedy("this command shows the next step", dry_run)])
            }
            JobStep::Fail(FailureCause::TagsBehind(tags)) => (
                describe_tags_behind(tags, row),
                self.list_choices(tags, &image.repository, row, approved, command.clone()),
            ),
        };
        JobTask { detail: Some(detail), remedies, ..JobTask::new(step) }
    }

    /// `verify` is the command that shows the dissent.
    fn list_dissent_remedies(
        &self,
        repository: &Repository,
        row: &ReleaseRow,
        approved: &ApprovedReleases,
        verify: &PrintedCommand,
    ) -> Vec<Remedy> {
        let (advice, giving_up) = if let Some(withdrawal) = approved.find_safe_withdrawal(row) {
            let lead = "to give up this version, withdraw it";
            ("resolve the dissent", self.advise_withdrawal(lead, repository, row, withdrawal))
        } else {
            let version_tag = row.tags.iter().find(|tag| tag.is_version_tag() && tag.refusal.is_some());
            let removal = version_tag.map(|tag| {
                Remedy::new(
                    "to give up this version, delete its git tag, and remove only its version tag".to_owned(),
                    format!("regctl tag delete {}", repository.at_tag(tag.name.clone())),
                )
            });
            let advice = "resolve the dissent, or delete the git tag of this version. Do not withdraw its image, which \
                          is also an approved release";
            (advice, removal)
        };

        let explanation =
            Remedy::new(format!("{advice}. This command shows the dissent"), verify.to_string());
        let giving_up = giving_up.map(|remedy| Remedy { rank: RemedyRank::LastResort, ..remedy });
        [explanation].into_iter().chain(giving_up).collect()
    }
}

fn describe_withdrawn_step(step: JobStep) -> JobTask {
    let (JobStep::Skip(SkipCause::Withdrawn(tags)) | JobStep::Fail(FailureCause::Withdrawn(tags))) = &step
    else {
        return JobTask::new(step);
    };
    let detail = format!(
        "a withdrawn release keeps {}, because no approved version with its image tag and its git tag fits. Release a fix",
        format_tag_list(tags)
    );
    JobTask { detail: Some(detail), ..JobTask::new(step) }
}

/// Why a plan is refused, unless more votes would help.
fn describe_blocked_plan(report: &PromoteReport) -> Option<String> {
    if !matches!(report.verdict.outcome, VerdictOutcome::Met(_) | VerdictOutcome::Short) {
        return Some(describe_refusal(&report.verdict));
    }

    let blocking = report.tags.iter().find(|tag| tag.action == TagAction::Refused)?;
    blocking.refusal.as_ref().map(|(reason, detail)| format!("{reason}: {detail}"))
}
