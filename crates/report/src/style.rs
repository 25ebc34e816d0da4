//! How text looks in a terminal: colours, width, and short forms of digests and commits.

use std::fmt::Display;
use std::sync::OnceLock;

use anstyle::AnsiColor;
use jiff::Timestamp;
pub use quorate_types::printed_command::quote_for_shell;
use quorate_verify::attestation::CommitHash;

/// The columns that a line must fit, if stdout is no terminal.
pub(crate) const DEFAULT_COLUMNS: usize = 80;
/// Hex digits of a digest or a commit inside a sentence.
pub(crate) const SHORT_HASH_DIGITS: usize = 12;

/// The columns of stdout, if it is a terminal. A process has one stdout, and the program sets this once at its start. As a
/// field of `TextStyle`, it would be a parameter of each function that wraps a line, although most of them use no colour.
pub static STDOUT_COLUMNS: OnceLock<usize> = OnceLock::new();

/// The columns that a line must fit.
pub(crate) fn text_columns() -> usize {
    STDOUT_COLUMNS.get().copied().unwrap_or(DEFAULT_COLUMNS)
}

/// Whether text may be coloured.
#[derive(Debug, Clone, Copy)]
pub struct TextStyle {
    /// Write ANSI colours.
    pub color: bool,
}

impl TextStyle {
    /// `text` in the colour of a result, if there are colours.
    pub(crate) fn paint(self, tone: impl Into<Option<ResultTone>>, text: &str) -> String {
        self.apply(tone.into().map_or_default(ResultTone::style), text)
    }

    pub(crate) fn bold(self, text: &str) -> String {
        self.apply(anstyle::Style::new().bold(), text)
    }

    pub(crate) fn dim(self, text: &str) -> String {
        self.apply(anstyle::Style::new().dimmed(), text)
    }

    pub fn apply(self, style: anstyle::Style, text: &str) -> String {
        if self.color { format!("{style}{text}{style:#}") } else { text.to_owned() }
    }
}

/// How good a result is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ResultTone {
    Good,
    /// Nothing was checked.
    Neutral,
    /// More votes or another attempt may help.
    Pending,
    Bad,
}

impl ResultTone {
    fn style(self) -> anstyle::Style {
        match self {
            Self::Good => AnsiColor::Green.on_default(),
            Self::Neutral | Self::Pending => AnsiColor::Yellow.on_default(),
            Self::Bad => AnsiColor::Red.on_default(),
        }
    }
}

/// The first line of a report: the result in words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ReportHeadline {
    pub mark: ResultTone,
    pub result: String,
}

impl ReportHeadline {
    pub(crate) fn new(mark: ResultTone, result: impl Into<String>) -> Self {
        Self { mark, result: result.into() }
    }

    pub(crate) fn symbol(&self) -> &'static str {
        match self.mark {
            ResultTone::Good => "✓",
            ResultTone::Neutral => "·",
            ResultTone::Pending | ResultTone::Bad => "✗",
        }
    }

    /// The line in a terminal, with the image that the result is about.
    pub(crate) fn to_terminal_line(&self, image: impl Display, style: TextStyle) -> String {
        format!("{}  {image}\n", self.paint(style))
    }

    pub(crate) fn paint(&self, style: TextStyle) -> String {
        style.apply(self.mark.style().bold(), &format!("{} {}", self.symbol(), self.result))
    }
}

/// The first digits of a digest, as a sentence has them.
pub(crate) fn format_short_digest(digest: impl Display) -> String {
    shorten_digests(&digest.to_string())
}

/// The same text with only the first digits of each SHA-256 digest, so that no line breaks inside a digest.
pub fn shorten_digests(text: &str) -> String {
    const SCHEME: &str = "sha256:";
    const DIGEST_DIGITS: usize = 64;

    let mut parts = text.split(SCHEME);
    let mut short = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        short.push_str(SCHEME);
        let digits = part.bytes().take_while(u8::is_ascii_hexdigit).count();
        match (part.get(..SHORT_HASH_DIGITS), part.get(digits..)) {
            (Some(first), Some(rest)) if digits == DIGEST_DIGITS => {
                short.push_str(first);
                short.push('…');
                short.push_str(rest);
            }
            _ => short.push_str(part),
        }
    }

    short
}

