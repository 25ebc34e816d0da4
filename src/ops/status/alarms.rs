//! The remedies for alarms. `Alarm::choose_remedies` decides them: this file gives it the rows, and words its steps.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use quorate_report::printed_command::PrintedCommand;
use quorate_report::promote::TagAction;
use quorate_report::status::{Promotion, ReleaseRow, ReleaseState, Remedy, RepositoryStatus, RowTag};
use quorate_report::style::format_count;
use quorate_report::verdict::{VOTES_ELSEWHERE_ADVICE, describe_needed_votes};
use quorate_types::oci::{Repository, Tag};
use quorate_types::policy_change::remind_of_changed_policy;
use quorate_types::printed_command::KEY_PLACEHOLDER;
use quorate_types::reason::Reason;
use quorate_verify::policy::alarms::{Alarm, AlarmRemedy, CheckedTag, Successor};
use quorate_verify::policy::plan::scheduled_job::{JobStep, SkipCause};

use super::next_step::{ApprovedReleases, format_tag_list, to_verify_command};
use super::run::StatusRun;

/// A tag with an alarm, and its row.
type AlarmedTag<'a> = (&'a ReleaseRow, &'a RowTag);

/// The alarms that share a remedy.
struct RemedyText<'a, 'r> {
    run: &'a StatusRun<'r>,
    status: &'a RepositoryStatus,
    /// The repository from which `publish` copies.
    build: Option<&'a Repository>,
    alarms: &'a [AlarmedTag<'a>],
    /// The alarm that the command is for: if possible, a version tag.
    row: &'a ReleaseRow,
    tag: &'a RowTag,
}

impl StatusRun<'_> {
    pub(super) fn list_alarm_remedies(
        &self,
        status: &RepositoryStatus,
        approved: &ApprovedReleases,
        build: Option<&Repository>,
    ) -> Vec<Remedy> {
        let mut by_remedy: BTreeMap<_, Vec<AlarmedTag<'_>>> = BTreeMap::new();
        // A backport is about to take a tag such as `1.3`, and the next promotion then ends the alarms of the old image.
        let stays_old =
            |tag: &RowTag| tag.is_from_before_votes && list_plans_for_tag(status, &tag.name).next().is_none();

        let checks = status.rows.iter().flat_map(|row| &row.tags).filter_map(|tag| tag.check.as_ref());
        for (row, tag) in list_alarms(status) {
            let Some(check) = &tag.check else { continue };
            let plans: Vec<_> = list_plans_for_tag(status, &tag.name).collect();
            let rows_of_image = status.rows.iter().filter(|other| other.digest == row.digest);
            let alarm = Alarm {
                tag: check,
                successor: find_successor(&plans),
                has_votes: row.has_votes,
                is_promotable: rows_of_image.clone().any(|row| row.promotion.is_some()),
                has_other_tag: rows_of_image.flat_map(|row| &row.tags).any(|tag| !tag.is_alarm()),
                is_from_before_votes: stays_old(tag),
                has_newer_alarm: row.tags.iter().any(|tag| tag.is_alarm() && !stays_old(tag)),
                precedes_each_quorum: check.precedes_each_quorum(checks.clone()),
                precedes_revoked_quorum: check.precedes_each_quorum(checks.clone())
                    && checks.clone().any(CheckedTag::only_lacks_revoked_votes),
                withdrawal: approved.find_safe_withdrawal(row),
                is_public_copy: build.is_some(),
            };

            for remedy in alarm.choose_remedies() {
                let move_command = format_move_command(remedy, &tag.name, &plans);
                let rank = Reverse(alarm.rank_remedy(remedy));
                by_remedy.entry((remedy, rank, move_command)).or_default().push((row, tag));
            }
        }

        let remedies = by_remedy.into_iter().filter_map(|((remedy, Reverse(rank), move_command), alarms)| {
            let (row, tag) = choose_example(remedy, &alarms)?;
            let text = RemedyText { run: self, status, build, alarms: &alarms, row, tag };
            Some(Remedy { rank, ..text.describe(remedy, move_command)? })
        });
        remedies.collect()
    }
}

