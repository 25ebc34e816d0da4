//! Help pages: commands in groups, `-h` on one screen, and no options without an effect.

use std::fmt::Write as _;

use clap::builder::styling::Styles;
use clap::{Arg, Command};

use super::policy_args::NO_REQUIREMENT;
use super::timeouts;

/// Options of every command that `-h` shows.
const SHORT_HELP_GLOBAL_OPTIONS: [&str; 2] = ["output", "verbose"];

/// Options that only matter to a command that contacts a registry or a service.
pub(super) const NETWORK_OPTIONS: &[&str] =
    &["verbose", "plain_http", "tls", "ca_file", "token_realm", "creds_env", "creds"];
/// Options that only matter to a command that does work in a CI job.
pub(super) const CI_JOB_OPTIONS: &[&str] = &["ci", "timeout"];
/// Options that only matter to a command that verifies votes.
pub(super) const VOTE_OPTIONS: &[&str] =
    &["trust", "trusted_root", "tuf_url", "tuf_root", "offline", "evidence_from"];

/// The help of `--policy` for a command that never reads the policy in the current folder.
pub(super) const POLICY_REQUIRED_HELP: &str = "Policy file (required)";

/// A group of commands in the help of `quorate`.
pub(super) struct HelpGroup {
    pub(super) title: &'static str,
    /// The pages of each command.
    pub(super) commands: &'static [&'static [HelpPage]],
}

impl HelpGroup {
    pub(super) fn command_names(&self) -> Vec<&'static str> {
        self.commands.iter().filter_map(|pages| pages.first()?.path.split(' ').next()).collect()
    }
}

/// The help page of a command.
pub(super) struct HelpPage {
    /// The words of the command, such as `key generate`.
    path: &'static str,
    /// The arguments that `-h` shows.
    main_arguments: &'static [&'static str],
    /// The options that `--help` lists last, under their own heading.
    rare_options: &'static [&'static str],
    hidden_options: &'static [&'static [&'static str]],
    policy_help: Option<&'static str>,
}

impl HelpPage {
    pub(super) const fn new(path: &'static str, main_arguments: &'static [&'static str]) -> Self {
        Self { path, main_arguments, rare_options: &[], hidden_options: &[], policy_help: None }
    }

    pub(super) const fn with_rare_options(self, rare_options: &'static [&'static str]) -> Self {
        Self { rare_options, ..self }
    }

    /// Hides options that have no effect on the command. They are accepted, because released versions had them.
    pub(super) const fn hide_options(self, hidden_options: &'static [&'static [&'static str]]) -> Self {
        Self { hidden_options, ..self }
    }

    /// Replaces the help of `--policy`.
    pub(super) const fn with_policy_help(self, help: &'static str) -> Self {
        Self { policy_help: Some(help), ..self }
    }
}

fn list_help_pages(groups: &[HelpGroup]) -> impl Iterator<Item = &HelpPage> {
    groups.iter().flat_map(|group| group.commands).copied().flatten()
}

/// The command line with its help pages. `is_short` is for a run that prints `-h`.
pub(super) fn apply_help_pages(command: Command, groups: &[HelpGroup], is_short: bool) -> Command {
    let command = command.mut_args(|arg| set_help_visibility(arg, &SHORT_HELP_GLOBAL_OPTIONS, is_short));
    let global_args: Vec<Arg> = command.get_arguments().filter(|arg| arg.is_global_set()).cloned().collect();
    let command = apply_subcommand_pages(command, "", groups, &global_args, is_short);

    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{}{}\n{{options}}{{after-help}}",
        render_command_list(&command, groups, is_short),
        format_heading("Options")
    );
    command.help_template(template)
}

/// The commands below a command, with their pages.
fn apply_subcommand_pages(
    command: Command,
    path: &str,
    groups: &[HelpGroup],
    global_args: &[Arg],
    is_short: bool,
) -> Command {
    let names: Vec<String> =
        command.get_subcommands().map(|subcommand| subcommand.get_name().to_owned()).collect();

    names.into_iter().fold(command, |command, name| {
        let path = format!("{path} {name}").trim_start().to_owned();
        command.mut_subcommand(name, |command| {
            let command = apply_help_page(command, &path, groups, global_args, is_short);
            apply_subcommand_pages(command, &path, groups, global_args, is_short)
        })
    })
}

