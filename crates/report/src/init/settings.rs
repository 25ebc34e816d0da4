//! The settings of `init` as a table.

use quorate_init::{DerivedSetting, SettingOption, SettingSource};

use super::paragraph::AdviceParagraph;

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
    pub(super) fn write(&self, text: &mut String, indent: &str, shows_option: bool, columns: usize) {
        let Self { name, derived, changed_by, .. } = self;
        let shows_option = shows_option && !matches!(derived.source, SettingSource::Given(_));
        let change = if shows_option { format!("; to change: {changed_by}") } else { String::new() };

        let label = format!("{indent}{name:<12}");
        AdviceParagraph::new(format!("{} ({}{change})", derived.value, derived.source))
            .write(text, &label, columns);
        if let Some(doubt) = &derived.doubt {
            let blank = " ".repeat(label.len());
            AdviceParagraph::new(format!("check the {name} ({changed_by}): {doubt}"))
                .write(text, &blank, columns);
        }
    }
}

/// The settings with numbers, for a question.
pub fn render_numbered_settings(rows: &[DerivedSettingRow], columns: usize) -> String {
    let mut text = "Proposed settings:\n".to_owned();
    for (number, row) in (1..).zip(rows) {
        row.write(&mut text, &format!("  {number}. "), false, columns);
    }
    text
}
