//! The content of the release page. Its readers use the image, and may not know `quorate`.
//!
//! `crates/page/page.js` finds the controls by their `id` and `data-file` attributes.

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::reason::Reason;
use quorate_verify::attestation::{RawBundle, Signer};
use quorate_verify::gathered_image::{AnyAttestation, VerifiedBundle};
use quorate_verify::policy::{BuilderCell, PlatformRow, Verdict, VoteStatus};
use serde_json::Value;

use crate::document::{TableCell, VerdictDocument};
use crate::html::HtmlWriter;
use crate::page::data::{
    BUNDLE_FILE_NAME, JudgedPageData, POLICY_FILE_NAME, PageData, TRUSTED_ROOT_FILE_NAME,
};
use crate::style::{ReportHeadline, ResultTone, join_with_conjunction};
use crate::verdict::{VerdictNoteCode, refusal_reason_and_hint};

/// A page that was made more seconds than this in the future shows that the clock of the device is behind.
const CLOCK_BEHIND_AFTER_SECONDS: i64 = 60;

/// The name of the release. Only a quorum of votes can give it a version.
pub(crate) fn format_release_name(verdict: &Verdict) -> String {
    let name = verdict.group.as_ref().map_or(&verdict.repository, |group| &group.name).path();
    match verdict.approval().and_then(|approval| approval.version()) {
        Some(version) => format!("{name} {version}"),
        None => name.to_owned(),
    }
}

/// The content of a page that could not decide.
pub(crate) fn render_undecided_page(error: &Error) -> String {
    HtmlWriter::render_fragment(|page| {
        page.add_undecided_box(error);
    })
}

/// The content of a page with a verdict.
pub(crate) fn render_release_page(data: &PageData, checked: &JudgedPageData, now: Timestamp) -> String {
    let verdict = &checked.verified.verdict;
    let document = VerdictDocument::from_verdict(verdict);
    let votes = collect_page_votes(checked);

    HtmlWriter::render_fragment(|page| {
        page.add_markup("<p class=\"name\">").add_text(&format_release_name(verdict)).add_markup("</p>\n");
        page.add_result_box(&release_page_headline(verdict, &document), |page| {
            render_verdict_explanation(page, data, verdict, &document, now);
        });

        let group = verdict.group.as_ref();
        let counted = votes.iter().filter(|vote| vote.cell.status == VoteStatus::Counted);
        page.add_facts([
            ("Image", Some(TableCell::code(&document.image))),
            ("Commit", group.map(|group| TableCell::code(&group.commit))),
            ("Source", group.and_then(|group| group.source.as_ref()).map(TableCell::code)),
            ("Signed", counted.filter_map(PageVote::signed_at).max().map(format_date).map(TableCell::plain)),
        ]);
        render_page_age(page, data);

        page.add_votes(&document);
        if !votes.is_empty() {
            page.add_markup("<h3>Signatures</h3>\n");
        }
        for vote in &votes {
            vote.render_details(page);
        }

        render_comparison_section(page, verdict, &document);
        render_trust_section(page, data, checked, now);
        render_repeat_check_section(page, checked, &document);
    })
}

fn format_date(time: Timestamp) -> String {
    time.strftime("%-d %B %Y, %H:%M UTC").to_string()
}

fn platforms_with_image(verdict: &Verdict) -> impl Iterator<Item = &PlatformRow> {
    verdict.platforms.iter().filter(|row| row.digest.is_some())
}

fn release_page_headline(verdict: &Verdict, document: &VerdictDocument) -> ReportHeadline {
    match (refusal_reason_and_hint(verdict), platforms_with_image(verdict).map(|row| row.have).min()) {
        (Some((why, _)), _) => ReportHeadline::new(document.headline.mark, format!("Not approved: {why}")),
        (None, Some(operators @ 2..)) => {
            ReportHeadline::new(ResultTone::Good, format!("Approved: {operators} independent builders agree"))
        }
        (None, _) => ReportHeadline::new(ResultTone::Good, "Approved by one builder"),
    }
}

