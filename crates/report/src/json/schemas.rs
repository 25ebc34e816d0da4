//! Generates the schemas of all printed documents from their Rust types.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::documents::{COMMON_TYPES, DOCUMENT_SCHEMAS, DocumentSchema};
use super::forms::{ADDED_LATER_MARKER, COMMON_SCHEMA_FILE, MEDIA_TYPE_PLACEHOLDER, define_common_forms};

/// Cargo runs tests in the folder of the package.
const SCHEMA_FOLDER: &str = "../../schemas";

/// The schemas of files that `quorate` reads. Their parsers are strict and written by hand, and so are they.
const HANDWRITTEN_SCHEMAS: [&str; 2] = ["build-predicate.v1.json", "policy.v1.json"];

/// The keywords that come first in a file, in their order.
const KEYWORD_ORDER: [&str; 11] = [
    "$schema",
    "$id",
    "title",
    "description",
    "$ref",
    "type",
    "oneOf",
    "items",
    "properties",
    "required",
    "additionalProperties",
];

/// The file name and the content of each schema.
fn generate_schemas() -> Vec<(String, String)> {
    DOCUMENT_SCHEMAS.iter().map(generate_document_schema).chain([generate_common_schema()]).collect()
}

fn generate_common_schema() -> (String, String) {
    let mut file = SchemaFile::new("");
    let mut definitions = define_common_forms();
    for (name, schema) in file.generator.definitions().clone() {
        definitions[definition_name(&name)] = file.finish_schema(schema);
    }

    // Other schemas may add fields to a verdict.
    definitions["verdict"].as_object_mut().unwrap().remove("additionalProperties");

    let description = "The definitions that the other schemas refer to.";
    let (name, text) = format_schema_file(
        COMMON_SCHEMA_FILE,
        "Parts of quorate's documents",
        description,
        json!({ "$defs": definitions }),
    );
    (name, text.replace(&format!("{COMMON_SCHEMA_FILE}#"), "#"))
}

fn generate_document_schema(document: &DocumentSchema) -> (String, String) {
    let mut file = SchemaFile::new(&format!("application/vnd.quorate.{}.v1+json", document.name));
    let variants: Vec<Value> =
        document.variants.iter().map(|generate| generate(&mut file.generator).to_value()).collect();

    let mut schema = file.finish_schema(json!({ "type": "object", "anyOf": variants }));
    if !file.definitions.is_empty() {
        schema["$defs"] = json!(file.definitions);
    }

    format_schema_file(&format!("{}.v1.json", document.name), document.title, document.description, schema)
}

/// A schema file that is being generated.
struct SchemaFile {
    media_type: String,
    generator: SchemaGenerator,
    /// The names of the Rust types that the common schema defines.
    common_types: Vec<String>,
    /// The definitions that this file refers to.
    definitions: BTreeMap<String, Value>,
}

impl SchemaFile {
    fn new(media_type: &str) -> Self {
        let mut generator = SchemaSettings::draft2020_12().for_serialize().into_generator();
        for generate in COMMON_TYPES {
            generate(&mut generator);
        }

        let common_types = generator.definitions().keys().cloned().collect();
        Self { media_type: media_type.to_owned(), generator, common_types, definitions: BTreeMap::new() }
    }

    /// Turns a derived schema into a published one.
    fn finish_schema(&mut self, mut schema: Value) -> Value {
        if schema["type"] == "object" && schema.get("anyOf").is_some() {
            schema = match <[Value; 1]>::try_from(list_variants(schema)) {
                Ok([only]) => only,
                Err(variants) => json!({ "oneOf": variants }),
            };
        }
        if schema.get("properties").is_some() {
            forbid_unknown_fields(&mut schema);
        }

        let is_integer = schema["format"].as_str().is_some_and(|format| format.contains("int"));
        let keywords = schema.as_object_mut().unwrap();
        if is_integer {
            // The size of a Rust type is not part of the format.
            keywords.remove("format");
        }

        for (keyword, value) in keywords {
            match (keyword.as_str(), &mut *value) {
                ("$ref", Value::String(target)) => *target = self.resolve_reference(target),
                ("const", Value::String(word)) if word == MEDIA_TYPE_PLACEHOLDER => {
                    word.clone_from(&self.media_type);
                }
                ("description", Value::String(text)) => *text = text.replace('\n', " "),
                ("properties", Value::Object(parts)) => {
                    parts.values_mut().for_each(|part| *part = self.finish_schema(part.take()));
                }
                ("anyOf" | "oneOf", Value::Array(parts)) => {
                    for part in parts {
                        *part = self.finish_schema(part.take());
                    }
                }
                ("items" | "additionalProperties", Value::Object(_)) => {
                    *value = self.finish_schema(value.take());
                }
                _ => {}
            }
        }

        schema
    }

    /// The published target of a reference. A type that is not common gets a definition in this file.
    fn resolve_reference(&mut self, target: &str) -> String {
        let Some(type_name) = target.strip_prefix("#/$defs/") else { return target.to_owned() };
        let name = definition_name(type_name);
        if self.common_types.iter().any(|common| common == type_name) {
            return format!("{COMMON_SCHEMA_FILE}#/$defs/{name}");
        }

        if !self.definitions.contains_key(&name) {
            // The entry ends the recursion of a type that contains itself.
            self.definitions.insert(name.clone(), Value::Null);
            let definition = self.finish_schema(self.generator.definitions()[type_name].clone());
            self.definitions.insert(name.clone(), definition);
        }
        format!("#/$defs/{name}")
    }
}

