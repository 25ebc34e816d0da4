//! Strict JSON. Documents that two parsers could read differently are refused.
//!
//! Refused are duplicate keys at any depth, unknown keys in closed objects, and keys that only differ in case
//! from a known one. Go's `encoding/json` would read the latter as the known key. A [`JsonShape`] lists the known
//! keys of a document.

use std::fmt;

use serde::de::{DeserializeSeed, MapAccess, SeqAccess, Visitor};
use serde_json::map::Entry;
use serde_json::{Map, Number, Value};

/// The known keys of a JSON value. Deserialization checks the types of the values.
#[derive(Debug, Clone, Copy)]
pub enum JsonShape {
    /// Any value with any keys, such as annotations, labels, and payloads that are parsed elsewhere.
    Any,
    /// A list in which all members have the same shape.
    List(&'static JsonShape),
    /// An object in which unknown keys are refused.
    Closed(&'static [(&'static str, JsonShape)]),
    /// An object in which unknown keys are allowed, unless they only differ in case from a known key.
    Open(&'static [(&'static str, JsonShape)]),
}

/// The maximum number of values in a document. Without this limit, a small document such as `[[],[],…` would
/// use many times its size in memory.
const MAX_VALUES: usize = 250_000;

/// Why a document is not strict JSON, or does not have the expected keys.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JsonError {
    /// The document is not JSON or UTF-8, is nested too deeply, has a duplicate key, or more text follows it.
    #[error("not strict JSON: {0}")]
    Syntax(String),
    /// A key only differs in case from a known key, so that some parsers confuse them.
    #[error(
        "the key `{found}` {} differs from `{known}` only in case, and parsers disagree on it",
        describe_position(path)
    )]
    LookAlike {
        /// The key in the document.
        found: String,
        /// The known key.
        known: &'static str,
        /// The position: keys and list indexes, separated by dots. Empty for the top level.
        path: String,
    },
    /// An unknown key in a closed object.
    #[error("unknown key `{found}` {}", describe_position(path))]
    Unknown {
        /// The key in the document.
        found: String,
        /// The position: keys and list indexes, separated by dots. Empty for the top level.
        path: String,
    },
    /// A list instead of an object. Some parsers read its members as fields.
    #[error("a list instead of an object {}", describe_position(path))]
    List {
        /// The position: keys and list indexes, separated by dots. Empty for the top level.
        path: String,
    },
}

fn describe_position(path: &str) -> String {
    if path.is_empty() { "at the top".to_owned() } else { format!("in `{path}`") }
}

/// Parses `bytes` as a strict JSON document of the given shape.
///
/// # Errors
/// See [`JsonError`]. An integer that does not fit into 64 bits becomes a float, which deserialization
/// refuses if it expects an integer.
pub fn parse_strict(bytes: &[u8], shape: &JsonShape) -> Result<Value, JsonError> {
    let mut value_starts = bytes.iter().filter(|b| matches!(b, b',' | b'[' | b'{'));
    if bytes.len() > MAX_VALUES && value_starts.nth(MAX_VALUES).is_some() {
        return Err(JsonError::Syntax(format!("more than {MAX_VALUES} values")));
    }

    let mut deserializer = serde_json::Deserializer::from_slice(bytes);
    let value = UniqueKeysVisitor
        .deserialize(&mut deserializer)
        .and_then(|value| deserializer.end().map(|()| value))
        .map_err(|error| JsonError::Syntax(error.to_string()))?;

    check_shape(&value, shape)?;
    Ok(value)
}

/// Checks a part of a parsed document against another shape.
///
/// # Errors
/// All variants of [`JsonError`] except [`JsonError::Syntax`].
pub fn check_shape(value: &Value, shape: &JsonShape) -> Result<(), JsonError> {
    match (shape, value) {
        (JsonShape::List(member), Value::Array(items)) => {
            items.iter().enumerate().try_for_each(|(i, item)| {
                check_shape(item, member).map_err(|error| error.with_parent_key(&i.to_string()))
            })
        }
        (JsonShape::Closed(keys) | JsonShape::Open(keys), Value::Object(object)) => {
            for (key, member) in object {
                let path = String::new();
                if let Some((known, shape)) = keys.iter().find(|(known, _)| known == key) {
                    check_shape(member, shape).map_err(|error| error.with_parent_key(known))?;
                } else if let Some((known, _)) =
                    keys.iter().find(|(known, _)| fold_case(known) == fold_case(key))
                {
                    return Err(JsonError::LookAlike { found: escape_key_for_message(key), known, path });
                } else if matches!(shape, JsonShape::Closed(_)) {
                    return Err(JsonError::Unknown { found: escape_key_for_message(key), path });
                }
            }
            Ok(())
        }
        (JsonShape::Closed(_) | JsonShape::Open(_), Value::Array(_)) => {
            Err(JsonError::List { path: String::new() })
        }
        _ => Ok(()),
    }
}

impl JsonError {
    /// Adds `key` to the front of the position.
    fn with_parent_key(mut self, key: &str) -> Self {
        if let Self::LookAlike { path, .. } | Self::Unknown { path, .. } | Self::List { path } = &mut self {
            let dot = if path.is_empty() { "" } else { "." };
            path.insert_str(0, &format!("{key}{dot}"));
        }
        self
    }
}

/// Folds case like Go's parser: via upper case, so that `ſ` equals `s`, and the Kelvin sign equals `k`.
fn fold_case(key: &str) -> String {
    key.chars().flat_map(char::to_uppercase).flat_map(char::to_lowercase).collect()
}