impl RemedyText<'_, '_> {
    fn describe(&self, remedy: AlarmRemedy, move_command: Option<String>) -> Option<Remedy> {
        let Self { run, status, row, .. } = *self;
        let tag = &self.tag.name;
        let subject = self.name_tags();
        let [has, points] = if self.alarms.len() == 1 { ["has", "points"] } else { ["have", "point"] };

        let image = status.repository.at_tag(tag.clone());
        let format = |command| run.user_options.format(command);
        let verify = || to_verify_command(&image, row);
        let (detail, command) = match remedy {
            AlarmRemedy::UseTrustedRoot(reason) => (
                format!(
                    "{subject} {has} votes from a log or authority that the trusted root lacks ({reason}). Pass the \
                     project's current trusted root to each command, as here"
                ),
                format(verify().with_option("--trusted-root", "FILE")),
            ),
            AlarmRemedy::CopyImage => (
                format!("{subject} {points} to a release of which an image was deleted. Copy it again"),
                self.format_copy_command()?,
            ),
            AlarmRemedy::RestoreTag => (
                format!(
                    "another image is approved for `{tag}`, but `promote` never moves an immutable tag. If the tag was \
                     moved by hand, move it back"
                ),
                move_command?,
            ),
            // The plans of the rows ignore git. So with the scheduled job, only its tasks advise a promotion.
            AlarmRemedy::MoveBack => (self.advise_moving_back(), move_command.filter(|_| run.job.is_none())?),
            AlarmRemedy::FixVotes(reason) => (
                format!("{subject} {has} rejected votes ({reason}). This command explains their cause and its fix"),
                PrintedCommand::new("explain", reason).to_string(),
            ),
            AlarmRemedy::Vote => {
                let elsewhere = if run.context.votes_from.is_empty() && row.has_votes {
                    format!(" {VOTES_ELSEWHERE_ADVICE}.")
                } else {
                    String::new()
                };
                self.advise_votes(
                    &format!("{subject} {has} no quorum.{elsewhere} If that is a release"),
                    "repeat their jobs or their `rebuild`",
                )
            }
            AlarmRemedy::RenewVotes => {
                self.advise_renewal(&format!("{subject} {has} votes that are older than `verify_max_age`"))
            }
            AlarmRemedy::ReplaceVote => self.advise_replacing_vote(&format!("{subject} {has} a revoked vote")),
            AlarmRemedy::VoteForWithdrawn => self.advise_votes(
                &format!(
                    "{subject} {points} to a withdrawn image, but no quorum states that version. If it was a release"
                ),
                "vote for it",
            ),
            AlarmRemedy::SettleDispute { can_withdraw } => {
                let otherwise = if can_withdraw {
                    "withdraw the release"
                } else {
                    "remove its tags, because an approved release shares its images"
                };
                let advice = format!("If the dissent is a mistake, waive it. Otherwise, {otherwise}");
                let advice = remind_of_changed_policy(&advice);
                let detail = format!("{subject} {has} a dissent. {advice}. This command shows the dissent");
                (detail, format(verify()))
            }
            AlarmRemedy::CompleteWithdrawal(withdrawal) => {
                let lead = format!("{subject} {points} to an image that is only withdrawn in part. Withdraw it by digest");
                return Some(Remedy::withdrawal(&lead, withdrawal, &image, &run.user_options));
            }
            AlarmRemedy::LogRelease if run.context.policy.contracts_for(&status.repository).is_empty() => (
                format!(
                    "{subject} {points} to a release that the release log lacks. If you did release it, submit it with \
                     the log's key. Otherwise, withdraw it"
                ),
                format(self.to_submit_command()),
            ),
            // Only the check shows whether a log or a contract lacks the release.
            AlarmRemedy::LogRelease | AlarmRemedy::ReadRefusal => (
                format!("further votes would not approve {subject}. This command shows the cause and its remedy"),
                format(verify()),
            ),
            AlarmRemedy::NextRelease => self.advise_rollback().unwrap_or_else(|| (
                format!(
                    "{subject} {has} no approved release to return to. Get the votes for a candidate, and plan its \
                     promotion"
                ),
                self.format_planning_command(),
            )),
            AlarmRemedy::StopOffers(withdrawal) => {
                let lead = format!("to give `{tag}` up, first withdraw it, so that no run offers it again");
                return Some(Remedy::withdrawal(&lead, withdrawal, &image, &run.user_options));
            }
            AlarmRemedy::KeepImage => return self.advise_keeping_image(),
            AlarmRemedy::RemoveTag => (self.advise_removal(), format!("regctl tag delete {image}")),
        };
        Some(Remedy::new(detail, command))
    }

    fn name_tags(&self) -> String {
        match self.alarms.len() - 1 {
            0 => format!("`{}`", self.tag.name),
            count => format!("`{}` and {}", self.tag.name, format_count(count, "more tag")),
        }
    }

    /// The owner of a copy may have no key that votes, and `publish` copies later votes by itself.
    fn advise_votes(&self, lead: &str, builders_step: &str) -> (String, String) {
        let tag = self.tag.name.clone();
        let (detail, command) = match self.build {
            Some(build) => (
                format!(
                    "{lead}, its builders can add the missing votes in `{build}`, and a run then copies them. This \
                     command shows the votes there"
                ),
                PrintedCommand::new("inspect", build.at_tag(tag)),
            ),
            None => (
                format!(
                    "{lead}, have the missing builders {builders_step}, or restore its votes from an offline bundle"
                ),
                PrintedCommand::new("attest", self.status.repository.at_tag(tag))
                    .with_option("--votes", "FILE"),
            ),
        };
        (detail, self.run.user_options.format(command))
    }