/// `TagRuleJson` is defined as `tagRule`.
fn definition_name(type_name: &str) -> String {
    let name = type_name.replace("Json", "");
    name[..1].to_lowercase() + &name[1..]
}

/// The variants of an object with a flattened enum, each with the fields of the object.
fn list_variants(mut object: Value) -> Vec<Value> {
    let Some(Value::Array(variants)) = object.as_object_mut().unwrap().remove("anyOf") else {
        return vec![object];
    };

    let mut variants: Vec<Value> = variants.into_iter().flat_map(list_variants).collect();
    for variant in &mut variants {
        for (name, field) in object["properties"].as_object().into_iter().flatten() {
            variant["properties"][name] = field.clone();
        }
        variant["required"] = json!([required_fields(&object), required_fields(variant)].concat());
    }
    variants
}

fn required_fields(object: &Value) -> Vec<String> {
    let names = object["required"].as_array().into_iter().flatten();
    names.map(|name| name.as_str().unwrap().to_owned()).collect()
}

/// Forbids unknown fields, and corrects which fields are required or can be null.
fn forbid_unknown_fields(object: &mut Value) {
    let mut required = required_fields(object);
    for (name, field) in object["properties"].as_object_mut().unwrap() {
        if field.as_object_mut().unwrap().remove(ADDED_LATER_MARKER).is_some() {
            required.retain(|other| other != name);
        } else if !required.contains(name) {
            // An `Option` that is left out is never null.
            forbid_null(field);
        }
    }

    object["required"] = json!(required);
    object["additionalProperties"] = false.into();
}

fn forbid_null(field: &mut Value) {
    if let Some(Value::Array(types)) = field.get("type") {
        field["type"] = types[0].clone();
    }

    let keywords = field.as_object_mut().unwrap();
    if let Some(variants) = keywords.remove("anyOf") {
        keywords.extend(variants[0].as_object().unwrap().clone());
    }
}

fn format_schema_file(name: &str, title: &str, description: &str, mut schema: Value) -> (String, String) {
    schema["$schema"] = "https://json-schema.org/draft/2020-12/schema".into();
    schema["$id"] = format!("https://quorate.dev/schemas/{name}").into();
    schema["title"] = title.into();
    schema["description"] = description.into();

    let schema = OrderedSchemaJson { value: &schema, first_keys: KEYWORD_ORDER.map(str::to_owned).into() };
    (name.to_owned(), serde_json::to_string_pretty(&schema).unwrap() + "\n")
}

/// JSON in an order for readers: the keywords of a schema as in [`KEYWORD_ORDER`], and fields as in their Rust type.
struct OrderedSchemaJson<'a> {
    value: &'a Value,
    first_keys: Vec<String>,
}

impl Serialize for OrderedSchemaJson<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let in_order = |key: &str, value| {
            let first_keys = match key {
                "properties" => required_fields(self.value),
                "$defs" => Vec::new(),
                _ => KEYWORD_ORDER.map(str::to_owned).into(),
            };
            OrderedSchemaJson { value, first_keys }
        };

        match self.value {
            Value::Object(object) => {
                let mut entries: Vec<_> = object.iter().collect();
                let position = |key: &String| self.first_keys.iter().position(|first| first == key);
                entries.sort_by_key(|(key, _)| (position(key).unwrap_or(usize::MAX), *key));
                serializer.collect_map(entries.into_iter().map(|(key, value)| (key, in_order(key, value))))
            }
            Value::Array(values) => serializer.collect_seq(values.iter().map(|value| in_order("", value))),
            other => other.serialize(serializer),
        }
    }
}

#[test]
fn generated_schemas_are_current() {
    let folder = Path::new(SCHEMA_FOLDER);
    let mut stale = generate_schemas();
    stale.retain(|(name, text)| !fs::read_to_string(folder.join(name)).is_ok_and(|found| found == *text));
    if std::env::var("UPDATE_GENERATED").is_ok_and(|value| value == "1") {
        for (name, text) in stale {
            fs::write(folder.join(name), text).unwrap();
        }
        return;
    }

    let names: Vec<String> = stale.into_iter().map(|(name, _)| name).collect();
    assert!(names.is_empty(), "stale: {names:?}; run `UPDATE_GENERATED=1 cargo test --lib generated`");
}

#[test]
fn every_schema_of_a_printed_document_is_generated() {
    let generated = generate_schemas();
    let names =
        fs::read_dir(SCHEMA_FOLDER).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    // Editors and file managers leave hidden files, and files with other endings.
    let is_schema =
        |name: &String| !name.starts_with('.') && Path::new(name).extension() == Some("json".as_ref());
    for name in names.filter(is_schema) {
        assert!(
            HANDWRITTEN_SCHEMAS.contains(&name.as_str()) || generated.iter().any(|(file, _)| *file == name),
            "{name}"
        );
    }
}
