//! Judges the public tags as `status` does, and creates the tags that an interrupted run has left out.

use std::collections::BTreeSet;

use quorate_report::promote::TagAction;
use quorate_report::publish::{OfferReport, OfferResult, PublicCheck, TagMark};
use quorate_report::status::{Promotion, ReleaseRow, Remedy, RepositoryStatus};
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::TagKind;
use quorate_verify::policy::alarms::{CheckedTag, FirstApprovals};
use quorate_verify::policy::plan::adoption::AdoptedImage;
use quorate_verify::policy::plan::offers::{OfferSkipCause, TagRoute, is_channel};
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
    /// The checks of the offered versions that are not public.
    offered: Vec<CheckedTag>,
}

impl PublishRun<'_> {
    /// `None` after an interrupt.
    pub(super) async fn check_and_complete(&mut self) -> Option<Result<PublicCheck, Error>> {
        let written = self.offers.iter().flat_map(OfferReport::list_written_tags);
        self.publisher.mark_held_tags(&mut self.ceilings, self.tags.public.listed.iter().chain(written));

        let mut state = self.request.unless_interrupted(self.read_public_state()).await?;
        if let Ok(PublicState { tasks, .. }) = &state
            && self.complete_releases(tasks).await
        {
            state = self.request.unless_interrupted(self.read_public_state()).await?;
        }

        Some(state.map(|state| {
            self.other_releases =
                state.offered.iter().filter_map(CheckedTag::find_image_of_other_release).collect();
            self.skip_versions_before_quorum(&state);
            self.to_check(state)
        }))
    }

    async fn read_public_state(&self) -> Result<PublicState, Error> {
        let request = self.request;
        let tags = request.compare_tags(&self.snapshot, self.publisher.names).await?;
        let offered = Box::pin(self.check_offered_versions()).await?;
        let replaced = Box::pin(self.list_replaced_tags(&tags)).await?;
        let written = self.offers.iter().flat_map(OfferReport::list_written_tags);
        let planned = written.filter(|_| request.dry_run).cloned().collect();

        let channels =
            tags.public.list_images().filter(|(tag, _)| is_channel(self.publisher.names.rules, tag));
        let refused =
            self.offers.iter().filter(|offer| offer.is_unapproved() && !is_withdrawn(offer, &offered));
        let wanted = PublicImages {
            build: request.build,
            required: channels.map(|(_, image)| image).chain(tags.list_differing_images()).collect(),
            refused_versions: refused.filter_map(|offer| offer.version.clone()).collect(),
            offered: &offered,
            replaced: &replaced,
            planned: &planned,
            has_further_releases: true,
        };
        let mut status = self.read_status(&wanted, None).await;

        let lacks_tag = |row: &&ReleaseRow| row.promotion.as_ref().is_some_and(Promotion::wants_to_write);
        let required: BTreeSet<Digest> =
            status.rows.iter().filter(lacks_tag).filter_map(|row| row.digest).collect();
        if required.is_empty() {
            return Ok(PublicState { tags, status, tasks: Vec::new(), offered });
        }

        let wanted =
            PublicImages { required, refused_versions: Vec::new(), has_further_releases: false, ..wanted };
        let for_job = self.read_status(&wanted, Some(self.to_job_options())).await;
        status.error = status.error.or(for_job.error);
        Ok(PublicState { tags, status, tasks: for_job.rows, offered })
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
            forge_tags: Some(self.publisher.names.git_tags.clone()),
            leaves_withdrawn_releases: false,
            tags: Vec::new(),
            adopt: self.request.adopt.iter().copied().map(AdoptedImage::Digest).collect(),
            quorum: self.request.quorum,
            environment: self.request.environment.clone(),
        }
    }

    /// Returns whether it has written to the registry, or would have without `--dry-run`.
    async fn complete_releases(&mut self, tasks: &[ReleaseRow]) -> bool {
        let offer_count = self.offers.len();
        for row in tasks {
            let (Some(JobStep::Promote(of_job)), Some(plan), Some(image)) =
                (row.job.as_ref().map(|task| &task.step), &row.promotion, row.digest)
            else {
                continue;
            };
            let mut tags = self.publisher.list_completing_tags(of_job, &plan.release_tags);
            tags.retain(|tag| !self.has_written(tag) && !self.unknown_ceilings.contains_key(tag));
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
            self.record_offer(OfferReport { tag, version: row.version.clone(), result });
        }
        self.offers.len() > offer_count
    }

    /// The limit is that of the alarms. Their excuses do not apply: they are for tags that a repository has already.
    fn skip_versions_before_quorum(&mut self, PublicState { status, offered, .. }: &PublicState) {
        let limit = FirstApprovals::find(status.list_checked_tags().chain(offered));

        for offer in self.offers.iter_mut().filter(|offer| offer.is_unapproved()) {
            if is_withdrawn(offer, offered) {
                offer.result = OfferResult::Skipped(OfferSkipCause::Withdrawn);
            } else if offer.version.as_ref().is_some_and(|version| limit.is_older_than_quorum(version)) {
                offer.result = OfferResult::Skipped(OfferSkipCause::BeforeQuorum);
            }
        }
    }

    fn to_check(&self, PublicState { tags, mut status, tasks, .. }: PublicState) -> PublicCheck {
        let judged = status.rows.iter().filter(|row| row.error.is_none()).filter_map(|row| row.digest);
        let judged_count = judged.collect::<BTreeSet<_>>().len();
        let (other_versions, differing_tags) = self.list_differences(&tags);
        let approved: Vec<_> =
            status.list_checked_tags().filter_map(CheckedTag::find_approved_release).collect();
        let held_tags = self.ceilings.list_held_tags(&approved);

        add_next_commands(&mut status);
        add_rollbacks_by_git(&mut status, tasks);
        let mut marks = status.list_marks();
        self.mark_pending_moves(&mut marks, &mut status);
        self.remove_marks_of_waiting_tags(&mut marks, &mut status);
        // The plans of the public releases read the registry, so they still miss the tags of a dry run.
        marks.retain(|mark| !self.request.dry_run || !self.has_written(&mark.tag));

        let unread_pulls = status.pull_limit.clone().filter(|_| self.request.covers_all);
        let unreadable_row = status.rows.iter().find_map(|row| row.error.clone());
        let unknown_ceiling = self.unknown_ceilings.values().next().cloned();
        PublicCheck {
            compared: tags.list_common().count(),
            judged: judged_count,
            other_versions,
            differing_tags,
            held_tags,
            error: tags
                .find_error()
                .or(unknown_ceiling)
                .or(status.error.take())
                .or(unreadable_row)
                .or(unread_pulls),
            marks,
            status,
        }
    }

    /// A tag that waits for the quorum of `verify` falls behind the releases that are published in the meantime. That is no
    /// rollback. If its public image is not approved, that mark stays.
    fn remove_marks_of_waiting_tags(&self, marks: &mut Vec<TagMark>, status: &mut RepositoryStatus) {
        let is_waiting = |tag: &Tag| {
            self.offers.iter().any(|offer| {
                offer.tag == *tag
                    && matches!(offer.result, OfferResult::Skipped(OfferSkipCause::LowerEnvironment))
            })
        };

        let had_marks = !marks.is_empty();
        marks.retain(|mark| !(mark.is_behind && is_waiting(&mark.tag)));
        if had_marks && marks.is_empty() {
            status.remedies.clear();
        }
    }

    /// The public version tags on another image, and the other tags that differ without a word in the offers.
    fn list_differences(&self, tags: &ComparedTags) -> (Vec<Tag>, Vec<Tag>) {
        let rules = self.publisher.names.rules;
        let offered: BTreeSet<_> = self.offers.iter().map(|offer| &offer.tag).collect();
        let mut other_versions = Vec::new();
        let mut other_tags = Vec::new();

        for (tag, _) in tags.build.list_images().filter(|(tag, _)| tags.differs(tag)) {
            let Some(route) = TagRoute::find(rules, tag) else { continue };
            let is_public = tags.public.listed.contains(tag);
            let is_immutable =
                rules.iter().find_map(|rule| rule.find_tag_kind(tag)) == Some(TagKind::Immutable);

            let is_explained = offered.contains(tag)
                || self.request.dry_run && self.has_written(tag)
                || is_immutable && !is_public && !self.request.covers_all
                || self.publisher.points_to_excluded_version(tag);
            if is_public && route == TagRoute::ByName {
                other_versions.push(tag.clone());
            } else if !is_explained {
                other_tags.push(tag.clone());
            }
        }
        (other_versions, other_tags)
    }
}

/// Whether a quorum has released the offered version, and the policy has withdrawn it, for example by `min_sequence`.
fn is_withdrawn(offer: &OfferReport, checks: &[CheckedTag]) -> bool {
    checks.iter().any(|check| *check.name() == offer.tag && check.is_withdrawn_release())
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
    let remedies = plans.filter_map(|plan| plan.command.as_ref()).map(|command| {
        Remedy::new("to move the tags to an approved release, run".to_owned(), command.to_string())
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
