//! The command line as the user typed it, for hints that print the next command.

use std::ffi::OsString;
use std::fmt::Display;
use std::path::Path;
use std::sync::OnceLock;

use clap::builder::{BoolishValueParser, TypedValueParser as _};
use quorate_report::printed_command::{CommandOption, UserOptions};
use quorate_report::style::quote_for_shell;
use quorate_system::files;
use quorate_types::oci::Reference;

use super::option_files::format_path;
use super::value_parsers::parse_image_name;
use super::variables::is_variable_set;

/// The options that another command needs to reach the same registry and the same verdict.
const SHARED_OPTIONS: [&str; 16] = [
    "--policy",
    "--policy-ref",
    "--policy-digest",
    "--trust",
    "--trusted-root",
    "--tuf-url",
    "--tuf-root",
    "--votes-from",
    "--quorum",
    "--environment",
    "--plain-http",
    "--tls",
    "--ca-file",
    "--token-realm",
    "--creds",
    "--creds-env",
];
/// Like [`SHARED_OPTIONS`], but without a value.
const SHARED_SWITCHES: [&str; 2] = ["--fetch-policy", "--offline"];

/// Whether a subcommand has an option. Only the root of the command line knows all subcommands.
type HasOption = fn(&str, &str) -> bool;

/// The arguments after the name of the program.
#[derive(Clone)]
pub(super) struct TypedCommand {
    /// Empty if an argument is not UTF-8.
    words: Vec<String>,
    /// Set if the policy was fetched without an option.
    uses_default_branch: OnceLock<()>,
    /// Set if the cluster file has projects.
    has_projects: OnceLock<()>,
    has_option: HasOption,
}

impl TypedCommand {
    pub(super) fn new(arguments: &[OsString], has_option: HasOption) -> Self {
        let words: Option<Vec<String>> =
            arguments.iter().skip(1).map(|word| word.to_str().map(str::to_owned)).collect();
        Self::from_words(words.unwrap_or_default(), has_option)
    }

    fn from_words(words: Vec<String>, has_option: HasOption) -> Self {
        Self { words, uses_default_branch: OnceLock::new(), has_projects: OnceLock::new(), has_option }
    }

    /// From now on, printed checks get `--fetch-policy` instead of the policy in the current folder.
    pub(super) fn use_default_branch(&self) {
        let _ = self.uses_default_branch.set(());
    }

    /// From now on, printed checks do not get the policy in the current folder.
    pub(super) fn leave_policy_to_projects(&self) {
        let _ = self.has_projects.set(());
    }

    /// The options that each printed command gets, if it accepts them.
    pub(super) fn to_user_options(&self) -> UserOptions {
        let mut options = Vec::new();
        for (name, value) in list_options(&self.words).filter(|(name, value)| !may_be_secret(name, value)) {
            if let Some(name) = SHARED_OPTIONS.into_iter().find(|shared| *shared == name) {
                options.push(CommandOption { name, value: Some(value.to_owned()) });
            }
        }

        let switches = SHARED_SWITCHES.into_iter().filter(|name| self.has_switch(name));
        options.extend(switches.map(|name| CommandOption { name, value: None }));

        let options = UserOptions::new(options, self.has_option);
        self.add_log_keys(self.add_options_for_checks(options))
    }

    fn add_options_for_checks(&self, mut options: UserOptions) -> UserOptions {
        // A check has no default policy, unlike the running command.
        let has_policy = ["QUORATE_POLICY", "QUORATE_POLICY_REF"].into_iter().any(is_variable_set)
            || !self.list_values(&["--policy", "--policy-ref"]).is_empty()
            || self.has_switch("--fetch-policy")
            || is_switched_on("QUORATE_FETCH_POLICY")
            || self.has_projects.get().is_some();
        if self.uses_default_branch.get().is_some() {
            options = options.with_switch_for_checks("--fetch-policy");
        } else if !has_policy && let Some(policy) = files::find_default_policy() {
            options = options.with_option_for_checks("--policy", format_path(&policy));
        }

        for name in ["--cluster", "--votes"] {
            for value in self.list_values(&[name]) {
                options = options.with_option_for_checks(name, value.to_owned());
            }
        }
        options
    }

