//! The command that a release engineer runs next, and the choices that only a person can make.
//!
//! If two commits state one unreleased version, its git tag has moved. The next step then only names an approved
//! commit, and only if the other commit is older and lacks a quorum. Otherwise, each commit gets its command as a
//! remedy, with the condition that the git tag points to it. A withdrawn commit does not count (invariant 42).

use std::collections::{BTreeMap, BTreeSet};

use quorate_report::printed_command::PrintedCommand;
use quorate_report::status::{NextStep, ReleaseRow, ReleaseState, Remedy, RepositoryStatus, RowTag};
use quorate_report::style::join_with_conjunction;
use quorate_report::verdict::describe_taken_version;
use quorate_types::oci::{Digest, Reference, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::decision::outlook::QuorumObstacle;
use quorate_verify::policy::decision::withdrawn_images::{ReleaseImages, SafeWithdrawal};

use super::run::StatusRun;
use crate::ops::promote::find_taken_tag;

impl StatusRun<'_> {
    /// The most urgent command for these repositories. A preview has none, and the plan of the scheduled job replaces it.
    pub(crate) fn suggest_next_step(&self, repositories: &[RepositoryStatus]) -> Option<NextStep> {
        if self.new_context.is_some() || self.job.is_some() {
            return None;
        }

        let wanted = (repositories.iter())
            .flat_map(|status| status.rows.iter().filter(move |row| !is_version_contested(status, row)));
        let mut plans = wanted.flat_map(|row| &row.promotion);
        if let Some(command) = plans.find_map(|promotion| promotion.command.clone()) {
            return Some(NextStep { command, awaits_votes: false });
        }

        repositories.iter().find_map(|status| self.follow_open_candidate(status)).or_else(|| {
            let command = repositories.iter().find_map(explain_refused_tag)?;
            Some(NextStep { command: self.user_options.complete(command), awaits_votes: false })
        })
    }

    /// Marks the candidates whose version another image has. `listed` has all tags of the repository.
    pub(super) async fn mark_taken_versions(&self, status: &mut RepositoryStatus, listed: &BTreeSet<Tag>) {
        for row in &mut status.rows {
            let ReleaseRow { digest: Some(digest), outlook: Some(outlook), refusal: Some(refusal), .. } = row
            else {
                continue;
            };
            // One builder can state a released version beside the right one.
            if outlook.stated_versions.iter().flatten().count() > 1 && !outlook.is_version_named {
                continue;
            }

            let tags: Vec<_> =
                outlook.version_tags.iter().filter(|tag| listed.contains(tag)).cloned().collect();

            let context = self.context.with_own_memory();
            if let Some(tag) = find_taken_tag(&context, &status.repository, &tags, *digest).await {
                refusal.detail = describe_taken_version(&tag);
                outlook.obstacle = Some(QuorumObstacle::TakenVersion(tag));
            }
        }
    }

    /// The command for a candidate that is newer than all releases.
    fn follow_open_candidate(&self, status: &RepositoryStatus) -> Option<NextStep> {
        // The promotion of a lower version would move these tags to the release that they are behind.
        let behind = status.rows.iter().filter(|row| !row.list_tags_behind().is_empty());
        let undecided_version = behind.filter_map(|row| row.version.as_ref()).max();

        let is_released = |row: &ReleaseRow| {
            matches!(row.state, ReleaseState::Released | ReleaseState::RolledBack)
                || has_lost_votes_by_revocation(row)
                || row.commit_released_as.is_some() && row.has_approved_tag()
        };
        // If all votes of a release are revoked, nothing may show which candidates it has replaced.
        let is_order_known =
            !status.rows.iter().any(|row| row.sequence.is_none() && has_lost_votes_by_revocation(row));

        let newest = status.rows.iter().take_while(|row| !is_released(row));
        let is_due = |row: &&ReleaseRow| {
            row.state != ReleaseState::Waiting
                || is_order_known && (row.version.is_none() || row.version.as_ref() > undecided_version)
        };
        newest.filter(|row| is_due(row) && !is_version_contested(status, row)).find_map(|row| {
            let command = self.advise_on_open_candidate(status, row)?;
            Some(NextStep { command, awaits_votes: row.state == ReleaseState::Waiting })
        })
    }

    /// The command for a candidate that is disputed, or only lacks votes.
    fn advise_on_open_candidate(
        &self,
        status: &RepositoryStatus,
        row: &ReleaseRow,
    ) -> Option<PrintedCommand> {
        match row.state {
            ReleaseState::Disputed => {
                let candidate = row.candidate_tag()?;
                let tag = find_tag_to_explain(row).unwrap_or(candidate);
                let command = to_verify_command(&status.repository.at_tag(tag.clone()), row);
                Some(self.user_options.complete(command))
            }
            ReleaseState::Waiting
                if row.commit.is_some()
                    && row.outlook.as_ref().is_some_and(|outlook| outlook.obstacle.is_none())
                    && row.commit_released_as.is_none()
                    && !has_only_votes_for_refused_refs(row) =>
            {
                // With `--wait`, a command that reads its policy once would miss a withdrawal.
                Some(self.advisor(&status.repository).complete(to_awaited_promotion(status, row)?))
            }
            _ => None,
        }
    }

    /// One builder can state a version for any commit, so the reader still gets the command for each commit.
    fn offer_contested_commit(&self, status: &RepositoryStatus, row: &ReleaseRow) -> Option<Remedy> {
        let is_settled = |other: &ReleaseRow| {
            other.version == row.version
                && other.state == ReleaseState::Ready
                && !is_version_contested(status, other)
        };
        if !is_version_contested(status, row) || status.rows.iter().any(is_settled) {
            return None;
        }

        let commit = row.commit.as_ref()?.as_str();
        let planned = row.promotion.as_ref().and_then(|promotion| promotion.command.clone());
        let (step, command) = match planned {
            Some(command) => ("release that commit", command),
            None if row.state == ReleaseState::Disputed => {
                ("examine its dissent", self.advise_on_open_candidate(status, row)?)
            }
            None => ("release that commit after its last vote", self.advise_on_open_candidate(status, row)?),
        };

        let detail = format!(
            "several commits have votes for {}. Only if its git tag points to {commit:.7}, {step}",
            name_release(row)
        );
        Some(Remedy::new(detail, command.to_string()))
    }
}

