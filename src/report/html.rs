//! A report as one HTML file without scripts or external content, for screens, phones and paper.
//!
//! Markup is always a literal. All other text goes through `Page::text`, which escapes it. Everything that a colour shows
//! is also there as a symbol or a word.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::causes::describe_causes;
use super::document::{Document, Field, Table};
use super::split::Split;
use super::style::{Headline, Mark};
use super::verdict::{self, Asked, Verified};
pub use crate::compat::report::html::*;
use crate::error::Error;
use crate::oci::Digest;
use crate::policy::Verdict;
use crate::text::strip_hidden_chars;

/// The style of the reports and of the release page.
const STYLE: &str = include_str!("style.css");

/// A page that is being written.
pub(super) struct Page(String);

impl Page {
    /// Adds markup.
    pub(super) fn markup(&mut self, markup: &'static str) -> &mut Self {
        self.0.push_str(markup);
        self
    }

    /// Adds text, escaped for content and quoted attributes.
    pub(super) fn text(&mut self, text: &str) -> &mut Self {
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

    pub(super) fn code(&mut self, text: &str) -> &mut Self {
        self.markup("<code>").text(text).markup("</code>")
    }

    pub(super) fn paragraph(&mut self, text: &str) -> &mut Self {
        self.markup("<p>").text(text).markup("</p>\n")
    }

    pub(super) fn preformatted(&mut self, text: &str) -> &mut Self {
        self.markup("<pre>").text(text).markup("</pre>\n")
    }

    pub(super) fn list(&mut self, items: impl IntoIterator<Item = impl AsRef<str>>) -> &mut Self {
        self.markup("<ul>");
        for item in items {
            self.markup("<li>").text(item.as_ref()).markup("</li>\n");
        }
        self.markup("</ul>\n")
    }

    /// Adds the coloured box with the result. `more` writes the text below the headline.
    pub(super) fn result(&mut self, headline: &Headline, more: impl FnOnce(&mut Self)) -> &mut Self {
        self.markup("<div class=\"result ").markup(class(headline.mark)).markup("\"><h1>");
        self.text(headline.symbol()).text(" ").text(&headline.result).markup("</h1>\n");
        more(self);
        self.markup("</div>\n")
    }

    /// Adds names with their values. Names without a value are left out.
    pub(super) fn facts<'a>(
        &mut self,
        facts: impl IntoIterator<Item = (&'a str, Option<Field>)>,
    ) -> &mut Self {
        self.markup("<dl>\n");
        for (name, value) in facts {
            if let Some(value) = value {
                self.markup("<dt>").text(name).markup("</dt><dd>").field(&value).markup("</dd>\n");
            }
        }
        self.markup("</dl>\n")
    }

    pub(super) fn field(&mut self, field: &Field) -> &mut Self {
        match field.mark {
            Some(mark) => self
                .markup("<span class=\"")
                .markup(class(mark))
                .markup("\">")
                .text(&field.text)
                .markup("</span>"),
            None if field.is_code => self.code(&field.text),
            None => self.text(&field.text),
        };
        if let Some(reason) = field.reason {
            self.markup(" <small>").code(reason).markup("</small>");
        }
        if let Some(detail) = &field.detail {
            self.markup(" <small>").text(detail).markup("</small>");
        }
        self
    }

    pub(super) fn table(&mut self, table: &Table) -> &mut Self {
        self.markup("<div class=\"wide\" tabindex=\"0\"><table>\n");
        for (line, row) in table.0.iter().enumerate() {
            self.markup("<tr>");
            for (column, field) in row.iter().enumerate() {
                let (open, close) = match (line, column) {
                    (0, _) => ("<th scope=\"col\">", "</th>"),
                    (_, 0) => ("<th scope=\"row\">", "</th>"),
                    _ => ("<td>", "</td>"),
                };
                self.markup(open).field(field).markup(close);
            }
            self.markup("</tr>\n");
        }
        self.markup("</table></div>\n")
    }

    /// Adds the result of a run that could not decide.
    pub(super) fn failure(&mut self, error: &Error) -> &mut Self {
        self.result(&Headline::new(Mark::Open, "undecided"), |page| page.error(error))
    }

    fn error(&mut self, error: &Error) {
        self.paragraph(&error.to_string())
            .list(error.causes().iter().map(|cause| format!("caused by: {cause}")));
        if let Some(hint) = error.hint_text() {
            self.markup("<p><strong>Next:</strong> ").text(hint).markup("</p>\n");
        }
    }

    /// Adds a section with the result of `verify` for one image.
    pub(super) fn verified(&mut self, verified: &Verified) -> &mut Self {
        self.markup("<section>\n").document(&Document::of_verified(verified)).markup("</section>\n")
    }

    pub(super) fn document(&mut self, document: &Document) -> &mut Self {
        self.result(&document.headline, |page| {
            if let Some(problem) = &document.problem {
                page.list(&document.refusals).error(problem);
            }
        });
        let image =
            Field { detail: document.tag.map(|tag| format!("(tag {tag})")), ..Field::code(&document.image) };
        let build = (!document.build.is_empty()).then(|| Field::plain(document.build.join(", ")));
        self.facts([
            ("Image", Some(image)),
            ("Build", build),
            ("Policy", Some(Field::code(&document.policy))),
        ]);
        self.votes(document);
        if !document.commands.is_empty() {
            self.markup("<h2>To add a vote</h2>\n<p>Build this commit and run one of these commands, in the CI job of ")
                .markup("the builder or with <code>--key FILE</code>:</p>\n");
        }
        for command in document.commands.iter().flatten() {
            self.preformatted(command);
        }
        for split in document.splits {
            self.split(split);
        }
        self.list(&document.notes)
    }

    /// Adds the table of votes, the remarks on it, and the results that differ.
    pub(super) fn votes(&mut self, document: &Document) -> &mut Self {
        self.markup("<h2>Votes</h2>\n");
        if document.votes.0.is_empty() {
            self.paragraph("No vote was counted.");
        } else {
            // One line for each builder fits a phone.
            self.table(&document.votes.transposed());
        }
        self.list(document.remarks.iter().map(|remark| &remark.text));
        for found in document.remarks.iter().filter_map(|remark| remark.disagreement.as_ref()) {
            self.markup("<h3>").text(&found.title).markup("</h3>\n").table(&found.table());
            for (number, statement) in (1..).zip(&found.statements) {
                self.facts([(&*format!("statement {number}"), Some(Field::code(statement)))]);
            }
        }
        self
    }

    /// Adds the differences between two images.
    fn split(&mut self, split: &Split) -> &mut Self {
        let mut rows = vec![["where", "this image", "theirs"].map(Field::plain).to_vec()];
        rows.extend(split.differences.iter().map(|found| {
            let at = Field { reason: Some(found.cause.code()), ..Field::plain(&found.at) };
            vec![at, Field::code(&found.ours), Field::code(&found.theirs)]
        }));
        self.markup("<h2>").text(&format!("{}: the image of {} differs", split.platform, split.who()));
        self.markup("</h2>\n<p>").code(split.cause().code()).text(" ").text(split.cause().text());
        self.markup("</p>\n").table(&Table(rows));
        if !split.causes.is_empty() {
            self.preformatted(&describe_causes(&split.causes, 0, ["image ", "theirs"]));
        }
        self
    }

    /// A part of a page.
    pub(super) fn part(content: impl FnOnce(&mut Self)) -> String {
        let mut page = Self(String::new());
        content(&mut page);
        page.0
    }

    /// A whole page with the given body.
    pub(super) fn whole(title: &str, body: impl FnOnce(&mut Self)) -> String {
        let mut page = Self(String::new());
        // The browser runs no script and loads nothing.
        page.markup("<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n")
            .markup("<meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'sha256-")
            .text(&STANDARD.encode(Digest::of(STYLE.as_bytes()).as_bytes()))
            .markup("'; base-uri 'none'; form-action 'none'\">\n")
            .markup("<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n")
            .markup("<meta name=\"referrer\" content=\"no-referrer\">\n<title>")
            .text(title)
            .markup("</title>\n<style>")
            .markup(STYLE)
            .markup("</style>\n</head>\n<body>\n<main>\n");
        body(&mut page);
        page.markup("</main>\n<footer><p>Written by quorate ")
            .text(env!("CARGO_PKG_VERSION"))
            .markup(". This page is not a proof: run the command again to check.</p></footer>\n");
        page.markup("</body>\n</html>\n");
        page.0
    }
}

/// The report of `verify`.
pub fn verify(all: &[Asked]) -> String {
    let title = match all {
        [(_, Ok(one))] => title(&verdict::headline(&one.verdict), &one.verdict),
        _ => format!("quorate: {} images", all.len()),
    };
    Page::whole(&title, |page| {
        for (asked, result) in all {
            match result {
                Ok(verified) => page.verified(verified),
                Err(error) => {
                    let image = [("Image", Some(Field::code(asked)))];
                    page.markup("<section>\n").failure(error).facts(image).markup("</section>\n")
                }
            };
        }
    })
}

/// The report of a run without a result.
pub fn undecided(error: &Error) -> String {
    Page::whole("quorate: undecided", |page| {
        page.failure(error);
    })
}

pub(super) fn title(headline: &Headline, verdict: &Verdict) -> String {
    format!("quorate: {}, {}", headline.result, verdict.repository)
}

fn class(mark: Mark) -> &'static str {
    match mark {
        Mark::Good => "good",
        Mark::Open => "open",
        Mark::Bad => "bad",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_others_is_shown_and_not_obeyed() {
        let mut page = Page(String::new());
        page.text("<script>alert('1')</script> & \"x\"\u{202e}\u{1b}[31m");
        assert_eq!(page.0, "&lt;script&gt;alert(&#39;1&#39;)&lt;/script&gt; &amp; &quot;x&quot;[31m");
    }

    #[test]
    fn a_page_allows_its_own_style_and_nothing_else() {
        let page = undecided(&Error::undecided("<b>").caused_by("<i>").hint("<u>"));
        let hash = STANDARD.encode(Digest::of(STYLE.as_bytes()).as_bytes());
        assert!(page.contains(&format!("content=\"default-src 'none'; style-src 'sha256-{hash}';")));
        // The browser hashes the text between the tags.
        let style = page.split_once("<style>").unwrap().1.split_once("</style>").unwrap().0;
        assert_eq!(style, STYLE);
        for sign in ["<b>", "<i>", "<u>", "<script", "style=", "http:", "https:", "url("] {
            assert!(!page.contains(sign), "{sign}");
        }
    }
}
