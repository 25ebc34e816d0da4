//! Reads the commands of the program, and their help.

use quorate_support::{clean_command, quorate_program};

/// The headings above the commands.
const HEADINGS: [&str; 5] = ["Commands", "Release", "Check", "Cluster", "More"];

pub(crate) fn run(words: &[&str]) -> (String, String) {
    let output = clean_command(quorate_program()).args(words).output().unwrap();
    [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap()).into()
}

pub(crate) fn help(command: &str) -> String {
    run(&command.split(' ').skip(1).chain(["--help"]).collect::<Vec<_>>()).0
}

/// The help with all variables, and with the descriptions of the options of every command. It has them while they are set.
pub(crate) fn complete_help(command: &str) -> String {
    let brief = help(command);
    let words = brief.split(|character: char| !character.is_ascii_lowercase() && character != '-');
    let options = words.filter_map(|word| word.strip_prefix("--"));
    let variables = options.map(|name| (format!("QUORATE_{}", name.to_uppercase().replace('-', "_")), ""));

    let mut program = clean_command(quorate_program());
    let output = program.args(command.split(' ').skip(1)).arg("--help").envs(variables).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

/// The lines of the help below a heading.
pub(crate) fn lines_below<'a>(help: &'a str, heading: &str) -> impl Iterator<Item = &'a str> {
    let (_, rest) = help.split_once(&format!("\n{heading}:\n")).unwrap_or_default();
    rest.lines().take_while(|line| line.is_empty() || line.starts_with(' '))
}

/// The full name of each command, such as `quorate key generate`.
pub(crate) fn all_commands() -> Vec<String> {
    let mut all = vec!["quorate".to_owned()];
    let mut next = 0;
    while let Some(command) = all.get(next).cloned() {
        let help = help(&command);
        let listed = HEADINGS.into_iter().flat_map(|heading| lines_below(&help, heading));
        let named = listed.filter(|line| line.starts_with("  ") && !line.starts_with("   "));
        let names = named.filter_map(|line| line.split_whitespace().next()).filter(|name| *name != "help");
        all.extend(names.map(|name| format!("{command} {name}")));
        next += 1;
    }
    all
}
