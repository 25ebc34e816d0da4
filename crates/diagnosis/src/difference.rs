//! Differences between two builds, and the comparison of JSON documents.

use std::collections::BTreeSet;

pub use quorate_types::reason::DifferenceCauseCode;
use serde_json::Value;

/// The maximum number of different fields that are reported.
const MAX_FIELDS: usize = 20;
/// The maximum length of a value in a report.
const MAX_SHOWN_CHARS: usize = 200;
/// How much of the common beginning of two long values is reported.
const SHOWN_COMMON_CHARS: usize = 60;

/// A difference between this image and another build.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BuildDifference {
    /// The kind of difference.
    pub cause: DifferenceCauseCode,
    /// The field, layer or file that differs.
    pub at: String,
    /// The value in this image.
    pub ours: String,
    /// The value in the other build.
    pub theirs: String,
}

/// Cuts a long text.
pub(crate) fn cut_long_value(text: &str) -> String {
    let mut shown: String = text.chars().take(MAX_SHOWN_CHARS).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    shown
}

/// Cuts two long values, so that their first difference stays visible.
pub(crate) fn cut_differing_values(values: [&str; 2]) -> [String; 2] {
    let [ours, theirs] = values;
    let common = ours.chars().zip(theirs.chars()).take_while(|(one, other)| one == other).count();
    let is_long = values.iter().any(|value| value.chars().nth(MAX_SHOWN_CHARS).is_some());
    let dropped = if is_long && ours != theirs { common.saturating_sub(SHOWN_COMMON_CHARS) } else { 0 };

    values.map(|value| match value.char_indices().nth(dropped) {
        Some((start @ 1.., _)) => format!("…{}", cut_long_value(&value[start..])),
        _ => cut_long_value(value),
    })
}

/// The fields in which two documents differ, as JSON pointers (RFC 6901). At most 20 are returned, and times give
/// way to other fields.
pub fn diff_json_fields(document_name: &str, ours: &Value, theirs: &Value) -> Vec<BuildDifference> {
    let mut found: Vec<BuildDifference> = Vec::new();
    visit_differing_fields(document_name, ours, theirs, &mut |at, ours, theirs| {
        // `created` of the configuration and of its history (image-spec, `config.md`).
        let is_time = at.ends_with("/created") || at.ends_with("/org.opencontainers.image.created");
        if found.len() == MAX_FIELDS
            && !is_time
            && let Some(time) = found.iter().rposition(|other| other.cause == DifferenceCauseCode::Timestamps)
        {
            found.remove(time);
        }

        if found.len() < MAX_FIELDS {
            let [ours, theirs] = cut_differing_values([&ours.to_string(), &theirs.to_string()]);
            found.push(BuildDifference {
                cause: if is_time { DifferenceCauseCode::Timestamps } else { DifferenceCauseCode::Fields },
                at: cut_long_value(at),
                ours,
                theirs,
            });
        }
    });
    found
}

/// Passes the JSON pointer and both values of each field that differs to `visit`. A missing field is null.
pub(crate) fn visit_differing_fields(
    at: &str,
    ours: &Value,
    theirs: &Value,
    visit: &mut dyn FnMut(&str, &Value, &Value),
) {
    if ours == theirs {
        return;
    }

    let below = |key: &str| format!("{}/{}", cut_long_value(at), key.replace('~', "~0").replace('/', "~1"));
    match (ours, theirs) {
        (Value::Object(one), Value::Object(other)) => {
            for key in one.keys().chain(other.keys()).collect::<BTreeSet<_>>() {
                visit_differing_fields(&below(key), &ours[key], &theirs[key], visit);
            }
        }
        (Value::Array(one), Value::Array(other)) => {
            for index in 0..one.len().max(other.len()) {
                visit_differing_fields(&below(&index.to_string()), &ours[index], &theirs[index], visit);
            }
        }
        _ => visit(at, ours, theirs),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    proptest::proptest! {
        #![proptest_config(crate::tests::seeded_config())]

        #[test]
        fn cut_values_still_differ(start in "[aü ]{0,400}", one in "[aü]{0,300}", other in "[aü]{0,3}") {
            let values = [format!("{start}{one}"), format!("{start}{other}")];
            let [ours, theirs] = cut_differing_values([&values[0], &values[1]]);
            proptest::prop_assert_eq!(ours == theirs, one == other);
            proptest::prop_assert!(ours.chars().count() <= MAX_SHOWN_CHARS + 2);
        }
    }

    #[test]
    fn fields_are_reported_as_json_pointers() {
        let ours = json!({ "created": "1", "config": { "Env": ["A=1", "B=2"], "a/b": 1 }, "os": "linux" });
        let theirs = json!({ "created": "2", "config": { "Env": ["A=1", "B=3"] }, "os": "linux" });
        let found: Vec<_> = diff_json_fields("config", &ours, &theirs)
            .into_iter()
            .map(|found| (found.cause, found.at, found.ours, found.theirs))
            .collect();
        let owned = |cause, texts: [&str; 3]| {
            let [at, ours, theirs] = texts.map(str::to_owned);
            (cause, at, ours, theirs)
        };
        assert_eq!(
            found,
            [
                owned(DifferenceCauseCode::Fields, ["config/config/Env/1", "\"B=2\"", "\"B=3\""]),
                owned(DifferenceCauseCode::Fields, ["config/config/a~1b", "1", "null"]),
                owned(DifferenceCauseCode::Timestamps, ["config/created", "\"1\"", "\"2\""]),
            ]
        );
        let long = json!((0..100).collect::<Vec<_>>());
        assert_eq!(diff_json_fields("", &long, &json!([])).len(), MAX_FIELDS);
    }
}
