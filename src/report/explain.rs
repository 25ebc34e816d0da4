//! `explain`: the meaning, cause and fix of each reason code.
//!
//! The page `reasons.md` is the only source of these texts.

use std::fmt::Write as _;
use std::sync::LazyLock;

use serde::Serialize;
use serde_json::Value;

use super::json::{document, json_types};
use super::render::Render;
use super::style::{Style, wrap};

const PAGE: &str = include_str!("reasons.md");

/// A reason code as the page explains it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct Explanation {
    code: String,
    /// The heading of its table: a command or a topic.
    topic: String,
    meaning: String,
    cause: Option<String>,
    fix: String,
}

static ALL: LazyLock<Vec<Explanation>> = LazyLock::new(|| read(PAGE));

/// Every code, or the given one. Some codes have a meaning for each of several commands.
pub(crate) fn find(code: Option<&str>) -> Vec<&'static Explanation> {
    ALL.iter().filter(|one| code.is_none_or(|code| one.code == code)).collect()
}

/// What to do about a code of a verdict or a tag; empty if there is no such code.
pub(crate) fn fix(code: &str) -> &'static str {
    ALL.iter().find(|one| one.code == code).map_or("", |one| &one.fix)
}

/// The tables of the page: their first column is the code, the last one the fix.
fn read(page: &str) -> Vec<Explanation> {
    let (mut all, mut topic) = (Vec::new(), "");
    for line in page.lines() {
        if let Some(heading) = line.strip_prefix("##") {
            topic = heading.trim_start_matches('#').trim();
        }
        let Some(row) = line.strip_prefix("| `").and_then(|row| row.strip_suffix(" |")) else { continue };
        let cells: Vec<&str> = row.split(" | ").collect();
        let ([code, meaning, fix] | [code, meaning, _, fix]) = cells[..] else { continue };
        all.push(Explanation {
            code: code.trim_end_matches('`').to_owned(),
            topic: topic.to_owned(),
            meaning: plain(meaning),
            cause: cells.get(2).filter(|_| cells.len() == 4).map(|cause| plain(cause)),
            fix: plain(fix),
        });
    }
    all
}

/// The text of a cell without the targets of its links, which only a reader of the page can follow.
fn plain(cell: &str) -> String {
    let mut text = String::new();
    let mut rest = cell;
    while let Some((before, target)) = rest.split_once("](") {
        let (before, label) = before.rsplit_once('[').unwrap_or((before, ""));
        text.push_str(before);
        text.push_str(label);
        rest = target.split_once(')').map_or("", |(_, after)| after);
    }
    text + rest
}

/// The explanations of one code.
fn text(found: &[&Explanation]) -> String {
    let one = |Explanation { code, topic, meaning, cause, fix }: &&Explanation| {
        let mut text = String::new();
        let topic = if found.len() > 1 { format!(" ({topic})") } else { String::new() };
        wrap(&mut text, "", 2, &format!("{code}{topic}: {meaning}"));
        if let Some(cause) = cause {
            wrap(&mut text, "  cause: ", 9, cause);
        }
        wrap(&mut text, "  fix:   ", 9, fix);
        text
    };
    found.iter().map(one).collect::<Vec<_>>().join("\n")
}

/// The list of codes by topic.
fn list(all: &[&Explanation]) -> String {
    let width = all.iter().map(|one| one.code.len()).max().unwrap_or(0) + 4;
    let (mut text, mut last) = (String::new(), "");
    for Explanation { code, topic, meaning, .. } in all {
        if topic != last {
            if !last.is_empty() {
                text.push('\n');
            }
            let _ = writeln!(text, "{topic}");
            last = topic;
        }
        wrap(&mut text, &format!("  {code:<0$}", width - 2), width, meaning);
    }
    text
}

json_types! {
    pub(super) struct ExplainJson<'a> { codes: &'a [&'a Explanation] }
}

/// The result of `explain`.
pub(crate) struct ExplainReport {
    pub(crate) codes: Vec<&'static Explanation>,
    /// Whether all codes are listed, each only with its meaning.
    pub(crate) is_list: bool,
}

impl Render for ExplainReport {
    fn text(&self, _: Style) -> String {
        if self.is_list { list(&self.codes) } else { text(&self.codes) }
    }

    fn json(&self) -> Value {
        document("application/vnd.quorate.explain.v1+json", ExplainJson { codes: &self.codes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reason::{Mismatch, Reason};
    use crate::report::style::COLUMNS;

    #[test]
    fn every_code_has_a_meaning_and_a_fix() {
        let codes = Reason::ALL.iter().map(|reason| reason.code());
        for code in codes.chain(Mismatch::ALL.iter().map(|what| what.code())) {
            let found = find(Some(code));
            assert!(!found.is_empty(), "{code}");
            assert!(found.iter().all(|one| !one.meaning.is_empty() && !one.fix.is_empty()), "{found:?}");
            assert_eq!(fix(code), found[0].fix);
        }
        for one in find(None) {
            let text = text(&[one]);
            assert!(!text.contains("](") && !text.contains(".md"), "{text}");
            assert!(text.lines().all(|line| line.chars().count() <= COLUMNS), "{text}");
        }
    }

    #[test]
    fn links_are_read_as_their_text() {
        assert_eq!(plain("see [a](b.md#c), `x[0]` and [d](e)."), "see a, `x[0]` and d.");
    }
}
