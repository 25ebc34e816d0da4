//! Judges the public tags as `status` does, and creates the tags that an interrupted run has left out.

use std::collections::BTreeSet;

use quorate_report::promote::TagAction;
use quorate_report::publish::{OfferReport, OfferResult, PublicCheck};
use quorate_report::status::{Promotion, ReleaseRow, Remedy, RepositoryStatus};
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::plan::offers::{TagRoute, is_channel, list_versions};
use quorate_verify::policy::plan::publisher::{OfferSkipCause, is_before_quorum};
use quorate_verify::policy::plan::scheduled_job::{FailureCause, JobStep};

use super::PublishRun;
use super::release_tags::ComparedTags;
use crate::ops::promote::PromoteArguments;
use crate::ops::status::{JobOptions, PublicImages, StatusRun};

/// One read of the public repository.
struct PublicState {
    tags: ComparedTags,
    status: RepositoryStatus,
    /// The releases that lack a tag, with the tasks of the scheduled job. Unlike `status`, it knows the git tags.
    tasks: Vec<ReleaseRow>,
}

impl PublishRun<'_> {
    /// `None` after an interrupt.
    pub(super) async fn check_and_complete(&mut self) -> Option<Result<PublicCheck, Error>> {
        let mut state = self.request.unless_interrupted(self.read_public_state()).await?;
        if let Ok(PublicState { tasks, .. }) = &state
            && self.complete_releases(tasks).await
        {
            state = self.request.unless_interrupted(self.read_public_state()).await?;
        }

        Some(state.map(|state| {
            self.skip_versions_before_quorum(&state);
            self.to_check(state)
        }))
    }

    async fn read_public_state(&self) -> Result<PublicState, Error> {
        let request = self.request;
        let tags = request.compare_tags(&self.snapshot).await?;

        let channels = tags.public.list_images().filter(|(tag, _)| is_channel(self.publisher.rules, tag));
        let refused = self.offers.iter().filter(|offer| offer.is_unapproved());
        let wanted = PublicImages {
            build: request.build,
            required: channels.map(|(_, image)| image).chain(tags.list_differing_images()).collect(),
            refused_versions: refused.filter_map(|offer| offer.version.clone()).collect(),
            has_further_releases: true,
        };
        let mut status = self.read_status(&wanted, None).await;

        let lacks_tag = |row: &&ReleaseRow| row.promotion.as_ref().is_some_and(Promotion::wants_to_write);
        let required: BTreeSet<Digest> =
            status.rows.iter().filter(lacks_tag).filter_map(|row| row.digest).collect();
        if required.is_empty() {
            return Ok(PublicState { tags, status, tasks: Vec::new() });
        }

        let wanted =
            PublicImages { required, refused_versions: Vec::new(), has_further_releases: false, ..wanted };
        let for_job = self.read_status(&wanted, Some(self.to_job_options())).await;
        status.error = status.error.or(for_job.error);
        Ok(PublicState { tags, status, tasks: for_job.rows })
    }

    async fn read_status(&self, wanted: &PublicImages<'_>, job: Option<JobOptions>) -> RepositoryStatus {
        let request = self.request;
        let vote_repositories = self.list_vote_repositories();
        let run = StatusRun {
            context: self.context(&vote_repositories, request.long_timeout),
            new_context: None,
            reads_all: request.covers_all,
            job,
            lists_kept_objects: false,
            user_options: request.user_options.clone(),
        };
        Box::pin(run.read_public_repository(request.public, wanted)).await
    }

    fn to_job_options(&self) -> JobOptions {
        JobOptions {
            prefix: None,
            forge_tags: Some(self.publisher.git_tags.clone()),
            tags: Vec::new(),
            adopt: self.request.adopt.clone(),
            quorum: self.request.quorum,
            environment: self.request.environment.clone(),
        }
    }

    /// Returns whether it has written to the registry.
    async fn complete_releases(&mut self, tasks: &[ReleaseRow]) -> bool {
        let offer_count = self.offers.len();
        for row in tasks {
            let (Some(JobStep::Promote(of_job)), Some(plan), Some(image)) =
                (row.job.as_ref().map(|task| &task.step), &row.promotion, row.digest)
            else {
                continue;
            };
            let mut tags = self.publisher.list_completing_tags(of_job, &plan.release_tags);
            tags.retain(|tag| !self.has_written(tag));
            let Some(tag) = tags.first().cloned().filter(|_| !self.request.interrupt.is_interrupted()) else {
                continue;
            };

            // A clean-up may have removed the release from the build repository.
            let result = match self.to_arguments(image, row.commit.clone(), tags) {
                Ok(arguments) => {
                    let image = self.request.public.at_digest(image);
                    let only_versions = Vec::from_iter(row.version.clone());
                    self.promote(&tag, &PromoteArguments { image, to: None, only_versions, ..arguments })
                        .await
                }
                Err(error) => OfferResult::Undecided(error, None),
            };
            self.offers.push(OfferReport { tag, version: row.version.clone(), result });
        }
        self.offers.len() > offer_count && !self.request.dry_run
    }

    fn skip_versions_before_quorum(&mut self, PublicState { tags, status, .. }: &PublicState) {
        let readable = status.rows.iter().filter(|row| row.error.is_none());
        let judged: BTreeSet<Tag> = readable.flat_map(|row| &row.tags).map(|tag| tag.name.clone()).collect();
        let unread = list_versions(self.publisher.rules, &(&tags.public.listed - &judged));

        let mut approved = status.list_approved_versions();
        approved.extend(
            self.offers.iter().filter(|offer| offer.is_published()).filter_map(|offer| offer.version.clone()),
        );

        for offer in self.offers.iter_mut().filter(|offer| offer.is_unapproved()) {
            if offer.version.as_ref().is_some_and(|version| is_before_quorum(version, &approved, &unread)) {
                offer.result = OfferResult::Skipped(OfferSkipCause::BeforeQuorum);
            }
        }
    }

    fn to_check(&self, PublicState { tags, mut status, tasks }: PublicState) -> PublicCheck {
        let judged = status.rows.iter().filter(|row| row.error.is_none()).filter_map(|row| row.digest);
        let judged_count = judged.collect::<BTreeSet<_>>().len();
        let is_version =
            |tag: &&Tag| matches!(TagRoute::find(self.publisher.rules, tag), Some(TagRoute::Version(_)));
        let other_versions =
            tags.list_common().filter(|tag| tags.differs(tag)).filter(is_version).cloned().collect();

        add_next_commands(&mut status);
        add_rollbacks_by_git(&mut status, tasks);
        let unread_pulls = status.pull_limit.clone().filter(|_| self.request.covers_all);
        let unreadable_row = status.rows.iter().find_map(|row| row.error.clone());
        let mut check = PublicCheck {
            compared: tags.list_common().count(),
            judged: judged_count,
            other_versions,
            error: tags
                .build
                .error
                .or(tags.public.error)
                .or(status.error.take())
                .or(unreadable_row)
                .or(unread_pulls),
            marks: status.list_marks(),
            status,
        };

        // The registry does not show the writes of a dry run.
        check.marks.retain(|mark| !self.request.dry_run || !self.has_written(&mark.tag));
        check
    }
}

