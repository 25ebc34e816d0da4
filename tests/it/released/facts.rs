//! What a release offered, as lines of text: a thing, and what is true of it.
//!
//! ```text
//! attest --key | QUORATE_KEY | may be left out | takes a value | takes env:NAME
//! ```
//!
//! A later release may have more things, and more may be true of them; what stands here must stay so.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// Things, and what is true of each.
pub(crate) type Facts = BTreeMap<String, BTreeSet<String>>;

/// Notes something, and what is true of it.
pub(crate) fn add_facts<T: Into<String>>(
    facts: &mut Facts,
    thing: String,
    what: impl IntoIterator<Item = T>,
) {
    facts.entry(thing).or_default().extend(what.into_iter().map(Into::into));
}

fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(name)
}

/// What a file says that was written once; lines that begin with `#` are for the reader.
pub(crate) fn read_facts(name: &str) -> Facts {
    let text = fs::read_to_string(path(name)).unwrap_or_else(|error| panic!("{name}: {error}"));
    let mut facts = Facts::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let mut parts = line.split(" | ");
        add_facts(&mut facts, parts.next().unwrap().to_owned(), parts);
    }
    assert!(facts.len() > 10, "{name} has {} lines", facts.len());
    facts
}

/// Writes the file anew, below `about`.
pub(crate) fn write_facts(name: &str, about: &str, facts: &Facts) {
    let lines = facts.iter().map(|(thing, what)| {
        let parts: Vec<&str> = [thing].into_iter().chain(what).map(String::as_str).collect();
        assert!(parts.iter().all(|part| !part.contains('\n') && !part.contains(" | ")), "{parts:?}");
        parts.join(" | ") + "\n"
    });
    fs::write(path(name), format!("# {about}\n{}", lines.collect::<String>())).unwrap();
}

/// What was so in `then`, and is not in `now`.
pub(crate) fn lost_facts(then: &Facts, now: &Facts) -> Vec<String> {
    let mut lost = Vec::new();
    for (thing, what) in then {
        match now.get(thing) {
            None => lost.push(format!("{thing}: is gone")),
            Some(now) => lost.extend(what.difference(now).map(|fact| format!("{thing}: no longer `{fact}`"))),
        }
    }
    lost
}