    fn advise_renewal(&self, problem: &str) -> (String, String) {
        if self.build.is_some() {
            return self.advise_votes(&format!("{problem}. If that release is in use"), "attest it again");
        }

        let advice = match &self.row.needed_votes {
            Some(needed) => format!(
                "For each release in use, have its builders build it again, and renew their votes. For `{}`, {needed}. This \
                 command shows the votes",
                self.tag.name
            ),
            None => "New votes would not approve that release now. This command shows the cause".to_owned(),
        };
        (format!("{problem}. {advice}"), self.format_check_command())
    }

    /// An offline bundle would not help, because it has the revoked vote.
    fn advise_replacing_vote(&self, problem: &str) -> (String, String) {
        if self.build.is_some() {
            return self
                .advise_votes(&format!("{problem}. If that is a release"), "attest it with a new key");
        }

        let revoked = self.tag.check.as_ref().and_then(CheckedTag::revoked_votes);
        let for_tag = revoked.and_then(|revoked| describe_needed_votes(&revoked.verdict));
        let Some(needed) = for_tag.as_ref().or(self.row.needed_votes.as_ref()) else {
            let advice = remind_of_changed_policy("Add a new public key to the policy");
            let detail = format!(
                "{problem}, and no builder can replace it. {advice}, and run `status` again. The builder's owner creates the key"
            );
            return (detail, PrintedCommand::new("key generate", "../NEW.key").to_string());
        };

        let detail = format!(
            "{problem}. Vote only for releases that you know, and withdraw the others. With a valid key, repeat the builder's \
             job for each release, or its `rebuild`: see `quorate explain missing`. For `{}`, {needed}. This command shows the votes",
            self.tag.name
        );
        (detail, self.format_check_command())
    }

    fn format_check_command(&self) -> String {
        let image = self.status.repository.at_tag(self.tag.name.clone());
        self.run.user_options.format(to_verify_command(&image, self.row))
    }

    fn advise_moving_back(&self) -> String {
        let tags: Vec<_> = self.alarms.iter().map(|(_, tag)| tag.name.clone()).collect();
        let (verb, pronoun) = if tags.len() == 1 { ("was", "it") } else { ("were", "them") };
        format!(
            "if {} {verb} moved by hand, move {pronoun} back to the newest approved release",
            format_tag_list(&tags)
        )
    }

    /// A refused image can keep its position (invariant 51). The plans of the older releases then skip its tag.
    fn advise_rollback(&self) -> Option<(String, String)> {
        let tag = &self.tag.name;
        let is_older = |plan: &&Promotion| {
            let planned = plan.tags.iter().find(|planned| planned.name == *tag);
            planned.is_some_and(|planned| matches!(planned.refusal, Some((Reason::TagNotNewest, _))))
        };
        let older = list_unexpired_rows(self.status).flat_map(|row| &row.promotion).find(is_older)?;

        let detail = format!(
            "`{tag}` is refused, but no approved release is newer. Get the votes for it or for a later candidate, or plan a \
             rollback"
        );
        let promote = PrintedCommand::new("promote", &older.image)
            .with_option("--tag", tag)
            .with_switch("--allow-rollback");
        Some((detail, self.run.advisor(&self.status.repository).advise_dry_run(promote).to_string()))
    }

    fn advise_keeping_image(&self) -> Option<Remedy> {
        let digest = self.row.digest?;
        let detail = format!(
            "if `{}` is no release, first give its image another tag, so that a clean-up keeps the image and its \
             statements. Then run `status` again",
            self.tag.name
        );
        let image = self.status.repository.at_digest(digest);
        Some(Remedy::new(detail, format!("crane tag {image} kept-{:.12}", digest.to_hex())))
    }

    fn advise_removal(&self) -> String {
        let tag = &self.tag.name;
        let of_image =
            self.alarms.iter().filter(|(row, other)| row.digest == self.row.digest && other.name != *tag);
        let others: Vec<_> = of_image.map(|(_, other)| other.name.clone()).collect();

        let step = match self.build {
            Some(_) => format!("if `{tag}` cannot be approved, remove only this tag"),
            None => format!("if `{tag}` is no release, or you give it up, remove only this tag"),
        };
        let further = if others.is_empty() {
            String::new()
        } else {
            format!(", and likewise {}", format_tag_list(&others))
        };
        format!(
            "{step}{further}. The registry must permit deletions. Other tools may delete the image with all its tags"
        )
    }

