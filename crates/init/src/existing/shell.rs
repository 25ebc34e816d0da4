//! Splits a shell script into commands and words, without running anything.

use super::variables::variable_reference_length;

/// Options of container tools whose value is the next word.
const OPTIONS_WITH_VALUE: &str = "-t --tag --tags -f --file --dockerfile --context --target --platform --platforms --arch \
    --custom-platform --system -o --output --out-link -d --destination --build-arg --build-context --label --annotation \
    --cache-from --cache-to --secret --ssh --builder --progress --metadata-file --iidfile --network --format --manifest \
    --creds --src-creds --dest-creds --authfile --digestfile --retry-times --config --opt --local --image-refs --sbom";

/// A word without its quotes. Variables are not expanded.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ShellWord {
    pub(super) line: usize,
    pub(super) text: String,
}

/// Collects the commands of a script.
#[derive(Default)]
struct ShellScriptSplitter {
    commands: Vec<Vec<ShellWord>>,
    words: Vec<ShellWord>,
    current_word: Option<ShellWord>,
    line: usize,
}

/// The commands of a script that begins on `line`. Comments and here-documents are left out.
pub(super) fn split_commands(script: &str, line: usize) -> Vec<Vec<ShellWord>> {
    let mut reader = ShellScriptSplitter { line, ..ShellScriptSplitter::default() };
    let (mut rest, mut quote, mut heredoc_end) = (script, None, None);
    while let Some(next) = rest.chars().next() {
        let mut length = next.len_utf8();
        match (next, quote) {
            ('$', _) if quote != Some('\'') || rest.starts_with("${{") => {
                length = variable_reference_length(rest);
                reader.push_text(&rest[..length]);
            }
            ('\\', None | Some('"')) => {
                length += rest[1..].chars().next().map_or(0, char::len_utf8);
                if &rest[1..length] != "\n" {
                    reader.push_text(&rest[1..length]);
                }
            }
            ('"' | '\'', None) => {
                quote = Some(next);
                reader.push_text("");
            }
            (_, Some(open)) if next == open => quote = None,
            ('#', None) if reader.current_word.is_none() => length = rest.find('\n').unwrap_or(rest.len()),
            ('<', None) if rest.starts_with("<<") => {
                length = if rest.starts_with("<<<") { 3 } else { 2 };
                let mut words = rest[2..].split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
                heredoc_end = words.find(|word| !word.is_empty()).filter(|_| length == 2);
            }
            ('\n', None) => {
                reader.end_command();
                if let Some(end) = heredoc_end.take() {
                    let lines = rest.split_inclusive('\n').take_while(|line| line.trim() != end);
                    length = lines.map(str::len).sum();
                }
            }
            (';' | '&' | '|' | '(' | ')', None) => reader.end_command(),
            (' ' | '\t', None) => reader.end_word(),
            _ => reader.push_text(&rest[..length]),
        }
        reader.line += rest[..length].matches('\n').count();
        rest = &rest[length..];
    }
    reader.end_command();
    reader.commands
}

impl ShellScriptSplitter {
    fn push_text(&mut self, text: &str) {
        self.current_word
            .get_or_insert(ShellWord { line: self.line, text: String::new() })
            .text
            .push_str(text);
    }

    fn end_word(&mut self) {
        self.words.extend(self.current_word.take());
    }

    fn end_command(&mut self) {
        self.end_word();
        if !self.words.is_empty() {
            self.commands.push(std::mem::take(&mut self.words));
        }
    }
}

/// The arguments of a program, up to the first redirection.
#[derive(Debug, Default)]
pub(super) struct ToolArguments {
    /// The name and the value of each option. A switch has an empty value.
    options: Vec<(String, ShellWord)>,
    /// The other words: subcommands and operands.
    pub(super) operands: Vec<ShellWord>,
}

impl ToolArguments {
    pub(super) fn parse(words: &[ShellWord]) -> Self {
        let is_redirection =
            |word: &&ShellWord| word.text.trim_start_matches(['1', '2']).starts_with(['>', '<']);
        let mut words = words.iter().take_while(|word| !is_redirection(word)).peekable();
        let mut arguments = Self::default();
        while let Some(word) = words.next() {
            if !word.text.starts_with('-') {
                arguments.operands.push(word.clone());
                continue;
            }
            let (name, attached) = word.text.split_once('=').unwrap_or((&word.text, ""));
            let has_value = OPTIONS_WITH_VALUE.split_whitespace().any(|option| option == word.text);
            let value = words.next_if(|value| has_value && !value.text.starts_with('-')).cloned();
            let value = value.unwrap_or_else(|| ShellWord { line: word.line, text: attached.to_owned() });
            arguments.options.push((name.to_owned(), value));
        }
        arguments
    }

    /// The values of the options with one of these names.
    pub(super) fn option_values(&self, names: &[&str]) -> Vec<ShellWord> {
        let options = self.options.iter().filter(|(name, _)| names.contains(&name.as_str()));
        options.map(|(_, value)| value.clone()).collect()
    }

    /// Whether one of these switches is given, and not as `--name=false`.
    pub(super) fn has_switch(&self, names: &[&str]) -> bool {
        self.option_values(names).iter().any(|value| value.text != "false")
    }

    /// Removes the first of these subcommands that the operands begin with, and returns whether there was one.
    pub(super) fn take_subcommand(&mut self, subcommands: &[&str]) -> bool {
        let is_prefix = |subcommand: &&&str| {
            let given = self.operands.iter().map(|word| word.text.as_str());
            given.take(subcommand.split(' ').count()).eq(subcommand.split(' '))
        };
        let length = subcommands.iter().find(is_prefix).map_or(0, |found| found.split(' ').count());
        self.operands.drain(..length);
        length > 0
    }
}
