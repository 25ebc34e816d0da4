//! The interface of the command line, read from `--help`.

use std::collections::BTreeSet;

use super::facts::{Facts, add_facts};
use crate::interface::help_pages::{all_commands, complete_help, lines_below, run};

/// In the file of facts, this name replaces the command if all commands have an option.
const EVERY_COMMAND: &str = "*";
const COMMAND: &str = "is a command";
/// The options that can be repeated. `--help` does not show this, but the completions for zsh do.
fn repeatable_options(command: &str, completions: &str) -> BTreeSet<String> {
    let section = match command.rsplit_once(' ') {
        Some((_, last)) => completions.split_once(&format!("({last})\n_arguments")).unwrap().1,
        None => completions,
    };
    let section = section.split("&& ret=0").next().unwrap();
    let starred = section.lines().filter(|line| line.starts_with("'*--") || line.contains(")*--"));
    starred.filter_map(|line| Some(line.split_once("*--")?.1.split_once('=')?.0.to_owned())).collect()
}

/// Parses the first line of an option or argument into its name and its facts. An argument has no name.
fn parse_option_line(
    indent: usize,
    text: &str,
    usage: &str,
    repeated: &BTreeSet<String>,
) -> Option<(Option<String>, BTreeSet<String>)> {
    let is = |is: bool, what: &str| is.then(|| what.to_owned());
    let forms = |value: &str| -> Vec<String> {
        let forms = value.split('|').filter(|form| form.contains(['=', ':']));
        forms.map(|form| format!("takes {form}")).collect()
    };
    if indent == 2 && text.starts_with(['<', '[']) {
        let what = [is(text.starts_with('['), "may be left out"), is(text.ends_with("..."), "repeats")];
        let value = text.trim_end_matches("...");
        return Some((None, what.into_iter().flatten().chain(forms(&value[1..value.len() - 1])).collect()));
    }
    let (names, value) = text.split_once(" <").unwrap_or((text, ""));
    let (short, long) = names.split_once(", ").unwrap_or(("", names));
    let plain = long.starts_with("--") && long.chars().all(|c| c.is_ascii_lowercase() || c == '-');
    if !matches!(indent, 2 | 6) || !plain || !(value.is_empty() || value.ends_with('>')) {
        return None;
    }
    let what = [
        is(!short.is_empty(), short),
        is(true, if value.is_empty() { "is a switch" } else { "takes a value" }),
        is(!usage.contains(&format!(" {long} <")), "may be left out"),
        is(repeated.contains(&long[2..]), "repeats"),
    ];
    let what = what.into_iter().flatten().chain(forms(value.trim_end_matches('>')));
    Some((Some(long.to_owned()), what.collect()))
}

/// The current commands, arguments, options and exit codes.
pub(crate) fn current_facts() -> Facts {
    let mut facts = Facts::new();
    let (completions, _) = run(&["completions", "zsh"]);
    for command in all_commands() {
        add_facts(&mut facts, command.clone(), [COMMAND]);
        let help = complete_help(&command);
        let usage = help.lines().find(|line| line.starts_with("Usage: ")).unwrap();
        let repeated = repeatable_options(&command, &completions);
        let (mut thing, mut arguments) = (None, 0);
        // clap adds its own paragraphs after the description of the option.
        let mut begins = false;
        for line in help.lines() {
            let text = line.trim_start();
            let (indent, first) = (line.len() - text.len(), std::mem::replace(&mut begins, text.is_empty()));
            let mut what = BTreeSet::new();
            if text.is_empty() {
            } else if let Some((name, output)) = parse_option_line(indent, text, usage, &repeated) {
                arguments += usize::from(name.is_none());
                thing = Some(format!("{command} {}", name.unwrap_or(format!("argument {arguments}"))));
                what = output;
            } else if indent < 10 {
                // A heading, or an example.
                thing = None;
            } else if let Some(output) =
                text.strip_prefix('[').filter(|_| first).and_then(|t| t.strip_suffix(']'))
            {
                begins = true;
                match output.split_once(": ") {
                    Some(("env", variable)) => what = [variable.split('=').next().unwrap().to_owned()].into(),
                    Some(("default", value)) => what = [format!("is {value} by default")].into(),
                    Some((_, values)) => {
                        what.extend(values.split(", ").map(|value| format!("takes `{value}`")));
                    }
                    None => {}
                }
            } else if let Some((value, _)) = text.strip_prefix("- ").and_then(|text| text.split_once(':')) {
                what = [format!("takes `{value}`")].into();
            }
            if let Some(thing) = &thing {
                add_facts(&mut facts, thing.clone(), what);
            }
        }
    }
    let (help, _) = run(&["--help"]);
    for code in lines_below(&help, "Exit codes").filter_map(|line| line.split_whitespace().next()) {
        if code.parse::<u8>().is_ok() {
            add_facts(&mut facts, format!("exit code {code}"), [""; 0]);
        }
    }
    facts
}

/// Lists an option only once if all commands have it.
pub(crate) fn fold_common_facts(mut facts: Facts) -> Facts {
    let commands = all_commands();
    let first: Vec<String> = facts.keys().filter(|thing| thing.starts_with("quorate --")).cloned().collect();
    for thing in first {
        let option = &thing["quorate".len()..];
        let same = |command: &String| facts.get(&format!("{command}{option}")) == facts.get(&thing);
        if commands.iter().all(same) {
            let what = facts[&thing].clone();
            facts.retain(|thing, _| !thing.ends_with(option));
            facts.insert(format!("{EVERY_COMMAND}{option}"), what);
        }
    }
    facts
}

/// Repeats the common options for each command.
pub(crate) fn unfold_common_facts(facts: Facts) -> Facts {
    let commands = facts.iter().filter(|(_, what)| what.contains(COMMAND));
    let commands: Vec<String> = commands.map(|(command, _)| command.clone()).collect();
    let mut all = Facts::new();
    for (thing, what) in facts {
        match thing.strip_prefix(EVERY_COMMAND) {
            None => add_facts(&mut all, thing, what),
            Some(option) => {
                for command in &commands {
                    add_facts(&mut all, format!("{command}{option}"), what.clone());
                }
            }
        }
    }
    all
}