/// Whether another commit may have the git tag of this unreleased version. The promotion of the wrong commit would take the
/// immutable tag for good. Only an approved commit outranks another one, and only an older one without a quorum.
fn is_version_contested(status: &RepositoryStatus, row: &ReleaseRow) -> bool {
    let same_version = || status.rows.iter().filter(|other| other.version == row.version);
    let is_released = |other: &ReleaseRow| {
        other.state == ReleaseState::Released
            || other.tags.iter().any(|tag| tag.is_version_tag() && tag.version == row.version)
    };
    if row.version.is_none() || row.state == ReleaseState::Withdrawn || same_version().any(is_released) {
        return false;
    }

    let outranks = |one: &ReleaseRow, other: &ReleaseRow| {
        let lacks_quorum =
            other.promotion.is_none() && other.votes.iter().any(|votes| votes.have < votes.need);
        one.state == ReleaseState::Ready && other.sequence < one.sequence && lacks_quorum
    };
    same_version().any(|other| {
        other.commit != row.commit && other.state != ReleaseState::Withdrawn && !outranks(row, other)
    })
}

/// Further builders would state the same git ref.
fn has_only_votes_for_refused_refs(row: &ReleaseRow) -> bool {
    let mut cells = row.votes.iter().flat_map(|votes| &votes.cells);
    row.votes.iter().all(|votes| votes.have == 0)
        && cells.any(|cell| cell.reason == Some(Reason::RefNotAllowed))
}

/// Such a release is no longer approved, but it has still replaced the older candidates.
fn has_lost_votes_by_revocation(row: &ReleaseRow) -> bool {
    let mut checks = row.tags.iter().filter(|tag| tag.is_alarm()).flat_map(|tag| &tag.check);
    row.state != ReleaseState::Withdrawn && checks.any(|check| check.revoked_votes().is_some())
}

