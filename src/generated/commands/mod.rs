//! The command reference: a page for each command, a page for shared options, and the list of commands.

mod markdown;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use clap::{Arg, Command};

use self::markdown::{escape_prose, format_anchor, format_argument, format_footer, split_default};
use crate::cli::{build_documented_command, list_command_groups};

pub(super) const FOLDER: &str = "docs/reference/cli";
const SHARED_PAGE: &str = "shared-options.md";
const GENERATED_NOTE: &str = "<!-- Generated from src/cli. -->";
/// In the overview, the text after this line is written by hand.
const END_OF_GENERATED_TEXT: &str = "<!-- The text above is generated from src/cli. -->";

/// An option is shared if so many pages would have the same description of it.
const MIN_PAGES_OF_SHARED_OPTION: usize = 3;

/// The path and the content of each page.
pub(super) fn generate_pages() -> Vec<(String, String)> {
    let program = build_documented_command();
    let shared = SharedOptions::find(&program);

    let mut pages = vec![(format!("{FOLDER}/{SHARED_PAGE}"), shared.format_page())];
    for command in list_subcommands(&program) {
        let page = format!("{GENERATED_NOTE}\n{}", format_command(command, "", &shared));
        pages.push((format!("{FOLDER}/{}.md", command.get_name()), page));
    }
    pages
}

/// The overview with the current commands and exit codes.
pub(super) fn update_overview(page: &str) -> String {
    let program = build_documented_command();
    let mut text = format!(
        "# Commands and limits\n\n`quorate COMMAND -h` shows the main options of a command. These pages and `--help` show \
         all options.\n[Shared options](cli/{SHARED_PAGE}) are described once.\n\n| task | command | purpose |\n|---|---|---|\n"
    );
    for (mut title, names) in list_command_groups() {
        for name in names {
            let about = format_about(program.find_subcommand(name).unwrap());
            // Only the first row of a group has its title.
            let _ = writeln!(text, "| {} | [{name}](cli/{name}.md) | {about} |", std::mem::take(&mut title));
        }
    }

    let footer = format_footer(&program.get_after_long_help().unwrap().to_string());
    let (_, written_by_hand) = page.split_once(END_OF_GENERATED_TEXT).unwrap();
    format!("{text}\n## Exit codes and variables\n{footer}\n{END_OF_GENERATED_TEXT}{written_by_hand}")
}

fn list_subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set())
}

/// The arguments and options that `--help` shows, except for `--help` itself.
fn list_arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|arg| !arg.is_hide_set() && arg.get_id() != "help")
}

fn format_about(command: &Command) -> String {
    escape_prose(&command.get_about().unwrap().to_string())
}

/// The description of a command and of its subcommands. `anchor_prefix` is empty for the command of the page.
fn format_command(command: &Command, anchor_prefix: &str, shared: &SharedOptions) -> String {
    let level = if anchor_prefix.is_empty() { "#" } else { "##" };
    let mut text = format!("{level} {}\n\n{}.\n", command.get_bin_name().unwrap(), format_about(command));

    let footer = command.get_after_long_help().map_or_default(ToString::to_string);
    let (examples, notes): (Vec<&str>, Vec<&str>) =
        footer.split("\n\n").partition(|paragraph| paragraph.starts_with("Example"));
    let notes = format_footer(&notes.join("\n\n"));

    if command.has_subcommands() {
        text.push('\n');
        for subcommand in list_subcommands(command) {
            let (name, about) = (subcommand.get_bin_name().unwrap(), format_about(subcommand));
            let _ = writeln!(text, "- [`{name}`](#{}): {about}", name.replace(' ', "-"));
        }
        text += &notes;
        for subcommand in list_subcommands(command) {
            let _ = write!(text, "\n{}", format_command(subcommand, subcommand.get_name(), shared));
        }
        return text;
    }

    let _ = writeln!(text, "\n{level}# Examples\n\n```sh");
    for line in examples.iter().flat_map(|paragraph| paragraph.lines().skip(1)) {
        let _ = writeln!(text, "{}", line.strip_prefix("  ").unwrap());
    }

    let usage = command.clone().render_usage().to_string();
    let _ =
        writeln!(text, "```\n\n{level}# Usage\n\n```text\n{}\n```", usage.strip_prefix("Usage: ").unwrap());
    let long_about = command.get_long_about().map_or_default(ToString::to_string);
    for paragraph in long_about.split("\n\n").skip(1) {
        let _ = writeln!(text, "\n{}", escape_prose(paragraph));
    }
    text += &notes;

    let (shared_options, own_arguments): (Vec<&Arg>, Vec<&Arg>) =
        list_arguments(command).partition(|arg| shared.contains(arg));
    let heading_of = |arg: &Arg| match arg.get_help_heading() {
        _ if arg.is_positional() => "Arguments".to_owned(),
        Some(heading) if !arg.is_global_set() => heading.to_owned(),
        _ => "Options".to_owned(),
    };
    for (heading, arguments) in group_by_heading(own_arguments, heading_of) {
        text += &format_heading(&format!("{level}#"), &heading);
        text.extend(arguments.into_iter().map(|arg| format_argument(arg, anchor_prefix)));
    }

    let _ = writeln!(text, "\n{level}# Shared options\n");
    for (heading, options) in group_by_heading(shared_options, get_shared_heading) {
        let link = |arg: &Arg| format!("[`{0}`]({SHARED_PAGE}#{0})", format_anchor(arg, ""));
        let links: Vec<String> = options.into_iter().map(link).collect();
        let _ = writeln!(text, "- {}: {}", split_default(&heading).0, links.join(", "));
    }
    text
}

