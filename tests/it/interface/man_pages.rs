//! `--help` is brief. The manual pages and the shell completions have every command and every option.

use std::collections::BTreeSet;
use std::fs;
use std::process::Output;

use quorate_support::{ProgramOutput, clean_command, quorate_program};

use super::help_pages::complete_help;

fn quorate(words: &[&str]) -> Output {
    clean_command(quorate_program()).args(words).output().unwrap()
}

fn stdout_of(words: &[&str]) -> String {
    let output = quorate(words);
    assert!(output.status.success(), "{words:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// The subcommands that the help of a command lists.
fn list_subcommands(of: &[String]) -> Vec<String> {
    let words: Vec<&str> = of.iter().map(String::as_str).chain(["--help"]).collect();
    let help = stdout_of(&words);
    let below = |heading: &str| help.split_once(&format!("\n{heading}:\n")).map_or("", |(_, listed)| listed);
    let listed = ["Commands", "Release", "Check", "Cluster", "More"]
        .into_iter()
        .flat_map(|heading| below(heading).lines().take_while(|line| !line.is_empty()));
    listed
        .filter(|line| !line.starts_with("   "))
        .filter_map(|line| line.split_whitespace().next())
        .filter(|name| *name != "help")
        .map(Into::into)
        .collect()
}

/// Every command, as a list of words. The list of `quorate` itself is empty.
fn all_commands() -> Vec<Vec<String>> {
    let mut all = vec![Vec::new()];
    let mut next = 0;
    while let Some(command) = all.get(next).cloned() {
        all.extend(list_subcommands(&command).into_iter().map(|name| [&command[..], &[name]].concat()));
        next += 1;
    }
    all
}

/// The options that the help of a command lists.
fn list_options(of: &[String]) -> BTreeSet<String> {
    let help = complete_help(&full_name(of));
    let lines = help.lines().take_while(|line| !line.starts_with("Example"));
    // The description of an option is indented by more.
    let entries = lines.filter(|line| line.starts_with("  -") || line.starts_with("      -"));
    let long = entries.filter_map(|line| line.split([' ', ',']).find(|word| word.starts_with("--")));
    long.map(Into::into).collect()
}

fn full_name(command: &[String]) -> String {
    [&["quorate".to_owned()], command].concat().join(" ")
}

fn page_name(command: &[String]) -> String {
    full_name(command).replace(' ', "-")
}

fn help_at_80_columns(command: &str, variables: &[(&str, &str)]) -> String {
    let mut program = clean_command(quorate_program());
    program.args([command, "--help"]).env("COLUMNS", "80").envs(variables.iter().copied());
    ProgramOutput::from_command(&mut program).exits(0).stdout
}

/// The variables in a help page, with their values.
fn list_variables(help: &str) -> Vec<&str> {
    help.lines().filter_map(|line| line.trim().strip_prefix("[env: ")?.strip_suffix(']')).collect()
}

#[test]
fn the_help_of_the_four_main_commands_has_at_most_850_lines() {
    let commands = ["assemble", "attest", "promote", "verify"];
    let pages = commands.map(|command| help_at_80_columns(command, &[])).concat();

    assert_eq!(pages.lines().find(|line| line.chars().count() > 80), None);
    assert!(pages.lines().count() <= 850, "{} lines", pages.lines().count());
    assert_eq!(stdout_of(&["help", "attest"]), stdout_of(&["attest", "--help"]));
}

#[test]
fn the_help_has_the_usual_options_first_and_the_rare_ones_last() {
    let help = help_at_80_columns("attest", &[]);
    let lines = [
        "Options:",
        "      --key <FILE|env:NAME|program:PATH>",
        "Build:",
        "      --result <[PLATFORM=]PATH>",
        "Location of votes:",
        "Trust in Sigstore:",
        "      --tuf-url <URL>",
        "Rare options:",
        "Options of every command:",
        "Examples:",
    ];
    assert_eq!(help.lines().filter(|line| lines.contains(line)).collect::<Vec<_>>(), lines);
}

/// Each option of a help page with its heading, except for the options of every command.
fn list_headings_of_options(help: &str) -> BTreeSet<(&str, &str)> {
    let mut heading = "";
    let mut options = BTreeSet::new();
    for line in help.lines().take_while(|line| *line != "Options of every command:") {
        if line.starts_with("      --") {
            options.extend(line.split_whitespace().next().map(|option| (heading, option)));
        } else if line.ends_with(':') && !line.starts_with(' ') {
            heading = line;
        }
    }
    options
}

#[test]
fn the_long_help_keeps_the_groups_of_the_short_help() {
    for command in ["attest", "audit", "promote", "rebuild", "release"] {
        let [short, long] = ["-h", "--help"].map(|option| stdout_of(&[command, option]));
        let [short, long] = [&short, &long].map(|help| list_headings_of_options(help));

        assert!(!short.is_empty(), "{command}");
        assert!(short.is_subset(&long), "{command}: {:?}", short.difference(&long));
    }
}

#[test]
fn the_help_shows_a_regular_variable_only_while_it_is_set() {
    let irregular = [
        "QUORATE_PROMOTE_TAG=",
        "QUORATE_PROMOTE_REF=",
        "QUORATE_PROMOTE_KEY=",
        "QUORATE_PROMOTE_ONLY=",
        "QUORATE_PROMOTE_DIGEST_FILE=",
    ];
    assert_eq!(list_variables(&help_at_80_columns("promote", &[])), irregular);

    // An option of the command, an empty value, an option of every command, and a former name.
    for (name, value) in [
        ("QUORATE_QUORUM", "3"),
        ("QUORATE_POLICY", ""),
        ("QUORATE_CI", "none"),
        ("QUORATE_OFFLINE_BUNDLE", "app.json"),
    ] {
        let help = help_at_80_columns("verify", &[(name, value)]);
        // A value can be a secret.
        assert_eq!(list_variables(&help), [if value.is_empty() { format!("{name}=") } else { name.into() }]);
    }
}

#[test]
fn every_command_has_a_manual_page_with_its_options() {
    let folder = tempfile::tempdir().unwrap();
    let pages = folder.path().join("share/man1");
    let listed = stdout_of(&["man", pages.to_str().unwrap()]);
    let commands = all_commands();
    assert!(commands.len() > 15, "{commands:?}");
    let files: BTreeSet<String> = commands
        .iter()
        .map(|command| pages.join(format!("{}.1", page_name(command))).display().to_string())
        .collect();
    assert_eq!(listed.lines().map(Into::into).collect::<BTreeSet<String>>(), files);
    for command in &commands {
        let page = fs::read_to_string(pages.join(format!("{}.1", page_name(command)))).unwrap();
        assert!(page.contains(&format!(".TH {} 1 ", page_name(command))), "{page}");
        let options = list_options(command);
        let is_group = commands.iter().any(|other| other.len() > command.len() && other.starts_with(command));
        assert!(is_group || options.len() > 3, "{command:?}: {options:?}");
        for option in options {
            assert!(page.contains(&option.replace('-', "\\-")), "{command:?} {option}");
        }
        for variable in list_variables(&complete_help(&full_name(command))) {
            assert!(page.contains(variable.trim_end_matches('=')), "{command:?} {variable}");
        }
    }
    assert_eq!(stdout_of(&["man"]), fs::read_to_string(pages.join("quorate.1")).unwrap());
}

#[test]
fn a_folder_that_cannot_be_created_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    fs::write(&file, "").unwrap();
    let output = quorate(&["man", file.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).starts_with("error: cannot write `"));
}

#[test]
fn every_command_and_option_is_completed() {
    let commands: Vec<_> =
        all_commands().into_iter().map(|command| (list_options(&command), command)).collect();
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        let script = stdout_of(&["completions", shell]);
        for (options, command) in &commands {
            let last = command.last().map_or("quorate", String::as_str);
            assert!(script.contains(last), "{shell}: {last}");
            for option in options {
                // fish writes `-l option`.
                assert!(script.contains(option.trim_start_matches('-')), "{shell}: {command:?} {option}");
            }
        }
    }
    assert_eq!(quorate(&["completions", "tcsh"]).status.code(), Some(2));
}
