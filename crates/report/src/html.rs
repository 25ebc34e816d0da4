//! A report as one HTML file without scripts or external content, for screens, phones and paper.
//!
//! Markup is always a literal. All other text goes through `HtmlWriter::add_text`, which escapes it. Everything that a colour shows
//! is also there as a symbol or a word.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::text::strip_hidden_chars;
use quorate_verify::policy::Verdict;

use crate::causes::describe_causes;
use crate::document::{ReportTable, TableCell, VerdictDocument};
use crate::split::PlatformDifferences;
use crate::style::{ReportHeadline, ResultTone};
use crate::verdict::{self, ImageVerifyResult, VerifiedImage, format_version_suffix};

/// The style of the reports and of the release page.
const STYLESHEET: &str = include_str!("style.css");

/// A page that is being written.
pub(crate) struct HtmlWriter(String);

impl HtmlWriter {
    /// Adds markup.
    pub(crate) fn add_markup(&mut self, markup: &'static str) -> &mut Self {
        self.0.push_str(markup);
        self
    }

    /// Adds text in which pairs of backticks mark code.
    pub(crate) fn add_sentence(&mut self, mut text: &str) -> &mut Self {
        while let Some((before, rest)) = text.split_once('`')
            && let Some((code, after)) = rest.split_once('`')
        {
            self.add_text(before).add_code(code);
            text = after;
        }
        self.add_text(text)
    }

    /// Adds text, escaped for content and quoted attributes.
    pub(crate) fn add_text(&mut self, text: &str) -> &mut Self {
        for c in strip_hidden_chars(text).chars() {
            match c {
                '&' => self.0.push_str("&amp;"),
                '<' => self.0.push_str("&lt;"),
                '>' => self.0.push_str("&gt;"),
                '"' => self.0.push_str("&quot;"),
                '\'' => self.0.push_str("&#39;"),
                c => self.0.push(c),
            }
        }
        self
    }

    pub(crate) fn add_code(&mut self, text: &str) -> &mut Self {
        self.add_markup("<code>").add_text(text).add_markup("</code>")
    }

    pub(crate) fn add_paragraph(&mut self, text: &str) -> &mut Self {
        self.add_markup("<p>").add_sentence(text).add_markup("</p>\n")
    }

    pub(crate) fn add_preformatted(&mut self, text: &str) -> &mut Self {
        self.add_markup("<pre>").add_text(text).add_markup("</pre>\n")
    }

    pub(crate) fn add_list(&mut self, items: impl IntoIterator<Item = impl AsRef<str>>) -> &mut Self {
        self.add_markup("<ul>");
        for item in items {
            self.add_markup("<li>").add_sentence(item.as_ref()).add_markup("</li>\n");
        }
        self.add_markup("</ul>\n")
    }

    /// Adds the coloured box with the result. `add_details` writes the text below the headline.
    pub(crate) fn add_result_box(
        &mut self,
        headline: &ReportHeadline,
        add_details: impl FnOnce(&mut Self),
    ) -> &mut Self {
        self.add_markup("<div class=\"result ").add_markup(css_class(headline.mark)).add_markup("\"><h1>");
        self.add_text(headline.symbol()).add_text(" ").add_sentence(&headline.result).add_markup("</h1>\n");
        add_details(self);
        self.add_markup("</div>\n")
    }

    /// Adds names with their values. Names without a value are left out.
    pub(crate) fn add_facts<'a>(
        &mut self,
        facts: impl IntoIterator<Item = (&'a str, Option<TableCell>)>,
    ) -> &mut Self {
        self.add_markup("<dl>\n");
        for (name, value) in facts {
            if let Some(value) = value {
                self.add_markup("<dt>")
                    .add_text(name)
                    .add_markup("</dt><dd>")
                    .add_cell(&value)
                    .add_markup("</dd>\n");
            }
        }
        self.add_markup("</dl>\n")
    }

    pub(crate) fn add_cell(&mut self, field: &TableCell) -> &mut Self {
        match field.mark {
            Some(mark) => self
                .add_markup("<span class=\"")
                .add_markup(css_class(mark))
                .add_markup("\">")
                .add_text(&field.text)
                .add_markup("</span>"),
            None if field.is_code => self.add_code(&field.text),
            None => self.add_text(&field.text),
        };

        if let Some(reason) = field.reason {
            self.add_markup(" <small>").add_code(reason).add_markup("</small>");
        }
        if let Some(detail) = &field.detail {
            self.add_markup(" <small>").add_sentence(detail).add_markup("</small>");
        }

        self
    }