/// A commit and its time: the sequence is the committer time in seconds, unless a builder set it otherwise.
pub(crate) fn format_commit(commit: &CommitHash, sequence: u64) -> String {
    let digits: String = commit.as_str().chars().take(SHORT_HASH_DIGITS).collect();
    match sequence_as_time(sequence) {
        Some(time) => format!("commit {digits} of {}", time.strftime("%Y-%m-%d %H:%M UTC")),
        None => format!("commit {digits}, sequence {sequence}"),
    }
}

/// The time of a commit, if its sequence is in the range of such times.
pub(crate) fn sequence_as_time(sequence: u64) -> Option<Timestamp> {
    // Unix times with ten digits: the years 2001 to 2286.
    if !(1_000_000_000..10_000_000_000).contains(&sequence) {
        return None;
    }
    Timestamp::from_second(sequence.try_into().ok()?).ok()
}

/// A shell command that continues in the next line before an option that does not fit.
pub(crate) fn wrap_command(command: &str) -> String {
    // A line end would change a quoted value.
    if command.contains('\'') {
        return command.to_owned();
    }

    let mut parts = command.split(" --");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for option in parts {
        let used_columns = text.lines().last().map_or(0, str::len);
        let fits = used_columns + " -- \\".len() + option.len() <= text_columns();
        text.push_str(if fits { " --" } else { " \\\n  --" });
        text.push_str(option);
    }
    text
}

/// Names in a sentence: `a, b or c`.
pub fn join_with_conjunction(names: &[String], conjunction: &str) -> String {
    match names {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} {conjunction} {last}", first.join(", ")),
    }
}

/// `1 vote`, `2 votes`.
pub fn format_count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Adds a line, broken between words where it does not fit the terminal. Its first line begins with `prefix`, the others
/// are indented by `indent` spaces.
pub(crate) fn push_wrapped_line(text: &mut String, prefix: &str, indent: usize, line: &str) {
    push_line_wrapped_at(text, prefix, indent, line, text_columns());
}

/// Like [`push_wrapped_line`], for a terminal with this number of columns.
pub(crate) fn push_line_wrapped_at(
    text: &mut String,
    prefix: &str,
    indent: usize,
    line: &str,
    columns: usize,
) {
    text.push_str(prefix);
    text.push_str(&wrap_words(line.split(' '), prefix.chars().count(), indent, columns));
    text.push('\n');
}

/// Joins words into lines of at most `columns`. The first line begins after `used` columns, and the others are indented by
/// `indent` spaces. A word that is wider than a line stays whole.
pub fn wrap_words<'a>(
    words: impl Iterator<Item = &'a str>,
    mut used: usize,
    indent: usize,
    columns: usize,
) -> String {
    let mut text = String::new();
    for (number, word) in words.enumerate() {
        let width = word.chars().count();
        if number > 0 && width > 0 && used + 1 + width > columns {
            text.push('\n');
            text.push_str(&" ".repeat(indent));
            used = indent;
        } else if number > 0 {
            text.push(' ');
            used += 1;
        }

        text.push_str(word);
        used += width;
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_digests_are_shortened() {
        let (digest, other) = (format!("sha256:{}", "a1".repeat(32)), "sha256:…, sha256:abc and sha256-x");
        assert_eq!(
            shorten_digests(&format!("`{digest}`, {other}")),
            format!("`sha256:a1a1a1a1a1a1…`, {other}")
        );
        let longer = format!("{digest}0");
        assert_eq!(shorten_digests(&longer), longer);
    }

    #[test]
    fn a_commit_has_a_time_if_its_sequence_is_one() {
        let one: CommitHash = "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392".parse().unwrap();
        assert_eq!(format_commit(&one, 1_763_700_000), "commit 5f1c2d9e8b7a of 2025-11-21 04:40 UTC");
        assert_eq!(format_commit(&one, 7), "commit 5f1c2d9e8b7a, sequence 7");
    }

    #[test]
    fn long_lines_break_between_words() {
        let mut text = String::new();
        push_wrapped_line(&mut text, "- ", 2, &"word ".repeat(20));
        assert!(
            text.lines().count() == 2 && text.lines().all(|line| line.chars().count() <= DEFAULT_COLUMNS)
        );
        assert!(text.lines().nth(1).unwrap().starts_with("  word"), "{text}");
    }
}