fn render_verdict_explanation(
    page: &mut HtmlWriter,
    data: &PageData,
    verdict: &Verdict,
    document: &VerdictDocument,
    now: Timestamp,
) {
    let Some(problem) = &document.problem else {
        let names: Vec<String> = platforms_with_image(verdict).map(|row| row.platform.to_string()).collect();
        page.add_paragraph(&format!(
            "Signed votes confirm that this image was built from the commit below, for {}. Your browser has just \
             verified them, without a network request.",
            join_with_conjunction(&names, "and")
        ));
        return;
    };

    let mut cells = verdict.platforms.iter().flat_map(|row| &row.cells);
    let is_clock_behind = cells.any(|cell| cell.reason == Some(Reason::TimeInFuture))
        || data
            .created
            .is_some_and(|created| created.duration_since(now).as_secs() > CLOCK_BEHIND_AFTER_SECONDS);
    if is_clock_behind {
        page.add_markup("<p><strong>Check the clock of this device.</strong> It shows ")
            .add_text(&format_date(now));
        page.add_markup(", which is earlier than this release. Correct it, then reload the page.</p>\n");
    } else {
        page.add_paragraph(&format!("Reason: {problem}.")).add_list(&document.refusals);
        page.add_paragraph("Ask the maintainers of the project before you use this image.");
    }
}

/// The date of the page, and the link to the current one.
fn render_page_age(page: &mut HtmlWriter, data: &PageData) {
    page.add_markup("<p><small>");
    match data.created {
        Some(created) => page.add_text(&format!("This page was made on {}.", format_date(created))),
        None => page.add_text("This result is for the file that you chose."),
    };
    page.add_text(" It cannot show a later dissent, a withdrawal or a newer release.");

    // Other schemes, such as `javascript:`, are not links to a page.
    if let Some(url) =
        data.current_url.as_ref().filter(|url| url.starts_with("https://") || url.starts_with("http://"))
    {
        page.add_markup(" <a href=\"").add_text(url).add_markup("\">Open the current page</a>.");
    }
    page.add_markup("</small></p>\n");
}

/// A verified statement, and its place in the table of votes.
struct PageVote<'a> {
    row: &'a PlatformRow,
    cell: &'a BuilderCell,
    proven: &'a VerifiedBundle,
}

fn collect_page_votes(checked: &JudgedPageData) -> Vec<PageVote<'_>> {
    let mut votes = Vec::new();
    for row in &checked.verified.verdict.platforms {
        for (cell, builder) in row.cells.iter().zip(checked.policy.builders()) {
            // Another builder can sign the same statement.
            let is_own = |proven: &&VerifiedBundle| {
                let (statement, signer) = proven.attestation.statement_digest_and_signer();
                cell.statements.contains_key(&statement) && builder.find_credential(signer).is_some()
            };
            votes.extend(checked.attestations.iter().filter(is_own).map(|proven| PageVote {
                row,
                cell,
                proven,
            }));
        }
    }

    votes
}

impl PageVote<'_> {
    fn signed_at(&self) -> Option<Timestamp> {
        self.proven.attestation.verified_time_range().map(|(first, _)| first)
    }

    fn render_details(&self, page: &mut HtmlWriter) {
        let (statement, signer) = self.proven.attestation.statement_digest_and_signer();
        let signer = match signer {
            Signer::Key(key) => ("Key", Some(TableCell::code(&key.fingerprint()))),
            Signer::Certificate(identity) => ("Certificate", Some(TableCell::code(identity))),
        };
        let content = match &self.proven.attestation {
            AnyAttestation::Statement(vote) => Some(vote.statement().build.content),
            AnyAttestation::Provenance(_) => None,
        };
        let entry = RawBundle::parse(&self.proven.bundle_bytes).ok().and_then(|sealed| sealed.log_index());

        page.add_markup("<details><summary>")
            .add_text(&format!("{}, {} ", self.cell.builder, self.row.platform));
        page.add_cell(&TableCell { reason: None, ..TableCell::from_vote(self.cell) })
            .add_markup("</summary>\n");
        page.add_facts([
            ("Signed", self.signed_at().map(format_date).map(TableCell::plain)),
            signer,
            ("Log entry", entry.as_ref().map(TableCell::code)),
            ("narHash", content.map(|content| TableCell::code(&content.nar_hash))),
            ("Configuration", content.map(|content| TableCell::code(&content.config_digest))),
            ("Statement", Some(TableCell::code(&statement))),
        ]);
        page.add_markup("</details>\n");
    }
}

