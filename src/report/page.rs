//! The content of the release page. Its readers use the image, and may not know `quorate`.
//!
//! `crates/page/page.js` finds the controls by their `id` and `data-file` attributes.

use jiff::Timestamp;
use quorate_core::gathered_image::{AnyAttestation, VerifiedBundle};
use serde_json::Value;

use super::document::{Document, Field};
use super::html::Page;
use super::style::{Headline, Mark, either};
use super::verdict::{VerdictNoteCode, next};
use crate::attestation::{RawBundle, Signer};
use crate::error::Error;
use crate::oci::Digest;
use crate::page::data::{BUNDLE_FILE, Checked, POLICY_FILE, PageData, ROOT_FILE};
use crate::policy::{BuilderCell, PlatformRow, Verdict, VoteStatus};
use crate::reason::Reason;

/// A page that was made more seconds than this in the future shows that the clock of the device is behind.
const CLOCK_BEHIND_AFTER_SECONDS: i64 = 60;

/// The name of the release. Only a quorum of votes can give it a version.
pub(crate) fn title(verdict: &Verdict) -> String {
    let name = verdict.group.as_ref().map_or(&verdict.repository, |group| &group.name).path();
    match verdict.approval().and_then(|approval| approval.version()) {
        Some(version) => format!("{name} {version}"),
        None => name.to_owned(),
    }
}

/// The content of a page that could not decide.
pub(crate) fn undecided(error: &Error) -> String {
    Page::part(|page| {
        page.failure(error);
    })
}

/// The content of a page with a verdict.
pub(crate) fn release(data: &PageData, checked: &Checked, now: Timestamp) -> String {
    let verdict = &checked.verified.verdict;
    let document = Document::of(verdict);
    let votes = signed_votes(checked);
    Page::part(|page| {
        page.markup("<p class=\"name\">").text(&title(verdict)).markup("</p>\n");
        page.result(&headline(verdict, &document), |page| explanation(page, data, verdict, &document, now));
        let group = verdict.group.as_ref();
        let counted = votes.iter().filter(|vote| vote.cell.status == VoteStatus::Counted);
        page.facts([
            ("Image", Some(Field::code(&document.image))),
            ("Commit", group.map(|group| Field::code(&group.commit))),
            ("Source", group.and_then(|group| group.source.as_ref()).map(Field::code)),
            ("Signed", counted.filter_map(SignedVote::time).max().map(date).map(Field::plain)),
        ]);
        age(page, data);
        page.votes(&document);
        if !votes.is_empty() {
            page.markup("<h3>Signatures</h3>\n");
        }
        for vote in &votes {
            vote.write(page);
        }
        comparison(page, verdict, &document);
        trust(page, data, checked, now);
        repetition(page, checked, &document);
    })
}

fn date(time: Timestamp) -> String {
    time.strftime("%-d %B %Y, %H:%M UTC").to_string()
}

fn platforms(verdict: &Verdict) -> impl Iterator<Item = &PlatformRow> {
    verdict.platforms.iter().filter(|row| row.digest.is_some())
}

fn headline(verdict: &Verdict, document: &Document) -> Headline {
    match (next(verdict), platforms(verdict).map(|row| row.have).min()) {
        (Some((why, _)), _) => Headline::new(document.headline.mark, format!("Not approved: {why}")),
        (None, Some(operators @ 2..)) => {
            Headline::new(Mark::Good, format!("Approved: {operators} independent builders agree"))
        }
        (None, _) => Headline::new(Mark::Good, "Approved by one builder"),
    }
}

