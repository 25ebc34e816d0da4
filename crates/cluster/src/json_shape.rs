//! Reads the named parts of a JSON document, and skips all others. The author of the document chooses neither the depth
//! of the result, nor the number of its values.

use std::fmt::{self, Display, Write as _};

use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// [`JsonShape::Text`] skips deeper levels. `serde_json` refuses to read more than 128, but skips any number.
const MAX_TEXT_DEPTH: usize = 64;

/// The parts of a value that are read. A list or an object in another place becomes `null`.
#[derive(Clone, Copy)]
pub(crate) enum JsonShape {
    Scalar,
    /// These fields of an object.
    Fields(&'static [(&'static str, JsonShape)]),
    /// The first entries of a list.
    List(&'static JsonShape, usize),
    /// The first fields of an object with scalars, whatever their keys are.
    Labels(usize),
    /// Any value, as one string. Values with equal strings are equal.
    Text,
    /// A field of Kubernetes objects that is read here, but not in files.
    OnlyWebhook(&'static JsonShape),
    /// A field of Kubernetes objects that is read in files, but skipped here.
    OnlyFiles,
}

impl JsonShape {
    /// The shape of a field, if this shape names it.
    pub(crate) fn find_field(self, key: &str) -> Option<Self> {
        match self {
            Self::Fields(fields) => fields.iter().find(|(name, _)| *name == key).map(|(_, shape)| *shape),
            _ => None,
        }
    }

    /// The shape in which the webhook reads a field. `None` if it skips the field.
    pub(crate) fn for_webhook(self) -> Option<Self> {
        match self {
            Self::OnlyWebhook(shape) => Some(*shape),
            Self::OnlyFiles => None,
            _ => Some(self),
        }
    }

    /// The shape of a field in a file. `None` if the field is skipped there.
    pub(crate) fn for_files(self) -> Option<Self> {
        (!matches!(self, Self::OnlyWebhook(_))).then_some(self)
    }
}

impl<'de> DeserializeSeed<'de> for JsonShape {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        if !matches!(self, Self::Text) {
            return deserializer.deserialize_any(self);
        }

        let mut text = String::new();
        TextWriter { text: &mut text, depth: 0 }.deserialize(deserializer)?;
        Ok(text.into())
    }
}

impl<'de> Visitor<'de> for JsonShape {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let Self::List(shape, max_entries) = self else {
            return IgnoredAny.visit_seq(entries).map(|_| Value::Null);
        };

        let mut list = Vec::new();
        while list.len() < max_entries {
            let Some(entry) = entries.next_element_seed(*shape)? else { return Ok(list.into()) };
            list.push(entry);
        }
        IgnoredAny.visit_seq(entries).map(|_| list.into())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        let mut object = Map::new();
        while let Some(key) = members.next_key::<String>()? {
            let shape = match self {
                Self::Labels(max_labels) => (object.len() < max_labels).then_some(Self::Scalar),
                _ => self.find_field(&key).and_then(Self::for_webhook),
            };
            let Some(shape) = shape else {
                members.next_value::<IgnoredAny>()?;
                continue;
            };

            if object.insert(key, members.next_value_seed(shape)?).is_some() {
                return Err(de::Error::custom("a key that appears twice"));
            }
        }

        let is_expected = matches!(self, Self::Fields(_) | Self::Labels(_));
        Ok(if is_expected { object.into() } else { Value::Null })
    }
}

/// Appends a value to the result of [`JsonShape::Text`].
struct TextWriter<'a> {
    text: &'a mut String,
    depth: usize,
}

impl TextWriter<'_> {
    fn append(&mut self, part: impl Display) {
        // Writing to a string cannot fail.
        let _ = write!(self.text, "{part},");
    }

    fn for_child(&mut self) -> TextWriter<'_> {
        TextWriter { text: self.text, depth: self.depth + 1 }
    }
}

impl<'de> DeserializeSeed<'de> for TextWriter<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        if self.depth < MAX_TEXT_DEPTH {
            deserializer.deserialize_any(self)
        } else {
            deserializer.deserialize_ignored_any(IgnoredAny).map(drop)
        }
    }
}

impl<'de> Visitor<'de> for TextWriter<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(mut self) -> Result<(), E> {
        self.append("null");
        Ok(())
    }

    fn visit_bool<E>(mut self, value: bool) -> Result<(), E> {
        self.append(value);
        Ok(())
    }

    fn visit_i64<E>(mut self, value: i64) -> Result<(), E> {
        self.append(value);
        Ok(())
    }

    fn visit_u64<E>(mut self, value: u64) -> Result<(), E> {
        self.append(value);
        Ok(())
    }

    fn visit_f64<E>(mut self, value: f64) -> Result<(), E> {
        self.append(format_args!("{value:e}"));
        Ok(())
    }

    fn visit_str<E>(mut self, value: &str) -> Result<(), E> {
        // With its length, no string can imitate the values after it.
        self.append(format_args!("{}:{value}", value.len()));
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut entries: A) -> Result<(), A::Error> {
        self.text.push('[');
        while entries.next_element_seed(self.for_child())?.is_some() {}
        self.text.push(']');
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut members: A) -> Result<(), A::Error> {
        self.text.push('{');
        while members.next_key_seed(self.for_child())?.is_some() {
            members.next_value_seed(self.for_child())?;
        }
        self.text.push('}');
        Ok(())
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::JsonShape::{Fields, Labels, List, Scalar, Text};
    use super::*;

    /// Small values, whose strings have the characters of JSON's syntax.
    pub(crate) fn any_json() -> impl Strategy<Value = Value> {
        let text = r#"[a1:,"\\\[\]{}ä]{0,3}"#;
        let scalar = prop_oneof![Just(Value::Null), (0..3).prop_map(Value::from), text.prop_map(Value::from)];
        scalar.prop_recursive(3, 12, 3, move |inner| {
            prop_oneof![
                proptest::collection::vec(inner.clone(), 0..3).prop_map(Value::from),
                proptest::collection::vec((text, inner), 0..3).prop_map(Value::from_iter),
            ]
        })
    }

    fn read(shape: JsonShape, text: &str) -> Result<Value, String> {
        shape.deserialize(&mut serde_json::Deserializer::from_str(text)).map_err(|error| error.to_string())
    }

    #[test]
    fn only_the_named_parts_are_read() {
        let shape = Fields(&[("a", Scalar), ("b", List(&Scalar, 2)), ("c", Labels(1)), ("d", Scalar)]);
        let deep = format!("{}{}", "[".repeat(10_000), "]".repeat(10_000));
        let text =
            format!(r#"{{"a":1,"b":[1,{deep},3],"c":{{"x":"1","y":"2"}},"d":{{"e":{deep}}},"f":{deep}}}"#);

        assert_eq!(read(shape, &text), Ok(json!({ "a": 1, "b": [1, null], "c": { "x": "1" }, "d": null })));
        assert!(read(Text, &text).is_ok());
        assert!(read(shape, r#"{"a":1,"a":2}"#).unwrap_err().starts_with("a key that appears twice"));
    }

    proptest! {
        #[test]
        fn only_equal_values_have_equal_texts(first in any_json(), second in any_json()) {
            let (first_json, second_json) = (first.to_string(), second.to_string());
            let text = read(Text, &first_json);
            prop_assert_eq!(&text, &read(Text, &format!("{first:#}")));
            prop_assert_eq!(text == read(Text, &second_json), first_json == second_json);
        }
    }
}
