//! The result of `promote` for people: as text, in Markdown, and as a page.

use std::fmt::Write as _;

use quorate_types::oci::{Digest, Tag};
use quorate_types::reason::Reason;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::Verdict;
use quorate_verify::policy::model::version::ReleaseVersion;

use super::{
    CopySummary, PromoteReport, PromotionOutcome, PromotionRecordOutcome, TagAction, TagRemoval, TagReport,
    UntagReport,
};
use crate::anchor::LoggedReleaseReport;
use crate::document::{ReportTable, TableCell, VerdictDocument};
use crate::html::{HtmlWriter, format_page_title};
use crate::style::{
    ReportHeadline, ResultTone, TextStyle, format_count, format_short_digest, push_wrapped_line,
    shorten_digests,
};
use crate::{attachments, markdown, text, verdict};

/// The result as text: the headline, the votes, then the tags.
pub fn render_promote_text(report: &PromoteReport, style: TextStyle) -> String {
    let mut text = text::render_document_text(&report.to_document(), &report.verdict.repository, style);

    let steps: Vec<String> = report.describe_other_steps().collect();
    if !report.tags.is_empty() || !steps.is_empty() {
        text.push('\n');
    }
    for step in steps {
        let _ = writeln!(text, "{step}");
    }
    attachments::render_attachments_text(&mut text, 0, &report.attachments);

    let width = report.tags.iter().map(|tag| tag.tag.as_str().len()).max().unwrap_or(0);
    for tag in &report.tags {
        let (mark, line) = report.describe_tag_result(tag);
        let allowing_option = if tag.is_rollback() {
            " (`--allow-rollback`)"
        } else if tag.is_adoption() {
            " (`--adopt`)"
        } else {
            ""
        };
        let (symbol, tone) = mark.symbol_and_tone();
        let mut lines = String::new();
        push_wrapped_line(
            &mut lines,
            &format!("{symbol} {:<width$}  ", tag.tag.as_str()),
            4,
            &format!("{line}{allowing_option}"),
        );
        // The color comes after the wrapping, which would count its escape codes as columns.
        text.push_str(&lines.replacen(symbol, &style.paint(tone, symbol), 1));
    }

    for UntagReport { tag, removal } in &report.untagged {
        let line = match removal {
            TagRemoval::Done => "removed".to_owned(),
            TagRemoval::Planned => "would be removed, if the registry can remove only a tag".to_owned(),
            TagRemoval::Absent => "does not exist".to_owned(),
            TagRemoval::Kept(_) => "not removed".to_owned(),
        };
        push_wrapped_line(&mut text, &format!("- {tag}  "), 4, &line);
    }

    if let Some(url) = &report.page_url {
        let _ = writeln!(text, "\nrelease page: {url}");
    }

    text
}

/// The result in Markdown: the headline, the votes, then the tags.
pub fn render_promote_markdown(report: &PromoteReport) -> String {
    let mut text = markdown::render_document_markdown(&report.to_document());
    markdown::render_markdown_table(&mut text, &report.to_tag_table());

    for step in report.describe_other_steps() {
        let _ = writeln!(text, "\n{step}");
    }
    attachments::render_attachments_markdown(&mut text, &report.attachments);

    if let Some(url) = &report.page_url {
        let _ = writeln!(text, "\nRelease page: <{url}>");
    }
    if let Some(error) = &report.unfinished {
        let _ = writeln!(text, "\n{}", markdown::render_error_markdown(error));
    }

    text
}

/// The page for `--report`.
pub fn render_promote_html(report: &PromoteReport) -> String {
    let document = report.to_document();
    HtmlWriter::render_page(&format_page_title(&document.headline, &report.verdict), |page| {
        page.add_verdict(&document).add_markup("<h2>Tags: ").add_text(report.outcome().as_str());
        page.add_markup(if report.dry_run { " (dry run)</h2>\n" } else { "</h2>\n" });
        page.add_table(&report.to_tag_table()).add_list(report.describe_other_steps());
        if let Some(error) = &report.unfinished {
            page.add_undecided_box(error);
        }
    })
}

