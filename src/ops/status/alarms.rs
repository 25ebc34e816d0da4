//! How each alarm ends, unless the next command ends it.

use std::collections::{BTreeMap, BTreeSet};

use quorate_report::printed_command::PrintedCommand;
use quorate_report::promote::TagAction;
use quorate_report::status::{Promotion, ReleaseRow, ReleaseState, Remedy, RepositoryStatus, RowTag};
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::policy::TagKind;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::scheduled_job::{JobStep, SkipCause};

use super::StatusRun;
use super::next_step::{format_tag_list, to_verify_command};

/// The steps that can end an alarm, in the order of the report. A vote comes first, because it loses nothing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum AlarmEnd {
    Vote,
    /// A vote that gives a withdrawn release the quorum for its version.
    VoteForWithdrawn,
    SettleDispute,
    WithdrawByDigest,
    /// The check has another reason, such as a missing entry in a release log.
    ReadRefusal,
    /// A tag such as `latest` has no approved release to return to.
    NextRelease,
    /// The image needs another tag before it loses this one.
    KeepImage,
    RemoveTag,
}

/// A tag with an alarm, and its row.
type Alarm<'a> = (&'a ReleaseRow, &'a Tag);

impl StatusRun<'_> {
    pub(super) fn list_ends_of_alarms(
        &self,
        status: &RepositoryStatus,
        build: Option<&Repository>,
    ) -> Vec<Remedy> {
        let mut remedies = Vec::new();
        let mut rollbacks: BTreeMap<String, Vec<Tag>> = BTreeMap::new();
        let mut by_end: BTreeMap<AlarmEnd, Vec<Alarm<'_>>> = BTreeMap::new();
        let endangered = list_endangered_images(status);

        for (row, tag) in list_alarms(status) {
            let plans: Vec<_> = list_plans_for_tag(status, &tag.name).collect();
            let is_immutable = tag.kind == Some(TagKind::Immutable);
            // A corrected git tag gives the version of a withdrawn commit to another image.
            let is_replaced = row.state == ReleaseState::Withdrawn && !row.is_withdrawn_by_digest;

            if let Some(promotion) = plans.first().filter(|_| is_immutable && !is_replaced) {
                remedies.push(restore_immutable_tag(&tag.name, promotion));
            } else if is_immutable || plans.is_empty() {
                let is_endangered = row.digest.is_some_and(|digest| endangered.contains(&digest));
                for end in list_ends(row, tag, is_endangered) {
                    by_end.entry(end).or_default().push((row, &tag.name));
                }
            } else if !plans.iter().any(|plan| plan.has_command() && plan.rollback_command.is_none()) {
                let rollback = plans.iter().find_map(|plan| plan.rollback_command.as_ref());
                if let Some(command) = rollback.filter(|_| self.job.is_none()) {
                    rollbacks.entry(command.to_string()).or_default().push(tag.name.clone());
                }
                by_end.entry(find_end_of_refusal(row, tag)).or_default().push((row, &tag.name));
            }
        }

        remedies.extend(rollbacks.into_iter().map(|(command, tags)| move_tags_back(&tags, command)));
        remedies.extend(
            by_end.into_iter().filter_map(|(end, alarms)| self.describe_end(status, build, end, &alarms)),
        );
        remedies
    }

    /// One remedy for all alarms that end in the same way. Its command is for one of them, if possible a version tag.
    fn describe_end(
        &self,
        status: &RepositoryStatus,
        build: Option<&Repository>,
        end: AlarmEnd,
        alarms: &[Alarm<'_>],
    ) -> Option<Remedy> {
        let is_version_tag = |(row, name): &&Alarm<'_>| {
            row.tags.iter().any(|tag| tag.name == **name && tag.kind == Some(TagKind::Immutable))
        };
        let &(row, tag) = alarms.iter().find(is_version_tag).or(alarms.first())?;
        let (subject, has, points) = match alarms.len() - 1 {
            0 => (format!("`{tag}`"), "has", "points"),
            count => (format!("`{tag}` and {count} more"), "have", "point"),
        };

        let image = status.repository.at_tag(tag.clone());
        let format = |command| self.user_options.format(command);
        let (detail, command) = match end {
            AlarmEnd::Vote => (
                format!(
                    "{subject} {has} no quorum. If that is a release, have the missing builders run \
                     `quorate rebuild --since any`, or restore its votes from an offline bundle"
                ),
                format(PrintedCommand::new("attest", image).with_option("--votes", "FILE")),
            ),
            AlarmEnd::VoteForWithdrawn => (
                format!(
                    "{subject} {points} to a withdrawn image, but no quorum states that version. If it was a release, \
                     have the missing builders attest it, or restore its votes from an offline bundle"
                ),
                format(PrintedCommand::new("attest", image).with_option("--votes", "FILE")),
            ),
            AlarmEnd::SettleDispute => (
                format!(
                    "{subject} {has} a dissent. If the dissent is a mistake, waive it. Otherwise, withdraw the release. \
                     This command shows the dissent"
                ),
                format(to_verify_command(status, row, tag)),
            ),
            AlarmEnd::WithdrawByDigest => (
                format!(
                    "{subject} {points} to an image that is not withdrawn by all its digests. This command prints the \
                     lines for the policy"
                ),
                format(PrintedCommand::new("policy withdraw", image)),
            ),
            AlarmEnd::ReadRefusal => (
                format!(
                    "further votes would not approve {subject}. This command shows the cause and its remedy"
                ),
                format(to_verify_command(status, row, tag)),
            ),
            AlarmEnd::NextRelease => (
                format!(
                    "{subject} {has} no approved release to return to. Get the votes for a candidate, and plan its \
                     promotion"
                ),
                self.format_planning_command(&status.repository, build),
            ),
            AlarmEnd::KeepImage => {
                let digest = row.digest?;
                let detail = format!(
                    "if `{tag}` is no release, first give its image another tag, so that a clean-up keeps the image and its \
                     statements. Then run `status` again"
                );
                (
                    detail,
                    format!("crane tag {} kept-{:.12}", status.repository.at_digest(digest), digest.to_hex()),
                )
            }
            AlarmEnd::RemoveTag => (advise_removal(tag, build), format!("regctl tag delete {image}")),
        };
        Some(Remedy { detail, command })
    }

    fn format_planning_command(&self, repository: &Repository, build: Option<&Repository>) -> String {
        let promote = PrintedCommand::new("promote", format!("{}:CANDIDATE", build.unwrap_or(repository)))
            .with_options("--to", build.map(|_| repository));
        self.advisor(repository).advise_dry_run(promote).to_string()
    }
}

