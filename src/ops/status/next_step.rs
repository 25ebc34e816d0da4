//! The command that a release engineer runs next, and the remedies that only a person can choose.

use std::collections::BTreeMap;

use quorate_report::printed_command::PrintedCommand;
use quorate_report::promote::TagAction;
use quorate_report::status::{Promotion, ReleaseRow, ReleaseState, Remedy, RepositoryStatus};
use quorate_report::style::join_with_conjunction;
use quorate_types::oci::{Repository, Tag};
use quorate_verify::policy::TagKind;
use quorate_verify::policy::plan::scheduled_job::{JobStep, SkipCause};

use super::StatusRun;
use super::overview::FirstVotedVersions;

impl StatusRun<'_> {
    /// The most urgent command for these repositories. A preview has none, and the plan of the scheduled job replaces it.
    pub(crate) fn suggest_next_step(&self, repositories: &[RepositoryStatus]) -> Option<PrintedCommand> {
        if self.new_context.is_some() || self.job.is_some() {
            return None;
        }

        let mut plans = repositories.iter().flat_map(|status| &status.rows).flat_map(|row| &row.promotion);
        if let Some(command) = plans.find_map(|promotion| promotion.command.clone()) {
            return Some(command);
        }

        let command = repositories.iter().find_map(|status| self.follow_open_candidate(status));
        Some(
            self.user_options
                .complete(command.or_else(|| repositories.iter().find_map(explain_refused_tag))?),
        )
    }

    /// The command for a candidate that is newer than all releases.
    fn follow_open_candidate(&self, status: &RepositoryStatus) -> Option<PrintedCommand> {
        // The promotion of a lower version would move these tags to the release that they are behind.
        let behind = status.rows.iter().filter(|row| !row.list_tags_behind().is_empty());
        let undecided_version = behind.filter_map(|row| row.version.as_ref()).max();

        let is_released = |row: &ReleaseRow| {
            row.state == ReleaseState::Released || row.commit_released_as.is_some() && row.has_approved_tag()
        };
        let mut newest = status.rows.iter().take_while(|row| !is_released(row));
        newest.find_map(|row| match row.state {
            ReleaseState::Disputed => Some(to_verify_command(status, row, row.candidate_tag()?)),
            ReleaseState::Waiting
                if row.commit.is_some()
                    && row.can_reach_quorum
                    && row.commit_released_as.is_none()
                    && (row.version.is_none() || row.version.as_ref() > undecided_version) =>
            {
                Some(self.advisor(&status.repository).advise_wait(to_awaited_promotion(status, row)?))
            }
            _ => None,
        })
    }
}

fn to_awaited_promotion(status: &RepositoryStatus, row: &ReleaseRow) -> Option<PrintedCommand> {
    Some(match (&row.promotion, &row.environment) {
        // Without the option, the quorum of the lower environment would end the wait.
        (Some(promotion), Some(environment)) => {
            PrintedCommand::new("promote", &promotion.image).with_option("--environment", environment)
        }
        _ => PrintedCommand::new("promote", status.repository.at_tag(row.candidate_tag()?.clone())),
    })
}

/// The command that explains why a release tag is refused. It would have nothing to add about missing votes.
fn explain_refused_tag(status: &RepositoryStatus) -> Option<PrintedCommand> {
    let mut rows =
        status.rows.iter().filter(|row| !matches!(row.state, ReleaseState::Withdrawn | ReleaseState::Other));
    rows.find_map(|row| {
        let tag = row
            .release_tags()
            .find(|tag| tag.refusal.as_ref().is_some_and(|refusal| !refusal.lacks_votes))?;
        Some(to_verify_command(status, row, &tag.name))
    })
}

fn to_verify_command(status: &RepositoryStatus, row: &ReleaseRow, tag: &Tag) -> PrintedCommand {
    let command = PrintedCommand::new("verify", status.repository.at_tag(tag.clone()));
    match (row.state, &row.commit) {
        // Another commit of the image may be approved.
        (ReleaseState::Disputed, Some(commit)) => {
            command.with_switch("--explain-dissent").with_option("--expect-commit", commit)
        }
        _ => command,
    }
}

