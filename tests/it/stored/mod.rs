//! The files that each release has stored open with the same result.
//!
//! `tests/stored/` has these files. Its README explains how to create them.

mod answers;
mod cache_entries;
pub(crate) mod clock;
pub(crate) mod folders;
mod generate;
mod rebuild;
mod workspace;

use cache_entries::RootSource;
use clock::divide_by_clock;
use folders::{release_folders, releases_since};
use quorate_support::source_tree::update_if_requested;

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

/// Fills the last folder of `RELEASES` with the stored files of this commit. Run it only for a release that changes a stored format.
#[test]
#[ignore = "with UPDATE_GENERATED=1, it replaces the data"]
fn write_what_is_stored() {
    update_if_requested("stored files", || {
        generate::generate_stored_files(&release_folders().last().unwrap());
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
