//! The report of `status` for people: as text, and as the summary of a CI job.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use jiff::{SignedDuration, Timestamp};
use quorate_types::text::to_printable_line;
use quorate_verify::policy::alarms::{Excuse, RemedyRank, RevokedVotes};
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::scheduled_job::JobStep;

use super::remedy::Remedy;
use super::{
    ApprovalChange, EndingWaiver, JobTask, LeftOut, Promotion, ReleaseRow, ReleaseState, RepositoryStatus,
    RowTag, StatusReport,
};
use crate::document::{ReportTable, TableCell};
use crate::markdown::{escape_markdown, render_markdown_table};
use crate::promote::TagAction;
use crate::style::{
    ResultTone, TextStyle, format_count, join_with_conjunction, push_wrapped_line, sequence_as_time,
    shorten_digests, text_columns, wrap_command,
};
use crate::verdict::format_vote_count;

const HEADER: [&str; 6] = ["version", "commit", "age", "votes", "state", "tags"];
/// The content of a cell whose value is not known.
const UNKNOWN: &str = "-";

/// The cells of a row, and the sentences below them.
struct RowText {
    cells: [TableCell; HEADER.len()],
    remarks: Vec<String>,
}

pub(super) fn render_status_text(report: &StatusReport, style: TextStyle) -> String {
    let mut sections = Vec::new();
    for status in &report.repositories {
        let mut text = format!("{}\n", style.bold(&status.repository.to_string()));
        push_table(&mut text, &describe_rows(report, status), style);
        for line in describe_repository(report, status) {
            push_wrapped_line(&mut text, "", 2, &to_printable_line(&line));
        }
        sections.push(text);
        sections.extend(list_remedies(report, status).map(format_step_text));
    }

    sections.extend(list_closing_steps(report).iter().map(format_step_text));
    sections.join("\n")
}

fn format_step_text(Remedy { detail, command, .. }: &Remedy) -> String {
    let mut text = String::new();
    push_wrapped_line(&mut text, "", 2, &format!("{}:", to_printable_line(detail)));
    format!("{text}{}\n", wrap_command(&to_printable_line(command)))
}

pub(super) fn render_status_markdown(report: &StatusReport) -> String {
    let mut text = String::new();
    for status in &report.repositories {
        let _ = writeln!(text, "\n### `{}`", status.repository);

        let mut table = vec![HEADER.into_iter().chain(["details"]).map(TableCell::plain).collect()];
        for RowText { cells, remarks } in describe_rows(report, status) {
            table.push(cells.into_iter().chain([TableCell::plain(remarks.join("; "))]).collect());
        }
        if table.len() > 1 {
            render_markdown_table(&mut text, &ReportTable(table));
        }

        for line in describe_repository(report, status) {
            let _ = writeln!(text, "\n{}", escape_markdown(&line));
        }
        text.extend(list_remedies(report, status).map(format_step_markdown));
    }

    text.extend(list_closing_steps(report).iter().map(format_step_markdown));
    text
}

fn format_step_markdown(Remedy { detail, command, .. }: &Remedy) -> String {
    format!("\n{}:\n\n    {}\n", escape_markdown(detail), to_printable_line(command))
}

/// Adds rows with aligned columns. Tags that do not fit continue in the next line.
fn push_table(text: &mut String, rows: &[RowText], style: TextStyle) {
    if rows.is_empty() {
        return;
    }

    let mut widths = HEADER.map(str::len);
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(&row.cells) {
            *width = cell.text.chars().count().max(*width);
        }
    }

    let header = RowText { cells: HEADER.map(TableCell::plain), remarks: Vec::new() };
    for RowText { cells: [cells @ .., tags], remarks } in std::iter::once(&header).chain(rows) {
        let mut line = String::new();
        let mut used_columns = 0;
        for (cell, width) in cells.iter().zip(widths) {
            line.push_str(&style.paint(cell.mark, &format!("{:width$}  ", cell.text)));
            used_columns += width + 2;
        }

        if used_columns + tags.text.chars().count() <= text_columns() {
            let _ = writeln!(text, "{line}{}", tags.text);
        } else {
            let _ = writeln!(text, "{}", line.trim_end());
            push_wrapped_line(text, "  tags: ", 4, &tags.text);
        }

        for remark in remarks {
            let mut lines = String::new();
            push_wrapped_line(&mut lines, "  ", 4, &shorten_digests(&to_printable_line(remark)));
            // Only explanations are dimmed. A remark with a mark is a result of its own.
            let has_mark = remark.starts_with(['✗', '✓', '!']);
            for line in lines.lines() {
                let _ = writeln!(text, "{}", if has_mark { line.to_owned() } else { style.dim(line) });
            }
        }
    }
}

