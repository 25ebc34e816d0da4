//! Durations and the policy are given in the same way to each command.

use std::collections::BTreeSet;

use quorate_support::{ProgramOutput, TestEnv};

use super::help_pages::{all_commands, help, run};

#[test]
fn each_duration_accepts_seconds_and_minutes() {
    let mut checked = BTreeSet::new();
    for command in all_commands() {
        let help = help(&command);
        // These options are points in time. Each other option must call its value a duration, to be checked below.
        assert_eq!(help.matches("<SECONDS>").count(), help.matches("--commit-time <SECONDS>").count());
        assert_eq!(
            help.matches("<TIME>").count(),
            help.matches("--built-at <TIME>").chain(help.matches("--stolen-since <TIME>")).count()
        );

        let help = help.replace("--since <WHEN>", "--since <DURATION>");
        for option in help.lines().filter_map(|line| line.trim().strip_suffix(" <DURATION>")) {
            if !checked.insert(option.to_owned()) {
                continue;
            }
            // clap reads a value before it reaches `--help`.
            let is_accepted = |value| {
                let words = command.split(' ').skip(1).chain([option, value, "--help"]);
                run(&words.collect::<Vec<_>>()).1.is_empty()
            };
            assert_eq!(["90s", "1m", "soon"].map(is_accepted), [true, true, false], "{command} {option}");
        }
    }
    assert!(checked.len() >= 7, "{checked:?}");
}

#[test]
fn a_duration_in_a_variable_needs_a_unit() {
    let env = TestEnv::start();
    let check = |value| env.quorate_with(&["policy", "check"], &[("QUORATE_TIMEOUT", value)]).code;
    assert_eq!(["90s", "1m", "90", "soon"].map(check), [0, 0, 2, 2]);
}

#[test]
fn policy_check_takes_the_policy_like_other_commands() {
    let env = TestEnv::start();
    env.write("three.toml", env.policy_text(3));
    let check = |arguments: &[&str], variable: Option<&str>| {
        let mut command = env.command(&[&["policy", "check"], arguments].concat());
        command.env_remove("QUORATE_POLICY").envs(variable.map(|file| ("QUORATE_POLICY", file)));
        ProgramOutput::from_command(&mut command)
    };

    let three = check(&["three.toml"], None).exits(0).stdout;
    assert_eq!(check(&["--policy", "three.toml"], Some("quorate.toml")).exits(0).stdout, three);
    assert_eq!(check(&[], Some("three.toml")).exits(0).stdout, three);
    assert!(check(&[], None).exits(0).stdout.contains("2 of 3"));
    check(&["quorate.toml", "--policy", "three.toml"], None).exits(2).fails_with("different policies");
}