    fn add_log_keys(&self, options: UserOptions) -> UserOptions {
        let keys = self.list_values(&["--release-log-key"]);
        let are_known = !keys.is_empty() || is_variable_set("QUORATE_RELEASE_LOG_KEY");
        if !are_known || keys.iter().any(|key| may_be_secret("--release-log-key", key)) {
            return options;
        }
        options.with_log_keys(keys.into_iter().map(str::to_owned).collect())
    }

    /// The command line with the name of the program.
    pub(super) fn list_arguments(&self) -> impl Iterator<Item = &str> {
        ["quorate"].into_iter().chain(self.words.iter().map(String::as_str))
    }

    fn has_switch(&self, name: &str) -> bool {
        self.words.iter().any(|word| word == name)
    }

    /// The values of the options with one of these names.
    pub(super) fn list_values(&self, names: &[&str]) -> Vec<&str> {
        list_options(&self.words).filter(|(name, _)| names.contains(name)).map(|(_, value)| value).collect()
    }

    /// The words, unless one of them may be a secret.
    fn to_printable_words(&self) -> Option<&[String]> {
        let has_secret = list_options(&self.words).any(|(name, value)| may_be_secret(name, value));
        (!has_secret && !self.words.is_empty()).then_some(&self.words)
    }

    /// This command with further options.
    pub(super) fn with_options(&self, options: &[impl AsRef<str>]) -> Option<String> {
        let words = self.to_printable_words()?;
        let end_of_options = words.iter().position(|word| word == "--").unwrap_or(words.len());
        let (before, after) = words.split_at(end_of_options);

        let options = options.iter().map(AsRef::as_ref);
        let before = before.iter().map(String::as_str);
        Some(format_command(before.chain(options).chain(after.iter().map(String::as_str))))
    }

    /// This command with another value for an option, or without the option.
    pub(super) fn with_replaced_option(&self, name: &str, value: Option<&str>) -> Option<String> {
        let replacement: Vec<&str> = value.into_iter().flat_map(|value| [name, value]).collect();
        self.without_option(name).with_options(&replacement)
    }

    /// This command without an option that takes a value.
    pub(super) fn without_option(&self, name: &str) -> Self {
        let mut kept = Vec::new();
        let mut words = self.words.iter();
        while let Some(word) = words.next() {
            if word == name {
                words.next();
            } else if word.split_once('=').is_none_or(|(option, _)| option != name) {
                kept.push(word.clone());
            }
        }
        Self::from_words(kept, self.has_option)
    }

    pub(super) fn without_switch(&self, name: &str) -> Self {
        Self::from_words(self.words.iter().filter(|word| *word != name).cloned().collect(), self.has_option)
    }

    /// This command with a further argument before the typed argument `next`.
    pub(super) fn with_argument_before(&self, next: &str, argument: &str) -> Option<Self> {
        let mut words = self.words.clone();
        words.insert(words.iter().position(|word| word == next)?, argument.to_owned());
        Some(Self::from_words(words, self.has_option))
    }

    /// The `promote` command for a step of this command. It gets the `own` options, and the typed ones that affect its verdict.
    pub(super) fn to_promotion(&self, image: &impl Display, own: &[(&str, String)]) -> Self {
        let is_kept =
            |name: &str| SHARED_OPTIONS.contains(&name) || ["--adopt", "--release-log-key"].contains(&name);
        let kept = list_options(&self.words).filter(|(name, _)| is_kept(name));
        let options = own.iter().map(|(name, value)| (*name, value.as_str())).chain(kept);

        let mut words = vec!["promote".to_owned(), image.to_string()];
        words.extend(options.flat_map(|(name, value)| [name, value]).map(str::to_owned));
        words.extend(SHARED_SWITCHES.into_iter().filter(|name| self.has_switch(name)).map(str::to_owned));
        Self::from_words(words, self.has_option)
    }

    /// This command for another image, with further options.
    pub(super) fn with_image(
        &self,
        typed: &Reference,
        other: &impl Display,
        options: &[&str],
    ) -> Option<String> {
        let is_image = |word: &str| parse_image_name::<Reference>(word).is_ok_and(|image| image == *typed);
        let words =
            self.words.iter().map(|word| if is_image(word) { other.to_string() } else { word.clone() });
        Self::from_words(words.collect(), self.has_option).with_options(options)
    }
}

/// Whether a variable turns a switch on.
pub(super) fn is_switched_on(variable: &str) -> bool {
    let parse =
        |value: OsString| BoolishValueParser::new().parse_ref(&clap::Command::default(), None, &value);
    std::env::var_os(variable).is_some_and(|value| parse(value).unwrap_or_default())
}

