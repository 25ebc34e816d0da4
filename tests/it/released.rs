//! Everything that a release offered still works, and its stored files open with the same result.
//!
//! `tests/released/` has the data of each release. Its README explains how to create them.

mod answers;
mod cache_entries;
pub(crate) mod clock;
pub(crate) mod command_line;
mod facts;
pub(crate) mod folders;
mod generate;
mod late_votes;
#[rustfmt::skip]
mod paths_5dcaff4;
#[rustfmt::skip]
mod paths_680d4ad;
#[rustfmt::skip]
mod paths_af3bda1;
#[rustfmt::skip]
mod paths_eafd272;
#[rustfmt::skip]
mod paths_f11bfe7;
mod ci_and_nix;
mod codes_and_variables;
mod rebuild;
mod schemas;
mod workspace;

use std::path::Path;

use cache_entries::RootSource;
use clock::divide_by_clock;
use facts::{Facts, lost_facts};
use folders::{RELEASES, release_folders, releases_since};
use quorate_support::source_tree::{list_folder, update_if_requested};

/// The commit of the last release. The lists of commands, schemas and other offers are of this commit.
/// The list `RELEASES` is in [`folders`].
const LAST_RELEASE: &str = "2772d99a";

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
    let mut lost = lost_facts(&command_line::rename_facts(then), &command_line::current_facts());
    let needs_feature = |what: &str| {
        ["contract", "transaction"].iter().any(|verb| what.starts_with(&format!("quorate anchor {verb}")))
    };
    lost.retain(|what| cfg!(feature = "anchor-evm") || !needs_feature(what));
    lost.retain(|what| !what.strip_suffix(": is gone").is_some_and(command_line::is_still_accepted));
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

#[test]
fn stored_files_open_with_the_same_result() {
    let releases = divide_by_clock(release_folders(), "the files parse, and votes get `time-in-future`");
    for release in releases.future {
        assert_eq!(answers::ask_before_votes(&release), Vec::<String>::new(), "{}", release.display());
    }

    for release in releases.past {
        let mut lost = Vec::new();
        let mut compare = |name: &str, now| {
            answers::collect_lost_fields(&answers::read_stored_answer(&release, name), &now, name, &mut lost);
        };
        answers::ask_all(&release, &mut compare);
        answers::ask_each_vote_location(&release, &mut compare);
        assert!(lost.is_empty(), "{}: the answers have changed:\n{}", release.display(), lost.join("\n"));
    }
}

#[test]
fn changed_stored_files_are_refused() {
    let releases =
        divide_by_clock(release_folders(), "a changed file is refused, perhaps with `time-in-future`");
    for release in release_folders() {
        let mut taken = Vec::new();
        answers::ask_after_tampering(&release, releases.future.contains(&release), |what| taken.push(what));
        assert!(taken.is_empty(), "{}", taken.join("\n"));
    }
}

#[test]
fn a_signing_configuration_still_names_its_services() {
    for release in release_folders() {
        answers::sign_with_stored_config(&release);
    }
}

#[test]
fn the_state_of_rebuild_opens() {
    let releases =
        divide_by_clock(releases_since("680d4ad"), "the state parses, and votes get `time-in-future`");
    releases.past.iter().for_each(|release| rebuild::check_state(release));
    releases.future.iter().for_each(|release| rebuild::check_state_before_votes(release));
}

#[test]
fn a_work_list_of_rebuild_opens() {
    releases_since("680d4ad").for_each(|release| rebuild::check_work_list(&release));
}

#[test]
fn a_changed_cache_entry_approves_nothing() {
    let releases =
        divide_by_clock(releases_since("f11bfe7"), "the entries approve nothing, whatever the cause");
    releases.past.iter().for_each(|release| cache_entries::check_changed_entries(release, RootSource::Tuf));
    releases
        .future
        .iter()
        .for_each(|release| cache_entries::check_changed_entries(release, RootSource::File));
}

#[test]
#[ignore = "it needs bash and jq"]
fn slow_each_released_script_finds_a_late_version() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released/late-votes");
    let files = list_folder(folder).into_iter();
    let scripts: Vec<_> =
        files.filter(|file| file.extension().is_some_and(|ending| ending == "sh")).collect();

    assert!(!scripts.is_empty());
    for script in scripts {
        late_votes::check_script(&script);
    }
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

/// Creates the stored files of this commit. Run it only for a release that changes a stored format.
#[test]
#[ignore = "with UPDATE_GENERATED=1, it replaces the data"]
fn write_what_is_stored() {
    update_if_requested("stored files", || {
        assert!(RELEASES.contains(&LAST_RELEASE), "{LAST_RELEASE} has no folder: add it to `RELEASES` first");
        generate::generate_stored_files(&workspace::stored_folder().join(LAST_RELEASE));
    });
}

/// Replaces stored answers that differ from today's. Run it only if a release gave a wrong answer.
#[test]
#[ignore = "with UPDATE_GENERATED=1, it replaces answers"]
fn correct_answers() {
    update_if_requested("stored answers", || {
        for release in release_folders() {
            answers::ask_all(&release, |name, now| {
                let mut lost = Vec::new();
                answers::collect_lost_fields(
                    &answers::read_stored_answer(&release, name),
                    &now,
                    name,
                    &mut lost,
                );
                if !lost.is_empty() {
                    answers::store_answer(&release, name, &now);
                }
            });
        }
    });
}