impl PromoteReport {
    /// The result in words.
    fn headline(&self) -> ReportHeadline {
        if let Some((why, _)) = verdict::refusal_reason_and_hint(&self.verdict) {
            let mark = verdict::verdict_headline(&self.verdict).mark;
            return ReportHeadline::new(mark, format!("not promoted: {why}"));
        }

        let has_tag = self.tags.iter().any(TagReport::points_to_release);
        let (tone, result) = match (self.outcome(), self.find_refused_tag()) {
            (PromotionOutcome::Undecided, _) => (ResultTone::Pending, "not finished"),
            (PromotionOutcome::Refused, Some(TagReport { tag, .. })) => {
                return ReportHeadline::new(ResultTone::Bad, format!("not promoted: `{tag}` cannot move"));
            }
            (PromotionOutcome::Refused, None) => {
                (ResultTone::Bad, "not promoted: no tag can name this release")
            }
            _ if !has_tag => (ResultTone::Good, "approved, without a tag"),
            (PromotionOutcome::Moved, _) if self.dry_run => (ResultTone::Good, "can be promoted"),
            (PromotionOutcome::Moved, _) => (ResultTone::Good, "promoted"),
            (PromotionOutcome::Unchanged, _) => (ResultTone::Good, "already promoted"),
        };

        // The lines of the tags are equal in both runs, so only the headline shows that nothing was written.
        let suffix =
            if self.dry_run && self.tags.iter().any(TagReport::is_written) { " (dry run)" } else { "" };
        ReportHeadline::new(tone, format!("{result}{suffix}"))
    }

    /// The symbol of a tag and its result in words.
    fn describe_tag_result(&self, tag: &TagReport) -> (TagMark, String) {
        if tag.is_written() {
            return (TagMark::Written, tag.describe_write());
        }

        let before = format_release(tag.before_version.as_ref(), tag.before);
        let stays = before.as_ref().map_or("not written".to_owned(), |before| format!("stays on {before}"));
        let why = tag
            .refusal
            .as_ref()
            .map(|(reason, detail)| (*reason, shorten_digests(&to_printable_line(detail))));

        match (tag.action, why) {
            (TagAction::Created | TagAction::Moved, _) | (TagAction::Skipped, None) => {
                let cause =
                    self.find_refused_tag().map(|refused| format!(", because `{}` cannot move", refused.tag));
                (TagMark::Unwritten, format!("{stays}{}", cause.unwrap_or_default()))
            }
            (TagAction::Unchanged, _) => (TagMark::Kept, "already names this release".to_owned()),
            (TagAction::Restored, _) => {
                (TagMark::Failed, format!("moved back to {}", before.unwrap_or_default()))
            }
            (TagAction::Skipped, Some((Reason::TagNotNewest, _))) if self.is_older_than(tag) => {
                (TagMark::Kept, format!("{stays}, which is newer"))
            }
            (TagAction::Skipped, Some((reason, detail))) => {
                (TagMark::Kept, format!("{stays}: {detail} ({reason})"))
            }
            (TagAction::Unknown, _) => {
                (TagMark::Failed, "unknown: the registry did not return the tag".to_owned())
            }
            (TagAction::Elsewhere | TagAction::Refused, Some((reason, detail))) => {
                (TagMark::Failed, format!("cannot move: {detail} ({reason})"))
            }
            (TagAction::Elsewhere | TagAction::Refused, None) => (TagMark::Failed, "cannot move".to_owned()),
        }
    }

    /// Whether the tag names a higher version. A release without a version is not known to be older.
    fn is_older_than(&self, tag: &TagReport) -> bool {
        let Some(approval) = self.verdict.approval() else { return false };
        let (ours, theirs) = (approval.version_for(&tag.tag), tag.before_version.as_ref());
        ours.is_some() && theirs > ours && approval.has_order_with(theirs, &tag.tag)
    }