/// Advice with its command, if that can be printed.
pub(super) fn append_command(advice: &str, command: Option<String>) -> String {
    command.map_or_else(|| advice.to_owned(), |command| format!("{advice}:\n{command}"))
}

fn format_command<'a>(words: impl Iterator<Item = &'a str>) -> String {
    words.fold("quorate".to_owned(), |text, word| text + " " + &quote_for_shell(word))
}

/// Each long option with its value. A switch gets the next word.
fn list_options(words: &[String]) -> impl Iterator<Item = (&str, &str)> {
    let options = words.iter().enumerate().filter(|(_, word)| word.starts_with("--"));
    options.filter_map(|(position, word)| {
        word.split_once('=').or_else(|| Some((word.as_str(), words.get(position + 1)?.as_str())))
    })
}

/// Whether the user may have given a secret instead of its place.
pub(super) fn may_be_secret(option: &str, value: &str) -> bool {
    let is_variable = |name: &str| !name.is_empty() && std::env::var_os(name).is_some();

    match option {
        "--key" | "--identity-token" | "--release-log-key" => {
            let path = value.strip_prefix("program:").unwrap_or(value);
            !value.strip_prefix("env:").is_some_and(is_variable) && !Path::new(path).exists()
        }
        "--creds-env" => !is_variable(value.split_once('=').map_or(value, |(_, variable)| variable)),
        "--notify-url" => true,
        _ => value.contains("-----BEGIN") || url::Url::parse(value).is_ok_and(|url| may_have_login(&url)),
    }
}

/// Over HTTP, the user or the query of a URL may be a token. Over SSH, the user is an account such as `git`.
fn may_have_login(url: &url::Url) -> bool {
    let has_web_query = url.query().is_some() && matches!(url.scheme(), "http" | "https");
    has_web_query || url.password().is_some() || !url.username().is_empty() && !url.scheme().ends_with("ssh")
}

#[cfg(test)]
mod tests {
    use quorate_report::printed_command::PrintedCommand;

    use super::*;
    use crate::cli::has_option;

    fn typed(line: &str) -> TypedCommand {
        TypedCommand::new(&line.split(' ').map(OsString::from).collect::<Vec<_>>(), has_option)
    }

    #[test]
    fn further_options_precede_the_end_of_the_options() {
        let command =
            typed("q verify --quorum 3 -- r.example/app:1").with_options(&["--policy", "my policy"]);
        assert_eq!(command.unwrap(), "quorate verify --quorum 3 --policy 'my policy' -- r.example/app:1");
    }

    #[test]
    fn a_printed_command_gets_the_shared_options_that_it_accepts() {
        let options = typed(
            "q promote r.example/app:1 --tls=a --dry-run --votes-from b --tag c --offline --policy p --key c2VjcmV0 \
             --creds-env user:password",
        );
        let format = |subcommand| options.to_user_options().format(PrintedCommand::new(subcommand, "app:1"));

        assert_eq!(format("verify"), "quorate verify app:1 --tls a --votes-from b --policy p --offline");
        assert_eq!(format("assemble"), "quorate assemble app:1 --tls a --policy p");
        assert_eq!(format("resolve"), "quorate resolve app:1 --tls a");
    }

    #[test]
    fn each_shared_option_exists() {
        for option in SHARED_OPTIONS.into_iter().chain(SHARED_SWITCHES) {
            assert!(has_option("verify", option), "{option}");
        }
    }

    #[test]
    fn a_command_with_a_possible_secret_is_not_printed() {
        let is_printed = |option: &str| typed(&format!("q attest {option}")).with_options(&["-q"]).is_some();
        for option in [
            "--key Cargo.toml",
            "--key=env:PATH",
            "--creds-env r.example=PATH",
            "--tsa-url https://a",
            "--source ssh://git@a/b",
            "--source-uri git+https://a/b?dir=c",
        ] {
            assert!(is_printed(option), "{option}");
        }
        for option in [
            "--key c2VjcmV0",
            "--key env:c2VjcmV0",
            "--identity-token=eyJ.eyJ.c2ln",
            "--creds-env user:password",
            "--tsa-url https://user:password@a",
            "--policy https://a/quorate.toml?private_token=c2VjcmV0",
            "--notify-url https://a/hooks/c2VjcmV0",
        ] {
            assert!(!is_printed(option), "{option}");
        }
    }
}
