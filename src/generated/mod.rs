//! The pages of the manual that are generated from the code. The test fails if one of them is stale, and
//! `UPDATE_GENERATED=1 cargo test --lib generated` writes them again.

#![allow(clippy::unwrap_used, reason = "this module is a test")]

mod limits;
mod reasons;

use std::fs;

/// The path and the content of each generated file. Cargo runs tests in the folder of the package.
fn generate_files() -> Vec<(String, String)> {
    let limits_page = limits::update_page(&fs::read_to_string(limits::LIMITS_PAGE_PATH).unwrap());
    vec![
        (reasons::REASONS_PAGE_PATH.to_owned(), reasons::generate_page()),
        (limits::LIMITS_PAGE_PATH.to_owned(), limits_page),
    ]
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