    pub(crate) fn add_table(&mut self, table: &ReportTable) -> &mut Self {
        self.add_markup("<div class=\"wide\" tabindex=\"0\"><table>\n");
        for (line, row) in table.0.iter().enumerate() {
            self.add_markup("<tr>");
            for (column, field) in row.iter().enumerate() {
                let (open, close) = match (line, column) {
                    (0, _) => ("<th scope=\"col\">", "</th>"),
                    (_, 0) => ("<th scope=\"row\">", "</th>"),
                    _ => ("<td>", "</td>"),
                };
                self.add_markup(open).add_cell(field).add_markup(close);
            }
            self.add_markup("</tr>\n");
        }
        self.add_markup("</table></div>\n")
    }

    /// Adds the result of a run that could not decide.
    pub(crate) fn add_undecided_box(&mut self, error: &Error) -> &mut Self {
        self.add_result_box(&ReportHeadline::new(ResultTone::Pending, "undecided"), |page| {
            page.add_error(error);
        })
    }

    fn add_error(&mut self, error: &Error) {
        self.add_paragraph(&error.to_string())
            .add_list(error.causes().iter().map(|cause| format!("caused by: {cause}")));
        if let Some(hint) = error.hint_text() {
            self.add_markup("<p><strong>Next:</strong> ").add_sentence(hint).add_markup("</p>\n");
        }
    }

    /// Adds a section with the result of `verify` for one image.
    pub(crate) fn add_verified_image(&mut self, verified: &VerifiedImage) -> &mut Self {
        self.add_markup("<section>\n")
            .add_verdict(&VerdictDocument::from_verified(verified))
            .add_markup("</section>\n")
    }

    pub(crate) fn add_verdict(&mut self, document: &VerdictDocument) -> &mut Self {
        self.add_result_box(&document.headline, |page| {
            if let Some(problem) = &document.problem {
                page.add_list(&document.refusals).add_error(problem);
            }
        });

        let image = TableCell {
            detail: document.tag.map(|tag| format!("(tag {tag})")),
            ..TableCell::code(&document.image)
        };
        let build = if document.build_lines.is_empty() {
            None
        } else {
            Some(TableCell::plain(document.build_lines.join(", ")))
        };
        self.add_facts([
            ("Image", Some(image)),
            ("Build", build),
            ("Policy", Some(TableCell::code(&document.policy))),
        ]);

        self.add_votes(document);

        for split in document.splits {
            self.add_image_differences(split);
        }

        self.add_list(&document.notes)
    }

    /// Adds the table of votes, the remarks on it, and the results that differ.
    pub(crate) fn add_votes(&mut self, document: &VerdictDocument) -> &mut Self {
        self.add_markup("<h2>Votes</h2>\n");
        if document.votes.0.is_empty() {
            self.add_paragraph("No vote was counted.");
        } else {
            // One line for each builder fits a phone.
            self.add_table(&document.votes.transposed());
        }

        self.add_list(document.remarks.iter().map(|remark| &remark.text));
        for disagreement in document.remarks.iter().filter_map(|remark| remark.disagreement.as_ref()) {
            self.add_markup("<h3>")
                .add_text(&disagreement.title())
                .add_markup("</h3>\n")
                .add_table(&disagreement.to_table());
            for (label, statement) in disagreement.label_statements() {
                self.add_facts([(label.as_str(), Some(TableCell::code(statement)))]);
            }
        }

        self
    }

    /// Adds the differences between two images.
    fn add_image_differences(&mut self, split: &PlatformDifferences) -> &mut Self {
        let mut rows = vec![["where", "this image", "theirs"].map(TableCell::plain).to_vec()];
        rows.extend(split.differences.iter().map(|difference| {
            let at = TableCell { reason: Some(difference.cause.code()), ..TableCell::plain(&difference.at) };
            vec![at, TableCell::code(&difference.ours), TableCell::code(&difference.theirs)]
        }));

        self.add_markup("<h2>").add_text(&format!(
            "{}: the image of {} differs",
            split.platform,
            split.format_builders()
        ));
        self.add_markup("</h2>\n<p>")
            .add_code(split.most_severe_cause().code())
            .add_text(" ")
            .add_sentence(split.most_severe_cause().text());
        self.add_markup("</p>\n").add_table(&ReportTable(rows));

        if !split.causes.is_empty() {
            self.add_preformatted(&describe_causes(&split.causes, 0, ["image ", "theirs"]));
        }

        self
    }

