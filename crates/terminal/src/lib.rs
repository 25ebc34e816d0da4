//! The terminal: results on stdout, messages on stderr. No other crate prints.
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod progress;
mod width;

use std::fmt::Write as _;
use std::io::{IsTerminal as _, Write as _};

use anstyle::AnsiColor;
use quorate_report::style::{STDOUT_COLUMNS, TextStyle};
use quorate_system::ci;
use quorate_system::messages::{MessageLevel, Messages};
use quorate_types::error::Error;
use quorate_types::text::strip_hidden_chars;
use quorate_types::url_login::remove_logins_from_text;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// When to colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum ColorChoice {
    /// On a terminal, unless `NO_COLOR` is set
    #[default]
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

/// The output settings of a run.
#[derive(Debug, Clone, Copy)]
#[allow(clippy::struct_excessive_bools, reason = "the four settings are independent")]
pub struct Printer {
    quiet: bool,
    color_stdout: bool,
    color_stderr: bool,
    ci: bool,
}

impl Printer {
    /// Creates a printer. `quiet` drops messages, but never results, warnings or errors. With `ci`, text that a CI
    /// runner would execute as a command is neutralized; only errors become annotations.
    pub fn new(color: ColorChoice, quiet: bool, ci: bool) -> Self {
        let uses_color = |terminal: bool| match color {
            ColorChoice::Always => true,
            ColorChoice::Never => false,
            ColorChoice::Auto => {
                terminal && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
            }
        };

        Self {
            quiet,
            color_stdout: uses_color(std::io::stdout().is_terminal()),
            color_stderr: uses_color(std::io::stderr().is_terminal()),
            ci,
        }
    }

    /// From now on, prints one line to stderr for each request to a registry, each retry, and each started program.
    pub fn enable_tracing(&self) {
        let lines = tracing_subscriber::fmt::layer()
            .with_writer(std::io::stderr)
            .with_ansi(self.color_stderr)
            .without_time()
            .with_level(false)
            .with_target(false);

        // The target is a prefix, so it also matches the internal crates, such as `quorate_clients`.
        let own_events = Targets::new().with_target("quorate", LevelFilter::DEBUG);
        let _ = tracing_subscriber::registry().with(lines).with(own_events).try_init();
    }

    /// Whether results may be coloured.
    pub fn uses_color(&self) -> bool {
        self.color_stdout
    }

    /// Prints a result and a newline.
    ///
    /// # Errors
    /// When stdout is closed. The run has failed then, whatever its result is.
    pub fn print_result(&self, text: &str) -> std::io::Result<()> {
        let mut text = self.neutralize_in_ci(text);
        if let Some(columns) = width::terminal_columns(std::io::stdout()) {
            text = width::fit_headline(&text, columns);
        }
        if !text.ends_with('\n') {
            text.push('\n');
        }

        self.print_bytes(text.as_bytes())
    }

    /// Prints bytes unchanged.
    ///
    /// # Errors
    /// When stdout is closed.
    #[allow(clippy::unused_self, reason = "all output goes through a printer")]
    pub fn print_bytes(&self, bytes: &[u8]) -> std::io::Result<()> {
        progress::clear_progress();
        let mut out = std::io::stdout().lock();
        out.write_all(bytes)?;
        out.flush()
    }

    fn neutralize_in_ci(self, text: &str) -> String {
        if self.ci { ci::neutralize_runner_commands(text) } else { text.to_owned() }
    }

    /// Shows progress on a terminal for as long as this future is polled.
    pub async fn show_progress(self) {
        let dumb = std::env::var_os("TERM").is_none_or(|term| term == "dumb");
        if !self.quiet && !self.ci && !dumb && std::io::stderr().is_terminal() {
            progress::show_progress().await;
        }
    }

    /// Prints a message, unless the printer is quiet.
    pub fn print_message(&self, text: &str) {
        if !self.quiet {
            self.write_message(text);
        }
    }

    /// Prints a note, unless the printer is quiet.
    pub fn print_note(self, text: &str) {
        self.print_message(&format!("note: {}", self.wrap_after("note: ", text)));
    }

    /// Prints a warning, also if the printer is quiet: a job that hides its progress must still learn of a risk.
    pub fn print_warning(self, text: &str) {
        self.write_message(&format!("warning: {}", self.wrap_after("warning: ", text)));
    }

    /// Like an error, a message can repeat a value that the user has put into the wrong option.
    fn write_message(self, text: &str) {
        write_stderr(&self.neutralize_in_ci(&remove_logins_from_text(text)));
    }

    /// Asks a question and waits for a line of input; `None` at the end of the input. Only call this if
    /// [`is_interactive`].
    ///
    /// # Errors
    /// When stdin cannot be read.
    #[allow(clippy::unused_self, reason = "all output goes through a printer")]
    pub fn prompt(&self, question: &str) -> std::io::Result<Option<String>> {
        // Stderr is not locked while waiting, so that an interrupt can be reported.
        write!(std::io::stderr(), "{} ", strip_hidden_chars(question))?;

        let mut answer = String::new();
        let read = std::io::stdin().read_line(&mut answer)?;
        Ok((read > 0).then(|| answer.trim().to_owned()))
    }

    /// Whether a person sees results and messages on one screen.
    pub fn shows_both_streams(self) -> bool {
        !self.quiet && std::io::stdout().is_terminal() && std::io::stderr().is_terminal()
    }

    /// The width to which messages are wrapped. `None` if stderr is not a terminal.
    pub fn message_columns(self) -> Option<usize> {
        // A CI runner would execute a command at the start of a new line.
        if self.ci { None } else { width::terminal_columns(std::io::stderr()) }
    }

    /// A message that follows `label`, broken between words to fit the terminal.
    fn wrap_after(self, label: &str, message: &str) -> String {
        match self.message_columns() {
            Some(columns) => width::wrap_first_line(message, label.len(), columns),
            None => message.to_owned(),
        }
    }

    /// Prints an error, its causes and its hints.
    pub fn print_error(&self, error: &Error) {
        let label =
            TextStyle { color: self.color_stderr }.apply(AnsiColor::Red.on_default().bold(), "error:");
        let wrap_after = |label: &str, message: &str| self.wrap_after(label, &strip_hidden_chars(message));

        let mut text = format!("{label} {}", wrap_after("error: ", &error.to_string()));
        for cause in error.causes() {
            let _ = write!(text, "\n  caused by: {}", wrap_after("  caused by: ", &cause));
        }
        let hints = error.hints();
        if !hints.is_empty() {
            text.push('\n');
        }
        for hint in hints {
            let _ = write!(text, "\nhint: {}", wrap_after("hint: ", &hint.to_string()));
        }

        write_stderr(&self.neutralize_in_ci(&text));
        if self.ci {
            write_stderr(&ci::format_error_annotation(error));
        }
    }
}

impl Messages for Printer {
    fn send_message(&self, level: MessageLevel, text: &str) {
        match level {
            MessageLevel::Progress => self.print_message(text),
            MessageLevel::Note => self.print_note(text),
            MessageLevel::Warning => self.print_warning(text),
        }
    }
}

/// Lets reports use the width of stdout, if it is a terminal.
pub fn fit_reports_to_stdout() {
    if let Some(columns) = width::terminal_columns(std::io::stdout()) {
        let _ = STDOUT_COLUMNS.set(columns);
    }
}

/// Whether a person can read stderr and type an answer.
pub fn is_interactive() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

fn write_stderr(text: &str) {
    progress::clear_progress();
    // If stderr is closed, there is no other place to report that.
    let _ = writeln!(std::io::stderr().lock(), "{text}");
}
