//! `monitor` finds misused keys and workflows in a real Rekor v1.

use std::fs;

use quorate_support::peers::project::BuiltImage;
use serde_json::Value;

use super::project::{KEY_BUILDER, KEYLESS_BUILDER, RekorV1Project};
use crate::jobs::manual::read_printed_block;
use crate::signing::release_keyless::assemble_candidate;

/// With this many new entries, `monitor` searches the index.
const TOO_MANY_TO_READ: u64 = 20_001;

/// The kind of a finding, its builder, and the index of its entry.
type Finding<'a> = (&'a str, &'a str, u64);

pub(super) fn detect_thefts(setup: &mut RekorV1Project) {
    setup.project.environment.push(("QUORATE_SETTLE", "1s".into()));
    run_monitor(setup, 0, &["read.json", "--first"]);

    let (image, builds) = assemble_candidate(&setup.project, &setup.registry, "one");
    for builder in [KEYLESS_BUILDER, KEY_BUILDER] {
        setup.vote_for_all_platforms(&image, builder, &builds);
    }
    assert_eq!(run_monitor(setup, 0, &["read.json"])["totals"]["accounted"], 4);
    fs::copy(setup.project.path("read.json"), setup.project.path("searched.json")).unwrap();

    let thefts = misuse_both_builders(setup, &image, &builds[0], "first");
    let read = run_monitor(setup, 1, &["read.json"]);
    assert_eq!((list_log_states(&read), list_findings(&read)), (vec!["read"], thefts.to_vec()));

    setup.log.add_foreign_entries(TOO_MANY_TO_READ);
    let searched = run_monitor(setup, 1, &["searched.json"]);
    assert_eq!((list_log_states(&searched), list_findings(&searched)), (vec!["searched"], thefts.to_vec()));

    check_past_entries(setup, &thefts);

    // The log has had one shard so far. The indexes of the second shard continue those of the first.
    setup.log.rotate_shard();
    let later_thefts = misuse_both_builders(setup, &image, &builds[0], "second");
    assert!(later_thefts[0].2 > TOO_MANY_TO_READ);
    setup.log.add_foreign_entries(TOO_MANY_TO_READ);
    let sharded = run_monitor(setup, 1, &["searched.json"]);
    assert_eq!(list_log_states(&sharded), ["read", "searched"]);
    assert_eq!(list_findings(&sharded), [thefts, later_thefts].concat());
}

/// The manual's run over past entries finds the thefts that lie before the position of the regular runs. It explains the
/// release, and also reports a harmless candidate that only one builder has built.
fn check_past_entries(setup: &RekorV1Project, thefts: &[Finding<'_>]) {
    let (candidate, builds) = assemble_candidate(&setup.project, &setup.registry, "unreleased");
    let only_vote = setup.vote(&candidate, KEY_BUILDER, 0, &builds[0], &[]);
    setup.log.wait_until_indexed(only_vote["statement"].as_str().unwrap());

    run_monitor(setup, 0, &["monitor.json", "--first"]);
    assert_eq!(run_monitor(setup, 0, &["monitor.json"])["outcome"], "clear");

    let command = read_printed_block("guides/monitor.md", "--from 0");
    let arguments: Vec<&str> = command.strip_prefix("quorate ").unwrap().split_whitespace().collect();
    let past = setup.project.run_json(1, &arguments);
    let harmless = ("alone", KEY_BUILDER, only_vote["logIndex"].as_u64().unwrap());
    assert_eq!(list_findings(&past), [thefts, &[harmless]].concat());
    assert_eq!(past["totals"]["accounted"], 4);
}

/// Logs a vote with the stolen key and a vote of the workflow, and attaches neither. Returns the expected findings.
fn misuse_both_builders(
    setup: &RekorV1Project,
    image: &str,
    built: &BuiltImage,
    name: &str,
) -> [Finding<'static>; 2] {
    [KEY_BUILDER, KEYLESS_BUILDER].map(|builder| {
        let target = format!("{name}-{builder}");
        let file = format!("{target}.json");
        let vote =
            setup.vote(image, builder, 0, built, &["--target", &target, "--no-attach", "--vote-out", &file]);
        setup.log.wait_until_indexed(vote["statement"].as_str().unwrap());
        ("unknown", builder, vote["logIndex"].as_u64().unwrap())
    })
}

/// Runs `monitor --state` with these arguments, and checks the exit code.
fn run_monitor(setup: &RekorV1Project, code: i32, arguments: &[&str]) -> Value {
    setup.project.run_json(code, &[&["monitor", "--state"], arguments].concat())
}

fn list_log_states(report: &Value) -> Vec<&str> {
    report["logs"].as_array().unwrap().iter().map(|log| log["state"].as_str().unwrap()).collect()
}

fn list_findings(report: &Value) -> Vec<Finding<'_>> {
    let findings = report["findings"].as_array().unwrap().iter();
    findings
        .map(|one| {
            (one["what"].as_str().unwrap(), one["builder"].as_str().unwrap(), one["index"].as_u64().unwrap())
        })
        .collect()
}
