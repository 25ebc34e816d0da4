//! The commands that hints and reports print for the user to run.
//!
//! Code that suggests a command only states its subcommand and its own arguments, as a [`PrintedCommand`].
//! [`UserOptions::complete`] adds the options that the user needs to reach the same registry and the same verdict. The
//! command in [the hint of an error](crate::error::Error::hint_with_command) gets them at the end of the run.

use std::fmt::{self, Display};

/// Stands for the file of a key that only the user knows.
pub const KEY_PLACEHOLDER: &str = "KEY_FILE";

/// A command of `quorate`. It is displayed as one line for a shell, with each word quoted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrintedCommand {
    /// Such as `promote` or `policy withdraw`.
    subcommand: &'static str,
    arguments: Vec<String>,
    options: Vec<CommandOption>,
}

/// An option with its dashes, and its value unless it is a switch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandOption {
    pub name: &'static str,
    pub value: Option<String>,
}

impl PrintedCommand {
    /// A subcommand with its first argument.
    pub fn new(subcommand: &'static str, argument: impl Display) -> Self {
        Self::without_arguments(subcommand).with_arguments([argument])
    }

    pub fn without_arguments(subcommand: &'static str) -> Self {
        Self { subcommand, arguments: Vec::new(), options: Vec::new() }
    }

    pub fn with_arguments(mut self, arguments: impl IntoIterator<Item = impl Display>) -> Self {
        self.arguments.extend(arguments.into_iter().map(|argument| argument.to_string()));
        self
    }

    pub fn with_option(self, name: &'static str, value: impl Display) -> Self {
        self.with_options(name, [value])
    }

    /// Adds the option once for each value, so not at all for `None`.
    pub fn with_options(
        mut self,
        name: &'static str,
        values: impl IntoIterator<Item = impl Display>,
    ) -> Self {
        self.options
            .extend(values.into_iter().map(|value| CommandOption { name, value: Some(value.to_string()) }));
        self
    }

    pub fn with_switch(mut self, name: &'static str) -> Self {
        self.options.push(CommandOption { name, value: None });
        self
    }
}

impl Display for PrintedCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "quorate {}", self.subcommand)?;
        self.arguments.iter().try_for_each(|argument| write!(f, " {}", quote_for_shell(argument)))?;
        self.options.iter().try_for_each(|option| write!(f, " {option}"))
    }
}

impl Display for CommandOption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            None => f.write_str(self.name),
            // As a word of its own, such a value would be read as an option.
            Some(value) if value.starts_with('-') => write!(f, "{}={}", self.name, quote_for_shell(value)),
            Some(value) => write!(f, "{} {}", self.name, quote_for_shell(value)),
        }
    }
}

/// The options for the connection and the policy that the user has typed. Variables need no copy, because the next
/// command gets them too.
#[derive(Debug, Clone)]
pub struct UserOptions {
    options: Vec<CommandOption>,
    /// The options that only `verify` and `audit` get.
    for_checks: Vec<CommandOption>,
    /// The values of `--release-log-key`, for a repository that has a release log.
    log_keys: Vec<String>,
    /// Whether a subcommand has an option.
    is_accepted: fn(&str, &str) -> bool,
}

impl Default for UserOptions {
    fn default() -> Self {
        Self::new(Vec::new(), |_, _| false)
    }
}

impl UserOptions {
    pub fn new(options: Vec<CommandOption>, is_accepted: fn(&str, &str) -> bool) -> Self {
        Self { options, for_checks: Vec::new(), log_keys: vec![KEY_PLACEHOLDER.to_owned()], is_accepted }
    }

    /// Adds an option that only `verify` and `audit` get.
    pub fn with_option_for_checks(mut self, name: &'static str, value: String) -> Self {
        self.for_checks.push(CommandOption { name, value: Some(value) });
        self
    }

    /// Adds a switch that only `verify` and `audit` get.
    pub fn with_switch_for_checks(mut self, name: &'static str) -> Self {
        self.for_checks.push(CommandOption { name, value: None });
        self
    }

    /// Replaces the placeholder for the keys of the release logs. The list is empty if a variable has them.
    pub fn with_log_keys(self, log_keys: Vec<String>) -> Self {
        Self { log_keys, ..self }
    }

    pub fn log_keys(&self) -> &[String] {
        &self.log_keys
    }

    /// Adds each option that the subcommand accepts, unless the command has its own value for it.
    pub fn complete(&self, mut command: PrintedCommand) -> PrintedCommand {
        let is_missing = |option: &&CommandOption| {
            command.options.iter().all(|own| own.name != option.name)
                && (self.is_accepted)(command.subcommand, option.name)
        };
        let for_checks = self.for_checks.iter().filter(|_| matches!(command.subcommand, "verify" | "audit"));
        let missing: Vec<CommandOption> =
            for_checks.chain(&self.options).filter(is_missing).cloned().collect();

        command.options.extend(missing);
        command
    }

    /// The complete command, as one line for a shell.
    pub fn format(&self, command: PrintedCommand) -> String {
        self.complete(command).to_string()
    }
}

/// Text as one word of a shell command.
pub fn quote_for_shell(text: &str) -> String {
    if !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:@,".contains(c)) {
        return text.to_owned();
    }

    format!("'{}'", text.replace('\'', "'\\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_word_stays_one_word() {
        let command = PrintedCommand::new("compare", "my image.tar")
            .with_arguments(["$(id)"])
            .with_option("--target", "-it's")
            .with_options("--to", None::<&str>)
            .with_switch("--dry-run");
        assert_eq!(
            command.to_string(),
            r"quorate compare 'my image.tar' '$(id)' --target='-it'\''s' --dry-run"
        );
    }

    #[test]
    fn a_command_gets_the_options_that_it_accepts_and_lacks() {
        let typed = [("--tls", "a"), ("--tls", "b"), ("--quorum", "2"), ("--votes-from", "c")];
        let typed = typed.map(|(name, value)| CommandOption { name, value: Some(value.to_owned()) });
        let options = UserOptions::new(typed.into(), |_, name| name != "--votes-from")
            .with_option_for_checks("--policy", "quorate.toml".to_owned());

        assert_eq!(
            options.format(PrintedCommand::new("verify", "app:1").with_option("--quorum", 3)),
            "quorate verify app:1 --quorum 3 --policy quorate.toml --tls a --tls b"
        );
    }
}
