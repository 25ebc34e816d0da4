//! JSON with comments and commas at the end of lists, as editors and compilers take it for their settings.

use jsonc_parser::tokens::Token;
use jsonc_parser::{Scanner, ScannerOptions};
use serde::de::IgnoredAny;

/// A text, divided into plain JSON and its comments.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct JsonAndComments {
    pub(super) json: String,
    /// All comments, each followed by a line break.
    pub(super) comments: String,
    first_comment_offset: Option<usize>,
}

/// Removes the comments, and the commas at the end of lists and objects. `None` if the text has other tokens than JSON.
///
/// `serde_json` must judge the rest: a more lenient parser could make `audit` skip a file in which `kubectl` finds an object.
pub(super) fn split_json_and_comments(text: &str) -> Option<JsonAndComments> {
    let mut parts = JsonAndComments::default();
    let mut scanner = Scanner::new(text, &ScannerOptions::default());
    let mut end = 0;

    while let Some(token) = scanner.scan().ok()? {
        let start = scanner.token_start();
        parts.json.push_str(text.get(end..start)?);
        end = scanner.token_end();
        let source = text.get(start..end)?;

        if matches!(token, Token::CommentLine(_) | Token::CommentBlock(_)) {
            parts.first_comment_offset.get_or_insert(start);
            parts.comments.extend([source, "\n"]);
            continue;
        }
        if matches!(token, Token::CloseBrace | Token::CloseBracket)
            && let Some(before_comma) = parts.json.trim_end().strip_suffix(',')
        {
            parts.json.truncate(before_comma.len());
        }
        parts.json.push_str(source);
    }

    parts.json.push_str(text.get(end..)?);
    Some(parts)
}

/// The line of the first comment, if the text is JSON with comments.
pub(super) fn find_comment_in_json(text: &str) -> Option<usize> {
    if !text.trim_start().starts_with(['{', '[', '/']) {
        return None;
    }

    let parts = split_json_and_comments(text)?;
    serde_json::from_str::<IgnoredAny>(&parts.json).ok()?;
    Some(text.get(..parts.first_comment_offset?)?.matches('\n').count() + 1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn comments_and_last_commas_go() {
        let text =
            "/* a */ {\n  \"a\": [1, 2, /* b */ ], // \"kind\": 1\n  \"b\": \"// \\\" /* c */,\",\n}\n// d";
        let JsonAndComments { json, comments, .. } = split_json_and_comments(text).unwrap();
        let expected = json!({ "a": [1, 2], "b": "// \" /* c */," });
        assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), expected);
        assert_eq!(comments, "/* a */\n/* b */\n// \"kind\": 1\n// d\n");
    }

    /// With quadratic time, this test would take hours.
    #[test]
    fn a_long_run_of_spaces_is_read_once() {
        let text = format!("[1,{}]", " ".repeat(4 << 20));
        assert_eq!(split_json_and_comments(&text).unwrap().json, "[1]");
    }

    proptest! {
        #[test]
        fn plain_json_stays_as_it_is(texts in proptest::collection::vec(".*", 0..4)) {
            let text = json!({ "a": texts, "b": [texts] }).to_string();
            prop_assert_eq!(split_json_and_comments(&text), Some(JsonAndComments { json: text, ..JsonAndComments::default() }));
        }

        #[test]
        fn comments_between_the_parts_change_nothing(
            numbers in proptest::collection::vec(any::<u32>(), 1..5),
            comment in "[a-z\",{}/ ]{0,9}",
        ) {
            let parts = numbers.iter().map(|number| format!("{number} /*{comment}*/, //{comment}\n"));
            let json = split_json_and_comments(&format!("[{}]", parts.collect::<String>())).unwrap().json;
            prop_assert_eq!(serde_json::from_str::<Vec<u32>>(&json).unwrap(), numbers);
        }
    }
}
