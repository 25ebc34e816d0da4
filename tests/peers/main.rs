//! Tests of quorate with third-party programs, called peers: registries, their clients, Nix, and other Sigstore
//! verifiers.
//!
//! [`Peers`] finds the programs. If a peer is missing, its tests are ignored, with the reason in brackets before their
//! names.

// Tests print their progress, and panic at the first failure.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

mod admission;
mod builds;
mod jobs;
mod logs;
mod packaging;
mod registries;
mod signing;

use std::process::ExitCode;

use libtest_mimic::{Arguments, Trial};
use quorate_support::peers::Peers;

type ListTrials = fn(&Peers) -> Vec<Trial>;

/// The modules that each group of `.ci/run` runs. Tests that mostly wait come first, so that the others fill the time.
const GROUPS: [(&str, &[ListTrials]); 7] = [
    (
        "default",
        &[
            signing::release_keyless::trials,
            signing::cosign::trials,
            signing::model::trials,
            logs::log_proofs::trials,
            signing::conformance_bundles::trials,
            signing::conformance_suite::trials,
            admission::guides::trials,
        ],
    ),
    ("histories", &[registries::two_years::pair_trials]),
    (
        "peers",
        &[
            signing::service_faults::trials,
            logs::rekor_v1::trials,
            builds::tutorial::trials,
            registries::two_years::trials,
            registries::release::trials,
            registries::promote_faults::trials,
            logs::monitor::trials,
            logs::release_log::trials,
            registries::promote_to::trials,
            registries::pull_through_cache::trials,
            registries::publisher::trials,
            registries::registry_login::trials,
            registries::assemblers::trials,
            builds::nix_caches::trials,
            builds::installables::trials,
            registries::image_sources::trials,
            signing::signing_program::trials,
            registries::votes_at_once::trials,
            builds::nar::trials,
            builds::nix::trials,
            packaging::man_pages::trials,
            jobs::terminal_login::trials,
            registries::push::trials,
            registries::layer_framings::trials,
            registries::image_spec::trials,
            registries::tar_entries::trials,
            signing::other_verifiers::trials,
            signing::keyless::trials,
            signing::mutations::trials,
            signing::other_tools::trials,
            logs::witnesses::trials,
        ],
    ),
    (
        "forge",
        &[
            jobs::forge::trials,
            jobs::logged_releases::trials,
            jobs::actions::trials,
            jobs::build_scripts::trials,
            jobs::current_policy::trials,
            jobs::moved_pin::trials,
            jobs::gitlab::trials,
            jobs::handed_over::trials,
            jobs::hostile_build::trials,
            jobs::next_recipe::trials,
            jobs::ci_builder::trials,
            jobs::first_releases::trials,
            jobs::new_platform::trials,
            jobs::printed_jobs::trials,
            jobs::merge_job::trials,
            jobs::nix_matrix::trials,
            jobs::late_votes::trials,
            jobs::private_repository::trials,
            jobs::staging::trials,
            jobs::page_upload::trials,
            jobs::program_version::trials,
            registries::publisher::workflow::trials,
        ],
    ),
    (
        "dockerfiles",
        &[
            builds::dockerfiles::trials,
            builds::runners::trials,
            builds::rebuild::trials,
            builds::rebuild_lfs::trials,
            builds::rebuild_sandbox::trials,
            builds::rebuild_source::trials,
            builds::rebuild_check::trials,
            builds::reproducible::trials,
            builds::causes::trials,
            builds::go_tools::trials,
            builds::dockerfile_parser::trials,
        ],
    ),
    (
        "cluster",
        &[
            admission::cluster::trials,
            admission::kept_votes::trials,
            admission::vote_store::trials,
            admission::kubernetes::trials,
            admission::helm::trials,
            admission::kubectl_manifests::trials,
            admission::containerd::trials,
        ],
    ),
    ("packages", &[packaging::publish::trials]),
];

fn main() -> ExitCode {
    // The tests of the conformance suite start this program as their client.
    if std::env::args().nth(1).as_deref() == Some(signing::conformance_suite::COMMAND) {
        return match signing::sigstore_conformance::main() {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                eprintln!("{error:?}");
                ExitCode::FAILURE
            }
        };
    }

    let peers = Peers::discover();
    let trials = select_modules().flat_map(|list_trials| list_trials(&peers)).collect();
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}

/// The modules of the group that `QUORATE_BED_GROUP` names, or else all modules.
fn select_modules() -> impl Iterator<Item = &'static ListTrials> {
    let mut groups = GROUPS.to_vec();
    if let Ok(wanted) = std::env::var("QUORATE_BED_GROUP") {
        groups.retain(|(name, _)| *name == wanted);
        assert!(!groups.is_empty(), "QUORATE_BED_GROUP names `{wanted}`, which has no tests here");
    }
    groups.into_iter().flat_map(|(_, modules)| modules)
}
