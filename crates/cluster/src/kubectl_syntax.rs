//! The places at which `kubectl` divides a text into other documents or words than YAML 1.2 does.
//!
//! Such a place matters even in a field without images. If only one parser opens a quote there, that quote can hide any
//! later field from it.

use std::borrow::Cow;

/// The text without the comments on the lines that separate its documents. All other bytes keep their places.
///
/// `kubectl` drops such a line before it parses anything. For YAML, `---#` separates nothing, and a comment ends at `\r`.
pub(super) fn blank_separator_comments(text: &str) -> Cow<'_, str> {
    let mut blanked = Cow::Borrowed(text);
    let mut line_start = 0;
    let mut has_document_begun = false;

    for line in text.split('\n') {
        let rest =
            line.strip_prefix("---").filter(|rest| rest.trim().is_empty() || rest.trim().starts_with('#'));
        // The first line of a document is always parsed.
        let dropped = rest.filter(|_| has_document_begun);
        has_document_begun = dropped.is_none();

        let line_end = line_start + line.len();
        if let Some(rest) = dropped.filter(|rest| !rest.trim_ascii().is_empty()) {
            blanked.to_mut().replace_range(line_end - rest.len()..line_end, &" ".repeat(rest.len()));
        }
        line_start = line_end + 1;
    }
    blanked
}

/// Whether `kubectl` can continue differently after this unquoted word in brackets.
///
/// It reads `?` and `:` at the start as marks. The rest can then open a quote or a comment, or have an anchor or a tag.
pub(super) fn can_word_hide_text(word: &str) -> bool {
    if !word.starts_with(['?', ':']) {
        return false;
    }

    let mut rest = word.trim_start_matches(['?', ':', ' ', '\t', '\n']).chars();
    match rest.next() {
        Some(quote @ ('"' | '\'')) => {
            rest.as_str().strip_suffix(quote).is_none_or(|quoted| quoted.contains([quote, '\\']))
        }
        first => matches!(first, Some('#' | '&' | '*' | '!')),
    }
}

/// Whether the text after an unquoted word in brackets begins with a `:` that `kubectl` reads as a part of that word.
pub(super) fn continues_word_with_colon(after_word: &str) -> bool {
    after_word.trim_ascii_start().strip_prefix(':').is_some_and(|rest| rest.starts_with([',', ']', '}']))
}

/// The text after a tag that `kubectl` reads as a part of that tag, up to the next space.
pub(super) fn find_rest_of_tag(after_tag: &str) -> Option<&str> {
    after_tag.starts_with([',', ']']).then(|| after_tag.split_ascii_whitespace().next()).flatten()
}