/// The rows to show. The preview of a new policy leaves out the rows that are known not to change.
fn describe_rows(report: &StatusReport, status: &RepositoryStatus) -> Vec<RowText> {
    let is_shown = |row: &&ReleaseRow| match report.new_policy {
        Some(_) => {
            row.is_affected_by_new_policy()
                || matches!(row.state, ReleaseState::Unreadable | ReleaseState::Unapproved)
        }
        None => row.state != ReleaseState::Other,
    };
    let describe = |row| RowText { cells: list_cells(row, report.now), remarks: list_remarks(report, row) };
    let shown: Vec<_> = status.rows.iter().filter(|row| !is_folded(report, row)).filter(is_shown).collect();
    sort_by_version(&shown).into_iter().map(describe).collect()
}

/// The rows are sorted by time, which puts a backport above higher versions. A row without a version keeps its place.
fn sort_by_version<'r>(rows: &[&'r ReleaseRow]) -> Vec<&'r ReleaseRow> {
    let mut by_version = rows.to_vec();
    by_version.sort_by_key(|&row| Reverse(&row.version));

    let mut by_version = by_version.into_iter();
    rows.iter().filter_map(|&row| if row.version.is_some() { by_version.next() } else { Some(row) }).collect()
}

/// Whether a release from before a raised quorum or `min_sequence` is only counted below the table.
fn is_folded(report: &StatusReport, row: &ReleaseRow) -> bool {
    row.is_history() && !report.shows_history && !row.is_affected_by_new_policy()
}

/// The remedies below the table of a repository.
fn list_remedies<'s>(
    report: &StatusReport,
    status: &'s RepositoryStatus,
) -> impl Iterator<Item = &'s Remedy> {
    let remedies = Remedy::sort_for_reading(&status.remedies).into_iter();
    remedies.filter(|remedy| report.new_policy.is_none() && !is_closing_step(report, remedy))
}

/// The end of the report: the next command, and then the urgent remedies of all repositories.
fn list_closing_steps(report: &StatusReport) -> Vec<Remedy> {
    let remedies = report.repositories.iter().flat_map(|status| &status.remedies);
    let mut steps: Vec<Remedy> = remedies
        .filter(|remedy| report.new_policy.is_none() && is_closing_step(report, remedy))
        .cloned()
        .collect();

    if let Some(next) = &report.next_step
        && steps.iter().all(|step| step.command != next.command.to_string())
    {
        let lead = if next.awaits_votes { "Next, after the missing votes" } else { "Next" };
        steps.push(Remedy::new(lead.to_owned(), next.command.to_string()));
    }
    steps.sort_by_key(|step| step.rank);
    steps
}

fn is_closing_step(report: &StatusReport, remedy: &Remedy) -> bool {
    remedy.rank == RemedyRank::Urgent
        || report.next_step.as_ref().is_some_and(|next| next.command.to_string() == remedy.command)
}

