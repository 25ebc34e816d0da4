//! The code blocks of the manual.

use std::fs;
use std::path::Path;

use quorate_verify::policy::Glob;

const MANUAL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/docs");
/// The set-ups of CI jobs that no guide recommends.
pub(crate) const OTHER_JOBS_PAGE: &str = "../examples/jobs/README.md";
/// The set-ups of a second builder that no guide recommends.
pub(crate) const OTHER_BUILDERS_PAGE: &str = "../examples/rebuilder/README.md";
pub(crate) const BRANCHES_PAGE: &str = "guides/branches.md";

fn read_page(page: &str) -> String {
    fs::read_to_string(Path::new(MANUAL).join(page)).unwrap()
}

/// The code blocks below a heading of the second level, each with its language.
pub(crate) fn list_blocks_of_chapter(page: &str, heading: &str) -> Vec<(String, String)> {
    let text = read_page(page);
    let (_, rest) = text.split_once(&format!("\n## {heading}\n")).unwrap();
    list_blocks_with_languages(rest.split("\n## ").next().unwrap())
}

fn list_blocks_with_languages(text: &str) -> Vec<(String, String)> {
    let blocks = text.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').unwrap());
    blocks.map(|(language, code)| (language.to_owned(), remove_list_indent(code))).collect()
}

/// In a list, each line of a block is indented as far as its closing fence.
fn remove_list_indent(code: &str) -> String {
    let (lines, indent) = code.split_at(code.rfind('\n').map_or(0, |end| end + 1));
    lines.split_inclusive('\n').map(|line| line.strip_prefix(indent).unwrap_or(line)).collect()
}

/// The code blocks of a page.
pub(crate) fn list_printed_blocks(page: &str) -> Vec<String> {
    list_blocks_with_languages(&read_page(page)).into_iter().map(|(_, code)| code).collect()
}

/// The first code block of a page that contains a text.
pub(crate) fn read_printed_block(page: &str, text: &str) -> String {
    let found = list_printed_blocks(page).into_iter().find(|block| block.contains(text));
    found.unwrap_or_else(|| panic!("{page} has no code block with `{text}`"))
}

/// The first code span of a page that begins with a text.
pub(crate) fn read_code_span(page: &str, start: &str) -> String {
    let text = read_page(page);
    let found = text.split('`').find(|span| span.starts_with(start));
    found.unwrap_or_else(|| panic!("{page} has no code span that begins with `{start}`")).to_owned()
}

/// Asserts that `printed` has the lines that a page shows. In a page, `…` stands for any text.
#[track_caller]
pub(crate) fn assert_output_is_shown(shown: &str, printed: &str) {
    // The log of a job has a prefix on each line.
    let pattern = Glob::new(&format!("*{}*", shown.replace(['…', '\n'], "*")));
    assert!(pattern.matches(printed), "the page shows\n{shown}\nwhich is not in\n{printed}");
}

/// Replaces a part of a printed text. Fails if the text no longer has this part.
#[track_caller]
pub(crate) fn replace_printed(text: &str, old: &str, new: &str) -> String {
    assert!(text.contains(old), "{old:?} is not in\n{text}");
    text.replace(old, new)
}
