//! Fills the files in `templates/`, which are valid YAML before and after.
//!
//! | in a template | meaning |
//! |---|---|
//! | `__name__` | the value of `name`. If it has no value, the line is left out |
//! | `#if name` at the end of a line | the line is left out unless `name` has a value |
//! | the lines `#each system` and `#end` | the lines between them are repeated for each system |
//!
//! A value is inserted once and never searched, so it can contain these marks.

use std::collections::BTreeMap;

/// The values for the placeholders of a template.
#[derive(Debug, Clone, Default)]
pub(super) struct TemplateValues(BTreeMap<&'static str, String>);

impl TemplateValues {
    /// Adds a value that is inserted as it is. Its type must exclude characters that have a meaning in YAML.
    pub(super) fn with_plain(mut self, name: &'static str, value: &str) -> Self {
        self.0.insert(name, value.to_owned());
        self
    }

    /// Adds any line of text, as a quoted YAML string. `None` leaves out the lines with this placeholder.
    pub(super) fn with_quoted<'a>(mut self, name: &'static str, text: impl Into<Option<&'a str>>) -> Self {
        if let Some(text) = text.into() {
            self.0.insert(name, quote_yaml(text));
        }
        self
    }

    /// Adds a condition for `#if`.
    pub(super) fn with_condition(self, name: &'static str, is_met: bool) -> Self {
        if is_met { self.with_plain(name, "") } else { self }
    }

    /// Fills a template. `systems` has the values for each repetition of `#each system`.
    pub(super) fn fill_template(&self, template: &str, systems: &[Self]) -> String {
        let (head, rest) = template.split_once("  #each system\n").unwrap_or((template, ""));
        let (repeated, tail) = rest.split_once("  #end\n").unwrap_or((rest, ""));
        let body: String = systems.iter().map(|system| system.fill_lines(repeated)).collect();
        [self.fill_lines(head), body, self.fill_lines(tail)].concat()
    }

    fn fill_lines(&self, lines: &str) -> String {
        lines.lines().filter_map(|line| self.fill_line(line)).map(|line| line + "\n").collect()
    }

    fn fill_line(&self, line: &str) -> Option<String> {
        let line = match line.rsplit_once(" #if ") {
            Some((line, condition)) if self.0.contains_key(condition) => line,
            Some(_) => return None,
            None => line,
        };

        let fill_part = |(number, part): (usize, &str)| {
            if number % 2 == 0 { Some(part.to_owned()) } else { self.0.get(part).cloned() }
        };
        line.split("__").enumerate().map(fill_part).collect()
    }
}

/// Quotes a line of text as a YAML string.
pub(super) fn quote_yaml(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_without_a_value_are_left_out() {
        let values =
            TemplateValues::default().with_plain("a", "1").with_quoted("b", None).with_condition("c", true);
        let template =
            "a: __a__\nb: __b__\nc: 3 #if c\nd: 4 #if b\n  #each system\n- __s__ __a__\n  #end\nend: 5\n";
        let systems = ["x", "y"].map(|system| values.clone().with_plain("s", system));
        assert_eq!(values.fill_template(template, &systems), "a: 1\nc: 3\n- x 1\n- y 1\nend: 5\n");
    }

    #[test]
    fn marks_in_a_value_stay_text() {
        let values = TemplateValues::default().with_quoted("a", "it's __b__ #if c").with_plain("b", "2");
        assert_eq!(values.fill_template("a: __a__\n", &[]), "a: 'it''s __b__ #if c'\n");
    }
}
