//! The differences of two images by cause, for `compare`, `rebuild` and `verify --explain-dissent`.

use std::fmt::Write as _;

use quorate_diagnosis::{CauseEvidence, CauseGroup, DifferenceCause, DifferingEntry, SuggestedFix};
use quorate_types::text::to_printable_line;

use crate::json::json_types;
use crate::style::{format_count, push_wrapped_line, shorten_digests};

/// How many entries of an unexplained group are printed with their values.
const DETAILED_ENTRIES: usize = 5;
/// How many files of a group are printed, in addition to its programs.
const PRINTED_UNEXPLAINED_FILES: usize = 100;
const PRINTED_EXPLAINED_FILES: usize = 3;
/// How many programs are printed for a cause that does not check their content.
const PRINTED_UNCHECKED_PROGRAMS: usize = 20;

/// The groups as text, with a name for each of the two images.
pub(crate) fn describe_causes(groups: &[CauseGroup], indent: usize, sides: [&str; 2]) -> String {
    let mut text = CausesText { text: String::new(), indent, sides };
    for group in groups {
        if group.cause == DifferenceCause::Unexplained {
            text.add_unexplained(group);
        } else {
            text.add_explained(group);
        }
    }
    text.text
}

/// A fix as text. The line to paste is never broken.
pub(crate) fn describe_fix(fix: &SuggestedFix, indent: usize) -> String {
    format!("{:indent$}{}: {}\n", "", fix.action.label(), to_printable_line(&fix.line))
}

/// Two values for the terminal. If they would look equal, they are quoted, with their hidden characters and whole digests.
pub(crate) fn format_differing_values(values: [&str; 2]) -> [String; 2] {
    let [ours, theirs] = values.map(|value| shorten_digests(&to_printable_line(value)));
    if values[0] != values[1] && ours.split_whitespace().eq(theirs.split_whitespace()) {
        return values.map(|value| format!("\"{}\"", value.escape_default()));
    }
    [ours, theirs]
}

struct CausesText<'a> {
    text: String,
    indent: usize,
    sides: [&'a str; 2],
}

impl CausesText<'_> {
    fn add_line(&mut self, depth: usize, line: &str) {
        let _ = writeln!(self.text, "{:1$}{2}", "", self.indent + depth, to_printable_line(line));
    }

    fn add_values(&mut self, depth: usize, entry: &DifferingEntry) {
        for (side, value) in self.sides.into_iter().zip(format_differing_values([&entry.ours, &entry.theirs]))
        {
            let prefix = format!("{}{side} ", " ".repeat(self.indent + depth));
            push_wrapped_line(&mut self.text, &prefix, prefix.len(), &value);
        }
    }

    fn add_remainder(&mut self, group: &CauseGroup, printed: usize) {
        if printed < group.count {
            self.add_line(4, &format!("and {} more", group.count - printed));
        }
    }

    fn add_unexplained(&mut self, group: &CauseGroup) {
        let layer = group.layer.map_or_default(|layer| format!("{layer}: "));
        let programs = group.entries.iter().filter(|entry| entry.is_program).count();
        let printed = group.entries.len().min(programs + PRINTED_UNEXPLAINED_FILES);

        for (number, entry) in group.entries.iter().take(printed).enumerate() {
            self.add_line(0, &format!("≠ {}  {layer}{}", group.cause.code(), name_entry(entry)));
            if number == 0
                && let Some(step) = &group.step
            {
                self.add_line(4, &format!("in the step {step}"));
            }
            if number < DETAILED_ENTRIES {
                self.add_values(4, entry);
            }
        }

        self.add_remainder(group, printed);
    }

    fn add_explained(&mut self, group: &CauseGroup) {
        let place = match (group.layer, &group.step) {
            (Some(layer), Some(step)) => format!("{} in {layer}, {step}", format_count(group.count, "file")),
            (Some(layer), None) => format!("{} in {layer}", format_count(group.count, "file")),
            (None, _) => format_count(group.count, "field"),
        };
        self.add_line(0, &format!("≠ {}  {place}", group.cause.code()));

        let evidence = group.cause.evidence();
        let caution = match (evidence, group.programs) {
            (CauseEvidence::Path, _) => " This is a hint: only the paths were checked.".to_owned(),
            (CauseEvidence::Metadata, programs @ 1..) => {
                format!(" The content of {} was not checked.", format_count(programs, "changed program"))
            }
            _ => String::new(),
        };
        let margin = self.indent + 4;
        push_wrapped_line(
            &mut self.text,
            &" ".repeat(margin),
            margin,
            &format!("{}{caution}", group.cause.meaning()),
        );

        let is_unchecked = evidence == CauseEvidence::Metadata;
        let unchecked_programs =
            if is_unchecked { group.programs.min(PRINTED_UNCHECKED_PROGRAMS) } else { 0 };
        let limit = unchecked_programs.max(PRINTED_EXPLAINED_FILES);
        let printed = group.entries.len().min(limit);
        for (number, entry) in group.entries.iter().take(printed).enumerate() {
            self.add_line(4, &format!("- {}", name_entry(entry)));
            if is_unchecked && number == 0 {
                self.add_values(8, entry);
            }
        }
        self.add_remainder(group, printed);

        self.add_fixes(group);
    }

    fn add_fixes(&mut self, group: &CauseGroup) {
        for fix in &group.applied_fixes {
            self.add_line(4, &format!("already in the build, and not enough: {}", fix.line));
        }
        if group.fixes.is_empty() && !group.applied_fixes.is_empty() {
            self.add_line(
                4,
                "no other fix is known; look for the command that writes these files, or use `diffoscope`",
            );
        }
        self.text.extend(group.fixes.iter().map(|fix| describe_fix(fix, self.indent + 4)));
    }
}

