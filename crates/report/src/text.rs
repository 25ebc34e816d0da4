//! A verdict as text for a terminal.

use std::fmt::{Display, Write as _};

use quorate_types::reason::Reason;
use quorate_types::text::{strip_hidden_chars, to_printable_line};
use quorate_verify::policy::{Verdict, VerdictOutcome};

use crate::document::{BuildDisagreement, ReportTable, TableCell, VerdictDocument, VoteRemark};
use crate::split;
use crate::style::{
    ReportHeadline, ResultTone, SHORT_HASH_DIGITS, TextStyle, format_count, join_with_conjunction,
    push_wrapped_line, shorten_digests, text_columns,
};
use crate::verdict::{ImageVerifyResult, VerifiedImage, describe_missing_votes, format_version_suffix};

/// The result for one image as text.
pub fn render_verified_text(verified: &VerifiedImage, style: TextStyle) -> String {
    let VerifiedImage { verdict, tag, .. } = verified;
    let document = VerdictDocument::from_verified(verified);
    if verdict.approval().is_none() {
        return match tag {
            Some(tag) => render_document_text(&document, format!("{}:{tag}", verdict.repository), style),
            None => render_document_text(&document, &verdict.repository, style),
        };
    }

    // Scripts deploy the third word of this line, so an approved image is named by digest, never by a tag.
    render_heading(&document, &document.image, style) + &render_details(&document, style)
}

/// The results for several images as text.
pub fn render_verify_list_text(results: &[ImageVerifyResult], style: TextStyle) -> String {
    let mut sections: Vec<String> = results.iter().map(|result| render_result(result, style)).collect();
    sections.push(render_summary(results, style));
    sections.join("\n")
}

fn render_result((reference, result): &ImageVerifyResult, style: TextStyle) -> String {
    match result {
        Ok(verified) => {
            let mut text = render_verified_text(verified, style);
            if matches!(verified.verdict.outcome, VerdictOutcome::Short) {
                push_wrapped_line(
                    &mut text,
                    "",
                    2,
                    &to_printable_line(&describe_missing_votes(&verified.verdict)),
                );
            }
            text
        }
        Err(error) => {
            let mut text =
                ReportHeadline::new(ResultTone::Pending, "undecided").to_terminal_line(reference, style);
            let _ = writeln!(text, "{}", strip_hidden_chars(&error.to_string()));
            for cause in error.causes() {
                let _ = writeln!(text, "  caused by: {}", strip_hidden_chars(&cause));
            }
            if let Some(hint) = error.hint_text() {
                let _ = writeln!(text, "hint: {}", strip_hidden_chars(hint));
            }
            text
        }
    }
}

/// The number of approved images, and one line for each image.
fn render_summary(results: &[ImageVerifyResult], style: TextStyle) -> String {
    let mut lines = String::new();
    let mut approved = 0;
    for (reference, result) in results {
        let (tone, label) = match result {
            Ok(verified) if verified.verdict.approval().is_some() => (ResultTone::Good, "approved "),
            Ok(_) => (ResultTone::Bad, "refused  "),
            Err(_) => (ResultTone::Pending, "undecided"),
        };
        approved += usize::from(tone == ResultTone::Good);

        let image = shorten_digests(&reference.to_string());
        let version = result.as_ref().map_or_default(|verified| format_version_suffix(&verified.verdict));
        let _ = writeln!(lines, "  {} {image}{version}", style.paint(tone, label));
    }

    let total = format!("{approved} of {} approved", format_count(results.len(), "image"));
    format!("{}\n{lines}", style.bold(&total))
}

/// The verdict as text: a headline, the table of platforms and builders, and the reason of each rejected vote.
pub fn render_verdict_text(verdict: &Verdict, style: TextStyle) -> String {
    render_document_text(&VerdictDocument::from_verdict(verdict), &verdict.repository, style)
}

/// The document with `image` in its headline. The next step is left out, because the command prints it on stderr.
pub(crate) fn render_document_text(
    document: &VerdictDocument,
    image: impl Display,
    style: TextStyle,
) -> String {
    format!(
        "{}  {}\n{}",
        render_heading(document, image, style),
        document.digest,
        render_details(document, style)
    )
}

fn render_heading(document: &VerdictDocument, image: impl Display, style: TextStyle) -> String {
    let mut text = document.headline.to_terminal_line(image, style);
    for line in &document.build_lines {
        let _ = writeln!(text, "  {}", to_printable_line(line));
    }
    text
}