    /// With a version tag that points to the image already, the promotion moves no tag. Without one, only a plan is advised.
    fn format_copy_command(&self) -> Option<String> {
        let public = &self.status.repository;
        let advisor = self.run.advisor(public);
        let promote = PrintedCommand::new("promote", self.build?.at_digest(self.row.digest?))
            .with_option("--to", public)
            .with_option("--tag", &self.tag.name);
        let command = if self.tag.is_version_tag() {
            advisor.complete(promote)
        } else {
            advisor.advise_dry_run(promote)
        };
        Some(command.to_string())
    }

    /// Names each release once, the oldest first. A mutable tag could move meanwhile, so a digest replaces it.
    fn to_submit_command(&self) -> PrintedCommand {
        let repository = &self.status.repository;
        let releases = self.alarms.chunk_by(|(one, _), (other, _)| std::ptr::eq(*one, *other));
        let images = releases.rev().filter_map(|alarms| {
            let (row, tag) = choose_example(AlarmRemedy::LogRelease, alarms)?;
            if tag.is_version_tag() {
                Some(repository.at_tag(tag.name.clone()))
            } else {
                row.digest.map(|digest| repository.at_digest(digest))
            }
        });

        PrintedCommand::without_arguments("anchor submit")
            .with_arguments(images)
            .with_option("--key", KEY_PLACEHOLDER)
    }

    fn format_planning_command(&self) -> String {
        let repository = &self.status.repository;
        let promote =
            PrintedCommand::new("promote", format!("{}:CANDIDATE", self.build.unwrap_or(repository)))
                .with_options("--to", self.build.map(|_| repository));
        self.run.advisor(repository).advise_dry_run(promote).to_string()
    }
}

/// The alarm that the command of a remedy is for. The first new vote goes to an honest release with tags such as `latest`.
fn choose_example<'a>(remedy: AlarmRemedy, alarms: &[AlarmedTag<'a>]) -> Option<AlarmedTag<'a>> {
    alarms.iter().copied().min_by_key(|&(row, tag)| {
        let order_of_votes = (remedy == AlarmRemedy::ReplaceVote).then(|| {
            let moving_tags =
                row.release_tags().filter(|tag| tag.is_alarm() && !tag.is_version_tag()).count();
            let is_withdrawn = row.state == ReleaseState::Withdrawn;
            let is_suspect = row.tags.iter().any(|tag| tag.is_alarm() && !tag.only_lacks_revoked_votes());
            (!tag.only_lacks_revoked_votes(), is_suspect, is_withdrawn, Reverse((moving_tags, &tag.version)))
        });
        (order_of_votes, !tag.is_version_tag())
    })
}

fn list_alarms(status: &RepositoryStatus) -> impl Iterator<Item = AlarmedTag<'_>> {
    let rows = status.rows.iter().filter(|row| !row.is_artifact);
    rows.flat_map(|row| row.tags.iter().filter(|tag| tag.is_alarm()).map(move |tag| (row, tag)))
}

/// A promotion ignores `verify_max_age`, but moving a tag to expired votes ends no alarm.
fn list_unexpired_rows(status: &RepositoryStatus) -> impl Iterator<Item = &ReleaseRow> {
    status.rows.iter().filter(|row| !row.has_expired_quorum())
}

/// The plans that would give a tag to their release, if nothing blocked it. The newest release comes first.
fn list_plans_for_tag<'s>(status: &'s RepositoryStatus, tag: &'s Tag) -> impl Iterator<Item = &'s Promotion> {
    let is_stopped = |row: &ReleaseRow| {
        row.job.as_ref().is_some_and(|task| matches!(task.step, JobStep::Skip(SkipCause::GitTagMissing(_))))
    };
    let plans =
        list_unexpired_rows(status).filter(move |row| !is_stopped(row)).flat_map(|row| &row.promotion);
    plans.filter(move |promotion| {
        let planned = promotion.tags.iter().find(|planned| planned.name == *tag);
        planned.is_some_and(|planned| matches!(planned.action, TagAction::Moved | TagAction::Refused))
    })
}

fn find_successor(plans: &[&Promotion]) -> Successor {
    if plans.is_empty() {
        Successor::None
    } else if plans.iter().any(|plan| plan.has_command() && plan.rollback_command.is_none()) {
        Successor::Ready
    } else {
        Successor::Blocked
    }
}

/// The command that points a tag to its successor, if that is the remedy. Only tags with the same command share a remedy.
fn format_move_command(remedy: AlarmRemedy, tag: &Tag, plans: &[&Promotion]) -> Option<String> {
    match remedy {
        AlarmRemedy::RestoreTag => Some(format!("crane tag {} {tag}", plans.first()?.image)),
        AlarmRemedy::MoveBack => {
            Some(plans.iter().find_map(|plan| plan.rollback_command.as_ref())?.to_string())
        }
        _ => None,
    }
}
