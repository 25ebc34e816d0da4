//! The code blocks of the manual.

use std::fs;
use std::path::Path;

pub(crate) const MANUAL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs");

/// The code blocks of a page, without their first lines, which name the language.
pub(crate) fn list_printed_blocks(page: &str) -> Vec<String> {
    let text = fs::read_to_string(Path::new(MANUAL).join(page)).unwrap();
    let blocks = text.split("```").skip(1).step_by(2);
    blocks.map(|block| block.split_once('\n').unwrap().1.to_owned()).collect()
}

/// The first code block of a page that contains a text.
pub(crate) fn read_printed_block(page: &str, text: &str) -> String {
    let found = list_printed_blocks(page).into_iter().find(|block| block.contains(text));
    found.unwrap_or_else(|| panic!("{page} has no code block with `{text}`"))
}