fn to_awaited_promotion(status: &RepositoryStatus, row: &ReleaseRow) -> Option<PrintedCommand> {
    Some(match (&row.promotion, &row.environment) {
        // Without the option, the quorum of the lower environment would be enough.
        (Some(promotion), Some(environment)) => {
            PrintedCommand::new("promote", &promotion.image).with_option("--environment", environment)
        }
        _ => PrintedCommand::new("promote", status.repository.at_tag(row.candidate_tag()?.clone())),
    })
}

/// The command that explains why a release tag is refused. It would have nothing to add about missing votes, or to the remedy
/// for a missing entry in a release log.
fn explain_refused_tag(status: &RepositoryStatus) -> Option<PrintedCommand> {
    // Before the first vote, all images are from before the policy, and it refuses them as expected.
    status.rows.iter().find(|row| row.has_votes)?;

    let lacks_log_entry = |tag: &RowTag| {
        tag.refusal.as_ref().is_some_and(|refusal| refusal.reason == Some(Reason::AnchorMissing))
    };
    let mut rows = status.rows.iter().filter(|row| {
        !matches!(row.state, ReleaseState::Withdrawn | ReleaseState::Other)
            && !row.release_tags().all(lacks_log_entry)
    });
    rows.find_map(|row| {
        Some(to_verify_command(&status.repository.at_tag(find_tag_to_explain(row)?.clone()), row))
    })
}

/// The remedy of an alarm prefers the version tag too, so the text needs the command only once.
pub(super) fn find_tag_to_explain(row: &ReleaseRow) -> Option<&Tag> {
    let unexcused = row.release_tags().filter(|tag| tag.excuse.is_none() && !tag.only_lacks_revoked_votes());
    let refused = unexcused.filter(|tag| tag.refusal.as_ref().is_some_and(|refusal| !refusal.lacks_votes));
    refused.min_by_key(|tag| !tag.is_version_tag()).map(|tag| &tag.name)
}

pub(super) fn to_verify_command(image: &Reference, row: &ReleaseRow) -> PrintedCommand {
    let command = PrintedCommand::new("verify", image);
    match (row.state, &row.commit) {
        // Another commit of the image may be approved.
        (ReleaseState::Disputed, Some(commit)) => {
            command.with_switch("--explain-dissent").with_option("--expect-commit", commit)
        }
        _ => command,
    }
}

