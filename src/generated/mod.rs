//! The generated pages of the manual, and the GitLab component. The test fails if one of them is stale, and
//! `UPDATE_GENERATED=1 cargo test --lib generated` writes them again.

#![allow(clippy::unwrap_used, reason = "this module is a test")]

mod commands;
mod examples;
mod gitlab_component;
mod limits;
mod reasons;

use std::fs;
use std::path::Path;

use quorate_support::source_tree::{is_update_requested, list_folder};

/// The page with the list of commands and the limits. Parts of it are written by hand.
const OVERVIEW_PATH: &str = "docs/reference/commands.md";

/// The path and the content of each generated file. Cargo runs tests in the folder of the package.
fn generate_files() -> Vec<(String, String)> {
    let overview = fs::read_to_string(OVERVIEW_PATH).unwrap();
    let mut files = commands::generate_pages();
    files.push((OVERVIEW_PATH.to_owned(), limits::update_page(&commands::update_overview(&overview))));
    files.push((reasons::REASONS_PAGE_PATH.to_owned(), reasons::generate_page()));
    files.push((gitlab_component::PATH.to_owned(), gitlab_component::generate_component()));
    files
}

#[test]
fn the_command_reference_has_only_generated_pages() {
    let pages = commands::generate_pages();
    for file in list_folder(commands::FOLDER) {
        assert!(pages.iter().any(|(path, _)| file == Path::new(path)), "delete {}", file.display());
    }
}

#[test]
#[cfg_attr(feature = "anchor-evm", ignore = "the manual describes a program with the default features")]
fn generated_files_are_current() {
    let mut stale = generate_files();
    stale.retain(|(path, text)| !fs::read_to_string(path).is_ok_and(|found| found == *text));
    if is_update_requested() {
        for (path, text) in stale {
            fs::write(path, text).unwrap();
        }
        return;
    }
    let paths: Vec<String> = stale.into_iter().map(|(path, _)| path).collect();
    assert!(paths.is_empty(), "stale: {paths:?}; run `UPDATE_GENERATED=1 cargo test --lib generated`");
}
