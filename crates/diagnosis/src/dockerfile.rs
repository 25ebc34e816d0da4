//! Splits a Dockerfile into its instructions, as BuildKit does. `tests/peers/builds/dockerfile_parser.rs` compares the two.

use std::iter::Zip;
use std::ops::RangeFrom;

use crate::shell::split_commands;

/// The parser directives. After any other line, a directive is a comment.
const DIRECTIVES: [&str; 3] = ["check", "escape", "syntax"];
const KEYWORDS_WITH_HERE_DOCUMENTS: [&str; 3] = ["ADD", "COPY", "RUN"];

/// The remaining lines of a file, with their numbers.
type NumberedLines<'a> = Zip<RangeFrom<usize>, std::str::Lines<'a>>;

/// An instruction, with its continuation lines and here-documents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DockerfileInstruction {
    /// The number of its first line, from 1.
    pub line_number: usize,
    /// The first word, in capitals.
    pub keyword: String,
    /// The other words, as one line.
    pub arguments: String,
    /// The content of each here-document.
    pub here_documents: Vec<String>,
}

impl DockerfileInstruction {
    /// Whether the arguments or a here-document contain a text. Lines with only a comment do not count.
    pub(crate) fn mentions(&self, text: &str) -> bool {
        let lines = self.here_documents.iter().flat_map(|document| document.lines());
        self.arguments.contains(text)
            || lines.filter(|line| has_content(line)).any(|line| line.contains(text))
    }

    /// The words of each command in a `RUN` step. Its here-documents are read as scripts.
    pub(crate) fn list_commands(&self) -> Vec<Vec<String>> {
        let mut script = self.arguments.as_str();
        while script.starts_with("--") {
            script = split_first_word(script).1;
        }

        let mut commands = match serde_json::from_str(script) {
            Ok(words) => vec![words],
            Err(_) => split_into_words(script),
        };
        commands.extend(self.here_documents.iter().flat_map(|document| split_into_words(document)));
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
    let escape = find_escape_character(text);
    let mut lines: NumberedLines<'_> = (1..).zip(text.lines());

    // BuildKit refuses a here-document without an end. Older builders have no here-documents, and read all lines as
    // instructions. After the first such search, no other search goes through the rest of the file.
    let mut has_here_documents = true;
    let mut instructions = Vec::new();
    while let Some((line_number, first)) = lines.find(|(_, line)| has_content(line)) {
        let joined = join_continuation_lines(first, &mut lines, escape);
        let (keyword, arguments) = split_first_word(joined.trim());
        let keyword = keyword.to_ascii_uppercase();

        let mut here_documents = Vec::new();
        for start in find_here_documents(&keyword, arguments) {
            if has_here_documents && let Some(content) = start.read_content(&mut lines) {
                here_documents.push(content);
            } else {
                has_here_documents = false;
            }
        }

        instructions.push(DockerfileInstruction {
            line_number,
            keyword,
            arguments: arguments.to_owned(),
            here_documents,
        });
    }

    instructions
}

/// The number of the `# syntax` line, if its image has no digest.
pub fn find_unpinned_frontend(text: &str) -> Option<usize> {
    let lines = (1..).zip(text.lines());
    let mut directives = lines.skip_while(|(number, line)| *number == 1 && line.starts_with("#!")).map_while(
        // BuildKit also reads the frontend from a comment of C.
        |(number, line)| {
            let line = line.strip_prefix("//").map_or_else(|| line.to_owned(), |rest| format!("#{rest}"));
            let (name, value) = parse_directive(&line)?;
            Some((number, name == "syntax" && !split_first_word(value).0.contains('@')))
        },
    );
    directives.find_map(|(number, is_unpinned)| is_unpinned.then_some(number))
}

fn has_content(line: &str) -> bool {
    !matches!(line.trim_start().chars().next(), None | Some('#'))
}

fn split_first_word(text: &str) -> (&str, &str) {
    text.split_once(char::is_whitespace).map_or((text, ""), |(first, rest)| (first, rest.trim_start()))
}

fn find_escape_character(text: &str) -> char {
    let mut directives = text.lines().map_while(parse_directive);
    if directives.any(|directive| directive == ("escape", "`")) { '`' } else { '\\' }
}

/// The name and the value in a line such as `# syntax = docker/dockerfile:1`.
fn parse_directive(line: &str) -> Option<(&'static str, &str)> {
    let (name, value) = line.trim_start().strip_prefix('#')?.split_once('=')?;
    let name = DIRECTIVES.into_iter().find(|known| known.eq_ignore_ascii_case(name.trim()))?;
    (!value.is_empty()).then(|| (name, value.trim()))
}

/// Joins lines without a space between them, so a word can continue in the next line.
fn join_continuation_lines(first: &str, lines: &mut NumberedLines<'_>, escape: char) -> String {
    let mut joined = String::new();
    let mut line = first;
    while let Some(start) = line.trim_end_matches([' ', '\t', '\r']).strip_suffix(escape)
        && !start.ends_with(escape)
    {
        joined.push_str(start);
        line = lines.find(|(_, next)| has_content(next)).map_or("", |(_, next)| next);
    }

    joined + line
}

/// A word such as `<<-"EOF"`.
struct HereDocumentStart {
    /// The line that ends the here-document.
    end: String,
    /// Whether this line may begin with tabs.
    allows_tabs: bool,
}

impl HereDocumentStart {
    fn parse(word: &str) -> Option<Self> {
        let after_descriptor = word.trim_start_matches(|c: char| c.is_ascii_digit());
        let after_operator = after_descriptor.strip_prefix("<<").filter(|rest| !rest.contains('<'))?;
        let name = after_operator.strip_prefix('-').unwrap_or(after_operator).trim_start();

        let end = remove_quotes(name);
        (!end.is_empty()).then(|| Self { end, allows_tabs: after_operator.starts_with('-') })
    }