    /// The verdict under the headline of the promotion.
    fn to_document(&self) -> VerdictDocument<'_> {
        VerdictDocument {
            headline: self.headline(),
            ..VerdictDocument::for_source(&self.verdict, &self.source, &self.user_options)
        }
    }

    /// The action on each tag, and the images that it names.
    fn to_tag_table(&self) -> ReportTable {
        let after = if self.dry_run { "after the real run" } else { "now" };
        let mut rows = vec![["tag", "action", after, "before"].map(TableCell::plain).to_vec()];
        for tag in &self.tags {
            rows.push(self.to_tag_row(tag));
        }

        for UntagReport { tag, removal } in &self.untagged {
            rows.push(vec![
                TableCell::code(tag),
                TableCell::plain(removal.as_str()),
                TableCell::default(),
                TableCell::default(),
            ]);
        }

        ReportTable(rows)
    }

    fn to_tag_row(&self, tag: &TagReport) -> Vec<TableCell> {
        let planned = if self.dry_run { " (dry run)" } else { "" };
        let allowed = tag.allowed.map_or_default(|allowed| format!(" (allowed: {allowed})"));
        let (reason, detail) = tag.refusal.clone().map(|(reason, detail)| (reason.code(), detail)).unzip();
        let name = match tag.action {
            _ if tag.moves_to_newer_release() => "moved to a newer release",
            TagAction::Created | TagAction::Moved if !tag.is_written() => TagAction::Skipped.as_str(),
            action => action.as_str(),
        };
        let action = TableCell { reason, detail, ..TableCell::plain(format!("{name}{planned}{allowed}")) };

        let image = |digest: Option<Digest>| {
            digest.as_ref().map_or_else(|| TableCell::plain("nothing"), TableCell::code)
        };
        let now = if tag.action == TagAction::Unknown {
            TableCell::plain("not known")
        } else {
            image(tag.after_real_run)
        };

        vec![TableCell::code(&tag.tag), action, now, image(tag.before)]
    }

    /// The steps other than moving tags, one line each.
    fn describe_other_steps(&self) -> impl Iterator<Item = String> {
        let copied = self.copied.iter().map(CopySummary::format_line);
        copied
            .chain(self.record.iter().map(PromotionRecordOutcome::format_line))
            .chain(self.logged_releases.iter().map(LoggedReleaseReport::format_line))
            .chain(self.builder_reports.describe())
            .chain(self.unmoved_tags.iter().map(|(tag, verdict)| describe_unmoved_tag(tag, verdict)))
    }
}

impl TagReport {
    fn describe_write(&self) -> String {
        let after = self.format_new_release();
        match (format_release(self.before_version.as_ref(), self.before), self.is_passed_to_newer_release) {
            (None, false) => "new".to_owned(),
            (None, true) => format!("new → {after} (newer than this release)"),
            (Some(before), false) => format!("{before} → {after}"),
            (Some(before), true) => format!("{before} → {after} (newer than this release)"),
        }
    }

    /// The release to which the tag is written.
    fn format_new_release(&self) -> String {
        format_release(self.after_version.as_ref(), self.after_real_run).unwrap_or_default()
    }
}

/// The version of a release, or else the first digits of its digest.
fn format_release(version: Option<&ReleaseVersion>, digest: Option<Digest>) -> Option<String> {
    version.map(ToString::to_string).or_else(|| digest.map(format_short_digest))
}

impl PromotionRecordOutcome {
    fn format_line(&self) -> String {
        match self {
            Self::Planned => "- record  would be signed and attached".to_owned(),
            Self::Already { bundle, time } => {
                let signed = time.map_or_default(|time| format!(" {time}"));
                format!("= record  signed before{signed}, bundle {}", format_short_digest(bundle))
            }
            Self::Attached { bundle, attached, .. } => {
                format!(
                    "✓ record  signed and attached ({}), bundle {}",
                    attached.location,
                    format_short_digest(bundle)
                )
            }
        }
    }
}

impl CopySummary {
    fn format_line(&self) -> String {
        let attestations = format_count(self.attestations, "attestation");
        format!("copied {} and {attestations} from {}", format_count(self.images, "image"), self.from)
    }
}

/// The result for a tag, at the start of its line.
#[derive(Clone, Copy)]
enum TagMark {
    Written,
    Kept,
    Unwritten,
    Failed,
}

impl TagMark {
    fn symbol_and_tone(self) -> (&'static str, Option<ResultTone>) {
        match self {
            Self::Written => ("✓", Some(ResultTone::Good)),
            Self::Kept => ("=", None),
            Self::Unwritten => ("·", None),
            Self::Failed => ("✗", Some(ResultTone::Bad)),
        }
    }
}

fn describe_unmoved_tag(tag: &Tag, verdict: &Verdict) -> String {
    let release = match (&verdict.version, &verdict.group) {
        (Some(version), _) => version.to_string(),
        (None, Some(group)) => format!("commit {:.12}", group.commit.as_str()),
        (None, None) => format_short_digest(verdict.digest),
    };
    let warning = if verdict.approval().is_some() { "" } else { ", which is not approved" };
    format!("`{tag}` stays on {release}{warning}")
}
