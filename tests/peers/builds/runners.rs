//! One commit gives one image on each usual kind of runner. `runners/release` has the builds, and `runners/machine` starts
//! the Docker engine.

use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{ProgramOutput, clean_command, describe_cell, quorate_program};
use serde_json::Value;

use super::reproducible::architecture;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/runners");
const RUNNERS: [&str; 11] = [
    "buildx",
    "kept-buildx",
    "docker-classic",
    "docker-containerd",
    "job-container",
    "root",
    "service-user",
    "service-user-on-tmpfs",
    "kept-checkout",
    "sandbox",
    "rebuild-container",
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let needs = [Peer::DockerEngine, Peer::Buildx, Peer::Buildkit, Peer::Bwrap, Peer::DockerRegistry];
    vec![peers.trial("runners::all_kinds_of_runner_vote_for_one_image", needs, release_with_all_runners)]
}

fn release_with_all_runners([engine, buildx, buildkit, ..]: [&Path; 5]) {
    let folder = tempfile::tempdir().unwrap();
    let mut machine = clean_command(format!("{SCRIPTS}/machine"));
    machine.arg("run").arg(folder.path()).arg(format!("{SCRIPTS}/release"));
    machine.envs([("DOCKER_ENGINE", engine), ("BUILDX", buildx), ("BUILDKIT", buildkit)]);
    let printed = ProgramOutput::from_command(machine.env("QUORATE", quorate_program())).exits(0).stdout;

    let (verdict, output_of_image) = printed.split_once('\n').unwrap();
    let verdict: Value = serde_json::from_str(verdict).unwrap();
    let platform = format!("linux/{}", architecture().0);
    for runner in RUNNERS {
        assert_eq!(describe_cell(&verdict, &platform, runner), "counted", "{runner}");
    }
    assert_eq!(output_of_image, "app runs 1.0.0 with css/site.css\n");
}