fn render_comparison_section(page: &mut HtmlWriter, verdict: &Verdict, document: &VerdictDocument) {
    page.add_markup("<h2>Compare your image</h2>\n");
    if verdict.approval().is_some() {
        page.add_paragraph("Pull by digest to get exactly this image:");
        page.add_preformatted(&format!("docker pull {}", document.image));
    }

    page.add_paragraph("To compare an image that you already have, run this with docker or podman:")
        .add_preformatted(&format!(
            "docker image inspect --format '{{{{.RepoDigests}}}}' {}:TAG",
            verdict.repository
        ))
        .add_markup("<label for=\"inspected\">Paste the output:</label>\n")
        .add_markup("<textarea id=\"inspected\" rows=\"2\" spellcheck=\"false\"></textarea>\n")
        .add_markup("<p id=\"compared\" role=\"status\"></p>\n");
}

fn render_trust_section(page: &mut HtmlWriter, data: &PageData, checked: &JudgedPageData, now: Timestamp) {
    let verified = &checked.verified;
    page.add_markup("<h2>What you have to trust</h2>\n<ul>\n")
        .add_markup(
            "<li><strong>This page.</strong> Its author could make it show any result, or leave out a \
             dissent. ",
        )
        .add_markup("Repeat the check as described below.</li>\n")
        .add_markup(
            "<li><strong>The policy.</strong> It names the builders, their keys and their operators. ",
        )
        .add_markup("Compare it with the policy in the project's repository. <small>")
        .add_code(&verified.verdict.policy.to_string())
        .add_markup("</small></li>\n");

    for root in &checked.trusted_roots {
        page.add_markup("<li><strong>The trusted root.</strong> It has the keys of logs and authorities: ");
        page.add_text(&list_service_urls(root).join(", "))
            .add_markup(" <small>")
            .add_code(&Digest::of(root).to_string());
        page.add_markup("</small></li>\n");
    }

    page.add_markup("<li><strong>The clock of this device.</strong> It shows ")
        .add_text(&format_date(now))
        .add_markup(".</li>\n</ul>\n");

    // The text about the age of the page covers the note on offline bundles.
    let notes = verified
        .notes
        .iter()
        .filter(|note| **note != VerdictNoteCode::PackAlone)
        .map(|note| note.text().to_owned());
    for note in verified.log_entries.iter().map(crate::anchor::describe_log_entry).chain(notes) {
        page.add_paragraph(&format!("Note: {note}."));
    }

    page.add_markup("<details><summary>Read the policy</summary>\n")
        .add_preformatted(&data.policy)
        .add_markup("</details>\n");
}

/// The addresses of the logs and authorities in a trusted root.
fn list_service_urls(root: &[u8]) -> Vec<String> {
    let root: Value = serde_json::from_slice(root).unwrap_or_default();
    let lists = ["tlogs", "certificateAuthorities", "timestampAuthorities"];
    let all = lists.iter().filter_map(|list| root.get(list)?.as_array()).flatten();
    let addresses = all.filter_map(|service| service.get("baseUrl").or(service.get("uri"))?.as_str());

    let mut addresses: Vec<String> = addresses.map(str::to_owned).collect();
    addresses.dedup();
    addresses
}

fn render_repeat_check_section(page: &mut HtmlWriter, checked: &JudgedPageData, document: &VerdictDocument) {
    page.add_markup("<h2>Repeat the check</h2>\n<p>Save these files under the names shown:</p>\n<p>");
    for (number, (name, _)) in checked.files.iter().enumerate() {
        page.add_markup("<button type=\"button\" data-file=\"")
            .add_text(&number.to_string())
            .add_markup("\">");
        page.add_text(name).add_markup("</button>");
    }

    let has_root = checked.files.iter().any(|(name, _)| name == TRUSTED_ROOT_FILE_NAME);
    let root = if has_root { format!(" --trusted-root {TRUSTED_ROOT_FILE_NAME}") } else { String::new() };
    let image = &document.image;
    page.add_markup(
        "</p>\n<p>Then run this with an installed <code>quorate</code>. Without \
         <code>--offline-bundle</code>, it reads ",
    )
    .add_markup("the current votes in the registry.</p>\n")
    .add_preformatted(&format!(
        "quorate verify {image} \\\n  --offline-bundle {BUNDLE_FILE_NAME} --policy {POLICY_FILE_NAME}{root}"
    ))
    .add_markup(
        "<p>A weaker check: compare the SHA-256 of this whole HTML file with the one in the log of the ",
    )
    .add_markup("release job.</p>\n");
}
