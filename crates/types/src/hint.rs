//! The next steps that an error advises.

use std::fmt;

use crate::printed_command::{PrintedCommand, UserOptions};
use crate::url_login::remove_logins_from_text;

/// One next step. Its text has no login of a URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hint {
    start: String,
    ending: Option<HintEnding>,
}

/// The end of a hint. Only the command line knows what the user has typed, so it completes the ending later.
#[derive(Debug, Clone, PartialEq, Eq)]
enum HintEnding {
    Command(PrintedCommand),
    /// An option that the user's command lacks.
    MissingOption {
        name: &'static str,
        value: String,
    },
}

impl Hint {
    /// A hint that ends with a command.
    pub fn with_command(start: impl Into<String>, command: PrintedCommand) -> Self {
        Self { ending: Some(HintEnding::Command(command)), ..Self::from(start) }
    }

    /// A hint that ends with the advice to add an option. `start` states when to do that.
    pub fn with_missing_option(start: impl Into<String>, name: &'static str, value: String) -> Self {
        Self { ending: Some(HintEnding::MissingOption { name, value }), ..Self::from(start) }
    }

    /// Gives the command at the end the options of the user.
    pub(crate) fn with_user_options(self, options: &UserOptions) -> Self {
        match self.ending {
            Some(HintEnding::Command(command)) => (self.start + &options.format(command)).into(),
            _ => self,
        }
    }

    /// Replaces the advice to add an option, if `advise` returns other advice for its name and value.
    pub fn replace_missing_option(self, advise: impl FnOnce(&'static str, &str) -> Option<String>) -> Self {
        let Some(HintEnding::MissingOption { name, value }) = &self.ending else { return self };
        match advise(name, value) {
            Some(advice) => (self.start + &advice).into(),
            None => self,
        }
    }
}

impl<T: Into<String>> From<T> for Hint {
    fn from(text: T) -> Self {
        // `Debug` prints this field, as when the `main` of a caller returns an error.
        Self { start: remove_logins_from_text(&text.into()), ending: None }
    }
}

impl fmt::Display for Hint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ending = match &self.ending {
            None => String::new(),
            Some(HintEnding::Command(command)) => command.to_string(),
            // On its own line, the option fits a terminal.
            Some(HintEnding::MissingOption { name, value }) => format!("add this option:\n{name} {value}"),
        };
        f.write_str(&remove_logins_from_text(&format!("{}{ending}", self.start)))
    }
}
