//! The facts about each field of the published schemas, with each `$ref` resolved.
//!
//! - For a document that quorate prints: its fields, their types, and whether they are always present.
//! - For a file that quorate reads: its fields, their accepted values, and whether they are optional.

use std::collections::{BTreeMap, BTreeSet};

use quorate_support::schema::{SCHEMA_ID_PREFIX, read_schemas};
use serde_json::Value;

use super::facts::{Facts, add_facts};

/// The schema of the only file that quorate reads. The other schemas describe its output.
const POLICY_SCHEMA: &str = "policy.v1.json";
/// The definitions that the other schemas share.
const COMMON_SCHEMA: &str = "common.v1.json";

/// One of the forms that a value can have.
struct Form<'a> {
    /// The file that contains the form. A reference that begins with `#` points into it.
    file: &'a str,
    /// The schema of the form, and the referring schemas, which also apply.
    all: Vec<&'a Value>,
}

struct Schemas(BTreeMap<String, Value>);

/// The facts of the current schemas.
pub(crate) fn current_facts() -> Facts {
    let schemas = Schemas(read_schemas().into_iter().collect());
    let mut facts = Facts::new();
    for (file, schema) in schemas.0.iter().filter(|(file, _)| *file != COMMON_SCHEMA) {
        schemas.describe(&mut facts, file, file, schema, &[]);
    }
    facts
}

impl Schemas {
    /// The file and the schema that a reference points to. `None` if it points to a whole document.
    fn resolve_reference(&self, file: &str, reference: &str) -> Option<(&str, &Value)> {
        let (to, place) = reference.split_once('#')?;
        let (name, schema) = self.0.get_key_value(if to.is_empty() { file } else { to }).unwrap();
        Some((name, schema.pointer(place).unwrap_or_else(|| panic!("{file}: {reference}"))))
    }

    fn forms<'a>(&'a self, file: &'a str, schema: &'a Value, beside: &[&'a Value]) -> Vec<Form<'a>> {
        let all = [&[schema], beside].concat();
        if let Some((file, schema)) = schema["$ref"].as_str().and_then(|to| self.resolve_reference(file, to))
        {
            return self.forms(file, schema, &all);
        }
        let either = schema["anyOf"].as_array().or(schema["oneOf"].as_array());
        match either.filter(|_| schema["type"].is_null()) {
            Some(either) => either.iter().flat_map(|schema| self.forms(file, schema, beside)).collect(),
            None => vec![Form { file, all }],
        }
    }

    /// Adds the facts of a schema. `above` has the enclosing schemas, so that a recursive schema ends.
    fn describe(&self, facts: &mut Facts, file: &str, thing: &str, schema: &Value, above: &[&Value]) {
        let forms = self.forms(file, schema, &[]);
        let read = thing.starts_with(POLICY_SCHEMA);
        let (mut kinds, mut what) = (BTreeSet::new(), BTreeSet::new());
        for form in &forms {
            form.collect_kinds(&mut kinds, &mut what);
            if above.iter().any(|other| std::ptr::eq(*other, form.all[0])) {
                continue;
            }
            let above = [above, &form.all[..1]].concat();
            let place = format!("{thing}{}", form.name());
            for (name, field) in form.fields() {
                let place = format!("{place} {name}");
                self.describe(facts, form.file, &place, field, &above);
                let always = form.all.iter().any(|schema| list_contains(&schema["required"], name));
                let fact = if read { "may be left out" } else { "is always there" };
                add_facts(facts, place, (always != read).then_some(fact));
            }
            for schema in &form.all {
                for (key, name) in [("items", "[]"), ("additionalProperties", "*")] {
                    if schema[key].is_object() {
                        self.describe(facts, form.file, &format!("{place} {name}"), &schema[key], &above);
                    }
                }
            }
        }
        let one = if kinds.len() == 1 && !read { "is" } else { "may be" };
        what.extend(kinds.into_iter().map(|kind| format!("{one} {kind}")));
        add_facts(facts, thing.to_owned(), what);
    }
}

impl Form<'_> {
    fn fields(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.all.iter().filter_map(|schema| schema["properties"].as_object()).flatten()
    }

    /// A label that distinguishes this form of an object from its alternatives.
    fn name(&self) -> String {
        let told = self.fields().find_map(|(name, field)| {
            let value = field["const"].as_str().filter(|_| name != "mediaType")?;
            Some(format!(" ({name}: {value})"))
        });
        let error = || {
            self.all
                .iter()
                .any(|schema| list_contains(&schema["required"], "error"))
                .then(|| " (error)".to_owned())
        };
        told.or_else(error).unwrap_or_default()
    }

    fn collect_kinds(&self, kinds: &mut BTreeSet<String>, what: &mut BTreeSet<String>) {
        for schema in &self.all {
            let values = schema["enum"].as_array().map_or_default(Vec::as_slice);
            for value in values.iter().chain(schema.get("const")) {
                kinds.insert(json_type(value).to_owned());
                what.extend((!value.is_null()).then(|| value.to_string()));
            }
            match &schema["type"] {
                Value::String(kind) => drop(kinds.insert(kind.clone())),
                Value::Array(list) => kinds.extend(list.iter().filter_map(Value::as_str).map(Into::into)),
                _ => {}
            }
            if let Some(document) = schema["$ref"].as_str().filter(|to| !to.contains('#')) {
                kinds.insert(document.trim_start_matches(SCHEMA_ID_PREFIX).to_owned());
            }
        }
    }
}

fn json_type(value: &Value) -> &str {
    match value {
        Value::Null => "null",
        Value::String(_) => "string",
        _ => "integer",
    }
}

fn list_contains(list: &Value, name: &str) -> bool {
    list.as_array().is_some_and(|list| list.iter().any(|one| one == name))
}
