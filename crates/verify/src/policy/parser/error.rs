//! The errors of the policy file, and the checks that all its tables share.

use quorate_types::text::is_hidden_char;
use quorate_types::url_login::contains_login;

const MAX_NAME_BYTES: usize = 100;
const MAX_VOTE_VALUE_BYTES: usize = 1024;

/// Why a policy is refused.
#[derive(Debug, thiserror::Error)]
pub enum PolicyError {
    /// Not TOML, an unknown field, or a field of the wrong type. The message shows the position.
    #[error("{0}")]
    Toml(#[from] toml::de::Error),
    /// A table with an invalid or contradictory value.
    #[error("{}{place}: {problem}", .line.map_or_default(|line| format!("line {line}: ")))]
    Rule {
        /// The line of the field, or else the line on which its table begins. The first line is 1.
        line: Option<usize>,
        /// The table, such as `[[builder]] garnix`.
        place: String,
        /// The problem.
        problem: String,
    },
}

/// The line that contains the byte at `offset`. The first line is 1.
pub fn line_at_offset(text: &str, offset: usize) -> Option<usize> {
    text.get(..offset).map(|before| before.matches('\n').count() + 1)
}

/// Parses TOML. If an invisible character causes the error, as in text from a web page, the error names it.
///
/// # Errors
/// When the text is not TOML, or does not have the fields of `T`.
pub fn parse_toml<T: serde::de::DeserializeOwned>(text: &str) -> Result<T, PolicyError> {
    toml::from_str(text).map_err(|error| {
        let own_error = find_invisible_character(text).or_else(|| describe_without_line(text, &error));
        own_error.unwrap_or(PolicyError::Toml(error))
    })
}

/// The error for a long line, or a line with a URL. The usual error quotes its line, and the address of an RPC endpoint may
/// contain an API key.
fn describe_without_line(text: &str, error: &toml::de::Error) -> Option<PolicyError> {
    const MAX_QUOTED_LINE_BYTES: usize = 500;

    // An error at the end of the file quotes the last line.
    let offset = error.span()?.start.min(text.trim_end_matches('\n').len());
    let number = line_at_offset(text, offset)?;
    let line = text.lines().nth(number - 1)?;
    if line.len() <= MAX_QUOTED_LINE_BYTES && !line.contains("://") {
        return None;
    }

    let column = text.get(..offset)?.rsplit('\n').next()?.chars().count() + 1;
    let words =
        error.message().split(' ').map(|word| if word.contains("://") { "with a URL," } else { word });
    let problem = words.collect::<Vec<_>>().join(" ");
    Some(PolicyError::Rule { line: Some(number), place: format!("column {column}"), problem })
}

fn find_invisible_character(text: &str) -> Option<PolicyError> {
    let syntax_error = toml::from_str::<serde::de::IgnoredAny>(text).err()?;
    let number = line_at_offset(text, syntax_error.span()?.start)?;
    let line = text.trim_start_matches('\u{feff}').lines().nth(number - 1)?;
    let code = line.split('#').next()?;
    let (column, character) =
        (1..).zip(code.chars()).find(|(_, c)| !c.is_ascii() && (c.is_whitespace() || is_hidden_char(*c)))?;

    let name = if character == '\u{a0}' { "a no-break space" } else { "an invisible character" };
    let problem = format!("this is {name} (U+{:04X}); replace it with a plain space", u32::from(character));
    Some(PolicyError::Rule { line: Some(number), place: format!("column {column}"), problem })
}

pub fn table_error(table: &str, problem: impl Into<String>) -> PolicyError {
    // The description of a table quotes its repository, which may have a password by mistake.
    let place =
        table.split_once(' ').filter(|(_, name)| contains_login(name)).map_or(table, |(kind, _)| kind);
    PolicyError::Rule { line: None, place: place.to_owned(), problem: problem.into() }
}

impl PolicyError {
    /// Adds the line of the table to the error.
    pub fn with_line(self, line: Option<usize>) -> Self {
        match self {
            Self::Rule { place, problem, .. } => Self::Rule { line, place, problem },
            toml @ Self::Toml(_) => toml,
        }
    }

    /// Moves the line of the error from its table to the field that its message begins with, if the table has the field.
    pub(super) fn point_at_field(self, policy_text: &str) -> Self {
        let Self::Rule { line: Some(table_line), problem, .. } = &self else { return self };
        let field = problem.trim_start_matches('`').split([':', '`', ' ']).next().unwrap_or_default();

        let lines = (1..).zip(policy_text.lines().map(str::trim_start)).skip(*table_line);
        let mut lines = lines.take_while(|(_, line)| !line.starts_with('['));
        let found = lines.find(|(_, line)| line.split_once('=').is_some_and(|(key, _)| key.trim() == field));
        let line = found.map_or(*table_line, |(number, _)| number);
        self.with_line(Some(line))
    }
}

/// Checks a name for output: it must be short, printable and not empty.
pub(super) fn check_name(table: &str, field: &str, name: &str) -> Result<(), PolicyError> {
    check_text(table, field, name, MAX_NAME_BYTES)
}

/// Checks the sources, targets or git refs of a rule. They can be as long as in a vote.
pub(super) fn check_vote_values(table: &str, field: &str, values: &[String]) -> Result<(), PolicyError> {
    values.iter().try_for_each(|value| check_text(table, field, value, MAX_VOTE_VALUE_BYTES))
}

/// Checks a text for output: it must be printable, not empty, and have at most `max_bytes`.
pub fn check_text(table: &str, field: &str, text: &str, max_bytes: usize) -> Result<(), PolicyError> {
    if text.trim() != text || text.is_empty() || text.len() > max_bytes || text.chars().any(is_hidden_char) {
        return Err(table_error(
            table,
            format!(
                "`{field}` must have 1 to {max_bytes} printable characters, without line breaks, and without spaces at the ends"
            ),
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_with_a_url_is_not_quoted() {
        for (line, cause) in [
            (
                r#"rpc = "https://rpc.example/s3cret""#,
                "column 7: invalid type: string with a URL, expected a sequence",
            ),
            (r#"rpc = ["https://rpc.example/s3cret" "b"]"#, "missing comma"),
            (r#"rpc = ["https://rpc.example/s3cret""#, "unclosed array"),
            ("rpc = [https://rpc.example/s3cret]", "quoted"),
        ] {
            let parsed =
                parse_toml::<std::collections::BTreeMap<String, Vec<String>>>(&format!("a = []\n{line}\n"));
            let error = parsed.unwrap_err().to_string();
            assert!(
                error.starts_with("line 2: ") && error.contains(cause) && !error.contains("s3cret"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_long_line_is_not_quoted() {
        let is_quoted = |bytes: usize| {
            let line = format!("a b {}", "c".repeat(bytes - 4));
            parse_toml::<serde::de::IgnoredAny>(&line).unwrap_err().to_string().contains("ccc")
        };
        assert!(is_quoted(500) && !is_quoted(501));
    }

    #[test]
    fn a_no_break_space_is_named_only_if_it_breaks_the_syntax() {
        let parse = parse_toml::<std::collections::BTreeMap<String, u8>>;
        let error = parse("a = 1\nb =\u{a0}2\n").unwrap_err().to_string();

        assert!(error.starts_with("line 2: column 4: this is a no-break space"), "{error}");
        assert!(parse("a = 1 # one\u{a0}vote\n").is_ok());
        assert!(matches!(parse("a = \"\u{a0}\"\n"), Err(PolicyError::Toml(_))));
    }
}
