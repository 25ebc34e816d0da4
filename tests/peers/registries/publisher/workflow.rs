//! The workflow of `examples/publisher`, run by act.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::RegistryOptions;
use quorate_support::peers::{Peer, Peers};
use quorate_support::quorate_program;
use serde_json::json;

use super::project::EXAMPLE;
use crate::jobs::actions::Checkout;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![peers.trial("publisher::the_workflow_publishes", [Peer::Act], |[act]| publish_on_schedule(act))]
}

/// The checkout is the publisher's repository, and also stands for the project's git tags.
fn publish_on_schedule(act: &Path) {
    let mut checkout = Checkout::new(act, RegistryOptions::default());
    let root = checkout.path("root.json").display().to_string();
    checkout.environment.push(("QUORATE_TRUSTED_ROOT", root));
    checkout.installed = false;

    let env = &checkout.env;
    let (build, public) = (env.repository(), format!("{}/acme/public", env.host()));
    let names = format!("repository = \"{public}\"\nnames = [\"{public}\", \"{build}\"]");
    env.write(
        "repository/quorate.toml",
        env.policy_text(2).replace(&format!("repository = \"{build}\""), &names),
    );
    env.write("repository/quorate", format!("#!/bin/sh\nexec '{}' \"$@\"\n", quorate_program().display()));
    checkout.git(&["add", "--chmod=+x", "quorate.toml", "quorate"]);
    checkout.git(&["commit", "--quiet", "--message", "Add the publisher"]);
    checkout.git(&["reset", "--quiet", "--hard"]);
    checkout.git(&["tag", "v1.5.0"]);

    let release = env.assemble_candidate("git-1", "hello");
    let commit = checkout.git(&["rev-parse", "HEAD"]);
    let source = ["--commit", &commit, "--ref", "refs/tags/v1.5.0"];
    for builder in ["github", "garnix"] {
        env.attest_platforms(&release, builder, &source).exits(0);
    }
    env.quorate(&["promote", &release.reference]).exits(0);

    let workflow = (fs::read_to_string(format!("{EXAMPLE}/github.yml")).unwrap())
        .replace("https://github.com/acme/app", checkout.path("repository").to_str().unwrap())
        .replace("ghcr.io/acme/app-build", &build)
        .replace("ghcr.io/acme/app", &public);
    let times = workflow.lines().filter_map(|line| Some(line.split_once("- cron: ")?.1.to_owned()));
    let [hourly, weekly] = <[String; 2]>::try_from(times.collect::<Vec<_>>()).unwrap();
    env.write("publish.yml", workflow);
    let file = checkout.path("publish.yml");
    let run_at = |cron: &str| {
        env.write("event.json", json!({ "schedule": cron }).to_string());
        let event = checkout.path("event.json");
        checkout
            .run_for(&["schedule", "--eventpath", event.to_str().unwrap()], file.to_str().unwrap())
            .exits(0)
    };
    run_at(&hourly).logs("versions: 1 in git, 1 in");
    assert_eq!(env.quorate(&["resolve", &format!("{public}:latest")]).exits(0).stdout.trim(), release.digest);

    // Only the weekly run copies a later vote.
    env.attest_platforms(&release, "basement", &source).exits(0);
    for (cron, copies_vote) in [(&hourly, false), (&weekly, true)] {
        env.bed.registry.clear_requests();
        run_at(cron);
        assert_eq!(!env.bed.registry.writes().is_empty(), copies_vote, "{cron}");
    }
}
