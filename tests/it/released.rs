//! Everything that a release offered still works, and its stored files open with the same result.
//!
//! `tests/released/` has the data of each release. Its README explains how to create them.

mod answers;
mod command_line;
mod facts;
mod make;
#[rustfmt::skip]
mod paths_680d4ad;
#[rustfmt::skip]
mod paths_af3bda1;
#[rustfmt::skip]
mod paths_eafd272;
mod place;
mod rebuild;
mod recipes;
mod schemas;
mod words;

use std::path::{Path, PathBuf};

use facts::{Facts, lost};

/// The commits of the releases.
const RELEASES: [&str; 3] = ["af3bda1", "eafd272", "680d4ad"];
/// The commit of the last release.
const RELEASE: &str = RELEASES[RELEASES.len() - 1];

/// The folder of each release.
fn releases() -> impl Iterator<Item = PathBuf> {
    RELEASES.into_iter().map(|release| place::stored().join(release))
}

/// The folder of `first`, and of each later release.
fn releases_since(first: &str) -> impl Iterator<Item = PathBuf> {
    releases().skip(RELEASES.iter().position(|release| *release == first).unwrap())
}

/// Whether this is the folder of `first`, or of a later release.
fn is_since(release: &Path, first: &str) -> bool {
    releases_since(first).any(|folder| folder == release)
}

#[track_caller]
fn assert_kept(file: &str, now: &Facts) {
    let lost = lost(&facts::read(file), now);
    assert!(lost.is_empty(), "the release {RELEASE} had more ({file}):\n{}", lost.join("\n"));
}

#[test]
fn the_command_line_accepts_released_options() {
    let then = command_line::unfolded(facts::read("command-line.txt"));
    let mut lost = lost(&then, &command_line::today());
    let needs_feature = |what: &str| {
        ["contract", "transaction"].iter().any(|verb| what.starts_with(&format!("quorate anchor {verb}")))
    };
    lost.retain(|what| cfg!(feature = "anchor-evm") || !needs_feature(what));
    lost.retain(|what| !what.strip_suffix(": is gone").is_some_and(command_line::takes));
    assert!(lost.is_empty(), "the release {RELEASE} took more:\n{}", lost.join("\n"));
}

#[test]
fn schemas_only_grow() {
    assert_kept("schemas.txt", &schemas::today());
}

#[test]
fn reason_codes_and_variables_stay() {
    assert_kept("words.txt", &words::today());
}

#[test]
fn ci_jobs_keep_their_inputs_and_outputs() {
    assert_kept("jobs.txt", &recipes::jobs());
}

#[test]
fn the_flake_keeps_its_outputs() {
    assert_kept("nix.txt", &recipes::nix());
}

#[test]
fn stored_files_open_with_the_same_result() {
    for release in releases() {
        let mut lost = Vec::new();
        let mut compare = |name: &str, now| {
            answers::lost(&answers::then(&release, name), &now, name, &mut lost);
        };
        answers::each(&release, &mut compare);
        answers::apart(&release, &mut compare);
        assert!(lost.is_empty(), "{}: answered otherwise:\n{}", release.display(), lost.join("\n"));
    }
}

#[test]
fn changed_stored_files_are_refused() {
    for release in releases() {
        let mut taken = Vec::new();
        answers::twins(&release, |what| taken.push(what));
        assert!(taken.is_empty(), "{}", taken.join("\n"));
    }
}

#[test]
fn a_signing_configuration_still_names_its_services() {
    for release in releases() {
        answers::sign(&release);
    }
}

#[test]
fn the_state_of_rebuild_opens() {
    releases_since("680d4ad").for_each(|release| rebuild::check_state(&release));
}

#[test]
fn a_work_list_of_rebuild_opens() {
    releases_since("680d4ad").for_each(|release| rebuild::check_work_list(&release));
}

/// Writes the lists of what this commit offers. Run it only for a commit that is a release.
#[test]
#[ignore = "it replaces the data"]
fn write_what_is_offered() {
    let about = |what: &str| {
        format!("{what} of {RELEASE}; `cargo test --test it released -- --ignored write` wrote it there.")
    };
    facts::write(
        "command-line.txt",
        &about("The command line"),
        &command_line::folded(command_line::today()),
    );
    facts::write("schemas.txt", &about("The fields of the schemas"), &schemas::today());
    facts::write("words.txt", &about("The reason codes and variables"), &words::today());
    facts::write("jobs.txt", &about("The actions, workflows and the GitLab component"), &recipes::jobs());
    facts::write("nix.txt", &about("The flake"), &recipes::nix());
}

/// Creates the stored files of this commit. Run it only for a commit that is a release.
#[test]
#[ignore = "it replaces the data"]
fn write_what_is_stored() {
    make::all(&place::stored().join(RELEASE));
}

/// Replaces stored answers that differ from today's. Run it only if a release gave a wrong answer.
#[test]
#[ignore = "it replaces answers"]
fn correct_answers() {
    for release in releases() {
        answers::each(&release, |name, now| {
            let mut lost = Vec::new();
            answers::lost(&answers::then(&release, name), &now, name, &mut lost);
            if !lost.is_empty() {
                answers::write(&release, name, &now);
            }
        });
    }
}
