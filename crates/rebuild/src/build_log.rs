//! The end of the log of a failed build. The code that was built controls its content.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;

use quorate_types::text::strip_hidden_chars;

/// The lines are searched in so many bytes at the end of the log.
const SEARCHED_BYTES: u64 = 32 << 10;
const MAX_SHOWN_LINES: usize = 20;
/// A current Nix prints a trace of about 20 lines after the message of git or ssh.
const MAX_LINES_OF_NIX_ERROR: usize = 60;

/// The whole lines in the last `bytes` of a log.
pub(crate) fn read_log_tail(log: &Path, bytes: u64) -> io::Result<String> {
    let mut log = File::open(log)?;
    let start = log.seek(SeekFrom::Start(log.metadata()?.len().saturating_sub(bytes)))?;
    let mut end = Vec::new();
    log.take(bytes).read_to_end(&mut end)?;

    let end = String::from_utf8_lossy(&end);
    Ok(if start == 0 { &end } else { end.split_once('\n').map_or("", |(_, whole)| whole) }.to_owned())
}

/// The last lines of a log, safe to print.
pub(crate) fn read_last_lines(log: &Path) -> io::Result<Vec<String>> {
    read_lines_at_end(log, MAX_SHOWN_LINES)
}

/// The last lines of a log of Nix, among which is the cause of its error.
pub(crate) fn read_nix_error(log: &Path) -> io::Result<Vec<String>> {
    read_lines_at_end(log, MAX_LINES_OF_NIX_ERROR)
}

fn read_lines_at_end(log: &Path, count: usize) -> io::Result<Vec<String>> {
    let end = remove_colors(&read_log_tail(log, SEARCHED_BYTES)?);
    // A progress bar ends its lines with a carriage return.
    let whole = end.lines().filter_map(|line| line.trim_end().rsplit('\r').next());
    let shown = whole.filter(|line| !line.is_empty() && !is_stack_frame(line));
    let mut lines: Vec<String> = shown.map(|line| strip_hidden_chars(&line.replace('\t', "    "))).collect();
    Ok(lines.split_off(lines.len().saturating_sub(count)))
}

/// Removes the sequences that set colours. Maven and Nix 2.8 print them even into a file.
pub(crate) fn remove_colors(text: &str) -> String {
    let is_parameter = |c: char| c.is_ascii_digit() || c == ';';
    let mut parts = text.split("\u{1b}[");
    let first = parts.next();
    let rest = parts.map(|part| part.trim_start_matches(is_parameter).strip_prefix('m').unwrap_or(part));
    first.into_iter().chain(rest).collect()
}

/// The frames of Java and Node.js would push the message of their exception out of the shown lines.
fn is_stack_frame(line: &str) -> bool {
    line.starts_with([' ', '\t']) && line.trim_start().starts_with("at ") && line.ends_with(')')
}

/// The last error of Nix. An excerpt of the source, or the log of a step, may follow it.
pub(crate) fn find_nix_error(lines: &[String]) -> Option<&str> {
    lines.iter().rev().find_map(|line| line.trim_start().strip_prefix("error: "))
}

/// The lines `error:` and `hint:` with which a build script has failed. Messages of its clean-up may follow them.
pub(crate) fn find_script_failure(lines: &[String]) -> Option<(&str, &str)> {
    let at = lines.iter().rposition(|line| line.starts_with("error: "))?;
    Some((lines.get(at)?, lines.get(at + 1)?.strip_prefix("hint: ")?))
}

/// The program in a shell's message `sh: 1: make: not found`.
pub(crate) fn find_missing_program(lines: &[String]) -> Option<&str> {
    lines.iter().rev().find_map(|line| {
        let before = line.strip_suffix(": not found").or_else(|| line.strip_suffix(": command not found"))?;
        before.rsplit(": ").next().filter(|name| !name.contains('/'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn last_lines(log: &str) -> Vec<String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, log).unwrap();
        read_last_lines(file.path()).unwrap()
    }

    #[test]
    fn only_whole_and_printable_lines_are_shown() {
        let frames = "\tat org.example.Main.run(Main.java:1)\n".repeat(50);
        let log = format!(
            "{}\n10%\r100%\r\n\n\u{1b}[1;31mError: \u{1b}no file\n\u{1b}[0m\n{frames}",
            "x".repeat(40_000)
        );
        assert_eq!(last_lines(&log), ["100%", "Error: no file"]);
        let numbers: Vec<String> = (0..30).map(|number| number.to_string()).collect();
        assert_eq!(last_lines(&numbers.join("\n")), numbers[10..]);
    }

    #[test]
    fn the_messages_of_dash_and_bash_name_a_missing_program() {
        for line in ["sh: 1: make: not found", "./build: line 3: make: command not found"] {
            assert_eq!(find_missing_program(&[line.to_owned(), "exit".to_owned()]), Some("make"));
        }
        assert_eq!(find_missing_program(&["sh: 1: /root/tool: not found".to_owned()]), None);
    }
}