/// The alarms that need a remedy. A version from before the first vote is excused once its image has lost its other tags.
fn list_alarms(status: &RepositoryStatus) -> impl Iterator<Item = (&ReleaseRow, &RowTag)> {
    let rows = status.rows.iter().filter(|row| !row.is_artifact);
    rows.flat_map(|row| row.tags.iter().map(move |tag| (row, tag))).filter(|(row, tag)| {
        let is_old = tag.is_from_before_votes && !row.has_votes && row.candidate_tag().is_none();
        let has_other_alarm = row.tags.iter().any(|other| other.is_alarm() && !other.is_from_before_votes);
        tag.is_alarm() && !(is_old && has_other_alarm)
    })
}

/// The images with an approved release or a dissent that only have tags with alarms. A clean-up deletes untagged images.
fn list_endangered_images(status: &RepositoryStatus) -> BTreeSet<Digest> {
    let list_images = |is_selected: fn(&ReleaseRow) -> bool| -> BTreeSet<Digest> {
        status.rows.iter().filter(|row| is_selected(row)).filter_map(|row| row.digest).collect()
    };

    // The votes that refuse a tag of another version can still approve the image.
    let needed = list_images(|row| {
        let has_quorum =
            !row.votes.is_empty() && row.votes.iter().all(|platform| platform.have >= platform.need);
        row.has_dissent || row.promotion.is_some() || has_quorum && !row.is_withdrawn_by_digest
    });
    &needed - &list_images(|row| row.tags.iter().any(|tag| !tag.is_alarm()))
}

/// The ways to end the alarm about a tag that no approved release would take.
fn list_ends(row: &ReleaseRow, tag: &RowTag, is_endangered: bool) -> Vec<AlarmEnd> {
    let of_refusal = find_end_of_refusal(row, tag);
    let has_version = tag.kind == Some(TagKind::Immutable) || ReleaseVersion::from_tag(&tag.name).is_some();
    let removal = if is_endangered { AlarmEnd::KeepImage } else { AlarmEnd::RemoveTag };

    // A tag that `verify` refuses for a missing log entry, for example, is no mistake.
    let reason = tag.refusal.as_ref().and_then(|refusal| refusal.reason);
    let is_misplaced = !row.has_votes || matches!(reason, Some(Reason::TagFeed | Reason::TagPrerelease));

    match of_refusal {
        AlarmEnd::SettleDispute | AlarmEnd::WithdrawByDigest => vec![of_refusal],
        AlarmEnd::ReadRefusal if !is_misplaced => vec![of_refusal],
        _ if has_version => vec![of_refusal, removal],
        AlarmEnd::Vote if row.has_votes => vec![of_refusal, AlarmEnd::NextRelease],
        _ => vec![AlarmEnd::NextRelease],
    }
}

/// The step that addresses the reason for which `verify` refuses a tag.
fn find_end_of_refusal(row: &ReleaseRow, tag: &RowTag) -> AlarmEnd {
    let reason = tag.refusal.as_ref().and_then(|refusal| refusal.reason);
    let lacks_votes = tag.refusal.as_ref().is_some_and(|refusal| refusal.lacks_votes);
    let is_withdrawn_on_purpose = row.is_withdrawn_by_digest || reason == Some(Reason::SequenceTooLow);

    match row.state {
        ReleaseState::Withdrawn if tag.kind != Some(TagKind::Immutable) => AlarmEnd::NextRelease,
        _ if is_withdrawn_on_purpose && tag.kind != Some(TagKind::Immutable) => AlarmEnd::NextRelease,
        _ if is_withdrawn_on_purpose => AlarmEnd::VoteForWithdrawn,
        ReleaseState::Withdrawn => AlarmEnd::WithdrawByDigest,
        ReleaseState::Disputed => AlarmEnd::SettleDispute,
        _ if lacks_votes || reason == Some(Reason::TagVersion) => AlarmEnd::Vote,
        _ => AlarmEnd::ReadRefusal,
    }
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

fn advise_removal(tag: &Tag, build: Option<&Repository>) -> String {
    let step = match build {
        Some(_) => format!(
            "if `publish` has not written `{tag}`, remove only this tag, so that a run can publish the real release"
        ),
        None => format!("if `{tag}` is no release, remove only this tag"),
    };
    format!("{step}. The registry must permit deletions. Other tools may delete the image with all its tags")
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