impl StatusRun<'_> {
    /// The choices for tags that are behind a release, and the remedies for release tags that `verify` refuses and the next
    /// command cannot restore.
    pub(super) fn list_remedies(&self, status: &RepositoryStatus) -> Vec<Remedy> {
        let mut remedies = Vec::new();
        let mut rollbacks: BTreeMap<String, Vec<Tag>> = BTreeMap::new();
        let mut without_their_votes = Vec::new();
        let first_versions = FirstVotedVersions::find(&status.rows);

        for row in status.rows.iter().filter(|row| row.state != ReleaseState::Other && !row.is_artifact) {
            let behind = row.list_tags_behind();
            // The plans of the rows ignore git. So with the scheduled job, only its tasks advise a promotion.
            if let Some(task) = &row.job {
                remedies.extend(task.remedies.iter().cloned());
            } else if !behind.is_empty() {
                let command =
                    row.promotion.as_ref().and_then(|promotion| promotion.completing_command.clone());
                remedies.extend(self.list_choices(&behind, &status.repository, row, command));
            }

            let mut unexplained = Vec::new();
            for tag in row.tags.iter().filter(|tag| tag.is_alarm()) {
                let is_immutable = tag.kind == Some(TagKind::Immutable);
                let plans: Vec<_> = list_plans_for_tag(status, &tag.name).collect();

                if is_immutable
                    && let Some(promotion) = plans.first().filter(|_| row.state != ReleaseState::Withdrawn)
                {
                    remedies.push(restore_immutable_tag(&tag.name, promotion));
                } else if !plans.iter().any(|plan| plan.has_command() && plan.rollback_command.is_none()) {
                    let rollback = plans.iter().find_map(|plan| plan.rollback_command.as_ref());
                    if let Some(command) = rollback.filter(|_| self.job.is_none()) {
                        rollbacks.entry(command.to_string()).or_default().push(tag.name.clone());
                    }
                    unexplained.push((is_immutable, &tag.name));
                }
            }

            let was_released = |(is_immutable, tag): &(bool, &Tag)| {
                row.has_votes
                    || *is_immutable && (row.candidate_tag().is_some() || !first_versions.is_from_before(tag))
            };
            if row.state == ReleaseState::Unapproved {
                without_their_votes
                    .extend(unexplained.into_iter().filter(was_released).max().map(|(_, tag)| tag));
            }
        }

        remedies.extend(rollbacks.into_iter().map(|(command, tags)| move_tags_back(&tags, command)));
        remedies.extend(self.restore_votes(status, &without_their_votes));
        remedies
    }

    /// The two ways to end the state in which `tags` are behind a released version.
    pub(super) fn list_choices(
        &self,
        tags: &[Tag],
        repository: &Repository,
        row: &ReleaseRow,
        completing_command: Option<PrintedCommand>,
    ) -> Vec<Remedy> {
        let tags = format_tag_list(tags);
        let detail = format!(
            "if the promotion of {} was interrupted, or a client moved {tags} by mistake, complete the release",
            name_release(row)
        );
        let completion = completing_command.map(|command| Remedy { detail, command: command.to_string() });
        let withdrawal = self.advise_withdrawal(&format!("if you have rolled back {tags}"), repository, row);
        completion.into_iter().chain(withdrawal).collect()
    }

    pub(super) fn advise_withdrawal(
        &self,
        condition: &str,
        repository: &Repository,
        row: &ReleaseRow,
    ) -> Option<Remedy> {
        let version_tag =
            row.tags.iter().find(|tag| tag.kind == Some(TagKind::Immutable) && tag.refusal.is_none());
        let image = match version_tag {
            Some(tag) => repository.at_tag(tag.name.clone()),
            None => repository.at_digest(row.digest?),
        };
        Some(Remedy {
            detail: format!(
                "{condition}, withdraw {}. This command prints the lines for the policy",
                name_release(row)
            ),
            command: self.user_options.format(PrintedCommand::new("policy withdraw", image)),
        })
    }

    fn restore_votes(&self, status: &RepositoryStatus, tags: &[&Tag]) -> Option<Remedy> {
        let [first, others @ ..] = tags else { return None };
        let subject = match others.len() {
            0 => format!("`{first}` has"),
            count => format!("`{first}` and {count} more have"),
        };

        let attest = PrintedCommand::new("attest", status.repository.at_tag((*first).clone()));
        Some(Remedy {
            detail: format!(
                "{subject} no quorum. If that is a release, have the missing builders run \
                 `quorate rebuild --since any`, or restore its votes from an offline bundle"
            ),
            command: self.user_options.format(attest.with_option("--votes", "FILE")),
        })
    }
}

pub(super) fn describe_tags_behind(tags: &[Tag], row: &ReleaseRow) -> String {
    format!("{} is released, but lacks {}", name_release(row), format_tag_list(tags))
}

pub(super) fn format_tag_list(tags: &[Tag]) -> String {
    join_with_conjunction(&tags.iter().map(|tag| format!("`{tag}`")).collect::<Vec<_>>(), "and")
}

fn name_release(row: &ReleaseRow) -> String {
    row.version.as_ref().map_or_else(|| "the newest release".to_owned(), ToString::to_string)
}

/// The plans that would give a tag to their release, if nothing blocked it. The newest release comes first.
fn list_plans_for_tag<'s>(status: &'s RepositoryStatus, tag: &'s Tag) -> impl Iterator<Item = &'s Promotion> {
    let is_stopped = |row: &ReleaseRow| {
        row.job.as_ref().is_some_and(|task| matches!(task.step, JobStep::Skip(SkipCause::GitTagMissing(_))))
    };
    let plans = status.rows.iter().filter(move |row| !is_stopped(row)).flat_map(|row| &row.promotion);
    plans.filter(move |promotion| {
        let planned = promotion.tags.iter().find(|planned| planned.name == *tag);
        planned.is_some_and(|planned| matches!(planned.action, TagAction::Moved | TagAction::Refused))
    })
}

fn restore_immutable_tag(tag: &Tag, promotion: &Promotion) -> Remedy {
    Remedy {
        detail: format!(
            "another image is approved for `{tag}`, but `promote` never moves an immutable tag. If the tag was moved by \
             hand, move it back"
        ),
        command: format!("crane tag {} {tag}", promotion.image),
    }
}

fn move_tags_back(tags: &[Tag], command: String) -> Remedy {
    let (verb, pronoun) = if tags.len() == 1 { ("was", "it") } else { ("were", "them") };
    let tags = format_tag_list(tags);
    Remedy {
        detail: format!("if {tags} {verb} moved by hand, move {pronoun} back to the newest approved release"),
        command,
    }
}
