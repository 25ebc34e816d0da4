//! Turns the texts of the help into Markdown.

use std::fmt::Write as _;

use clap::Arg;

/// Escapes the characters that Markdown would read as markup. Code in backticks stays as it is.
pub(super) fn escape_prose(text: &str) -> String {
    let mut escaped = String::new();
    let mut is_code = false;
    for character in text.chars() {
        is_code ^= character == '`';
        if !is_code && "\\<*[|~&".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

/// Splits `Time limit [default: 60]` into its text and its default.
pub(super) fn split_default(text: &str) -> (&str, Option<&str>) {
    let parts = text.strip_suffix(']').and_then(|rest| rest.split_once(" [default: "));
    parts.map_or((text, None), |(text, default)| (text, Some(default)))
}

/// The text at the end of a help page. Its indented lines are code, and the other lines are prose.
pub(super) fn format_footer(footer: &str) -> String {
    let lines: Vec<&str> = footer.lines().collect();
    let is_code = |line: &str| line.is_empty() || line.starts_with("  ");

    let mut text = String::new();
    for block in lines.chunk_by(|one, next| is_code(one) == is_code(next)) {
        let unindented: Vec<&str> =
            block.iter().map(|line| line.strip_prefix("  ").unwrap_or(line)).collect();
        let content = unindented.join("\n");
        if !is_code(block[0]) {
            let _ = writeln!(text, "\n{}", escape_prose(&content));
        } else if !content.is_empty() {
            let _ = writeln!(text, "\n```text\n{}\n```", content.trim_matches('\n'));
        }
    }
    text
}

/// The anchor of an argument, such as `--policy` or `image`. The name of a subcommand is the prefix: `check--policy`.
pub(super) fn format_anchor(arg: &Arg, prefix: &str) -> String {
    match arg.get_long() {
        Some(long) => format!("{prefix}--{long}"),
        None if prefix.is_empty() => arg.get_id().to_string(),
        None => format!("{prefix}-{}", arg.get_id()),
    }
}

/// The list item that describes an argument or an option.
pub(super) fn format_argument(arg: &Arg, anchor_prefix: &str) -> String {
    let anchor = format_anchor(arg, anchor_prefix);
    let short = arg.get_short().map_or_default(|letter| format!("-{letter}, "));
    let mut item = format!("\n- <a id=\"{anchor}\"></a>[`{short}{arg}`](#{anchor})\n");

    let help = arg.get_long_help().or(arg.get_help()).unwrap().to_string();
    let mut paragraphs = help.split("\n\n");
    let (summary, stated_default) = split_default(paragraphs.next().unwrap());
    for paragraph in [summary].into_iter().chain(paragraphs) {
        let _ = writeln!(item, "\n  {}.", escape_prose(paragraph.trim_end_matches('.')));
    }

    let takes_value = arg.get_action().takes_values();
    let mut values = arg.get_possible_values();
    values.retain(|value| takes_value && !arg.is_hide_possible_values_set() && !value.is_hide_set());
    if !values.is_empty() {
        item.push('\n');
    }
    for value in values {
        let meaning = value.get_help().map(|help| format!(": {}", escape_prose(&help.to_string())));
        let _ = writeln!(item, "  - `{}`{}", value.get_name(), meaning.unwrap_or_default());
    }

    let default_value =
        arg.get_default_values().first().filter(|_| takes_value && !arg.is_hide_default_value_set());
    let default =
        stated_default.map(escape_prose).or(default_value.map(|value| format!("`{}`", value.display())));
    let variable = arg.get_env().filter(|_| !arg.is_hide_env_set());
    let facts = [
        default.map(|default| format!("Default: {default}.")),
        variable.map(|name| format!("Variable: `{}`.", name.display())),
    ];
    let facts: Vec<String> = facts.into_iter().flatten().collect();
    if !facts.is_empty() {
        let _ = writeln!(item, "\n  {}", facts.join(" "));
    }
    item
}

#[test]
fn help_texts_stay_text() {
    assert_eq!(
        escape_prose("Tags like v* or `git-<commit>`, <b>"),
        "Tags like v\\* or `git-<commit>`, \\<b>"
    );
    assert_eq!(
        format_footer("A policy:\n  a = 1\n\n  [[b]]\nExit codes: <1>"),
        "\nA policy:\n\n```text\na = 1\n\n[[b]]\n```\n\nExit codes: \\<1>\n"
    );
}