fn explanation(page: &mut Page, data: &PageData, verdict: &Verdict, document: &Document, now: Timestamp) {
    let Some(problem) = &document.problem else {
        let names: Vec<String> = platforms(verdict).map(|row| row.platform.to_string()).collect();
        page.paragraph(&format!(
            "Signed votes confirm that this image was built from the commit below, for {}. Your browser has just \
             verified them, without a network request.",
            either(&names, "and")
        ));
        return;
    };
    let mut cells = verdict.platforms.iter().flat_map(|row| &row.cells);
    if cells.any(|cell| cell.reason == Some(Reason::TimeInFuture))
        || data
            .created
            .is_some_and(|created| created.duration_since(now).as_secs() > CLOCK_BEHIND_AFTER_SECONDS)
    {
        page.markup("<p><strong>Check the clock of this device.</strong> It shows ").text(&date(now));
        page.markup(", which is earlier than this release. Correct it, then reload the page.</p>\n");
    } else {
        page.paragraph(&format!("Reason: {problem}.")).list(&document.refusals);
        page.paragraph("Ask the maintainers of the project before you use this image.");
    }
}

/// The date of the page, and the link to the current one.
fn age(page: &mut Page, data: &PageData) {
    page.markup("<p><small>");
    match data.created {
        Some(created) => page.text(&format!("This page was made on {}.", date(created))),
        None => page.text("This result is for the file that you chose."),
    };
    page.text(" It cannot show a later dissent, a withdrawal or a newer release.");
    // Other schemes, such as `javascript:`, are not links to a page.
    if let Some(url) =
        data.current_url.as_ref().filter(|url| url.starts_with("https://") || url.starts_with("http://"))
    {
        page.markup(" <a href=\"").text(url).markup("\">Open the current page</a>.");
    }
    page.markup("</small></p>\n");
}

/// A verified statement, and its place in the table of votes.
struct SignedVote<'a> {
    row: &'a PlatformRow,
    cell: &'a BuilderCell,
    proven: &'a VerifiedBundle,
}

fn signed_votes(checked: &Checked) -> Vec<SignedVote<'_>> {
    let mut votes = Vec::new();
    for row in &checked.verified.verdict.platforms {
        for (cell, builder) in row.cells.iter().zip(checked.policy.builders()) {
            // Another builder can sign the same statement.
            let is_own = |proven: &&VerifiedBundle| {
                let (statement, signer) = proven.attestation.statement_digest_and_signer();
                cell.statements.contains_key(&statement) && builder.find_credential(signer).is_some()
            };
            votes.extend(checked.proven.iter().filter(is_own).map(|proven| SignedVote { row, cell, proven }));
        }
    }
    votes
}

impl SignedVote<'_> {
    fn time(&self) -> Option<Timestamp> {
        self.proven.attestation.verified_time_range().map(|(first, _)| first)
    }

    fn write(&self, page: &mut Page) {
        let (statement, signer) = self.proven.attestation.statement_digest_and_signer();
        let signer = match signer {
            Signer::Key(key) => ("Key", Some(Field::code(&key.fingerprint()))),
            Signer::Certificate(identity) => ("Certificate", Some(Field::code(identity))),
        };
        let content = match &self.proven.attestation {
            AnyAttestation::Statement(vote) => Some(vote.statement().build.content),
            AnyAttestation::Provenance(_) => None,
        };
        let entry = RawBundle::parse(&self.proven.bundle_bytes).ok().and_then(|sealed| sealed.log_index());
        page.markup("<details><summary>").text(&format!("{}, {} ", self.cell.builder, self.row.platform));
        page.field(&Field { reason: None, ..Field::vote(self.cell) }).markup("</summary>\n");
        page.facts([
            ("Signed", self.time().map(date).map(Field::plain)),
            signer,
            ("Log entry", entry.as_ref().map(Field::code)),
            ("narHash", content.map(|content| Field::code(&content.nar_hash))),
            ("Configuration", content.map(|content| Field::code(&content.config_digest))),
            ("Statement", Some(Field::code(&statement))),
        ]);
        page.markup("</details>\n");
    }
}

