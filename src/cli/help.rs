//! Help pages: commands and options in groups, `-h` on one screen, and no options without an effect.

use std::fmt::Write as _;

use clap::builder::styling::Styles;
use clap::{Arg, Command, Id};

use super::policy_loader::PolicyNeed;
use super::timeouts;
use super::value_parsers::NO_REQUIREMENT;

/// Options of every command that `-h` shows.
const SHORT_HELP_GLOBAL_OPTIONS: [&str; 2] = ["output", "verbose"];

/// Options that only matter to a command that contacts a registry or a service.
pub(super) const NETWORK_OPTIONS: &[&str] =
    &["verbose", "plain_http", "tls", "ca_file", "token_realm", "creds_env", "creds"];
/// Options that only matter to a command that does work in a CI job.
pub(super) const CI_JOB_OPTIONS: &[&str] = &["ci", "timeout"];
/// Options that only matter to a command that verifies votes.
pub(super) const VOTE_OPTIONS: &[&str] =
    &["trust", "trusted_root", "tuf_url", "tuf_root", "offline", "votes_from"];

/// The heading of the options for Fulcio, Rekor and the timestamp authority.
pub(super) const SIGNING_HEADING: &str = "Signing services [default: of the trusted instance]";
const RARE_HEADING: &str = "Rare options";

/// The last headings of each `--help`, in their order, with the long names of their options. The options of `-h` stay under
/// their headings in `-h`, and an option with a heading of its own keeps it.
const OPTION_GROUPS: &[(&str, &[&str])] = &[
    ("Tags", &["ref", "untag"]),
    ("Tags and annotations", &["tag", "docker-metadata", "annotation", "commit-time"]),
    ("Candidates", &["since", "newest", "share", "commit-prefix", "commit-length", "retry"]),
    ("Further requirements", &["policy-digest", "quorum", "environment", "expect-commit"]),
    (
        "Location of votes",
        &["votes-from", "votes-to", "votes-in", "votes", "vote-out", "offline-bundle", "layout"],
    ),
    ("Monitoring", &["notify-url", "notify-program", "status", "metrics"]),
    ("Records of the release", &["record", "key", "release-log-key", "key-passphrase-env"]),
    (SIGNING_HEADING, &[]),
    ("Trust in Sigstore", &["trust", "trusted-root", "tuf-url", "tuf-root", "offline"]),
    (RARE_HEADING, &[]),
];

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
    policy_need: Option<PolicyNeed>,
    own_help: Option<(&'static str, DescribeOption)>,
}

/// Replaces the help of an option.
type DescribeOption = fn(Arg) -> Arg;

impl HelpPage {
    pub(super) const fn new(path: &'static str, main_arguments: &'static [&'static str]) -> Self {
        Self {
            path,
            main_arguments,
            rare_options: &[],
            hidden_options: &[],
            policy_need: None,
            own_help: None,
        }
    }

    pub(super) const fn with_rare_options(self, rare_options: &'static [&'static str]) -> Self {
        Self { rare_options, ..self }
    }

