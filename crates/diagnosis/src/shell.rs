//! Splits a shell script into commands and words, without running anything.

/// Words before a command.
pub const COMMAND_PREFIX_WORDS: [&str; 12] =
    ["if", "then", "else", "elif", "do", "!", "{", "export", "local", "readonly", "env", "sudo"];
/// The starts of comments in Dockerfiles, scripts, Makefiles, `build.gradle` and `pom.xml`.
const COMMENT_STARTS: [&str; 3] = ["#", "//", "<!--"];

/// The words of all lines except for comments, with single spaces between them.
pub(crate) fn join_lines(text: &str) -> String {
    let is_code = |line: &&str| !COMMENT_STARTS.iter().any(|start| line.trim_start().starts_with(start));
    let words = text.lines().filter(is_code).flat_map(str::split_whitespace);
    words.filter(|word| *word != "\\").collect::<Vec<_>>().join(" ")
}

/// A word without its quotes. Variables are not expanded.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShellWord {
    pub line: usize,
    pub text: String,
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
pub fn split_commands(script: &str, line: usize) -> Vec<Vec<ShellWord>> {
    let mut reader = ShellScriptSplitter { line, ..ShellScriptSplitter::default() };
    let mut rest = script;
    let mut quote = None;
    let mut heredoc_end = None;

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
                heredoc_end = if length == 2 { words.find(|word| !word.is_empty()) } else { None };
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
            // For short commands, the spare capacity would be most of the memory.
            self.words.shrink_to_fit();
            self.commands.push(std::mem::take(&mut self.words));
        }
    }
}

/// The length of the name of a variable at the start of a text.
pub fn variable_name_length(text: &str) -> usize {
    text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len())
}

/// The length of `$NAME`, `${…}` or `$(…)` at the start of a text that begins with `$`.
pub fn variable_reference_length(text: &str) -> usize {
    let rest = text.strip_prefix('$').unwrap_or(text);
    let (open, close) = match rest.chars().next() {
        Some('{') => ('{', '}'),
        Some('(') => ('(', ')'),
        _ => return text.len() - rest.len() + variable_name_length(rest),
    };

    let mut depth = 0_usize;
    let end = text.find(|c: char| {
        depth += usize::from(c == open);
        depth = depth.saturating_sub(usize::from(c == close));
        c == close && depth == 0
    });
    end.map_or(text.len(), |end| end + 1)
}