fn name_entry(entry: &DifferingEntry) -> String {
    if entry.is_program { format!("{} (program)", entry.path) } else { entry.path.clone() }
}

json_types! {
    /// The differences with one cause, in one layer or in the configuration. Unexplained programs come first.
    #[derive(Debug, Clone)]
    #[serde(rename = "CauseGroup")]
    pub(crate) struct CauseJson {
        cause: &'static str as Reason,
        /// What was checked. `bytes`: all other bytes are equal. `path`: only the path. `metadata`: the images state
        /// different inputs, and the content was not checked.
        evidence: &'static str as Words(&CauseEvidence::CODES),
        /// The number of the layer, from 1. It is null for fields.
        layer: Option<usize>,
        /// The instruction that wrote the layer.
        step: Option<String>,
        /// The number of files or fields. `entries` may list fewer.
        count: usize,
        /// How many of them are executables, libraries or scripts.
        programs: usize,
        entries: Vec<DifferingEntryJson>,
        fixes: Vec<FixJson>,
        /// The usual fixes that the build already has, and that were not enough. They are not among `fixes`.
        applied_fixes: Vec<FixJson> as AddedLater,
    }
    #[derive(Debug, Clone)]
    struct DifferingEntryJson {
        path: String,
        program: bool,
        #[serde(rename = "one")]
        ours: String,
        #[serde(rename = "other")]
        theirs: String,
    }
    /// A line to paste, and where it goes.
    #[derive(Debug, Clone)]
    pub(crate) struct FixJson { action: &'static str as Words(quorate_diagnosis::FixAction::CODES), line: String }
}

impl From<&SuggestedFix> for FixJson {
    fn from(fix: &SuggestedFix) -> Self {
        Self { action: fix.action.code(), line: fix.line.clone() }
    }
}

pub(crate) fn list_causes(groups: &[CauseGroup]) -> Vec<CauseJson> {
    let entry_json = |entry: &DifferingEntry| {
        let DifferingEntry { path, is_program, ours, theirs } = entry.clone();
        DifferingEntryJson { path, program: is_program, ours, theirs }
    };

    let group_json = |group: &CauseGroup| CauseJson {
        cause: group.cause.code(),
        evidence: group.cause.evidence().code(),
        layer: group.layer.map(|layer| layer.number),
        step: group.step.clone(),
        count: group.count,
        programs: group.programs,
        entries: group.entries.iter().map(entry_json).collect(),
        fixes: group.fixes.iter().map(FixJson::from).collect(),
        applied_fixes: group.applied_fixes.iter().map(FixJson::from).collect(),
    };

    groups.iter().map(group_json).collect()
}

#[cfg(test)]
mod tests {
    use quorate_diagnosis::FixAction;

    use super::*;

    #[test]
    fn values_that_differ_never_look_equal() {
        let [digest, other_digest] = [1, 2].map(|number| format!("sha256:{number:064}"));
        for values in [["a", "a\u{200b}"], ["a b", "a\nb"], ["a", "a "], [&digest, &other_digest]] {
            let [ours, theirs] = format_differing_values(values);
            assert!(ours != theirs && theirs.starts_with('"') && theirs.is_ascii(), "{ours} {theirs}");
        }
        assert_eq!(format_differing_values(["a\n1", "a 2"]), ["a 1", "a 2"]);
    }

    #[test]
    fn an_applied_fix_is_no_advice() {
        let fix = |line: &str| SuggestedFix { action: FixAction::AddBeforeStep, line: line.to_owned() };
        let describe = |fixes: Vec<SuggestedFix>| {
            let group = CauseGroup {
                cause: DifferenceCause::PycTimes,
                layer: None,
                step: None,
                count: 0,
                programs: 0,
                entries: Vec::new(),
                fixes,
                applied_fixes: vec![fix("ARG A")],
            };
            describe_causes(&[group], 0, ["one", "other"])
        };

        assert!(
            describe(vec![fix("ARG B")]).ends_with("not enough: ARG A\n    add before this step: ARG B\n")
        );
        assert!(describe(Vec::new()).contains("not enough: ARG A\n    no other fix is known"));
    }
}
