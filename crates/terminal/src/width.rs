//! Fits results and errors to the width of a terminal, so that no line breaks inside a digest or an option.

use std::os::fd::AsFd;

use quorate_report::style::{shorten_digests, wrap_words};

/// The columns of a terminal. `None` for a file or a pipe, which gets all text unchanged.
pub(super) fn terminal_columns(stream: impl AsFd) -> Option<usize> {
    rustix::termios::tcgetwinsize(stream).ok().map(|size| usize::from(size.ws_col)).filter(|width| *width > 0)
}

/// Shortens the digest in a headline that is too wide, if a later line has only this digest.
pub(super) fn fit_headline(text: &str, columns: usize) -> String {
    let Some((headline, rest)) = text.split_once('\n') else { return text.to_owned() };
    let is_repeated = |(_, digest)| rest.lines().any(|line| line.trim() == digest);
    if headline.chars().count() > columns && headline.rsplit_once('@').is_some_and(is_repeated) {
        format!("{}\n{rest}", shorten_digests(headline))
    } else {
        text.to_owned()
    }
}

/// Breaks the first line of a message between words. It begins after `used` columns. Further lines are meant to be
/// copied, and stay as they are. So does a word that is wider than the terminal, such as a reference with a digest.
pub(super) fn wrap_first_line(message: &str, used: usize, columns: usize) -> String {
    const INDENT: usize = 2;

    let (first, rest) = message.split_at(message.find('\n').unwrap_or(message.len()));
    wrap_words(split_words(first), used, INDENT, columns) + rest
}

/// The words of a line. A command between backticks is one word.
fn split_words(line: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    line.split(move |letter| {
        is_code ^= letter == '`';
        letter == ' ' && !is_code
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_digest() -> String {
        format!("sha256:{}", "a1".repeat(32))
    }

    #[test]
    fn a_headline_is_shortened_only_if_no_digest_is_lost() {
        let headline = format!("✓ approved  ghcr.io/acme/app@{}\n", sample_digest());
        let report = format!("{headline}  {}\n", sample_digest());
        let short = format!("✓ approved  ghcr.io/acme/app@sha256:a1a1a1a1a1a1…\n  {}\n", sample_digest());
        assert_eq!(fit_headline(&report, 80), short);
        assert_eq!(fit_headline(&report, 120), report);
        assert_eq!(fit_headline(&headline, 80), headline);
    }

    #[test]
    fn messages_break_between_words_and_outside_of_commands() {
        assert_eq!(
            wrap_first_line("then run `quorate attest` again", 6, 24),
            "then run\n  `quorate attest` again"
        );
        assert_eq!(
            wrap_first_line("add this:\n--adopt a b c d e f", 6, 16),
            "add this:\n--adopt a b c d e f"
        );
        let missing = format!("no image `ghcr.io/acme/app@{}`", sample_digest());
        assert_eq!(
            wrap_first_line(&missing, 7, 80),
            format!("no image\n  `ghcr.io/acme/app@{}`", sample_digest())
        );
        assert_eq!(wrap_first_line(&missing, 7, 120), missing);
    }
}