    /// Hides options that have no effect on the command. It accepts them, because they are global, or in a shared struct.
    pub(super) const fn hide_options(self, hidden_options: &'static [&'static [&'static str]]) -> Self {
        Self { hidden_options, ..self }
    }

    /// Completes the help of `--policy` with the default of this need.
    pub(super) const fn with_policy(self, need: PolicyNeed) -> Self {
        Self { policy_need: Some(need), ..self }
    }

    /// Describes an option of a shared struct for this command, in which it has another default.
    pub(super) const fn with_own_help(self, id: &'static str, describe: DescribeOption) -> Self {
        Self { own_help: Some((id, describe)), ..self }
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

    let examples = command.get_after_help().map_or_default(ToString::to_string);
    let example = extract_first_example(&examples);
    let mut command = command
        .mut_args(|arg| set_help_visibility(arg, page.main_arguments, is_short))
        .after_long_help(examples);
    if let Some(need) = page.policy_need {
        // `mut_arg` would make the option the last one.
        command = command.mut_args(|arg| {
            if arg.get_id() == "policy" { append_to_first_line(arg, &need.describe_default()) } else { arg }
        });
    }
    if let Some((id, describe)) = page.own_help {
        command = command.mut_args(|arg| if arg.get_id() == id { describe(arg) } else { arg });
    }
    for id in page.rare_options {
        command = command.mut_arg(id, |arg| arg.help_heading(RARE_HEADING));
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

fn append_to_first_line(arg: Arg, end: &str) -> Arg {
    let line = arg.get_help().map_or_default(ToString::to_string);
    let long_help =
        arg.get_long_help().map(|text| text.to_string().replacen(&line, &format!("{line}{end}"), 1));
    long_help.into_iter().fold(arg.help(line + end), Arg::long_help)
}

/// An argument, which `-h` shows if it is in the list.
fn set_help_visibility(arg: Arg, short_help_ids: &[&str], is_short: bool) -> Arg {
    let is_shown = short_help_ids.contains(&arg.get_id().as_str());
    // Without the long help, `[default: any]` reads as if any quorum were enough.
    let hides_default = is_short && arg.get_default_values() == [NO_REQUIREMENT];
    let arg = if hides_default { arg.hide_default_value(true) } else { arg };
    arg.hide_short_help(!is_shown).hide_env(is_short)
}

/// Shortens and orders the pages for a run that prints `--help`. The reference and the manual pages keep each detail.
pub(super) fn arrange_long_help(program: Command) -> Command {
    let program = program.mut_args(hide_regular_variable);
    let global_args: Vec<Arg> = program.get_arguments().filter(|arg| arg.is_global_set()).cloned().collect();
    arrange_long_pages(program, &global_args)
}

fn arrange_long_pages(command: Command, global_args: &[Arg]) -> Command {
    if command.has_subcommands() {
        return command.mut_subcommands(|subcommand| arrange_long_pages(subcommand, global_args));
    }

    let command = summarise_global_options(command.mut_args(hide_regular_variable), global_args);
    let command = command.mut_args(|arg| {
        if arg.is_global_set() { arg.help_heading(None).display_order(usize::MAX) } else { arg }
    });
    OPTION_GROUPS.iter().fold(command, |command, (heading, names)| append_group(command, heading, names))
}

/// Hides a variable that is named after its option, unless it is set. `quorate --help` states the rule for these names.
fn hide_regular_variable(arg: Arg) -> Arg {
    let Some(long) = arg.get_long() else { return arg };
    let regular_name = format!("QUORATE_{}", long.to_uppercase().replace('-', "_"));
    let is_regular = arg.get_env().is_some_and(|name| name == regular_name.as_str());
    let is_hidden = is_regular && !is_set_by_variable(&arg);
    arg.hide_env(is_hidden)
}

fn is_set_by_variable(arg: &Arg) -> bool {
    arg.get_env().and_then(std::env::var_os).is_some()
}

fn is_in_short_help(arg: &Arg) -> bool {
    !arg.is_hide_short_help_set()
}

/// Lists only the names of the options of every command. Such an option keeps its description while a variable sets it, or
/// if the command has its own copy, as for the default of `--timeout`.
fn summarise_global_options(mut command: Command, global_args: &[Arg]) -> Command {
    let mut names = Vec::new();
    for arg in global_args {
        if command.get_arguments().any(|own| own.get_id() == arg.get_id()) {
            continue;
        }
        let is_summarised = !is_set_by_variable(arg);
        if is_summarised {
            names.extend(arg.get_long().map(|long| format!("--{long}")));
        }
        command = command.arg(arg.clone().hide_long_help(is_summarised));
    }
    if names.is_empty() {
        return command;
    }

    let heading = format_heading("Options of every command");
    let names = names.join(", ");
    let footer = command.get_after_long_help().map_or_default(ToString::to_string);
    command.after_long_help(format!(
        "{heading}\n  {names}\n  `quorate --help` describes them, and the variables for all options.\n\n{footer}"
    ))
}

/// Moves the options of a group to the end of the page. A single option gets no new heading.
fn append_group(command: Command, heading: &'static str, names: &[&str]) -> Command {
    let is_member = |arg: &&Arg| match arg.get_help_heading() {
        Some(own_heading) => own_heading == heading,
        None => !is_in_short_help(arg) && arg.get_long().is_some_and(|long| names.contains(&long)),
    };
    let shown = command.get_arguments().filter(|arg| !arg.is_hide_set());
    let members: Vec<Id> = shown.filter(is_member).map(Arg::get_id).cloned().collect();
    if members.len() < 2 {
        return command;
    }

    // clap prints headings in the order of their options, and `mut_arg` makes an option the last one.
    members.iter().fold(command, |command, id| command.mut_arg(id, |arg| arg.help_heading(heading)))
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
                let about = command.get_about().map_or_default(ToString::to_string);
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

    /// clap would break a longer line without a backslash, or in the middle of a table.
    #[test]
    fn examples_and_tables_keep_their_lines_at_80_columns() {
        let mut program = Cli::with_help(false).term_width(80);
        program.build();
        let mut commands = list_leaf_commands(&program, "");
        commands.push(("quorate".to_owned(), program));

        for (path, mut command) in commands {
            let footer = command.get_after_long_help().unwrap().to_string();
            let page = command.render_long_help().to_string();
            for written in footer.lines().filter(|line| line.starts_with("  ")) {
                assert!(
                    page.lines().any(|printed| printed == written),
                    "{path} breaks this line:\n{written}"
                );
            }
        }
    }

    #[test]
    fn each_option_of_a_group_is_under_its_heading_on_some_page() {
        let commands = list_leaf_commands(&arrange_long_help(Cli::with_help(false)), "");
        let options = commands.iter().flat_map(|(_, command)| command.get_arguments());
        let grouped: BTreeSet<(&str, &str)> =
            options.filter_map(|arg| arg.get_help_heading().zip(arg.get_long())).collect();

        for &(heading, names) in OPTION_GROUPS {
            for &name in names {
                assert!(grouped.contains(&(heading, name)), "{heading}: --{name}");
            }
        }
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
        assert!(fits(&top_page, 40), "{top_page}");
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
