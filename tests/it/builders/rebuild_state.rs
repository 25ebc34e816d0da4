//! The state folder of `rebuild`: what an earlier version has left, and what is removed if space is missing.
//! `tests/peers/builds/rebuild/disk_space.rs` fills real disks.

use std::fs;

use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use quorate_support::{ProgramOutput, run_git};
use serde_json::json;

use super::fake_nix::{new_project, publish_and_vote, publish_candidate};

/// No disk has this space, so `rebuild` removes all that it may.
const NO_SPACE: [&str; 2] = ["--min-free", "999999999"];
const NOTIFY: [&str; 2] = ["--notify-program", "bin/notify"];

fn run_shell(project: &UpstreamProject, script: &str) -> String {
    ProgramOutput::from_command(&mut project.rebuilder_command("sh".as_ref(), &["-euc", script]))
        .exits(0)
        .stdout
}

fn publish_other_image(project: &UpstreamProject, tag: &str) {
    let commit = publish_candidate(project, tag, tag);
    project.publish(&commit, &["other.tar"]);
    project.vote(&commit, &format!("refs/tags/{tag}"), "other.tar", &[]);
}

#[test]
fn the_store_hooks_and_settings_that_a_flake_could_change_are_reset() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.rebuild(&[]).exits(0);
    let planted = ["root/nix/store/compiler", "cache/input"].map(|name| format!("state/quorate-nix/{name}"));
    let plant =
        || run_shell(&project, &format!("mkdir -p state/quorate-nix/cache; touch {}", planted.join(" ")));
    let count_planted = || planted.iter().filter(|name| project.env.path(name).exists()).count();

    plant();
    project.rebuild(&[]).exits(0);
    assert_eq!(count_planted(), 2);

    // Version 0.12.0 has this record.
    project.env.write("state/quorate-nix/caches.json", project.read("state/quorate-nix/allowed-caches.json"));
    project.install_script("reference-transaction", "touch ~/hook-ran");
    run_shell(
        &project,
        "cd state/git/*; cp -r ~/bin hooks; git config core.hooksPath ~/bin; git config url./absent.insteadOf https://",
    );
    project.git(&["tag", "lightweight"]);

    project.rebuild(&[]).exits(0);
    assert_eq!(count_planted(), 0);
    assert!(!project.env.path("hook-ran").exists());
    assert!(
        project.read("state/state.json").contains("refs/tags/lightweight"),
        "the mirror has kept its refs"
    );

    let mirror = fs::read_dir(project.env.path("state/git")).unwrap().next().unwrap().unwrap().path();
    let settings = run_git(&mirror, &["config", "--file", "config", "--list"]);
    assert_eq!(settings, "core.repositoryformatversion=0\ncore.bare=true");
    assert!(!mirror.join("hooks").exists());
}

#[test]
fn an_old_nix_gets_one_warning() {
    let project = new_project();
    for (version, warnings) in [("2.19.7", 1), ("2.20.0", 0)] {
        for release in 1..=2 {
            publish_and_vote(&project, &format!("v{version}-{release}"));
        }
        let run = ProgramOutput::from_command(project.rebuild_command(&[]).env("NIX_FAKE_VERSION", version))
            .exits(0);
        let warning =
            format!("warning: with Nix {version}, a flake can run programs outside the sandbox of Nix");
        assert_eq!(run.stderr.matches(&warning).count(), warnings, "{}", run.stderr);
    }
}

#[test]
fn a_difference_outlasts_its_images_and_missing_space_is_notified_once() {
    let project = new_project();
    project.install_script("notify", "echo >>notifications");
    let count_notifications = || project.read("notifications").lines().count();
    publish_other_image(&project, "v1.0.0");
    project.rebuild(&NOTIFY).exits(1);
    project.env.write("state/builds/notes", "mine");

    publish_and_vote(&project, "v1.1.0");
    publish_and_vote(&project, "v1.2.0");
    for _ in 0..2 {
        let run = project.rebuild(&[NO_SPACE, NOTIFY].concat()).exits(1);
        assert_eq!(list_build_statuses(&run), ["v1.0.0 differs", "v1.1.0 failed", "v1.2.0 failed"]);
        assert_eq!(count_notifications(), 2);
    }
    let files = "find state/builds state/published -type f | sed 's,.*[/.],,' | sort";
    assert_eq!(run_shell(&project, files), "complete\ncomplete\nflake\nflake\njson\nnotes\n");

    let run = project.rebuild(&["--ref", "v1.0.0"]).exits(1).notes("`--retry` builds them again");
    assert_eq!(first_build_detail(&run), "differs in layer 1 of 1: message");
    assert_eq!(run.json()["builds"][0]["files"], json!([]));
    assert_eq!(project.read("builds.log").lines().count(), 2);

    // After a build has started, the next shortage is a new finding.
    project.rebuild(&["--ref", "v1.1.0"]).exits(0);
    project.rebuild(&[NO_SPACE, NOTIFY].concat()).exits(1);
    assert_eq!(count_notifications(), 3);
}

#[test]
fn results_that_wait_for_the_signing_half_are_never_removed() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.build_only(&["--state", "building"]).exits(0);

    publish_and_vote(&project, "v1.1.0");
    let run = project.build_only(&[["--state", "building"], NO_SPACE].concat()).exits(3);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 built", "v1.1.0 failed"]);

    project.rebuild(&["--sign-only", "builds"]).exits(0);
    assert!(project.is_approved(&commit));
}