/// A heading of the help. It can state a default for its options.
fn format_heading(level: &str, heading: &str) -> String {
    match split_default(heading) {
        (title, Some(default)) => format!("\n{level} {title}\n\nDefault: {}.\n", escape_prose(default)),
        (title, None) => format!("\n{level} {title}\n"),
    }
}

/// Arguments in the order of the help: first positional arguments, then options without a heading, then the others.
fn group_by_heading(
    mut arguments: Vec<&Arg>,
    heading_of: impl Fn(&Arg) -> String,
) -> Vec<(String, Vec<&Arg>)> {
    arguments
        .sort_by_key(|arg| (!arg.is_positional(), arg.is_global_set(), arg.get_help_heading().is_some()));

    let mut groups: Vec<(String, Vec<&Arg>)> = Vec::new();
    for arg in arguments {
        let heading = heading_of(arg);
        match groups.iter_mut().find(|(known, _)| *known == heading) {
            Some((_, group)) => group.push(arg),
            None => groups.push((heading, vec![arg])),
        }
    }
    groups
}

fn get_shared_heading(option: &Arg) -> String {
    if option.is_global_set() {
        return "Output and registries".to_owned();
    }
    option.get_help_heading().unwrap_or("Policy, trust and votes").to_owned()
}

/// The options that the page of shared options describes.
struct SharedOptions(Vec<Arg>);

impl SharedOptions {
    /// If an option has several descriptions, only the most frequent one is shared.
    fn find(program: &Command) -> Self {
        let mut options = Vec::new();
        let mut pages_by_description: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
        for page in list_subcommands(program) {
            let commands = list_subcommands(page).chain((!page.has_subcommands()).then_some(page));
            for option in commands.flat_map(list_arguments).filter(|arg| !arg.is_positional()) {
                pages_by_description.entry(format_argument(option, "")).or_default().insert(page.get_name());
                options.push(option);
            }
        }

        let count_pages = |option: &Arg| pages_by_description[&format_argument(option, "")].len();
        let mut shared: Vec<Arg> = Vec::new();
        for option in options.into_iter().filter(|option| count_pages(option) >= MIN_PAGES_OF_SHARED_OPTION) {
            match shared.iter_mut().find(|known| known.get_long() == option.get_long()) {
                Some(known) if count_pages(option) > count_pages(known) => known.clone_from(option),
                Some(_) => {}
                None => shared.push(option.clone()),
            }
        }

        // Each command states its own default.
        shared.retain(|option| option.get_id() != "timeout");
        shared.sort_by(|one, other| one.get_long().cmp(&other.get_long()));
        Self(shared)
    }

    fn contains(&self, arg: &Arg) -> bool {
        let mut namesakes = self.0.iter().filter(|option| option.get_long() == arg.get_long());
        namesakes.any(|option| format_argument(option, "") == format_argument(arg, ""))
    }

    fn format_page(&self) -> String {
        let mut page = format!(
            "{GENERATED_NOTE}\n# Shared options\n\nSeveral commands have these options. The page of [each \
             command](../commands.md) lists its shared options.\n"
        );
        for (heading, options) in group_by_heading(self.0.iter().collect(), get_shared_heading) {
            page += &format_heading("##", &heading);
            page.extend(options.into_iter().map(|option| format_argument(option, "")));
        }
        page
    }
}
