//! The forms of fields that their Rust types do not show, for the generated schemas.

use quorate_types::reason::CodeTopic;
use schemars::Schema;
use schemars::transform::Transform;
use serde_json::{Value, json};

/// The schema with the definitions that several documents use.
pub(super) const COMMON_SCHEMA_FILE: &str = "common.v1.json";
/// Stands for the media type of the document, until the document is known.
pub(super) const MEDIA_TYPE_PLACEHOLDER: &str = "OWN_MEDIA_TYPE";
/// Marks a field that is not required, until its object is known.
pub(super) const ADDED_LATER_MARKER: &str = "x-added-later";

/// The form of a field. For a list or a map, it is the form of the values. An `Option` can still be null.
pub(crate) enum FieldForm<'a> {
    /// Any reason code.
    Reason,
    /// One of these reason codes.
    Codes(&'a [CodeTopic]),
    Verdict,
    /// The answer about an image in a cluster.
    Answer,
    Word(&'a str),
    Words(&'a [&'a str]),
    Pattern(&'a str),
    DateTime,
    True,
    Minimum(u64),
    Maximum(u64),
    /// The media type of the document.
    MediaType,
    /// Only the variants of an enum that do not have this field.
    WithoutField(&'a str),

    // These forms are about the whole field.
    Annotations,
    Attachments,
    /// The whole document with this name.
    Document(&'a str),
    OrNull,
    NonEmptySet,
    /// Documents of earlier releases lack the field, so the schema does not require it.
    AddedLater,
}

impl Transform for FieldForm<'_> {
    fn transform(&mut self, schema: &mut Schema) {
        let description = schema.remove("description");
        let mut field = std::mem::take(schema).to_value();
        self.apply(&mut field);
        if let Some(description) = description {
            field["description"] = description;
        }
        *schema = field.try_into().unwrap();
    }
}

impl FieldForm<'_> {
    fn apply(&self, field: &mut Value) {
        match *self {
            Self::Reason => replace_value_schema(field, refer_to_common("reason")),
            Self::Codes(topics) => {
                let codes: Vec<&str> =
                    topics.iter().flat_map(|topic| topic.codes).map(|explanation| explanation.code).collect();
                FieldForm::Words(&codes).apply(field);
            }
            Self::Verdict => {
                Self::Words(&["refused", "equivocation", "dissent", "short", "met"]).apply(field);
            }
            Self::Answer => Self::Words(&["met", "exempt", "undecided", "uncovered", "refused"]).apply(field),
            Self::Word(word) => replace_value_schema(field, json!({ "const": word })),
            Self::Words(words) => replace_value_schema(field, json!({ "enum": words })),
            Self::Pattern(pattern) => find_value_schema(field)["pattern"] = pattern.into(),
            Self::DateTime => find_value_schema(field)["format"] = "date-time".into(),
            Self::True => replace_value_schema(field, json!({ "const": true })),
            Self::Minimum(least) => find_value_schema(field)["minimum"] = least.into(),
            Self::Maximum(most) => find_value_schema(field)["maximum"] = most.into(),
            Self::MediaType => Self::Word(MEDIA_TYPE_PLACEHOLDER).apply(field),
            Self::WithoutField(name) => {
                let variants = find_value_schema(field)["anyOf"].as_array_mut().unwrap();
                variants.retain(|variant| variant["properties"].get(name).is_none());
            }
            Self::Annotations => *field = refer_to_common("annotations"),
            Self::Attachments => *field = refer_to_common("attachments"),
            Self::Document(name) => *field = json!({ "$ref": format!("{name}.v1.json") }),
            Self::OrNull => *field = allow_null(field.take()),
            Self::NonEmptySet => {
                field["minItems"] = 1.into();
                field["uniqueItems"] = true.into();
            }
            Self::AddedLater => field[ADDED_LATER_MARKER] = true.into(),
        }
    }
}

/// The definitions in [`COMMON_SCHEMA_FILE`] that no Rust type gives.
pub(super) fn define_common_forms() -> Value {
    json!({
        "reason": {
            "description": "A stable reason code, which `quorate explain CODE` explains. New codes may come without a \
                            new version.",
            "type": "string",
            "pattern": "^[a-z0-9]+(-[a-z0-9]+)*$",
        },
        "annotations": { "type": "object", "additionalProperties": { "type": "string" } },
        "attachments": {
            "description": "SBOMs, signatures and other artifacts. They are copied, and not verified.",
            "type": "array",
            "items": refer_to_common("attachment"),
        },
    })
}

fn refer_to_common(name: &str) -> Value {
    json!({ "$ref": format!("{COMMON_SCHEMA_FILE}#/$defs/{name}") })
}

/// The schema of the values in a list or a map, or else of the field itself.
fn find_value_schema(field: &mut Value) -> &mut Value {
    match ["items", "additionalProperties"].into_iter().find(|key| field[key].is_object()) {
        Some(key) => find_value_schema(&mut field[key]),
        None => field,
    }
}

fn replace_value_schema(field: &mut Value, form: Value) {
    let values = find_value_schema(field);
    let may_be_null = values["type"].as_array().is_some_and(|types| types.contains(&json!("null")));
    *values = if may_be_null { allow_null(form) } else { form };
}

fn allow_null(mut form: Value) -> Value {
    if let Some(Value::Array(words)) = form.get_mut("enum") {
        words.push(Value::Null);
        return form;
    }
    json!({ "anyOf": [form, { "type": "null" }] })
}