fn render_details(document: &VerdictDocument, style: TextStyle) -> String {
    let mut text = String::new();
    for refusal in &document.refusals {
        push_wrapped_line(&mut text, "✗ ", 2, &shorten_digests(&to_printable_line(refusal)));
    }

    if !document.votes.0.is_empty() {
        text.push('\n');
        render_text_table(&mut text, &document.votes, style);
    }

    if !document.remarks.is_empty() {
        text.push('\n');
    }
    let have_same_sides = |one: &VoteRemark, other: &VoteRemark| {
        let both = one.disagreement.as_ref().zip(other.disagreement.as_ref());
        both.is_some_and(|(one, other)| one.has_sides_of(other))
    };
    for remarks in document.remarks.chunk_by(have_same_sides) {
        render_remarks(&mut text, remarks);
    }

    text.push_str(&split::render_splits_text(document.splits));
    for note in &document.notes {
        let _ = writeln!(text, "{}", to_printable_line(note));
    }

    text
}

/// One remark, or the remarks on the builders of one disagreement. Only the digests that a waiver needs are shown in full.
fn render_remarks(text: &mut String, remarks: &[VoteRemark]) {
    let Some(remark) = remarks.first() else { return };
    let sentence = shorten_digests(&to_printable_line(&remark.text));
    let Some(first) = &remark.disagreement else { return push_wrapped_line(text, "", 2, &sentence) };

    if first.reason == Reason::Equivocation {
        push_wrapped_line(text, "", 2, &sentence);
        for (label, statement) in first.label_statements() {
            let _ = writeln!(text, "  {label}\n    {statement}");
        }
    } else {
        let dissents = remarks.iter().flat_map(|remark| &remark.disagreement);
        let builders: Vec<_> = dissents.clone().map(|dissent| to_printable_line(&dissent.builder)).collect();
        let statements: Vec<_> = dissents.flat_map(|dissent| &dissent.statements).collect();

        let builders = join_with_conjunction(&builders, "and");
        let noun = if statements.len() == 1 { "statement" } else { "statements" };
        push_wrapped_line(
            text,
            "",
            2,
            &format!("{} {builders}: {}, in the {noun}", first.platform, first.reason),
        );
        for statement in statements {
            let _ = writeln!(text, "  {statement}");
        }
    }
    render_results(text, first);
}

/// The values that tell the sides apart. Different images have different narHashes anyway.
fn render_results(text: &mut String, disagreement: &BuildDisagreement) {
    let shown = "sha256:".len() + SHORT_HASH_DIGITS;
    let mut push_values = |label: &str, values: &[String]| {
        let sides = (disagreement.sides.iter().zip(values))
            .map(|((side, _), value)| format!("{} {value:.shown$}…", to_printable_line(side)));
        push_wrapped_line(text, &format!("  {label}: "), 4, &sides.collect::<Vec<_>>().join(", "));
    };

    let [(_, _, nar_hashes), (_, configs_differ, configs)] = disagreement.compared_fields();
    if configs_differ {
        push_values("≠ config", &configs);
    }
    if disagreement.needs_nar_hashes() {
        push_values("≠ narHash", &nar_hashes);
    } else if !configs_differ {
        push_values("config", &configs);
    }
}

/// A table that is too wide is transposed, and split into several tables if necessary.
fn render_text_table(text: &mut String, table: &ReportTable, style: TextStyle) {
    let ReportTable(all) = table.transposed();
    if table_width(&all) <= text_columns() {
        return render_columns(text, &all, style);
    }

    let mut shown = Vec::new();
    for row in &table.0 {
        shown.push(row.clone());
        // Each part of the table repeats the first column, and has at least one other.
        let can_split = shown.len() > 2;
        if table_width(&shown) > text_columns() && can_split {
            shown.pop();
            render_columns(text, &shown, style);
            text.push('\n');
            shown.truncate(1);
            shown.push(row.clone());
        }
    }
    render_columns(text, &shown, style);
}

/// The spaces between two columns.
const COLUMN_GAP: usize = 2;

/// The width of a column in characters, with the space after it.
fn column_width(column: &[TableCell]) -> usize {
    column.iter().map(|field| to_printable_line(&field.text).chars().count()).max().unwrap_or(0) + COLUMN_GAP
}

fn table_width(columns: &[Vec<TableCell>]) -> usize {
    columns.iter().map(|column| column_width(column)).sum::<usize>().saturating_sub(COLUMN_GAP)
}

fn render_columns(text: &mut String, columns: &[Vec<TableCell>], style: TextStyle) {
    for number in 0..columns.first().map_or(0, Vec::len) {
        let mut line = String::new();
        for column in columns {
            let Some(field) = column.get(number) else { continue };
            let word = to_printable_line(&field.text);
            let padding = " ".repeat(column_width(column).saturating_sub(word.chars().count()));
            line.push_str(&if number == 0 { style.bold(&word) } else { style.paint(field.mark, &word) });
            line.push_str(&padding);
        }
        let _ = writeln!(text, "{}", line.trim_end());
    }
}
