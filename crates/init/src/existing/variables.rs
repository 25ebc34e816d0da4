//! The possible values of the variables and expressions in a CI job.
//!
//! Conditions are not evaluated, so a text can have several values. [`UNKNOWN_TEXT`] replaces each part that only a run of the
//! job would show.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use quorate_diagnosis::shell::{variable_name_length, variable_reference_length};
use quorate_types::glob::Glob;

use super::yaml::contains_any_ignoring_case;

/// Stands for any text in a value.
pub(super) const UNKNOWN_TEXT: &str = "\u{fffd}";
/// The version in values. No real project has it.
pub(super) const SAMPLE_VERSION: &str = "9797.9898.9999";
/// A time in the format of ISO 8601 in values.
pub(super) const SAMPLE_DATE: &str = "date";
/// The commit in values.
pub(super) const SAMPLE_COMMIT: &str = "c0ffee0c0ffee0c0ffee0c0ffee0c0ffee0c0ffe";

/// A text with more values, or a longer value, is unknown.
const MAX_VALUES: usize = 32;
const MAX_VALUE_BYTES: usize = 1000;
/// A longer expression is unknown. This also limits the nesting of expressions.
const MAX_EXPRESSION_BYTES: usize = 300;
/// Further variables of a job are unknown.
const MAX_VARIABLES: usize = 1000;
/// After so many bytes of jobs and values in all CI files, the rest is not searched.
const MAX_SEARCHED_BYTES: usize = 16 << 20;

/// The variables of a job, by names such as `IMAGE`, `matrix.system` and `github.ref`.
#[derive(Debug, Clone, Default)]
pub(super) struct JobVariables {
    values: BTreeMap<String, Rc<[String]>>,
    /// The inputs that only have their defaults if a user starts the workflow, although other events start it too.
    pub(super) manual_inputs: Rc<[String]>,
    /// Shared by all clones.
    searched_bytes: Rc<Cell<usize>>,
}

impl JobVariables {
    /// Counts work against [`MAX_SEARCHED_BYTES`], and returns whether it may be done.
    pub(super) fn spend_search_budget(&self, bytes: usize) -> bool {
        self.searched_bytes.set(self.searched_bytes.get().saturating_add(bytes));
        self.searched_bytes.get() <= MAX_SEARCHED_BYTES
    }

    /// Replaces the values of a variable.
    pub(super) fn set(&mut self, name: &str, values: Vec<String>) {
        if self.values.len() < MAX_VARIABLES && name.len() <= MAX_EXPRESSION_BYTES {
            self.values.insert(name.to_owned(), limit_values(values).into());
        }
    }

    /// Adds possible values of a variable.
    pub(super) fn add_values(&mut self, name: &str, mut values: Vec<String>) {
        let earlier = self.values.get(name).map_or_default(|earlier| earlier.to_vec());
        self.spend_search_budget(earlier.iter().map(String::len).sum());
        values.splice(..0, earlier);
        self.set(name, values);
    }

    /// The values of a variable.
    pub(super) fn get(&self, name: &str) -> Vec<String> {
        let Some(values) = self.values.get(name) else { return unknown_value() };
        if !self.spend_search_budget(values.iter().map(String::len).sum()) {
            return unknown_value();
        }

        values.to_vec()
    }

    /// The values of a text with `${{ expressions }}`, `$VARIABLES` and `$(commands)`.
    pub(super) fn expand(&self, text: &str) -> Vec<String> {
        let mut values = vec![String::new()];
        let mut rest = text;
        while let Some(start) = rest.find('$') {
            let (before, reference) = rest.split_at(start);
            let (reference, after) = reference.split_at(variable_reference_length(reference));
            let parts = self.evaluate_reference(reference);

            let joined = values
                .iter()
                .flat_map(|value| parts.iter().map(move |part| format!("{value}{before}{part}")));
            values = limit_values(joined.take(MAX_VALUES + 1).collect());
            if !self.spend_search_budget(values.iter().map(String::len).sum()) {
                return unknown_value();
            }
            rest = after;
        }

        limit_values(values.into_iter().map(|value| value + rest).collect())
    }

    /// The members of a list with commas, spaces or the brackets of JSON, in all its values.
    pub(super) fn expand_list(&self, text: &str) -> Vec<String> {
        self.expand(text).iter().flat_map(|value| split_list_members(value)).collect()
    }

    fn evaluate_reference(&self, reference: &str) -> Vec<String> {
        let inside = |open: &str, close: &str| reference.strip_prefix(open)?.strip_suffix(close);
        if reference.len() > MAX_EXPRESSION_BYTES {
            unknown_value()
        } else if let Some(expression) = inside("${{", "}}") {
            // `a && b || c` is `b` or `c`.
            let results = expression.split("||").filter_map(|branch| branch.rsplit("&&").next());
            results.flat_map(|result| self.evaluate_operand(result)).collect()
        } else if let Some(parameter) = inside("${", "}") {
            self.evaluate_parameter(parameter)
        } else if let Some(command) = inside("$(", ")") {
            self.evaluate_command(command.trim())
        } else {
            self.get(reference.trim_start_matches('$'))
        }
    }

