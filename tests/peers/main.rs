//! quorate beside programs that nobody here wrote: registries, clients of registries, Nix, the
//! schemas of the image specification, other verifiers of Sigstore bundles.
//!
//! Whatever is needed is looked for as [`Peers`] says; a trial whose peer is absent is
//! reported as ignored, with the reason in brackets before its name.

// Tests talk, and end at the first surprise.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

mod accounts;
mod actions;
mod assemblers;
mod build_scripts;
mod causes;
mod cluster;
mod complete_cluster;
mod conformance_bundles;
mod conformance_suite;
mod containerd;
mod cosign;
mod dockerfiles;
mod first_releases;
mod forge;
mod forge_project;
mod fulcio;
mod gitea;
mod gitlab;
mod helm;
mod image_sources;
mod image_spec;
mod kept_votes;
mod keyless;
mod kubectl_manifests;
mod kubernetes;
mod log_proofs;
mod man_pages;
mod model;
mod monitor;
mod mutations;
mod nar;
mod nix;
mod nix_caches;
mod other_tools;
mod other_verifiers;
mod page_upload;
mod promote_faults;
mod promote_to;
mod publish;
mod push;
mod rebuild;
mod rebuild_check;
mod rebuild_lfs;
mod rebuild_sandbox;
mod registry_login;
mod release;
mod release_keyless;
mod release_log;
mod reproducible;
mod service_faults;
mod signing_program;
mod sigstore_conformance;
mod vote_store;
mod votes_at_once;
mod witnesses;

use std::process::ExitCode;

use libtest_mimic::{Arguments, Trial};
use quorate_support::peers::Peers;

type ListTrials = fn(&Peers) -> Vec<Trial>;

/// The modules that each group of `.ci/run` runs. Tests that mostly wait come first, so that the others fill the time.
const GROUPS: [(&str, &[ListTrials]); 6] = [
    (
        "default",
        &[
            release_keyless::trials,
            cosign::trials,
            model::trials,
            log_proofs::trials,
            conformance_bundles::trials,
            conformance_suite::trials,
        ],
    ),
    (
        "peers",
        &[
            service_faults::trials,
            release::trials,
            promote_faults::trials,
            monitor::trials,
            release_log::trials,
            promote_to::trials,
            registry_login::trials,
            assemblers::trials,
            nix_caches::trials,
            image_sources::trials,
            signing_program::trials,
            votes_at_once::trials,
            nar::trials,
            nix::trials,
            man_pages::trials,
            push::trials,
            image_spec::trials,
            other_verifiers::trials,
            keyless::trials,
            mutations::trials,
            other_tools::trials,
            witnesses::trials,
        ],
    ),
    (
        "forge",
        &[
            forge::trials,
            actions::trials,
            build_scripts::trials,
            gitlab::trials,
            first_releases::trials,
            page_upload::trials,
        ],
    ),
    (
        "dockerfiles",
        &[
            dockerfiles::trials,
            rebuild::trials,
            rebuild_lfs::trials,
            rebuild_sandbox::trials,
            rebuild_check::trials,
            reproducible::trials,
            causes::trials,
        ],
    ),
    (
        "cluster",
        &[
            cluster::trials,
            kept_votes::trials,
            vote_store::trials,
            kubernetes::trials,
            helm::trials,
            kubectl_manifests::trials,
            containerd::trials,
        ],
    ),
    ("packages", &[publish::trials]),
];

fn main() -> ExitCode {
    // The trials of the conformance suite run this very program as the client.
    if std::env::args().nth(1).as_deref() == Some(conformance_suite::COMMAND) {
        return match sigstore_conformance::main() {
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