fn comparison(page: &mut Page, verdict: &Verdict, document: &Document) {
    page.markup("<h2>Compare your image</h2>\n");
    if verdict.approval().is_some() {
        page.paragraph("Pull by digest to get exactly this image:");
        page.preformatted(&format!("docker pull {}", document.image));
    }
    page.paragraph("To compare an image that you already have, run this with docker or podman:")
        .preformatted(&format!(
            "docker image inspect --format '{{{{.RepoDigests}}}}' {}:TAG",
            verdict.repository
        ))
        .markup("<label for=\"inspected\">Paste the output:</label>\n")
        .markup("<textarea id=\"inspected\" rows=\"2\" spellcheck=\"false\"></textarea>\n")
        .markup("<p id=\"compared\" role=\"status\"></p>\n");
}

fn trust(page: &mut Page, data: &PageData, checked: &Checked, now: Timestamp) {
    let verified = &checked.verified;
    page.markup("<h2>What you have to trust</h2>\n<ul>\n")
        .markup("<li><strong>This page.</strong> Its author could make it show any result, or leave out a dissent. ")
        .markup("Repeat the check as described below.</li>\n")
        .markup("<li><strong>The policy.</strong> It names the builders, their keys and their operators. ")
        .markup("Compare it with the policy in the project's repository. <small>")
        .code(&verified.verdict.policy.to_string())
        .markup("</small></li>\n");
    for root in &checked.roots {
        page.markup("<li><strong>The trusted root.</strong> It has the keys of logs and authorities: ");
        page.text(&services(root).join(", ")).markup(" <small>").code(&Digest::of(root).to_string());
        page.markup("</small></li>\n");
    }
    page.markup("<li><strong>The clock of this device.</strong> It shows ")
        .text(&date(now))
        .markup(".</li>\n</ul>\n");
    // The text about the age of the page covers the note on offline bundles.
    let notes = verified
        .notes
        .iter()
        .filter(|note| **note != VerdictNoteCode::PackAlone)
        .map(|note| note.text().to_owned());
    for note in verified.anchors.iter().map(super::anchor::entry).chain(notes) {
        page.paragraph(&format!("Note: {note}."));
    }
    page.markup("<details><summary>Read the policy</summary>\n")
        .preformatted(&data.policy)
        .markup("</details>\n");
}

/// The addresses of the logs and authorities in a trusted root.
fn services(root: &[u8]) -> Vec<String> {
    let root: Value = serde_json::from_slice(root).unwrap_or_default();
    let lists = ["tlogs", "certificateAuthorities", "timestampAuthorities"];
    let all = lists.iter().filter_map(|list| root.get(list)?.as_array()).flatten();
    let addresses = all.filter_map(|service| service.get("baseUrl").or(service.get("uri"))?.as_str());
    let mut addresses: Vec<String> = addresses.map(str::to_owned).collect();
    addresses.dedup();
    addresses
}

fn repetition(page: &mut Page, checked: &Checked, document: &Document) {
    page.markup("<h2>Repeat the check</h2>\n<p>Save these files under the names shown:</p>\n<p>");
    for (number, (name, _)) in checked.files.iter().enumerate() {
        page.markup("<button type=\"button\" data-file=\"").text(&number.to_string()).markup("\">");
        page.text(name).markup("</button>");
    }
    let has_root = checked.files.iter().any(|(name, _)| name == ROOT_FILE);
    let root = if has_root { format!(" --trusted-root {ROOT_FILE}") } else { String::new() };
    let image = &document.image;
    page.markup("</p>\n<p>Then run this with an installed <code>quorate</code>. Without <code>--pack</code>, it reads ")
        .markup("the current votes in the registry.</p>\n")
        .preformatted(&format!("quorate verify {image} \\\n  --pack {BUNDLE_FILE} --policy {POLICY_FILE}{root}"))
        .markup("<p>A weaker check: compare the SHA-256 of this whole HTML file with the one in the log of the ")
        .markup("release job.</p>\n");
}
