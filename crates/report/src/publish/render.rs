//! The report of `publish` for people: as text, and as the summary of a CI job.

use std::fmt::Write as _;

use quorate_types::error::Error;
use quorate_types::text::to_printable_line;

use super::{OfferReport, OfferResult, PublicCheck, PublishReport};
use crate::markdown::{escape_markdown, render_error_markdown};
use crate::promote::{render_promote_markdown, render_promote_text};
use crate::status::Remedy;
use crate::style::{ResultTone, TextStyle, format_count, push_wrapped_line, shorten_digests, wrap_command};

pub(super) fn render_publish_text(report: &PublishReport, style: TextStyle) -> String {
    let mut sections = Vec::new();
    for offer in &report.offers {
        let mut text = offer.promotion().map_or_default(|promotion| render_promote_text(promotion, style));
        if let Some(error) = offer.error() {
            push_marked_line(&mut text, &describe_failure(offer, error), style);
            push_hint(&mut text, error.hint_text().unwrap_or_default());
        }
        sections.push(text);
        sections.extend(find_remedy(offer).map(format_remedy));
    }

    let mut marks = String::new();
    for mark in report.list_marks() {
        push_marked_line(&mut marks, &shorten_digests(&mark.detail), style);
    }
    sections.push(marks);
    sections.extend(Remedy::sort_for_reading(list_remedies(report)).into_iter().map(format_remedy));

    let mut summary = String::new();
    for line in list_summary_lines(report) {
        push_wrapped_line(&mut summary, "", 2, &line);
    }
    sections.push(summary);
    sections.retain(|section| !section.is_empty());
    sections.join("\n")
}

pub(super) fn render_publish_markdown(report: &PublishReport) -> String {
    let mut text = String::new();
    let push_remedy = |text: &mut String, Remedy { detail, command, .. }: &Remedy| {
        let _ = writeln!(text, "\n{}:\n\n    {}", escape_markdown(detail), to_printable_line(command));
    };

    for offer in &report.offers {
        text.extend(offer.promotion().map(render_promote_markdown));
        if let Some(error) = offer.error() {
            let _ = writeln!(text, "\n`{}` is not published.\n\n{}", offer.tag, render_error_markdown(error));
        }
        if let Some(remedy) = find_remedy(offer) {
            push_remedy(&mut text, remedy);
        }
    }

    let _ = writeln!(text, "\n### `{}`", report.public);
    for mark in report.list_marks() {
        let _ = writeln!(text, "\n✗ {}", escape_markdown(&mark.detail));
    }
    for remedy in Remedy::sort_for_reading(list_remedies(report)) {
        push_remedy(&mut text, remedy);
    }
    for line in list_summary_lines(report) {
        let _ = writeln!(text, "\n{}", escape_markdown(&line));
    }
    text
}

fn describe_failure(offer: &OfferReport, error: &Error) -> String {
    format!("`{}` is not published: {}", offer.tag, error.to_string_with_causes())
}

fn find_remedy(offer: &OfferReport) -> Option<&Remedy> {
    let OfferResult::Refused(refusal) = &offer.result else { return None };
    refusal.remedy.as_ref()
}

pub(super) fn list_remedies(report: &PublishReport) -> &[Remedy] {
    let check = report.finished_check().filter(|check| !check.marks.is_empty());
    check.map_or(&[], |check| &check.status.remedies)
}

fn push_marked_line(text: &mut String, line: &str, style: TextStyle) {
    let mut lines = String::new();
    push_wrapped_line(&mut lines, "✗ ", 2, &to_printable_line(line));
    // The color comes after the wrapping, which would count its escape codes as columns.
    text.push_str(&lines.replacen('✗', &style.paint(ResultTone::Bad, "✗"), 1));
}

/// The first line of a hint is a sentence. The others are commands, options or lines for the policy.
fn push_hint(text: &mut String, hint: &str) {
    let mut lines = hint.lines().map(to_printable_line);
    if let Some(sentence) = lines.next() {
        push_wrapped_line(text, "  ", 2, &sentence);
    }
    for line in lines {
        let _ = writeln!(text, "  {line}");
    }
}

fn format_remedy(Remedy { detail, command, .. }: &Remedy) -> String {
    let mut text = String::new();
    push_wrapped_line(&mut text, "", 2, &format!("{}:", to_printable_line(detail)));
    format!("{text}{}\n", wrap_command(&to_printable_line(command)))
}

/// The lines that each run prints.
fn list_summary_lines(report: &PublishReport) -> Vec<String> {
    let PublishReport { git_versions, built_versions, build, public, .. } = report;
    let mut lines = vec![format!("versions: {git_versions} in git, {built_versions} in {build}")];

    if let Some(votes) = report.later_votes.as_ref().filter(|votes| votes.copied > 0) {
        let verb = if report.dry_run { "would copy" } else { "copied" };
        lines.push(format!("{verb} {} to {public}", format_count(votes.copied, "later attestation")));
    }

    if let Some(PublicCheck { compared, judged, status, .. }) = report.finished_check() {
        let (tags, releases) = (format_count(*compared, "tag"), format_count(*judged, "release"));
        lines.push(format!("{public}: {tags} compared, {releases} judged"));

        let advice = match status.pull_limit {
            Some(_) => "a registry limits pulls, and the rest is reserved for a release",
            None => "`--all` judges everything",
        };
        let unread = [(status.left_out.releases, "release"), (status.left_out.tags, "tag")];
        for (count, noun) in unread.into_iter().filter(|(count, _)| *count > 0) {
            lines.push(format!("left unread: {}; {advice}", format_count(count, noun)));
        }
    }
    lines
}
