//! The settings of `init` as a table.

use std::fmt::Write as _;

use quorate_init::{DerivedSetting, SettingOption, SettingSource};

use super::InitRun;
use super::paragraph::{AdviceParagraph, WorkflowPathShortener};

/// A setting of the project as text, with its source.
pub struct DerivedSettingRow {
    pub name: &'static str,
    pub derived: DerivedSetting<String>,
    /// The options that change the setting.
    pub changed_by: &'static str,
    /// The options that give the setting this value.
    pub options: Vec<(SettingOption, String)>,
}

impl DerivedSettingRow {
    fn write(
        &self,
        text: &mut String,
        indent: &str,
        shows_option: bool,
        paths: &mut WorkflowPathShortener,
        columns: usize,
    ) {
        let Self { name, derived, changed_by, .. } = self;
        let shows_option = shows_option && !matches!(derived.source, SettingSource::Given(_));
        let change = if shows_option { format!("; to change: {changed_by}") } else { String::new() };

        let label = format!("{indent}{name:<12}");
        let source = paths.shorten(&derived.source.to_string());
        AdviceParagraph::new(format!("{} ({source}{change})", derived.value)).write(text, &label, columns);
        if let Some(doubt) = &derived.doubt {
            let blank = " ".repeat(label.len());
            AdviceParagraph::new(format!("check the {name} ({changed_by}): {}", paths.shorten(doubt)))
                .write(text, &blank, columns);
        }
    }
}

/// The settings with numbers, for a question.
pub fn render_numbered_settings(rows: &[DerivedSettingRow], columns: usize) -> String {
    let mut text = "Proposed settings:\n".to_owned();
    let mut paths = WorkflowPathShortener::default();
    for (number, row) in (1..).zip(rows) {
        row.write(&mut text, &format!("  {number}. "), false, &mut paths, columns);
    }
    text
}

impl InitRun<'_> {
    /// The settings below their heading, unless the user has just reviewed them, and the command that repeats them.
    pub(super) fn render_settings(
        &self,
        heading: &str,
        rows: &[DerivedSettingRow],
        shows_options: bool,
        columns: usize,
    ) -> String {
        let mut text = String::new();
        if self.has_reviewed_settings {
            text.push_str("the settings above apply.\n");
        } else {
            let _ = writeln!(text, "{heading}:");
            let mut paths = WorkflowPathShortener::default();
            for row in rows {
                row.write(&mut text, "  ", shows_options, &mut paths, columns);
            }
        }

        let guesses = rows.iter().filter(|row| row.derived.is_guess()).flat_map(|row| &row.options);
        if let Some(command) = self.command.with_guesses(guesses) {
            AdviceParagraph::new("This command repeats these settings without a question:")
                .with_lines([command.to_string()])
                .write(&mut text, "  ", columns);
        }
        text
    }
}