/// Adds the commands that `status` prints as its next step, if they move a marked tag.
fn add_next_commands(status: &mut RepositoryStatus) {
    let marked = list_marked_tags(status);
    let moves_marked_tag = |plan: &&Promotion| {
        let mut moves =
            plan.tags.iter().filter(|tag| matches!(tag.action, TagAction::Moved | TagAction::Refused));
        moves.any(|tag| marked.contains(&tag.name))
    };

    let plans = status.rows.iter().flat_map(|row| &row.promotion).filter(moves_marked_tag);
    let remedies = plans.filter_map(|plan| plan.command.as_ref()).map(|command| Remedy {
        detail: "to move the tags to an approved release, run".to_owned(),
        command: command.to_string(),
    });
    status.remedies.splice(..0, remedies);
}

/// Adds the releases whose tags are only behind once git has ruled out a mistyped version of their commit.
fn add_rollbacks_by_git(status: &mut RepositoryStatus, tasks: Vec<ReleaseRow>) {
    let marked = list_marked_tags(status);
    for mut row in tasks {
        let Some(task) = row.job.take() else { continue };
        let is_behind = matches!(task.step, JobStep::Fail(FailureCause::TagsBehind(_)));
        if is_behind && row.list_tags_behind().iter().any(|tag| !marked.contains(tag)) {
            status.remedies.extend(task.remedies);
            status.rows.push(row);
        }
    }
}

fn list_marked_tags(status: &RepositoryStatus) -> BTreeSet<Tag> {
    status.list_marks().into_iter().map(|mark| mark.tag).collect()
}
