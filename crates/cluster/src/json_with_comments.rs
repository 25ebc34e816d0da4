//! JSON with comments and commas at the end of lists, as editors and compilers take it for their settings.

use serde::de::IgnoredAny;

/// A text, divided into plain JSON and its comments.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct JsonAndComments {
    pub(super) json: String,
    /// All comments, each followed by a line break.
    pub(super) comments: String,
}

/// Removes the comments, and the commas at the end of lists and objects.
pub(super) fn split_json_and_comments(text: &str) -> JsonAndComments {
    let mut json = String::with_capacity(text.len());
    let mut comments = String::new();
    let mut rest = text;

    while let Some(first) = rest.chars().next() {
        let comment_length = leading_comment_length(rest);
        let length = if first == '"' { string_literal_length(rest) } else { first.len_utf8() };
        let (part, after) = rest.split_at_checked(comment_length.unwrap_or(length)).unwrap_or((rest, ""));

        if comment_length.is_some() {
            comments.push_str(part);
            comments.push('\n');
        } else {
            // Only a bracket looks back. Otherwise, a run of spaces would take quadratic time.
            if matches!(first, '}' | ']')
                && let Some(before_comma) = json.trim_end().strip_suffix(',')
            {
                json.truncate(before_comma.len());
            }
            json.push_str(part);
        }
        rest = after;
    }

    JsonAndComments { json, comments }
}

/// The line of the first comment, if the text is JSON with comments.
pub(super) fn find_comment_in_json(text: &str) -> Option<usize> {
    if !text.trim_start().starts_with(['{', '[', '/']) {
        return None;
    }
    serde_json::from_str::<IgnoredAny>(&split_json_and_comments(text).json).ok()?;

    let mut rest = text;
    while leading_comment_length(rest).is_none() {
        let first = rest.chars().next()?;
        rest = rest.get(if first == '"' { string_literal_length(rest) } else { first.len_utf8() }..)?;
    }
    Some(text.strip_suffix(rest)?.matches('\n').count() + 1)
}

/// The bytes of the comment at the beginning of a text, if there is one.
fn leading_comment_length(text: &str) -> Option<usize> {
    if text.starts_with("//") {
        Some(text.find('\n').unwrap_or(text.len()))
    } else if text.starts_with("/*") {
        Some(text.get(2..).and_then(|inner| inner.find("*/")).map_or(text.len(), |at| at + 4))
    } else {
        None
    }
}

/// The bytes of the string at the beginning of a text, with its quotes.
fn string_literal_length(text: &str) -> usize {
    let mut is_escaped = false;
    for (at, byte) in text.bytes().enumerate().skip(1) {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => return at + 1,
            _ => {}
        }
    }
    text.len()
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
        let JsonAndComments { json, comments } = split_json_and_comments(text);
        let expected = json!({ "a": [1, 2], "b": "// \" /* c */," });
        assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), expected);
        assert_eq!(comments, "/* a */\n/* b */\n// \"kind\": 1\n// d\n");
    }

    /// With quadratic time, this test would take hours.
    #[test]
    fn a_long_run_of_spaces_is_read_once() {
        let text = format!("[1,{}]", " ".repeat(4 << 20));
        assert_eq!(split_json_and_comments(&text).json, "[1]");
    }

    proptest! {
        #[test]
        fn plain_json_stays_as_it_is(texts in proptest::collection::vec(".*", 0..4)) {
            let text = json!({ "a": texts, "b": [texts] }).to_string();
            prop_assert_eq!(split_json_and_comments(&text), JsonAndComments { json: text, comments: String::new() });
        }

        #[test]
        fn comments_between_the_parts_change_nothing(
            numbers in proptest::collection::vec(any::<u32>(), 1..5),
            comment in "[a-z\",{}/ ]{0,9}",
        ) {
            let parts = numbers.iter().map(|number| format!("{number} /*{comment}*/, //{comment}\n"));
            let json = split_json_and_comments(&format!("[{}]", parts.collect::<String>())).json;
            prop_assert_eq!(serde_json::from_str::<Vec<u32>>(&json).unwrap(), numbers);
        }
    }
}