impl StatusRun<'_> {
    /// The choices for tags that are behind a release, and the remedies for alarms. For `publish`, the candidates are in `build`.
    pub(super) fn list_remedies(&self, status: &RepositoryStatus, build: Option<&Repository>) -> Vec<Remedy> {
        let approved = &ApprovedReleases::list(status);
        let mut remedies = Vec::new();
        for row in &status.rows {
            let behind = row.list_tags_behind();
            // The plans of the rows ignore git. So with the scheduled job, only its tasks advise a promotion.
            if row.state == ReleaseState::RolledBack {
                remedies.extend(self.demand_withdrawal(&status.repository, row, approved));
            } else if let Some(task) = &row.job {
                remedies.extend(task.remedies.iter().cloned());
            } else if !behind.is_empty() {
                let command =
                    row.promotion.as_ref().and_then(|promotion| promotion.completing_command.clone());
                remedies.extend(self.list_choices(&behind, &status.repository, row, approved, command));
            } else if build.is_none() {
                remedies.extend(self.offer_contested_commit(status, row));
            }
        }

        let for_alarms = self.list_alarm_remedies(status, approved, build);
        remedies.retain(|remedy| for_alarms.iter().all(|for_alarm| for_alarm.command != remedy.command));
        remedies.extend(for_alarms);
        remedies
    }

    /// No check reads a mark. So with a release log, `verify` refuses the tags that were rolled back.
    fn demand_withdrawal(
        &self,
        repository: &Repository,
        row: &ReleaseRow,
        approved: &ApprovedReleases,
    ) -> Option<Remedy> {
        self.context.policy.release_logs_for(repository).first()?;

        let tags = row.promotion.as_ref()?.list_rolled_back_tags();
        let withdrawal = approved.find_withdrawal_after_rollback(row, &tags)?;
        let name = name_release(row);
        let lead = format!(
            "the release log has {name}, so `verify` refuses {} until you withdraw it",
            format_tag_list(&tags)
        );
        self.advise_withdrawal(&lead, repository, row, withdrawal)
    }

    /// The two ways to end the state in which `tags` are behind a released version.
    pub(super) fn list_choices(
        &self,
        tags: &[Tag],
        repository: &Repository,
        row: &ReleaseRow,
        approved: &ApprovedReleases,
        completing_command: Option<PrintedCommand>,
    ) -> Vec<Remedy> {
        let withdrawal = approved.find_withdrawal_after_rollback(row, tags);
        let tags = format_tag_list(tags);
        let detail = format!(
            "if the promotion of {} was interrupted, or a client moved {tags} by mistake, complete the release",
            name_release(row)
        );
        let completion = completing_command.map(|command| Remedy::new(detail, command.to_string()));
        let withdrawal = withdrawal.and_then(|withdrawal| {
            let lead = format!("if you have rolled back {tags}, withdraw {}", name_release(row));
            self.advise_withdrawal(&lead, repository, row, withdrawal)
        });
        completion.into_iter().chain(withdrawal).collect()
    }

    pub(super) fn advise_withdrawal(
        &self,
        lead: &str,
        repository: &Repository,
        row: &ReleaseRow,
        withdrawal: SafeWithdrawal,
    ) -> Option<Remedy> {
        let version_tag = row.tags.iter().find(|tag| tag.is_version_tag() && tag.refusal.is_none());
        let image = match version_tag {
            Some(tag) => repository.at_tag(tag.name.clone()),
            None => repository.at_digest(row.digest?),
        };
        Some(Remedy::withdrawal(lead, withdrawal, &image, &self.user_options))
    }
}

/// The releases that no advised withdrawal may end, including the candidates that are ready for their tags.
pub(super) struct ApprovedReleases {
    releases: Vec<(Digest, Option<CommitHash>, ReleaseImages)>,
    /// The commit and the images of the platforms under each tag of these releases.
    builds_by_tag: BTreeMap<Tag, (Option<CommitHash>, Vec<Digest>)>,
}

impl ApprovedReleases {
    pub(super) fn list(status: &RepositoryStatus) -> Self {
        let approved =
            status.rows.iter().filter(|row| row.has_approved_tag() || row.state == ReleaseState::Ready);
        let builds_by_tag = (approved.clone())
            .flat_map(|row| {
                row.tags
                    .iter()
                    .map(move |tag| (tag.name.clone(), (row.commit.clone(), row.platform_images.clone())))
            })
            .collect();
        let releases =
            approved.filter_map(|row| Some((row.digest?, row.commit.clone(), row.images.clone()?)));
        Self { releases: releases.collect(), builds_by_tag }
    }

    /// The withdrawal of a refused release.
    pub(super) fn find_safe_withdrawal(&self, row: &ReleaseRow) -> Option<SafeWithdrawal> {
        row.images.as_ref()?.find_safe_withdrawal(self.releases.iter().map(|(_, _, images)| images))
    }

    /// A rollback rejects an index under all its versions, and a commit in all its indexes.
    fn find_withdrawal_after_rollback(&self, row: &ReleaseRow, behind: &[Tag]) -> Option<SafeWithdrawal> {
        // A tag that has only got another index of this build, as by an annotation, was not rolled back.
        let build = (row.commit.clone(), row.platform_images.clone());
        if behind.iter().all(|tag| self.builds_by_tag.get(tag) == Some(&build)) {
            return None;
        }

        let others = (self.releases.iter())
            .filter(|(digest, commit, _)| Some(*digest) != row.digest && *commit != row.commit);
        row.images.as_ref()?.find_safe_withdrawal(others.map(|(_, _, images)| images))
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
