//! The files of the repository that are generated from the code. The test fails if one of them is stale, and
//! `UPDATE_GENERATED=1 cargo test --lib generated` writes them again.

#![allow(clippy::unwrap_used, reason = "this module is a test")]

mod limits;
mod reasons;

use std::fs;

use crate::report::generate_schemas;

/// The schemas of files that `quorate` reads. Their parsers are strict and written by hand, and so are they.
const HANDWRITTEN_SCHEMAS: [&str; 2] = ["build-predicate.v1.json", "policy.v1.json"];

/// The path and the content of each generated file. Cargo runs tests in the folder of the package.
fn generate_files() -> Vec<(String, String)> {
    let limits_page = limits::update_page(&fs::read_to_string(limits::LIMITS_PAGE_PATH).unwrap());
    let pages = [
        (reasons::REASONS_PAGE_PATH.to_owned(), reasons::generate_page()),
        (limits::LIMITS_PAGE_PATH.to_owned(), limits_page),
    ];
    let schemas = generate_schemas().into_iter().map(|(name, text)| (format!("schemas/{name}"), text));
    schemas.chain(pages).collect()
}

#[test]
fn generated_files_are_current() {
    let mut stale = generate_files();
    stale.retain(|(path, text)| !fs::read_to_string(path).is_ok_and(|found| found == *text));
    if std::env::var_os("UPDATE_GENERATED").is_some() {
        for (path, text) in stale {
            fs::write(path, text).unwrap();
        }
        return;
    }
    let paths: Vec<String> = stale.into_iter().map(|(path, _)| path).collect();
    assert!(paths.is_empty(), "stale: {paths:?}; run `UPDATE_GENERATED=1 cargo test --lib generated`");
}

#[test]
fn every_schema_of_a_printed_document_is_generated() {
    let generated = generate_schemas();
    for entry in fs::read_dir("schemas").unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        assert!(
            HANDWRITTEN_SCHEMAS.contains(&name.as_str()) || generated.iter().any(|(file, _)| *file == name),
            "{name}"
        );
    }
}