fn list_cells(row: &ReleaseRow, now: Timestamp) -> [TableCell; HEADER.len()] {
    let weakest_platform =
        row.votes.iter().filter(|platform| platform.digest.is_some()).min_by_key(|platform| platform.have);
    let [version, commit, age, votes] = [
        row.version.as_ref().map(ToString::to_string),
        row.commit.as_ref().map(|commit| format!("{:.7}", commit.as_str())),
        row.sequence.and_then(sequence_as_time).map(|time| format_duration(now.duration_since(time))),
        weakest_platform.map(format_vote_count),
    ]
    .map(|text| TableCell::plain(text.as_deref().unwrap_or(UNKNOWN)));

    let state = row.state;
    let label = match state {
        ReleaseState::Ready if !row.list_tags_behind().is_empty() => "tag behind",
        ReleaseState::Ready => "ready to promote",
        ReleaseState::Disputed => "dissent",
        ReleaseState::RolledBack => "rolled back",
        ReleaseState::Superseded if row.lacks_version => "no version",
        _ => state.code(),
    };
    let tone = match state {
        ReleaseState::Unapproved if !row.has_alarm() => None,
        ReleaseState::Withdrawn if row.is_withdrawn_by_digest && !row.has_alarm() => None,
        ReleaseState::Ready if !row.list_tags_behind().is_empty() => Some(ResultTone::Pending),
        ReleaseState::Ready | ReleaseState::Released => Some(ResultTone::Good),
        ReleaseState::Waiting | ReleaseState::Unreadable => Some(ResultTone::Pending),
        ReleaseState::Unapproved
        | ReleaseState::Disputed
        | ReleaseState::Withdrawn
        | ReleaseState::Refused => Some(ResultTone::Bad),
        ReleaseState::Superseded | ReleaseState::RolledBack | ReleaseState::Other => None,
    };

    // The candidate tag of a release has served its purpose.
    let is_release = matches!(state, ReleaseState::Released | ReleaseState::RolledBack)
        || row.tags.iter().any(RowTag::only_lacks_revoked_votes);
    let tags = row.tags.iter().filter(|tag| tag.kind.is_some() || !is_release);
    let tags: Vec<&str> = tags.map(|tag| tag.name.as_str()).collect();

    [
        version,
        commit,
        age,
        votes,
        TableCell { mark: tone, ..TableCell::plain(label) },
        TableCell::plain(tags.join(", ")),
    ]
}

fn list_remarks(report: &StatusReport, row: &ReleaseRow) -> Vec<String> {
    let changes = list_policy_effects(row);
    if !changes.is_empty() {
        return changes;
    }

    let (shared_alarms, own_alarms): (Vec<_>, Vec<_>) =
        row.tags.iter().filter(|tag| tag.is_alarm()).partition(|tag| is_shared_alarm(report, tag));
    let needs_detail = match row.state {
        ReleaseState::Superseded => row.lacks_version,
        ReleaseState::Unapproved => shared_alarms.is_empty() || !own_alarms.is_empty(),
        _ => true,
    };

    let mut remarks = Vec::from_iter(row.detail().filter(|_| needs_detail));
    remarks.extend(describe_alarms(row, &own_alarms, remarks.first()));
    remarks.extend(row.builder_reports.describe());
    remarks.extend(row.promotion.as_ref().and_then(|promotion| describe_plan(row, promotion)));
    if let Some(released) = &row.commit_released_as {
        remarks.push(format!(
            "its commit is already released as {released}, so a further version may be a mistake"
        ));
    }
    let returned = row.job.iter().flat_map(|task| &task.returned_tags);
    remarks.extend(returned.map(|tag| format!("the scheduled job moves `{tag}` back to it")));
    remarks.extend(row.job.as_ref().and_then(describe_job_task));
    if let Some(EndingWaiver { builder, until }) = &row.ending_waiver {
        let time_left = format_duration(until.duration_since(report.now));
        remarks.push(format!(
            "the waiver for a statement of {builder} ends in {time_left}; it then counts again"
        ));
    }
    remarks
}

/// A revoked key affects all honest releases alike. Their alarms share one sentence, so that a forged image stands out.
fn is_shared_alarm(report: &StatusReport, tag: &RowTag) -> bool {
    report.new_policy.is_none() && tag.is_alarm() && tag.only_lacks_revoked_votes()
}

fn describe_shared_alarms(report: &StatusReport, status: &RepositoryStatus) -> Option<String> {
    let rows = sort_by_version(&Vec::from_iter(&status.rows));
    let alarms = rows.iter().flat_map(|row| &row.tags).filter(|tag| is_shared_alarm(report, tag));
    let revoked = alarms.clone().filter_map(|tag| tag.check.as_ref()?.revoked_votes());
    let builders: BTreeSet<_> = revoked.flat_map(RevokedVotes::list_builders).map(str::to_owned).collect();
    let tags: Vec<_> = alarms.map(|tag| format!("`{}`", tag.name)).collect();

    let problem = match tags.len() {
        0 => return None,
        1 => "names an unapproved image",
        _ => "name unapproved images",
    };
    Some(format!(
        "✗ {} {problem}: the votes of {} are revoked",
        join_with_conjunction(&tags, "and"),
        join_with_conjunction(&Vec::from_iter(builders), "and")
    ))
}

