//! Words that scripts and jobs rely on: reason codes, and variables that are not those of an option.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use quorate::oci::release::Fault;
use quorate::reason::Reason;

use super::facts::{Facts, note};

/// What the sources have in capitals besides variables that a user or a job sets.
const OTHERS: [&str; 10] =
    ["BUILDAH_", "CARGO_", "GIT_", "LC_", "OLD_", "QUORATE_", "SERVICE_", "SLSA_", "STORAGE_", "TAR_"];

/// The text of all files below a folder.
fn text(folder: &Path) -> String {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries
        .map(|path| if path.is_dir() { text(&path) } else { fs::read_to_string(path).unwrap() })
        .collect::<Vec<_>>()
        .join("\n")
}

/// Every word that stands alone between quotes in the sources.
pub(crate) fn today() -> Facts {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut facts = Facts::new();
    let sources = [root.join("src"), root.join("crates/core/src")].map(|folder| text(&folder)).join("\n");
    for word in sources.split('"') {
        if !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c)) {
            note(&mut facts, word.to_owned(), [""; 0]);
        }
    }
    facts
}

/// Those that are promised: variables, and codes that a table of the documentation has.
pub(crate) fn promised() -> Facts {
    let docs = text(&Path::new(env!("CARGO_MANIFEST_DIR")).join("docs"));
    let tables = docs + include_str!("../../../src/report/reasons.md");
    let reasons = Reason::ALL.iter().map(|reason| reason.code());
    let codes: BTreeSet<&str> = reasons.chain(Fault::ALL.iter().map(|fault| fault.code())).collect();
    let mut facts = today();
    facts.retain(|word, _| {
        let variable = word.contains('_') && !word.ends_with('_') && *word == word.to_uppercase();
        codes.contains(word.as_str())
            || variable && !OTHERS.iter().any(|other| word.starts_with(other))
            || word.contains('-') && tables.contains(&format!("\n| `{word}` |"))
    });
    facts
}