    /// A part of a page.
    pub(crate) fn render_fragment(content: impl FnOnce(&mut Self)) -> String {
        let mut page = Self(String::new());
        content(&mut page);
        page.0
    }

    /// A whole page with the given body.
    pub(crate) fn render_page(title: &str, body: impl FnOnce(&mut Self)) -> String {
        let mut page = Self(String::new());
        // The browser runs no script and loads nothing.
        page.add_markup("<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n")
            .add_markup(
                "<meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src \
                 'sha256-",
            )
            .add_text(&STANDARD.encode(Digest::of(STYLESHEET.as_bytes()).as_bytes()))
            .add_markup("'; base-uri 'none'; form-action 'none'\">\n")
            .add_markup("<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n")
            .add_markup("<meta name=\"referrer\" content=\"no-referrer\">\n<title>")
            .add_text(title)
            .add_markup("</title>\n<style>")
            .add_markup(STYLESHEET)
            .add_markup("</style>\n</head>\n<body>\n<main>\n");

        body(&mut page);

        page.add_markup("</main>\n<footer><p>Written by quorate ")
            .add_text(env!("CARGO_PKG_VERSION"))
            .add_markup(". This page is not a proof: run the command again to check.</p></footer>\n");
        page.add_markup("</body>\n</html>\n");
        page.0
    }
}

/// The report of `verify`.
pub fn render_verify_html(results: &[ImageVerifyResult]) -> String {
    let title = match results {
        [(_, Ok(one))] => format_page_title(&verdict::verdict_headline(&one.verdict), &one.verdict),
        _ => format!("quorate: {} images", results.len()),
    };

    HtmlWriter::render_page(&title, |page| {
        for (reference, result) in results {
            match result {
                Ok(verified) => page.add_verified_image(verified),
                Err(error) => {
                    let image = [("Image", Some(TableCell::code(reference)))];
                    page.add_markup("<section>\n")
                        .add_undecided_box(error)
                        .add_facts(image)
                        .add_markup("</section>\n")
                }
            };
        }
    })
}

/// The report of a run without a result.
pub fn render_undecided_html(error: &Error) -> String {
    HtmlWriter::render_page("quorate: undecided", |page| {
        page.add_undecided_box(error);
    })
}

pub(crate) fn format_page_title(headline: &ReportHeadline, verdict: &Verdict) -> String {
    format!(
        "quorate: {}, {}{}",
        headline.result.replace('`', ""),
        verdict.repository,
        format_version_suffix(verdict)
    )
}

fn css_class(mark: ResultTone) -> &'static str {
    match mark {
        ResultTone::Good => "good",
        ResultTone::Neutral | ResultTone::Pending => "open",
        ResultTone::Bad => "bad",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_others_is_shown_and_not_obeyed() {
        let mut page = HtmlWriter(String::new());
        page.add_text("<script>alert('1')</script> & \"x\"\u{202e}\u{1b}[31m");
        assert_eq!(page.0, "&lt;script&gt;alert(&#39;1&#39;)&lt;/script&gt; &amp; &quot;x&quot;[31m");
    }

    #[test]
    fn a_page_allows_its_own_style_and_nothing_else() {
        let page = render_undecided_html(&Error::undecided("<b>").caused_by("<i>").hint("<u>"));
        let hash = STANDARD.encode(Digest::of(STYLESHEET.as_bytes()).as_bytes());
        assert!(page.contains(&format!("content=\"default-src 'none'; style-src 'sha256-{hash}';")));
        // The browser hashes the text between the tags.
        let style = page.split_once("<style>").unwrap().1.split_once("</style>").unwrap().0;
        assert_eq!(style, STYLESHEET);
        for sign in ["<b>", "<i>", "<u>", "<script", "style=", "http:", "https:", "url("] {
            assert!(!page.contains(sign), "{sign}");
        }
    }
}
