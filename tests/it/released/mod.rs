//! The names that the user docs of the last release show still exist.
//!
//! `tests/released/` has their lists. Its README explains how to write them.

mod ci_and_nix;
mod codes_and_variables;
mod command_line;
mod facts;
mod schemas;

use facts::{Facts, lost_facts};
use quorate_support::source_tree::update_if_requested;

/// The commit of the last release. The lists of commands, schemas and other offers are of this commit.
const LAST_RELEASE: &str = "ac48b6c6";

#[track_caller]
fn assert_kept(file: &str, now: &Facts) {
    let lost = lost_facts(&facts::read_facts(file), now);
    assert!(
        lost.is_empty(),
        "these parts of the release {LAST_RELEASE} are lost ({file}):\n{}",
        lost.join("\n")
    );
}

#[test]
fn the_command_line_accepts_released_options() {
    let then = command_line::unfold_common_facts(facts::read_facts("command-line.txt"));
    let mut lost = lost_facts(&then, &command_line::current_facts());
    let needs_feature = |what: &str| {
        ["contract", "transaction"].iter().any(|verb| what.starts_with(&format!("quorate anchor {verb}")))
    };
    lost.retain(|what| cfg!(feature = "anchor-evm") || !needs_feature(what));
    assert!(lost.is_empty(), "these options of the release {LAST_RELEASE} are lost:\n{}", lost.join("\n"));
}

#[test]
fn schemas_only_grow() {
    assert_kept("schemas.txt", &schemas::current_facts());
}

#[test]
fn reason_codes_and_variables_stay() {
    assert_kept("words.txt", &codes_and_variables::current_facts());
}

#[test]
fn ci_jobs_keep_their_inputs_and_outputs() {
    assert_kept("jobs.txt", &ci_and_nix::ci_facts());
}

#[test]
fn the_flake_keeps_its_outputs() {
    assert_kept("nix.txt", &ci_and_nix::nix_facts());
}

/// Writes the lists of what this commit offers. Run it only for a commit that is a release.
#[test]
#[ignore = "with UPDATE_GENERATED=1, it replaces the data"]
fn write_what_is_offered() {
    update_if_requested("the lists of a release", || {
        let about = |what: &str| format!("{what} of {LAST_RELEASE}; `write_what_is_offered` wrote it there.");
        facts::write_facts(
            "command-line.txt",
            &about("The command line"),
            &command_line::fold_common_facts(command_line::current_facts()),
        );
        facts::write_facts("schemas.txt", &about("The fields of the schemas"), &schemas::current_facts());
        facts::write_facts(
            "words.txt",
            &about("The reason codes and variables"),
            &codes_and_variables::current_facts(),
        );
        facts::write_facts(
            "jobs.txt",
            &about("The actions, workflows and the GitLab component"),
            &ci_and_nix::ci_facts(),
        );
        facts::write_facts("nix.txt", &about("The flake"), &ci_and_nix::nix_facts());
    });
}
