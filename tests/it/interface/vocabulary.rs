//! The help and the manual use today's names of options, and the changelog lists the former names.

use std::collections::BTreeSet;

use quorate_support::source_tree::list_manual_pages;

use super::renamed_options::RENAMED;
use super::texts::{read, split_into_words};
use crate::released::command_line::{all_commands, help};

/// Former names that are in use for something else: `promote --record`, and options of other tools.
const OTHER_MEANINGS: [&str; 3] = ["--record", "cosign attest --no-upload --bundle", "useradd --system"];

/// The name and the text of each help and page.
fn list_texts() -> Vec<(String, String)> {
    let mut texts: Vec<_> =
        all_commands().into_iter().map(|command| (command.clone(), help(&command))).collect();
    texts.push(("README.md".to_owned(), read("README.md")));
    texts.extend(list_manual_pages().iter().map(|page| (page.clone(), read(&format!("docs/{page}")))));
    texts
}

#[test]
fn no_help_or_page_has_the_former_name_of_an_option() {
    let former: BTreeSet<&str> =
        RENAMED.iter().flat_map(|renamed| <[&str; 2]>::from(renamed.former)).collect();

    let mut found = Vec::new();
    for (name, text) in list_texts() {
        let text = OTHER_MEANINGS.iter().fold(text, |text, other| text.replace(other, ""));
        let names = split_into_words(&text).filter(|word| former.contains(word));
        found.extend(names.map(|word| format!("{name}: {word}")));
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn the_changelog_lists_each_former_name() {
    let page = read("CHANGELOG.md") + &read("CHANGELOG-earlier.md");
    for renamed in &RENAMED {
        let names = [renamed.former.0, renamed.former.1, renamed.today.0, renamed.today.1];
        let has_all = |line: &str| names.iter().all(|name| split_into_words(line).any(|word| word == *name));
        assert!(page.lines().any(has_all), "{names:?}");
    }
}