/// One sentence for the tags of each cause. It does not repeat the cause that the row already shows.
fn describe_alarms(row: &ReleaseRow, alarms: &[&RowTag], shown_cause: Option<&String>) -> Vec<String> {
    let mut by_cause: Vec<(&String, Vec<String>)> = Vec::new();
    for (tag, refusal) in
        alarms.iter().filter_map(|tag| Some((format!("`{}`", tag.name), tag.refusal.as_ref()?)))
    {
        match by_cause.iter_mut().find(|(cause, _)| **cause == refusal.detail) {
            Some((_, tags)) => tags.push(tag),
            None => by_cause.push((&refusal.detail, vec![tag])),
        }
    }

    let sentences = by_cause.into_iter().map(|(cause, tags)| {
        let [points, names] = if tags.len() == 1 { ["points", "names"] } else { ["point", "name"] };
        let tags = join_with_conjunction(&tags, "and");
        if row.is_artifact {
            format!("✗ {tags} {points} to an artifact that is no image, such as a Helm chart")
        } else if Some(cause) == shown_cause {
            format!("✗ {tags} {names} an unapproved image")
        } else {
            format!("✗ {tags} {names} an unapproved image: {cause}")
        }
    });
    sentences.collect()
}

/// What a new policy would change. An approval is no good news if it needs the end of a dispute.
fn list_policy_effects(row: &ReleaseRow) -> Vec<String> {
    let mark = if row.ended_disputes.is_empty() { "✓" } else { "!" };
    let approval = row.change.as_ref().map(|change| match change {
        ApprovalChange::Loses(refusal) => format!("✗ loses its approval: {}", refusal.detail),
        ApprovalChange::Gains(refusal) => format!("{mark} gains its approval; today: {}", refusal.detail),
    });

    let disputes = (row.ended_disputes.iter())
        .map(|ended| format!("! the dispute of {} about {} ends", ended.builder, ended.platform));
    disputes.chain(approval).collect()
}

/// The tags that a release lacks, or the tag that blocks it.
fn describe_plan(row: &ReleaseRow, promotion: &Promotion) -> Option<String> {
    let list_tags = |actions: &[TagAction]| {
        let tags = promotion.tags.iter().filter(|tag| actions.contains(&tag.action));
        join_with_conjunction(&tags.map(|tag| format!("`{}`", tag.name)).collect::<Vec<_>>(), "and")
    };
    let has_action = |action| promotion.tags.iter().any(|tag| tag.is_immutable && tag.action == action);

    match row.state {
        _ if !row.list_tags_behind().is_empty() => Some(format!(
            "✗ lacks {}, although it is released",
            list_tags(&[TagAction::Created, TagAction::Moved])
        )),
        ReleaseState::Ready => Some(format!("lacks {}", list_tags(&[TagAction::Created, TagAction::Moved]))),
        ReleaseState::Released if promotion.command.is_some() || has_action(TagAction::Refused) => {
            Some(format!("lacks {}", list_tags(&[TagAction::Created, TagAction::Moved, TagAction::Refused])))
        }
        _ => None,
    }
}

fn describe_job_task(JobTask { step, detail, .. }: &JobTask) -> Option<String> {
    match step {
        JobStep::Nothing => None,
        JobStep::Promote(tags) => {
            let tags: Vec<_> = tags.iter().map(|tag| format!("`{tag}`")).collect();
            Some(format!("the scheduled job writes {}", join_with_conjunction(&tags, "and")))
        }
        JobStep::Skip(_) => Some(format!("the scheduled job warns: {}", detail.as_ref()?)),
        JobStep::Fail(_) => Some(format!("the scheduled job fails: {}", detail.as_ref()?)),
    }
}

