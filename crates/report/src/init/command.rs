//! The commands that run `init` again. They keep the options of this run.

use std::fmt;
use std::path::Path;

use quorate_init::{BuildMethod, GeneratedFile, SettingOption};

use super::shorten_copy_path;
use crate::style::quote_for_shell;

/// The options that a further image cannot take from the existing files.
const PROJECT_OPTIONS: [&str; 6] =
    ["--forge", "--source-uri", "--branch", "--git-tags", "--image-tags", "--job-image"];

/// A command line of `init`.
#[derive(Clone)]
pub struct InitCommand {
    options: Vec<(&'static str, String)>,
    is_offline: bool,
    /// Whether the command has options that the user did not type as such.
    has_answers: bool,
}

impl InitCommand {
    pub fn new(is_offline: bool) -> Self {
        Self { options: Vec::new(), is_offline, has_answers: false }
    }

    /// Adds an option once for each value.
    pub fn with_values(
        mut self,
        option: &'static str,
        values: impl IntoIterator<Item = impl ToString>,
    ) -> Self {
        self.options.extend(values.into_iter().map(|value| (option, value.to_string())));
        self
    }

    pub fn set(&mut self, option: &'static str, value: &str) {
        self.has_answers = true;
        self.remove(option);
        self.options.push((option, value.to_owned()));
    }

    pub fn remove(&mut self, option: &str) {
        self.options.retain(|(name, _)| *name != option);
    }

    /// This command with an option for each guess. `None` if the run had neither a guess nor an answer.
    pub(super) fn with_guesses<'a>(
        &self,
        guesses: impl IntoIterator<Item = &'a (SettingOption, String)>,
    ) -> Option<Self> {
        let mut command = self.clone();
        for (option, value) in guesses {
            command.set(option.as_str(), value);
        }
        command.has_answers.then_some(command)
    }

    /// This command without the options that describe its image.
    pub(super) fn to_further_image(&self) -> Self {
        let mut command = self.clone();
        command.options.retain(|(name, _)| PROJECT_OPTIONS.contains(name));
        command
    }
}

impl fmt::Display for InitCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_offline { "quorate init --offline" } else { "quorate init" })?;
        self.options.iter().try_for_each(|(option, value)| write!(f, " {option} {}", quote_for_shell(value)))
    }
}

/// A run of `init`, and the files that it wrote.
#[derive(Clone, Copy)]
pub struct InitRun<'a> {
    pub command: &'a InitCommand,
    pub build: &'a BuildMethod,
    pub checkout_root: &'a Path,
    pub written_files: &'a [GeneratedFile],
    /// Whether a question has shown the settings.
    pub has_reviewed_settings: bool,
}

impl InitRun<'_> {
    /// The shell command that repeats this run with one more option. `init` overwrites no file, so it removes them first.
    pub(super) fn format_restart(&self, option: &'static str, value: &str) -> String {
        let mut command = self.command.clone();
        command.set(option, value);

        let to_word = |file: &GeneratedFile| {
            quote_for_shell(&self.checkout_root.join(shorten_copy_path(&file.path)).display().to_string())
        };
        let mut paths: Vec<String> = self.written_files.iter().map(to_word).collect();
        paths.dedup();
        if paths.is_empty() { command.to_string() } else { format!("rm -r {} && {command}", paths.join(" ")) }
    }
}
