//! Splits a Dockerfile into its instructions.

use crate::shell::split_commands;

/// An instruction, with its continuation lines and here-documents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DockerfileInstruction {
    /// The number of its first line, from 1.
    pub line_number: usize,
    /// The first word, in capitals.
    pub keyword: String,
    /// The other words. Each line of a here-document begins a new line.
    pub arguments: String,
}

impl DockerfileInstruction {
    /// The words of each command in a `RUN` step.
    pub(crate) fn list_commands(&self) -> Vec<Vec<String>> {
        // A here-document of `RUN` is a script, which the splitter would skip.
        let (mut first_line, here_document) =
            self.arguments.split_once('\n').unwrap_or((&self.arguments, ""));
        while first_line.starts_with("--") {
            first_line = first_line.split_once(char::is_whitespace).map_or("", |(_, rest)| rest.trim_start());
        }

        let mut commands = match serde_json::from_str(first_line) {
            Ok(words) => vec![words],
            Err(_) => split_into_words(first_line),
        };
        commands.extend(split_into_words(here_document));
        commands.into_iter().flat_map(open_inner_shell).collect()
    }
}

fn split_into_words(script: &str) -> Vec<Vec<String>> {
    split_commands(script, 1)
        .into_iter()
        .map(|words| words.into_iter().map(|word| word.text).collect())
        .collect()
}

/// The commands of `sh -c SCRIPT`, or else the command itself.
fn open_inner_shell(command: Vec<String>) -> Vec<Vec<String>> {
    match &command[..] {
        [shell, .., option, script]
            if shell.ends_with("sh") && option.starts_with('-') && option.ends_with('c') =>
        {
            split_into_words(script)
        }
        _ => vec![command],
    }
}

pub fn parse_instructions(text: &str) -> Vec<DockerfileInstruction> {
    let text = text.trim_start_matches('\u{feff}');
    let mut directives = text.lines().take_while(|line| line.starts_with('#'));
    let escape = if directives.any(|line| line.replace(' ', "").eq_ignore_ascii_case("#escape=`")) {
        '`'
    } else {
        '\\'
    };

    let has_content = |(_, line): &(usize, &str)| !line.is_empty() && !line.starts_with('#');
    let mut lines = (1..).zip(text.lines().map(str::trim)).filter(has_content);

    let mut instructions = Vec::new();
    while let Some((line_number, first)) = lines.next() {
        let mut joined = first.to_owned();
        while joined.ends_with(escape) {
            joined.pop();
            let Some((_, next)) = lines.next() else { break };
            joined.push(' ');
            joined.push_str(next);
        }

        let (keyword, arguments) = joined.split_once(char::is_whitespace).unwrap_or((&joined, ""));
        let mut all_arguments = arguments.trim().to_owned();
        for end in arguments.split_whitespace().filter_map(find_here_document_end) {
            for (_, line) in lines.by_ref().take_while(|(_, line)| *line != end) {
                all_arguments.push('\n');
                all_arguments.push_str(line);
            }
        }

        let arguments = all_arguments.replace("\\\n", " ");
        instructions.push(DockerfileInstruction {
            line_number,
            keyword: keyword.to_ascii_uppercase(),
            arguments,
        });
    }

    instructions
}

/// The line that ends the here-document that a word such as `<<-"EOF"` begins.
fn find_here_document_end(word: &str) -> Option<&str> {
    let end = word.strip_prefix("<<")?.trim_start_matches('-').trim_matches(['"', '\'']);
    end.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_').then_some(end)
}
