//! `status`: the state of each release and candidate of a repository. It only reads.
//!
//! All steps read through one snapshot of the registry. So they can run the code of `verify` and `promote` for each tag
//! without further requests.
//!
//! | file | job |
//! |---|---|
//! | `run`, `job_options` | the settings that all steps share |
//! | `tags` | lists and resolves the tags |
//! | `selection` | chooses the images to read |
//! | `judge`, `plan` | the verdicts of `verify` and the plans of `promote` for one image |
//! | `versions` | the plans and rows of a commit with several versions |
//! | `state` | the row of one release |
//! | `overview` | the excused tags, the order of the rows, and the images that are no releases |
//! | `further_versions` | the versions that get no command, because their commit is released |
//! | `next_step` | the next command, and the choices after a rollback |
//! | `alarms` | the remedies for alarms |
//! | `job_selection`, `job` | the images that the scheduled job needs, and its task for each row |
//! | `public_images` | the images that `publish` judges |
//! | `keep`, `keep_gaps` | the lists for a clean-up, and why they may be incomplete |

mod alarms;
mod further_versions;
mod job;
mod job_options;
mod job_selection;
mod judge;
mod keep;
mod keep_gaps;
mod next_step;
mod overview;
mod plan;
mod public_images;
mod run;
mod selection;
mod state;
mod tags;
mod versions;

use std::collections::BTreeSet;

use futures_util::future::join;
use futures_util::stream::{self, StreamExt as _};
use quorate_clients::registry::are_pulls_reserved;
use quorate_clients::registry::tag_writer::is_attachment_tag;
use quorate_report::status::{ReleaseState, RepositoryStatus};
use quorate_system::progress;
use quorate_types::oci::Repository;
use quorate_verify::policy::ImageRule;
use quorate_verify::policy::plan::past_releases::PastReleases;
use quorate_verify::policy::plan::scheduled_job::{JobStep, SkipCause};

use self::judge::ImageReleases;
pub(crate) use self::public_images::PublicImages;
pub(crate) use self::state::ends_soon;
use quorate_judge::context::JudgingContext;

pub(crate) use self::job_options::JobOptions;
use self::run::MAX_CONCURRENT_IMAGES;
pub(crate) use self::run::StatusRun;
use self::tags::{RepositoryTags, TaggedImage};
use crate::ops::builder_reports::{read_builder_reports, read_reports_on_release};
use crate::ops::promote::PromotionAdvisor;

/// If pulls are scarce, fewer images are read at a time, so that the first ones are complete.
const EXPECTED_PULLS_PER_IMAGE: usize = 16;

/// The rows of a repository, and the tags that they were made from.
struct ReadRepository<'a> {
    status: RepositoryStatus,
    tags: RepositoryTags<'a>,
}

impl<'a> StatusRun<'a> {
    pub(crate) async fn read_repositories(
        &self,
        repositories: &BTreeSet<&Repository>,
    ) -> Vec<RepositoryStatus> {
        let mut read = Vec::new();
        for repository in repositories {
            read.push(match Box::pin(self.read_idle_repository(repository)).await {
                Some(idle) => idle,
                None => Box::pin(self.read_repository(repository, None)).await,
            });
        }

        if self.lists_kept_objects {
            Box::pin(self.list_kept_objects(&mut read)).await;
        }
        read.into_iter().map(|repository| repository.status).collect()
    }

