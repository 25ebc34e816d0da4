//! Turns the stderr of a program, such as git, into the cause of an error.

use quorate_types::text::to_printable_line;
use quorate_verify::attestation::remove_url_logins;

/// A long text keeps this many characters at each end. The cause is often last, for example after the banner of an SSH server.
const KEPT_CHARS: usize = 400;

/// All messages in one line of a limited length, without logins.
pub fn describe_messages(stderr: &str) -> String {
    let lines = stderr.lines().map(|line| filter_line(to_printable_line(line).trim()));
    let text = lines.filter(|line| !line.is_empty()).collect::<Vec<_>>().join(" ");

    let omitted_chars = text.chars().count().saturating_sub(2 * KEPT_CHARS);
    if omitted_chars == 0 {
        return text;
    }
    let beginning: String = text.chars().take(KEPT_CHARS).collect();
    let end: String = text.chars().skip(KEPT_CHARS + omitted_chars).collect();
    format!("{beginning} … {end}")
}

/// The refusal of OpenSSH begins with the `USER@HOST` of an SSH address, and a password in that address is a part of `USER`.
fn filter_line(line: &str) -> String {
    let line = remove_url_logins(line);
    let (first_word, rest) = line.split_at(line.find([' ', '/']).unwrap_or(line.len()));
    let address = remove_url_logins(&format!("ssh://{first_word}"));
    format!("{}{rest}", address.trim_start_matches("ssh://"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_stays_without_its_login() {
        for (stderr, expected) in [
            ("", ""),
            (
                "Warning: Permanently added 'host'.\r\ngit@host: Permission denied (publickey).\r\n\nfatal: \u{1b}no\n",
                "Warning: Permanently added 'host'. git@host: Permission denied (publickey). fatal: no",
            ),
            (
                "fatal: could not read Password for 'https://s3cret@host': terminal prompts disabled\nAsk admin@host.",
                "fatal: could not read Password for 'https://host': terminal prompts disabled Ask admin@host.",
            ),
            (
                "fatal: unable to access 'https://me:s3/cret@host/app/': URL rejected",
                "fatal: unable to access 'https://host/app/': URL rejected",
            ),
            ("me:s3cret@host: Permission denied (publickey).", "me@host: Permission denied (publickey)."),
        ] {
            assert_eq!(describe_messages(stderr), expected);
        }
    }

    #[test]
    fn a_long_text_keeps_both_ends() {
        let whole = "é".repeat(2 * KEPT_CHARS);
        assert_eq!(describe_messages(&whole), whole);

        let text = describe_messages(&format!("first\n{whole}\nHost key verification failed."));
        assert!(text.starts_with("first é") && text.ends_with("é Host key verification failed."), "{text}");
        assert_eq!(text.chars().count(), 2 * KEPT_CHARS + " … ".chars().count());
    }
}
