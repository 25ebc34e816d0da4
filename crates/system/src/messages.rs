//! The channel for text that a user reads while a command runs.

use quorate_types::text::to_printable_line;

/// How important a message is. `--quiet` drops all but warnings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MessageLevel {
    Progress,
    Note,
    Warning,
}

/// A receiver of messages. It adds labels such as `warning:`, so no text has one.
pub trait Messages {
    fn send_message(&self, level: MessageLevel, text: &str);

    /// Reports the step that the command has reached.
    fn progress(&self, text: &str) {
        self.send_message(MessageLevel::Progress, text);
    }

    /// Reports a fact that a user may ignore.
    fn note(&self, text: &str) {
        self.send_message(MessageLevel::Note, text);
    }

    /// Reports a risk.
    fn warn(&self, text: &str) {
        self.send_message(MessageLevel::Warning, text);
    }
}

/// Drops each message.
pub struct NoMessages;

impl Messages for NoMessages {
    fn send_message(&self, _: MessageLevel, _: &str) {}
}

/// Passes each message on as one printable line, because it may quote a build or a git repository.
pub struct PrintableLines<'a, M>(pub &'a M);

impl<M: Messages> Messages for PrintableLines<'_, M> {
    fn send_message(&self, level: MessageLevel, text: &str) {
        self.0.send_message(level, &to_printable_line(text));
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    impl Messages for RefCell<Vec<String>> {
        fn send_message(&self, _: MessageLevel, text: &str) {
            self.borrow_mut().push(text.to_owned());
        }
    }

    #[test]
    fn foreign_text_stays_on_its_line() {
        let received = RefCell::new(Vec::new());

        let messages = PrintableLines(&received);
        messages.progress("building v1");
        messages.note("one\nwarning: two");
        messages.warn("a risk");

        assert_eq!(received.take(), ["building v1", "one warning: two", "a risk"]);
    }
}
