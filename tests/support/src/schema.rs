//! Validation of documents with the published schemas.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use boon::{Compiler, SchemaIndex, Schemas};
use serde_json::Value;

use crate::source_tree::list_names;

/// The prefix of each schema's `$id`.
pub const SCHEMA_ID_PREFIX: &str = "https://quorate.dev/schemas/";

static VALIDATOR: LazyLock<Validator> = LazyLock::new(Validator::load);

struct Validator {
    schemas: Schemas,
    by_file_name: BTreeMap<String, SchemaIndex>,
}

impl Validator {
    fn load() -> Self {
        let mut compiler = Compiler::new();
        let mut names = Vec::new();
        for (name, schema) in read_schemas() {
            compiler.add_resource(&format!("{SCHEMA_ID_PREFIX}{name}"), schema).unwrap();
            names.push(name);
        }

        let mut schemas = Schemas::new();
        let mut by_file_name = BTreeMap::new();
        for name in names {
            let index = compiler.compile(&format!("{SCHEMA_ID_PREFIX}{name}"), &mut schemas);
            by_file_name.insert(name, index.unwrap_or_else(|error| panic!("{error:#}")));
        }
        Self { schemas, by_file_name }
    }
}

/// All schemas with their file names, sorted.
pub fn read_schemas() -> Vec<(String, Value)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../schemas");
    let read = |name: String| {
        let text = fs::read_to_string(folder.join(&name)).unwrap();
        let schema = serde_json::from_str(&text).unwrap_or_else(|error| panic!("{name}: {error}"));
        (name, schema)
    };
    list_names(&folder).into_iter().map(read).collect()
}

/// Validates a document with the schema in the file `name`.
pub fn validate_document(name: &str, document: &Value) -> Result<(), String> {
    let index = VALIDATOR.by_file_name.get(name).unwrap_or_else(|| panic!("no schema is called {name}"));
    VALIDATOR.schemas.validate(document, *index).map_err(|error| format!("{error:#}"))
}

/// The schema file for the output of a command, according to its `mediaType`. Only predicates have none.
pub fn schema_file_for(document: &Value) -> String {
    let Some(stated) = document["mediaType"].as_str() else { return "build-predicate.v1.json".to_owned() };
    let name = stated.strip_prefix("application/vnd.quorate.").and_then(|rest| rest.strip_suffix("+json"));
    format!("{}.json", name.unwrap_or_else(|| panic!("unknown media type: {stated}")))
}