/// The sentences below the table of a repository.
fn describe_repository(report: &StatusReport, status: &RepositoryStatus) -> Vec<String> {
    let releases =
        status.rows.iter().filter(|row| row.state != ReleaseState::Other && !is_folded(report, row));

    let mut lines = Vec::new();
    if let Some(error) = &status.error {
        lines.push(format!("✗ unreadable: {}", error.to_string_with_causes()));
    } else if !status.exists {
        lines.push(
            "the registry has no such repository; if it has releases, check its name and the login"
                .to_owned(),
        );
    } else if releases.clone().next().is_none() && status.pull_limit.is_none() {
        lines.push("no releases and no candidates".to_owned());
    } else if report.new_policy.is_some() {
        let changed = status.rows.iter().filter(|row| row.is_affected_by_new_policy()).count();
        let compared = releases.filter(|row| row.error.is_none()).count();
        lines.push(format!(
            "the new policy changes the result for {changed} of {}",
            format_count(compared, "release")
        ));
    }

    lines.extend(describe_shared_alarms(report, status));
    lines.extend(describe_other_images(report, status));
    lines.extend(describe_left_out(status));
    lines
}

/// One line for the images of other jobs, and for the versions from before the first vote or a raised quorum.
fn describe_other_images(report: &StatusReport, status: &RepositoryStatus) -> Option<String> {
    let others = status.rows.iter().filter(|row| row.state == ReleaseState::Other);
    let (versions, of_other_jobs): (Vec<_>, Vec<_>) =
        others.partition(|row| row.release_tags().next().is_some());
    let tag_count =
        status.left_out.other_tags + of_other_jobs.iter().map(|row| row.tags.len()).sum::<usize>();

    let mut parts = Vec::new();
    if tag_count > 0 {
        parts.push(format_count(tag_count, "other tag"));
    }
    if !versions.is_empty() {
        parts.push(format!(
            "{} without votes, which `verify` refuses",
            format_count(versions.len(), "version")
        ));
    }
    parts.extend(describe_folded_versions(report, status));
    (!parts.is_empty()).then(|| format!("not shown: {}", parts.join("; ")))
}

/// Lost, unread and replaced votes look like a raised quorum, so the reader must be able to check the versions.
fn describe_folded_versions(report: &StatusReport, status: &RepositoryStatus) -> Vec<String> {
    let mut by_cause: BTreeMap<&str, BTreeSet<&ReleaseVersion>> = BTreeMap::new();
    for tag in status.rows.iter().filter(|row| is_folded(report, row)).flat_map(|row| &row.tags) {
        let (cause, version) = match &tag.excuse {
            Some(Excuse::BelowQuorum(version)) => ("today's quorum", version),
            Some(Excuse::BelowMinSequence(version)) => ("`min_sequence`", version),
            _ => continue,
        };
        by_cause.entry(cause).or_default().insert(version);
    }

    let describe = |(cause, versions): (&str, BTreeSet<&ReleaseVersion>)| {
        let (lowest, highest) = (versions.first()?, versions.last()?);
        let range = if lowest == highest { lowest.to_string() } else { format!("{lowest} to {highest}") };
        let count = format_count(versions.len(), "earlier version");
        Some(format!("{count} below {cause} ({range}), which `verify` refuses"))
    };
    by_cause.into_iter().filter_map(describe).collect()
}

fn describe_left_out(status: &RepositoryStatus) -> Option<String> {
    let LeftOut { releases, candidates, tags, .. } = status.left_out;
    let counts = [(releases, "older release"), (candidates, "candidate"), (tags, "tag")];
    let left_out: Vec<String> = counts
        .into_iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, noun)| format_count(count, noun))
        .collect();

    let advice = match status.pull_limit {
        Some(_) => {
            format!("{} limits pulls, and the rest is reserved for a release", status.repository.host())
        }
        None => "`--all` shows everything".to_owned(),
    };
    (!left_out.is_empty()).then(|| format!("left out: {}; {advice}", join_with_conjunction(&left_out, "and")))
}

fn format_duration(duration: SignedDuration) -> String {
    match duration.as_hours() {
        ..2 => format!("{} min", duration.as_mins().max(0)),
        hours @ 2..48 => format!("{hours} h"),
        hours => format!("{} d", hours / 24),
    }
}