    /// Takes the lines of the here-document. Without an end, it takes none.
    fn read_content(&self, lines: &mut NumberedLines<'_>) -> Option<String> {
        let is_end =
            |line: &str| self.end == if self.allows_tabs { line.trim_start_matches('\t') } else { line };
        let length = lines.clone().position(|(_, line)| is_end(line))?;

        let content = lines.by_ref().take(length).flat_map(|(_, line)| [line, "\n"]).collect();
        lines.next();
        Some(content)
    }
}

fn find_here_documents(keyword: &str, arguments: &str) -> Vec<HereDocumentStart> {
    let keyword = if keyword == "ONBUILD" { split_first_word(arguments).0 } else { keyword };
    if !KEYWORDS_WITH_HERE_DOCUMENTS.iter().any(|known| known.eq_ignore_ascii_case(keyword)) {
        return Vec::new();
    }

    let words = split_outside_of_quotes(arguments).unwrap_or_default();
    words.into_iter().filter_map(HereDocumentStart::parse).collect()
}

/// The words of a line, with their quotes. `<< EOF` is one word. `None` if a quote is not closed.
///
/// Unlike a shell, BuildKit knows no operators, comments or `$(…)` here. So `cat<<EOF` begins no here-document.
fn split_outside_of_quotes(line: &str) -> Option<Vec<&str>> {
    let mut words = Vec::new();
    let mut word_start = 0;
    let mut quote = None;

    let mut characters = line.char_indices().peekable();
    while let Some((at, character)) = characters.next() {
        match (character, quote) {
            ('\\', None | Some('"')) => drop(characters.next()),
            ('"' | '\'', None) => quote = Some(character),
            (_, Some(open)) if character == open => quote = None,
            ('<', None) if characters.next_if(|(_, next)| *next == '<').is_some() => {
                while characters.next_if(|(_, next)| next.is_whitespace()).is_some() {}
            }
            (_, None) if character.is_whitespace() => {
                words.push(&line[word_start..at]);
                word_start = at + character.len_utf8();
            }
            _ => {}
        }
    }

    words.push(&line[word_start..]);
    quote.is_none().then_some(words)
}

fn remove_quotes(word: &str) -> String {
    let mut text = String::new();
    let mut quote = None;

    let mut characters = word.chars().peekable();
    while let Some(character) = characters.next() {
        match (character, quote) {
            ('\\', None) => text.extend(characters.next()),
            ('\\', Some('"')) => {
                text.push(characters.next_if(|next| "\"$\\".contains(*next)).unwrap_or('\\'));
            }
            ('"' | '\'', None) => quote = Some(character),
            (_, Some(open)) if character == open => quote = None,
            _ => text.push(character),
        }
    }

    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list_keywords(dockerfile: &str) -> String {
        let keywords: Vec<String> =
            parse_instructions(dockerfile).into_iter().map(|step| step.keyword).collect();
        keywords.join(" ")
    }

    #[test]
    fn only_an_unquoted_word_begins_a_here_document() {
        for start in
            ["RUN <<EOF", "RUN cat << EOF >a", "COPY <<-'EOF' /a", "RUN 3<<\\EOF", "ONBUILD RUN <<E\"O\"F"]
        {
            let keyword = split_first_word(start).0;
            assert_eq!(list_keywords(&format!("{start}\nUSER a\nEOF\nFROM b")), format!("{keyword} FROM"));
        }
        for start in [
            "RUN echo 'cat <<EOF'",
            "RUN [\"a\", \"b <<EOF\"]",
            "RUN cat<<EOF",
            "RUN a <<<EOF",
            "ENV A <<EOF",
        ] {
            let keyword = split_first_word(start).0;
            assert_eq!(list_keywords(&format!("{start}\nUSER a\nEOF")), format!("{keyword} USER EOF"));
        }
    }

    #[test]
    fn a_here_document_without_an_end_hides_no_instruction() {
        assert_eq!(list_keywords("RUN echo $((1 << 2))\nFROM b"), "RUN FROM");
    }

    #[test]
    fn a_continuation_line_can_continue_a_word() {
        let instructions = parse_instructions("FROM deb\\\n# a\n\nian \\ \r\n AS a\nRUN b\\\\\nUSER c");
        let arguments: Vec<&str> = instructions.iter().map(|step| step.arguments.as_str()).collect();
        assert_eq!(arguments, ["debian  AS a", "b\\\\", "c"]);
    }
}
