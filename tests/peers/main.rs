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

use libtest_mimic::Arguments;
use quorate_support::peers::Peers;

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
    let arguments = Arguments::from_args();
    let peers = Peers::discover();
    // First what mostly waits, so that the others fill the time.
    let mut trials = service_faults::trials(&peers);
    trials.extend(forge::trials(&peers));
    trials.extend(release::trials(&peers));
    trials.extend(promote_faults::trials(&peers));
    trials.extend(monitor::trials(&peers));
    trials.extend(release_log::trials(&peers));
    trials.extend(cluster::trials(&peers));
    trials.extend(kept_votes::trials(&peers));
    trials.extend(vote_store::trials(&peers));
    trials.extend(kubernetes::trials(&peers));
    trials.extend(helm::trials(&peers));
    trials.extend(kubectl_manifests::trials(&peers));
    trials.extend(containerd::trials(&peers));
    trials.extend(promote_to::trials(&peers));
    trials.extend(registry_login::trials(&peers));
    trials.extend(actions::trials(&peers));
    trials.extend(build_scripts::trials(&peers));
    trials.extend(dockerfiles::trials(&peers));
    trials.extend(gitlab::trials(&peers));
    trials.extend(first_releases::trials(&peers));
    trials.extend(assemblers::trials(&peers));
    trials.extend(nix_caches::trials(&peers));
    trials.extend(image_sources::trials(&peers));
    trials.extend(rebuild::trials(&peers));
    trials.extend(rebuild_lfs::trials(&peers));
    trials.extend(rebuild_sandbox::trials(&peers));
    trials.extend(rebuild_check::trials(&peers));
    trials.extend(reproducible::trials(&peers));
    trials.extend(causes::trials(&peers));
    trials.extend(signing_program::trials(&peers));
    trials.extend(votes_at_once::trials(&peers));
    trials.extend(nar::trials(&peers));
    trials.extend(log_proofs::trials(&peers));
    trials.extend(model::trials(&peers));
    trials.extend(nix::trials(&peers));
    trials.extend(man_pages::trials(&peers));
    trials.extend(publish::trials(&peers));
    trials.extend(push::trials(&peers));
    trials.extend(image_spec::trials(&peers));
    trials.extend(other_verifiers::trials(&peers));
    trials.extend(conformance_bundles::trials(&peers));
    trials.extend(keyless::trials(&peers));
    trials.extend(mutations::trials(&peers));
    trials.extend(cosign::trials(&peers));
    trials.extend(other_tools::trials(&peers));
    trials.extend(page_upload::trials(&peers));
    trials.extend(witnesses::trials(&peers));
    trials.extend(release_keyless::trials(&peers));
    trials.extend(conformance_suite::trials(&peers));
    libtest_mimic::run(&arguments, trials).exit_code()
}