fn apply_help_page(
    command: Command,
    path: &str,
    groups: &[HelpGroup],
    global_args: &[Arg],
    is_short: bool,
) -> Command {
    let Some(page) = list_help_pages(groups).find(|page| page.path == path) else {
        // A group of commands, such as `key`. The page of each command has its options.
        let commands = format_heading("Commands");
        return command.help_template(format!(
            "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{commands}\n{{subcommands}}{{after-help}}"
        ));
    };

    let examples = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let example = extract_first_example(&examples);
    let mut command = command
        .mut_args(|arg| set_help_visibility(arg, page.main_arguments, is_short))
        .after_long_help(examples);
    if let Some(help) = page.policy_help {
        command = command.mut_arg("policy", |arg| arg.help(help));
    }
    for id in page.rare_options {
        command = command.mut_arg(id, |arg| arg.help_heading("Rare options"));
    }

    let hidden_options = page.hidden_options.concat();
    if let Some(timeout) = global_args.iter().find(|arg| arg.get_id() == "timeout")
        && !hidden_options.contains(&"timeout")
        && let Some(default) = path.split(' ').next().and_then(timeouts::describe_default)
    {
        command = command.arg(timeout.clone().help(format!("Time limit [default: {default}]")));
    }

    for id in &hidden_options {
        // clap copies a common option into each command that does not have it.
        command = match global_args.iter().find(|arg| arg.get_id() == id) {
            Some(arg) => command.arg(arg.clone().hide(true)),
            None => command.mut_arg(id, |arg| arg.hide(true)),
        };
    }

    command.after_help(format!("{example}`quorate {path} --help` shows all options."))
}

/// An argument, which `-h` shows if it is in the list.
fn set_help_visibility(arg: Arg, short_help_ids: &[&str], is_short: bool) -> Arg {
    let is_shown = short_help_ids.contains(&arg.get_id().as_str());
    // Without the long help, `[default: any]` reads as if any quorum were enough.
    let hides_default = is_short && arg.get_default_values() == [NO_REQUIREMENT];
    let arg = if hides_default { arg.hide_default_value(true) } else { arg };
    // CI services put tokens into URLs, and the help would print the value of the variable.
    let mut value_names = arg.get_value_names().into_iter().flatten();
    let takes_url = value_names.any(|name| name.contains("URL") || name.contains("URI"));
    let arg = if takes_url { arg.hide_env_values(true) } else { arg };
    arg.hide_short_help(!is_shown).hide_env(is_short)
}

/// The first of the examples below a page.
fn extract_first_example(page: &str) -> String {
    let mut lines = page.lines().skip_while(|line| !line.starts_with("Example")).skip(1);
    let mut example = "Example:\n".to_owned();
    for line in lines.by_ref() {
        let _ = writeln!(example, "{line}");
        if !line.ends_with('\\') {
            return example + "\n";
        }
    }
    String::new()
}

fn format_heading(text: &str) -> String {
    let style = Styles::styled();
    let style = style.get_header();
    format!("{style}{text}:{style:#}")
}

/// The commands in their groups.
fn render_command_list(command: &Command, groups: &[HelpGroup], is_short: bool) -> String {
    let mut text = String::new();
    for (number, group) in groups.iter().enumerate() {
        let names = group.command_names();
        let _ = writeln!(text, "{}", format_heading(group.title));
        if is_short && number + 1 == groups.len() {
            let _ = writeln!(text, "  {}", names.join(", "));
        } else {
            for command in names.iter().filter_map(|name| command.find_subcommand(name)) {
                let about = command.get_about().map(ToString::to_string).unwrap_or_default();
                let _ = writeln!(text, "  {:<12} {about}", command.get_name());
            }
        }
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::cli::{Cli, HELP_GROUPS};

    /// The commands that do something, with their paths.
    fn list_leaf_commands(command: &Command, path: &str) -> Vec<(String, Command)> {
        let subcommands = command.get_subcommands().filter(|one| one.get_name() != "help");
        let all =
            subcommands.map(|one| list_leaf_commands(one, format!("{path} {}", one.get_name()).trim_start()));
        let all: Vec<_> = all.flatten().collect();
        if all.is_empty() { vec![(path.to_owned(), command.clone())] } else { all }
    }

    #[test]
    fn every_command_is_in_a_group_and_has_a_short_page() {
        let mut command = Cli::with_help(true).term_width(80);
        command.build();
        let grouped: BTreeSet<&str> = HELP_GROUPS.iter().flat_map(HelpGroup::command_names).collect();
        let known: BTreeSet<&str> = command.get_subcommands().map(Command::get_name).collect();
        assert_eq!(grouped, known.into_iter().filter(|name| *name != "help").collect());
        let fits = |page: &str, max_lines: usize| {
            let is_narrow = |line: &str| line.chars().count() <= 80 || line.starts_with("Usage:");
            page.lines().count() <= max_lines && page.lines().all(is_narrow)
        };
        let top_page = command.render_help().to_string();
        assert!(fits(&top_page, 39), "{top_page}");
        let leaves = list_leaf_commands(&command, "");
        assert_eq!(leaves.len(), list_help_pages(HELP_GROUPS).count());
        for (path, mut command) in leaves {
            for id in list_help_pages(HELP_GROUPS).find(|page| page.path == path).unwrap().main_arguments {
                assert!(command.get_arguments().any(|arg| arg.get_id() == id), "{path}: {id}");
            }
            let page = command.render_help().to_string();
            assert!(fits(&page, 38), "{path}:\n{page}");
            assert!(page.contains("Example:\n"), "{page}");
        }
    }
}
