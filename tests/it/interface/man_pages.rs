//! The manual pages and the shell completions have every command and every option.

use std::collections::BTreeSet;
use std::fs;
use std::process::Output;

use quorate_support::clean_command;

fn quorate(words: &[&str]) -> Output {
    clean_command(env!("CARGO_BIN_EXE_quorate")).args(words).output().unwrap()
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
    let words: Vec<&str> = of.iter().map(String::as_str).chain(["--help"]).collect();
    let help = stdout_of(&words);
    // The description of an option is indented by more.
    let entries = help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      -"));
    let long = entries.filter_map(|line| line.split([' ', ',']).find(|word| word.starts_with("--")));
    long.map(Into::into).collect()
}

fn page_name(command: &[String]) -> String {
    [&["quorate".to_owned()], command].concat().join("-")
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
