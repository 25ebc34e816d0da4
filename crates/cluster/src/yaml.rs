//! Writes JSON values as block-style YAML.

use serde_json::Value;

/// Serializes each value as one YAML document. Strings get quotes if YAML 1.1, which `kubectl` reads, has another type for them.
pub fn to_yaml_documents(values: &[Value]) -> String {
    let to_document = |value: &Value| {
        // A long image name or argument stays on one line, where a search finds it.
        let options = serde_saphyr::ser_options! { folded_wrap_chars: usize::MAX };
        // JSON is YAML too.
        let yaml =
            serde_saphyr::to_string_with_options(value, options).unwrap_or_else(|_| format!("{value}\n"));
        format!("---\n{yaml}")
    };
    values.iter().map(to_document).collect()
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
        let text = "---\nkind: Deployment\nlist:\n- args:\n  - --x\n  - \"1\"\n  name: a\n- b\nnone: {}\nodd: \"a: b #c\"\n\
                    \"on\": \"yes\"\nport: 8443\ntext: |\n  a\n\n    b: c\n";
        assert_eq!(to_yaml_documents(&[value]), text);
    }

    #[test]
    fn strings_that_kubectl_would_read_as_other_types_have_quotes() {
        for text in
            ["y", "No", "off", "null", "~", "0755", "0x1f", "1e3", "1_000", "1.10", "2026-01-31", "<<", ""]
        {
            let yaml = to_yaml_documents(&[json!({ text: text })]);
            assert_eq!(yaml.replace('\'', "\""), format!("---\n\"{text}\": \"{text}\"\n"));
        }
    }

    #[test]
    fn a_long_value_stays_on_one_line() {
        let long = "word ".repeat(50) + "end";
        assert_eq!(to_yaml_documents(&[json!({ "a": long })]), format!("---\na: {long}\n"));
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