    /// A literal or a name in an expression of GitHub.
    fn evaluate_operand(&self, operand: &str) -> Vec<String> {
        let operand = operand.trim_matches([' ', '\n', '(', ')']);
        if let Some(literal) = operand.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\'')) {
            return vec![literal.to_owned()];
        }

        // These functions keep the members of a list.
        if let Some((function, arguments)) = operand.split_once('(')
            && ["fromjson", "tojson", "join"].contains(&function.to_ascii_lowercase().as_str())
        {
            let list = if arguments.starts_with('\'') { None } else { arguments.split(',').next() };
            return self.evaluate_operand(list.unwrap_or(arguments));
        }

        let name = operand.strip_prefix("env.").unwrap_or(operand);
        self.get(&name.replace("github.event.inputs.", "inputs."))
    }

    /// A variable of the shell with an operator, such as `GITHUB_REF#refs/tags/`.
    fn evaluate_parameter(&self, parameter: &str) -> Vec<String> {
        let (name, operator) = parameter.split_at(variable_name_length(parameter));
        let mut values = self.get(name);
        if let Some(default) = operator.strip_prefix(":-") {
            values.extend(self.expand(default));
            return values;
        }

        let apply =
            |value: &String| apply_shell_operator(value, operator).unwrap_or_else(|| UNKNOWN_TEXT.to_owned());
        values.iter().map(apply).collect()
    }

    /// The output of the commands that often give a part of an image name.
    fn evaluate_command(&self, command: &str) -> Vec<String> {
        let (first, filter) = command.split_once('|').unwrap_or((command, ""));
        let is_lower_case = filter.trim().starts_with("tr ") && !filter.contains('|');
        match first.split_once(' ').unwrap_or((first, "")) {
            ("echo", text) if filter.is_empty() || is_lower_case && !filter.contains("-d") => {
                self.expand(text.trim().trim_matches(['"', '\'']))
            }
            ("git", rest) if rest.starts_with("rev-parse") => vec![SAMPLE_COMMIT.to_owned()],
            ("git", rest) if rest.starts_with("describe") && filter.is_empty() => self.get("GITHUB_REF_NAME"),
            ("date", format) if is_iso_time_format(format) => vec![SAMPLE_DATE.to_owned()],
            ("date", _) => vec!["other-date".to_owned()],
            _ => unknown_value(),
        }
    }
}

fn is_iso_time_format(format: &str) -> bool {
    ["T%H:%M:%S", "T%T", "-Is", "--iso-8601=s"].iter().any(|part| format.contains(part))
}

fn unknown_value() -> Vec<String> {
    vec![UNKNOWN_TEXT.to_owned()]
}

/// Removes repeated values, and replaces values beyond the limits with [`UNKNOWN_TEXT`].
fn limit_values(values: Vec<String>) -> Vec<String> {
    let mut kept = Vec::new();
    for value in values.into_iter().take(4 * MAX_VALUES) {
        let fits = value.len() <= MAX_VALUE_BYTES && kept.len() < MAX_VALUES;
        let value = if fits { value } else { UNKNOWN_TEXT.to_owned() };
        if !kept.contains(&value) {
            kept.push(value);
        }
    }
    kept
}

/// The members of a list with commas, spaces or the brackets of JSON.
pub(super) fn split_list_members(list: &str) -> Vec<String> {
    let members = list.split(|c: char| c.is_whitespace() || ",[]\"'".contains(c));
    members.filter(|member| !member.is_empty()).map(str::to_owned).collect()
}

/// Applies an operator of the shell's `${NAME…}`. `None` if the result is unknown.
fn apply_shell_operator(value: &str, operator: &str) -> Option<String> {
    let pattern = Glob::new(operator.trim_start_matches(['#', '%']).trim_matches(['"', '\'']));
    let cuts = value.char_indices().map(|(at, _)| at).chain([value.len()]).take(MAX_EXPRESSION_BYTES);
    let parts = cuts.map(|at| value.split_at(at));

    let kept = match operator.as_bytes() {
        [] | b"[@]" | b"[*]" => Some(value),
        b",," | b"@L" => return Some(value.to_lowercase()),
        [b'#', b'#', ..] => parts.filter(|(head, _)| pattern.matches(head)).map(|(_, tail)| tail).last(),
        [b'#', ..] => parts.filter(|(head, _)| pattern.matches(head)).map(|(_, tail)| tail).next(),
        [b'%', b'%', ..] => parts.filter(|(_, tail)| pattern.matches(tail)).map(|(head, _)| head).next(),
        [b'%', ..] => parts.filter(|(_, tail)| pattern.matches(tail)).map(|(head, _)| head).last(),
        [b'/', ..] => {
            let escaped = operator.trim_start_matches('/').replace("\\/", "\0");
            let (old, new) = escaped.split_once('/').unwrap_or((&escaped, ""));
            let count = if operator.starts_with("//") { MAX_VALUES } else { 1 };
            return Some(value.replacen(&old.replace('\0', "/"), &new.replace('\0', "/"), count));
        }
        // A length only shortens commits, so it is ignored.
        [b':', ..] => match operator.split(':').nth(1)? {
            "" => Some(value),
            offset => Some(value.get(offset.parse::<usize>().ok()?..)?),
        },
        _ => return None,
    };

    Some(kept.unwrap_or(value).to_owned())
}

/// Whether a value is equal in all runs, and has no character that a shell or a CI service interprets.
pub(super) fn is_plain_constant(value: &str) -> bool {
    let is_plain = value.chars().all(|c| c.is_ascii_alphanumeric() || "._/=:@+-".contains(c));
    let is_sample =
        contains_any_ignoring_case(value, &[SAMPLE_VERSION, SAMPLE_COMMIT]) || value.ends_with("=date");
    is_plain && !is_sample && !value.is_empty() && !value.starts_with('-')
}
