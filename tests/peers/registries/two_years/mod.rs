//! Two years of a project: all its events in a row, and each ordered pair of them.
//!
//! After each event, the next release succeeds, the earlier releases are approved, and the disputed ones are refused. A
//! dispute only ends with a waiver, the revocation or removal of its builder, or the deletion of the dissent.

mod events;
mod project;

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, TestEnv, clean_command};

use self::events::{EVENTS, Event};
use self::project::Project;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("two_years::without_the_referrers_api", [Peer::DockerRegistry], |[program]| {
            play_two_years(|| RealRegistry::start_distribution(program, &RegistryAccess::Open));
        }),
        peers.trial("two_years::with_the_referrers_api", [Peer::Olareg], |[program]| {
            play_two_years(|| RealRegistry::start_olareg(program));
        }),
        peers.trial("two_years::on_zot", [Peer::Zot], |[program]| {
            play_two_years(|| RealRegistry::start_zot(program));
        }),
    ]
}

pub(crate) fn pair_trials(peers: &Peers) -> Vec<Trial> {
    let trial = |first @ (name, _): Event| {
        peers.trial(
            &format!("two_years::each_event_after_{name}"),
            [Peer::DockerRegistry],
            move |[program]| {
                play_pairs(program, first);
            },
        )
    };
    EVENTS.map(trial).into()
}

fn play_two_years(start_registry: impl Fn() -> RealRegistry) {
    let env = TestEnv::start();
    let first_registry = start_registry();
    let second_registry = start_registry();
    let first_host = first_registry.host().to_owned();

    let mut project = Project::start(&env, &first_host, second_registry.host());
    for (_, event) in EVENTS {
        project.play(event);
    }

    drop(first_registry);
    project.release_next_and_check();
}

/// Plays `first` once. Each other event follows on a copy of that state, which includes the storage of the registries.
fn play_pairs(program: &Path, (first_name, first): Event) {
    let env = TestEnv::start();
    let [first_registry, second_registry] =
        ["first", "second"].map(|name| RealRegistry::start_distribution_in(program, &env.path(name)));

    let mut project = Project::start(&env, first_registry.host(), second_registry.host());
    project.play(first);
    let saved = tempfile::tempdir().unwrap();
    copy_folder(env.folder(), saved.path());

    let mut failed = Vec::new();
    for (name, second) in EVENTS.into_iter().filter(|(name, _)| *name != first_name) {
        copy_folder(saved.path(), env.folder());
        if catch_unwind(AssertUnwindSafe(|| project.clone().play(second))).is_err() {
            failed.push(name);
        }
    }
    assert!(failed.is_empty(), "after {first_name}, these events failed: {failed:?}");
}

/// Replaces the folder `to` by a copy of `from`.
fn copy_folder(from: &Path, to: &Path) {
    fs::remove_dir_all(to).unwrap();
    ProgramOutput::from_command(clean_command("cp").arg("-Rp").args([from, to])).exits(0);
}
