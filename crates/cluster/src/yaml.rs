//! Writes JSON values as block-style YAML.

use std::fmt::Write as _;

use serde_json::Value;

/// Serializes each value as one YAML document.
pub fn to_yaml_documents(values: &[Value]) -> String {
    let mut text = String::new();
    for document in values {
        text.push_str("---\n");
        write_block(&mut text, document, 0);
    }
    text
}

/// Writes a value in block style.
fn write_block(text: &mut String, value: &Value, indent: usize) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            for (key, value) in fields {
                let _ = write!(text, "{:indent$}{}:", "", format_scalar(key));
                write_value_after_key(text, value, indent);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for item in items {
                let mut inner = String::new();
                write_block(&mut inner, item, indent + 2);
                // The first line follows the dash.
                let inner = inner.get(indent + 2..).unwrap_or_default();
                let _ = write!(text, "{:indent$}- {inner}", "");
            }
        }
        other => {
            let _ = writeln!(text, "{:indent$}{}", "", format_flow_value(other));
        }
    }
}

/// Writes the value that follows a key.
fn write_value_after_key(text: &mut String, value: &Value, indent: usize) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            text.push('\n');
            write_block(text, value, indent + 2);
        }
        Value::Array(items) if !items.is_empty() => {
            text.push('\n');
            write_block(text, value, indent);
        }
        Value::String(lines) if fits_literal_block(lines) => {
            text.push_str(" |\n");
            for line in lines.lines() {
                if line.is_empty() {
                    text.push('\n');
                } else {
                    let _ = writeln!(text, "{:1$}{line}", "", indent + 2);
                }
            }
        }
        other => {
            let _ = writeln!(text, " {}", format_flow_value(other));
        }
    }
}

fn format_flow_value(value: &Value) -> String {
    match value {
        Value::String(text) => format_scalar(text),
        // Numbers, booleans, `null`, `{}` and `[]` are the same in JSON and YAML.
        other => other.to_string(),
    }
}

/// A string as a YAML scalar, with quotes if it could be ambiguous.
fn format_scalar(text: &str) -> String {
    let is_plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.' | b'/');
    let is_word = text.bytes().next().is_some_and(|b| b.is_ascii_alphabetic() || b == b'/');
    let keywords = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"];

    if is_word && text.bytes().all(is_plain) && !keywords.contains(&text.to_ascii_lowercase().as_str()) {
        text.to_owned()
    } else {
        Value::from(text).to_string()
    }
}

/// Whether a literal block (`|`) preserves `text` exactly.
fn fits_literal_block(text: &str) -> bool {
    let is_printable = |c: char| {
        c == '\n'
            || c == '\t'
            || (!c.is_control() && !matches!(c, '\u{feff}' | '\u{85}' | '\u{2028}' | '\u{2029}'))
    };
    text.ends_with('\n')
        && !text.ends_with("\n\n")
        && !text.starts_with([' ', '\n', '\t'])
        && text.chars().all(is_printable)
}

#[cfg(test)]
mod tests {
    use granit_parser::{Event, Parser};
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    /// The scalars and brackets of a document, according to an independent YAML parser.
    fn parse_events(text: &str) -> Vec<String> {
        let events = Parser::new_from_str(text).map(|event| event.unwrap().0);
        let shown = events.filter_map(|event| match event {
            Event::Scalar { value, .. } => Some(format!("={value}")),
            Event::SequenceStart { .. } => Some("[".to_owned()),
            Event::MappingStart { .. } => Some("{".to_owned()),
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => Some("]".to_owned()),
            _ => None,
        });
        shown.collect()
    }

    #[test]
    fn the_output_has_block_style() {
        let value = json!({
            "kind": "Deployment", "on": "yes", "port": 8443, "none": {}, "text": "a\n\n  b: c\n",
            "list": [{ "name": "a", "args": ["--x", "1"] }, "b"], "odd": "a: b #c",
        });
        let text = "---\nkind: Deployment\nlist:\n- args:\n  - \"--x\"\n  - \"1\"\n  name: a\n- b\nnone: {}\nodd: \"a: b #c\"\n\
                    \"on\": \"yes\"\nport: 8443\ntext: |\n  a\n\n    b: c\n";
        assert_eq!(to_yaml_documents(&[value]), text);
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn strings_round_trip(all in prop::collection::vec("(\\PC|[ \t\r\n:#'\"\\-|>&*!%@`{}\\[\\],])*", 1..4)) {
            let value = json!({ "a": all, "b": { "c": all.last() } });
            let mut expected = vec!["{".to_owned(), "=a".to_owned(), "[".to_owned()];
            expected.extend(all.iter().map(|text| format!("={text}")));
            expected.extend(["]", "=b", "{", "=c"].map(str::to_owned));
            expected.extend(all.last().map(|text| format!("={text}")));
            expected.extend(["]", "]"].map(str::to_owned));
            prop_assert_eq!(parse_events(&to_yaml_documents(&[value])), expected);
        }
    }
}
