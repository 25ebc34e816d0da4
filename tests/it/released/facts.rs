//! The interface of a release as text. Each line has an item, and the facts about it.
//!
//! ```text
//! attest --key | QUORATE_KEY | may be left out | takes a value | takes env:NAME
//! ```
//!
//! A later release may add items and facts, but must not remove any.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The facts about each item of an interface.
pub(crate) type Facts = BTreeMap<String, BTreeSet<String>>;

/// Adds facts about an item, and the item itself if it is new.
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

/// Reads a file of facts in `tests/released`. Lines that begin with `#` are comments.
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

/// Replaces a file of facts. `about` becomes its first comment.
pub(crate) fn write_facts(name: &str, about: &str, facts: &Facts) {
    let lines = facts.iter().map(|(thing, what)| {
        let parts: Vec<&str> = [thing].into_iter().chain(what).map(String::as_str).collect();
        assert!(parts.iter().all(|part| !part.contains('\n') && !part.contains(" | ")), "{parts:?}");
        parts.join(" | ") + "\n"
    });
    fs::write(path(name), format!("# {about}\n{}", lines.collect::<String>())).unwrap();
}

/// The items and facts of `then` that `now` lacks.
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
