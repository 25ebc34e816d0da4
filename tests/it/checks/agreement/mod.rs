//! Each way to say yes applies the rules of `verify`. `table.toml` has the rows, and `commands.rs` the columns.

mod commands;
mod situation;

use std::fs;

use serde_json::Value;

use self::commands::{COLUMNS, Question};
use self::situation::Situation;

/// Plays all rows of a section, and reports each cell with another answer.
fn check_section(section: &str) {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/checks/agreement/table.toml");
    let table: Value = toml::from_str(&fs::read_to_string(path).unwrap()).unwrap();

    let faults: Vec<String> = table[section].as_array().unwrap().iter().flat_map(check_row).collect();
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

fn check_row(row: &Value) -> Vec<String> {
    let [name, tag, usual] = ["situation", "tag", "answer"].map(|field| row[field].as_str().unwrap());
    let differences = row["except"].as_object().cloned().unwrap_or_default();
    for (column, difference) in &differences {
        assert!(COLUMNS.iter().any(|(known, _)| known == column), "{name}: no column `{column}`");
        assert!(difference["invariant"].is_u64(), "{name}: `{column}` differs without an invariant");
    }

    let mut situation = Situation::start();
    for step in row["steps"].as_array().unwrap() {
        situation.play(step.as_str().unwrap());
    }
    let question = Question::new(&situation, tag);

    let mut faults = Vec::new();
    for (column, ask) in COLUMNS {
        let expected = differences.get(column).map_or(usual, |other| other["answer"].as_str().unwrap());
        let answer = ask(&question);
        if !answer.is(expected) {
            faults.push(format!("=== {name}: `{column}` must answer `{expected}`, and {answer}"));
        }
    }
    faults
}

#[test]
fn every_command_accepts_an_approved_release() {
    check_section("approved");
}

#[test]
fn every_command_refuses_a_release_without_its_quorum() {
    check_section("lost_quorum");
}

#[test]
fn every_command_refuses_a_disputed_or_withdrawn_release() {
    check_section("blocked");
}

#[test]
fn no_check_takes_a_lower_environment_for_an_approval() {
    check_section("environment");
}

#[test]
fn every_command_refuses_a_version_tag_on_another_release() {
    check_section("wrong_version");
}

#[test]
fn every_command_that_resolves_a_moving_tag_applies_its_rule() {
    check_section("wrong_moving_tag");
}

#[test]
fn every_command_applies_the_release_log() {
    check_section("release_log");
}