/// A key with escaped control characters, at most 100 characters long.
fn escape_key_for_message(key: &str) -> String {
    key.chars().take(crate::MAX_QUOTED_CHARS).flat_map(char::escape_debug).collect()
}

/// Deserializes a `Value`, but refuses duplicate keys.
struct UniqueKeysVisitor;

impl<'de> DeserializeSeed<'de> for UniqueKeysVisitor {
    type Value = Value;

    fn deserialize<D: serde::Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for UniqueKeysVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_bool<E>(self, v: bool) -> Result<Value, E> {
        Ok(Value::Bool(v))
    }
    fn visit_i64<E>(self, v: i64) -> Result<Value, E> {
        Ok(Value::Number(v.into()))
    }
    fn visit_u64<E>(self, v: u64) -> Result<Value, E> {
        Ok(Value::Number(v.into()))
    }
    fn visit_f64<E>(self, v: f64) -> Result<Value, E> {
        Ok(Number::from_f64(v).map_or(Value::Null, Value::Number))
    }
    fn visit_str<E>(self, v: &str) -> Result<Value, E> {
        Ok(Value::String(v.to_owned()))
    }
    fn visit_string<E>(self, v: String) -> Result<Value, E> {
        Ok(Value::String(v))
    }
    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = items.next_element_seed(UniqueKeysVisitor)? {
            list.push(item);
        }
        Ok(Value::Array(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut object = Map::new();
        while let Some(key) = entries.next_key::<String>()? {
            match object.entry(key) {
                Entry::Vacant(free) => free.insert(entries.next_value_seed(UniqueKeysVisitor)?),
                Entry::Occupied(taken) => {
                    return Err(serde::de::Error::custom(format!(
                        "duplicate key `{}`",
                        escape_key_for_message(taken.key())
                    )));
                }
            };
        }

        Ok(Value::Object(object))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE_SHAPE: JsonShape = JsonShape::Closed(&[
        ("digest", JsonShape::Any),
        ("os", JsonShape::Any),
        ("keys", JsonShape::List(&JsonShape::Open(&[("name", JsonShape::Any)]))),
    ]);

    #[test]
    fn valid_documents_are_accepted() {
        for good in [r#"{"digest":"a"}"#, r#"{"keys":[{"name":1,"more":2}],"os":{"X":1,"x":2}}"#] {
            assert!(parse_strict(good.as_bytes(), &SAMPLE_SHAPE).is_ok(), "{good}");
        }
    }

    #[test]
    fn duplicate_keys_are_refused_at_any_depth() {
        for bad in
            [r#"{"digest":1,"digest":1}"#, r#"{"os":{"a":[{"b":1,"b":2}]}}"#, r#"{"os":{"a":1,"\u0061":1}}"#]
        {
            let error = parse_strict(bad.as_bytes(), &SAMPLE_SHAPE).unwrap_err();
            assert!(matches!(&error, JsonError::Syntax(e) if e.contains("duplicate key")), "{bad}: {error}");
        }
    }

    #[test]
    fn look_alike_keys_are_refused_where_keys_are_known() {
        for bad in [
            r#"{"Digest":1}"#,
            r#"{"DIGEST":1}"#,
            r#"{"oſ":1}"#,
            r#"{"\u212Aeys":1}"#,
            r#"{"keys":[{"Name":1}]}"#,
        ] {
            let error = parse_strict(bad.as_bytes(), &SAMPLE_SHAPE).unwrap_err();
            assert!(matches!(error, JsonError::LookAlike { .. }), "{bad}: {error}");
        }
    }

    #[test]
    fn keys_in_errors_have_no_control_characters() {
        let error_for_key = |key: &str| {
            parse_strict(format!("{{\"{key}\":1}}").as_bytes(), &SAMPLE_SHAPE).unwrap_err().to_string()
        };
        assert_eq!(error_for_key("a\\n\\u202eb"), "unknown key `a\\n\\u{202e}b` at the top");
        assert_eq!(error_for_key("aé"), "unknown key `aé` at the top");
    }

    #[test]
    fn unknown_keys_are_refused_in_closed_objects_only() {
        assert!(matches!(parse_strict(br#"{"extra":1}"#, &SAMPLE_SHAPE), Err(JsonError::Unknown { .. })));
        assert!(parse_strict(br#"{"keys":[{"extra":1}]}"#, &SAMPLE_SHAPE).is_ok());
    }

    #[test]
    fn lists_are_refused_instead_of_objects() {
        for bad in ["[1]", r#"{"keys":[["a"]]}"#] {
            assert!(
                matches!(parse_strict(bad.as_bytes(), &SAMPLE_SHAPE), Err(JsonError::List { .. })),
                "{bad}"
            );
        }
        assert!(parse_strict(br#"{"os":["a"]}"#, &SAMPLE_SHAPE).is_ok());
    }

    #[test]
    fn anything_but_one_document_is_refused() {
        let deep = "[".repeat(100_000);
        let dense = format!("[{}[]]", "[],".repeat(MAX_VALUES));
        assert!(
            matches!(parse_strict(dense.as_bytes(), &JsonShape::Any), Err(JsonError::Syntax(e)) if e.contains("values"))
        );
        for bad in ["", "{}{}", "{} x", "\u{feff}{}", "{\"a\":}", "{\"os\":\"\\ud800\"}", deep.as_str()] {
            assert!(
                matches!(parse_strict(bad.as_bytes(), &SAMPLE_SHAPE), Err(JsonError::Syntax(_))),
                "{bad:.20}"
            );
        }
        assert!(matches!(parse_strict(b"{\"os\":\"\xff\"}", &SAMPLE_SHAPE), Err(JsonError::Syntax(_))));
    }
}