    /// `None` unless the scheduled job has no work, and the past releases cannot give it any. The snapshot keeps each answer
    /// for the full read.
    async fn read_idle_repository<'r>(&self, repository: &'r Repository) -> Option<ReadRepository<'r>> {
        let git_tags = self.job.as_ref().filter(|_| !self.reads_all)?.forge_tags.as_ref()?;
        let rules = self.context.policy.rules_for_repository(repository);
        let (listed, ()) =
            join(self.context.registry.list_tags(repository), self.list_vote_repositories(repository)).await;
        let listed = listed.ok()??.iter().filter(|tag| !is_attachment_tag(tag)).cloned().collect();
        let past = PastReleases::find(&rules, &listed, &git_tags.list_versions(&rules));

        let tags = self.read_tags(repository, &past.tags).await.ok()??;
        let images =
            tags.by_digest.iter().flat_map(|(digest, listed)| listed.iter().map(|tag| (&tag.name, *digest)));
        if past.tags.is_empty() || !past.are_moving_tags_ahead(&images.collect()) {
            return None;
        }

        let read = self.judge_repository(tags, None).await;
        let mut tasks = read.status.rows.iter().filter_map(|row| row.job.as_ref());
        let is_idle = tasks.all(|task| {
            task.returned_tags.is_empty()
                && matches!(task.step, JobStep::Nothing | JobStep::Skip(SkipCause::GitTagMissing(_)))
        });
        is_idle.then_some(read)
    }

    /// For `publish`, `public` chooses the images.
    async fn read_repository<'r>(
        &self,
        repository: &'r Repository,
        public: Option<&PublicImages<'_>>,
    ) -> ReadRepository<'r> {
        let none = &BTreeSet::new();
        match join(self.read_tags(repository, none), self.list_vote_repositories(repository)).await.0 {
            Ok(Some(tags)) => self.judge_repository(tags, public).await,
            unlisted => {
                let status = RepositoryStatus::new(repository.clone());
                let status = RepositoryStatus { exists: unlisted.is_err(), error: unlisted.err(), ..status };
                ReadRepository { status, tags: RepositoryTags::empty(repository) }
            }
        }
    }

    async fn judge_repository<'r>(
        &self,
        tags: RepositoryTags<'r>,
        public: Option<&PublicImages<'_>>,
    ) -> ReadRepository<'r> {
        let repository = tags.repository;
        let mut status = RepositoryStatus::new(repository.clone());
        let job = self.job.as_ref().map(|options| (options, self.to_scheduled_job(options, &tags)));
        match (public, &job) {
            (Some(wanted), _) => Box::pin(self.add_public_rows(wanted, &tags, &mut status)).await,
            (None, Some((options, job))) if !self.reads_all => {
                Box::pin(self.add_rows_for_job(options, job, &tags, &mut status)).await;
            }
            _ => self.add_newest_rows(&tags, &mut status).await,
        }
        for (tag, error) in &tags.unreadable {
            status.rows.push(state::to_unreadable_row(None, std::slice::from_ref(tag), error.clone()));
        }

        let rules = self.context.policy.rules_for_repository(repository);
        overview::mark_excused_tags(&mut status.rows, &tags.listed, public, &rules);
        overview::arrange_rows(&mut status, self.reads_all || job.is_some());
        if let Some((options, job)) = &job {
            Box::pin(self.plan_job(options, job, &mut status)).await;
            status.keep_gaps.push("`--scheduled-job` reads no attachments".to_owned());
        } else if self.new_context.is_none() {
            Box::pin(self.withhold_commands_for_further_versions(&mut status)).await;
            Box::pin(self.mark_taken_versions(&mut status, &tags.listed)).await;
            if public.is_none() {
                Box::pin(self.add_builder_reports(&mut status)).await;
            }
        }
        status.remedies = self.list_remedies(&status, public.map(|public| public.build));
        ReadRepository { status, tags }
    }

    async fn add_builder_reports(&self, RepositoryStatus { repository, rows, .. }: &mut RepositoryStatus) {
        let repository = &*repository;
        // While the quorum is 1, only the newest release shows whether a new builder works.
        if let Some(row) = rows.iter_mut().find(|row| row.state == ReleaseState::Released)
            && let Some(release) = row.commit.as_ref().zip(row.git_ref.as_deref())
        {
            row.builder_reports =
                read_reports_on_release(&self.context, repository, release, &row.votes).await;
        }

        let waiting = rows.iter_mut().filter(|row| row.state == ReleaseState::Waiting);
        let reads = waiting.map(async |row| {
            if let Some(outlook) = &row.outlook {
                row.builder_reports =
                    read_builder_reports(&self.context, repository, outlook, &row.votes).await;
            }
        });
        stream::iter(reads).buffered(MAX_CONCURRENT_IMAGES).collect::<()>().await;
    }

    /// Judges the images in this order, several at a time.
    async fn add_rows(&self, status: &mut RepositoryStatus, mut images: &[TaggedImage]) {
        let repository = &status.repository.clone();
        let mut work: Vec<_> = images.iter().map(|_| progress::JUDGING.add_work(1)).collect();

        while !images.is_empty() {
            let spare_pulls = self.context.registry.count_spare_pulls(repository).unwrap_or(usize::MAX);
            let count = (spare_pulls / EXPECTED_PULLS_PER_IMAGE).clamp(1, MAX_CONCURRENT_IMAGES);
            let (batch, rest) = images.split_at(count.min(images.len()));
            images = rest;

            for (image, verified) in self.verify_images(repository, batch).await {
                // The plans need no further requests, so one runs at a time, with all the memory.
                let planned = async { Box::pin(self.plan_promotions(repository, image, verified?)).await };
                match planned.await.and_then(ImageReleases::require_pulls_for_plans) {
                    Ok(judged) => {
                        status.error = status.error.take().or(judged.find_plan_error());
                        status.rows.extend(judged.into_rows(self.context.policy));
                    }
                    Err(error) if are_pulls_reserved(&error) => {
                        status.left_out.count_image(image.has_release_tag());
                        status.pull_limit = Some(error);
                    }
                    Err(error) => {
                        status.rows.push(state::to_unreadable_row(Some(image.digest), &image.tags, error));
                    }
                }
                work.pop();
            }
        }
    }

    fn advisor<'r>(&'r self, repository: &'r Repository) -> PromotionAdvisor<'r> {
        let JudgingContext { policy, ceilings, .. } = self.context;
        PromotionAdvisor { policy, repository, user_options: &self.user_options, ceilings }
    }

    /// The context of the policy, and of the new policy.
    fn contexts(&self) -> impl Iterator<Item = &JudgingContext<'a>> {
        std::iter::once(&self.context).chain(&self.new_context)
    }

    /// The other repositories in which the verdicts on the images of `repository` read votes.
    fn find_vote_repositories(&self, repository: &Repository) -> BTreeSet<&'a Repository> {
        let rules = self.contexts().flat_map(|context| context.policy.rules_for_repository(repository));
        let names = rules.flat_map(ImageRule::accepted_names);
        names.chain(self.context.votes_from).filter(|other| *other != repository).collect()
    }
}
