//! The state and the work list of `rebuild`. A script replaces Nix.
//!
//! The git repository is `source.bundle`. `v1.0.0` is reproducible, `v1.1.0` differs from its candidate, and the flake of
//! `v1.2.0` fails.

use std::fs;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use quorate_support::upstream::list_build_statuses;
use quorate_support::{ProgramOutput, SOURCE, run_git};

use super::answers::TIME_IN_FUTURE;
use super::generate::write_image;
use super::workspace::{Workspace, copy_recursively};
use crate::builders::fake_nix::{FAKE_BWRAP, NIX_PRELUDE};

const LIB: &str = "registry.example/acme/lib";
const POLICY: &str = "policies/rebuild.toml";
const PROGRAMS: [(&str, &str); 3] = [
    ("nix", "test ! -e broken && cp image.tar \"$RESULT\" && echo >>\"$HOME/builds.log\""),
    ("bwrap", FAKE_BWRAP),
    ("notify", "cat >>notifications"),
];

/// `quorate rebuild` for the builder `basement`.
fn rebuild_command(workspace: &Workspace, options: &str) -> Command {
    let bin = workspace.path("bin");
    fs::create_dir_all(&bin).unwrap();
    for (name, script) in PROGRAMS {
        let prelude = if name == "nix" { NIX_PRELUDE } else { "" };
        fs::write(bin.join(name), format!("#!/bin/sh\n{prelude}\n{script}\n")).unwrap();
        fs::set_permissions(bin.join(name), Permissions::from_mode(0o755)).unwrap();
    }
    let mut command = workspace.command(&format!(
        "rebuild --policy {POLICY} --builder basement --source source.bundle --source-uri {SOURCE} \
         --on-branch any --platform amd64 --since any --min-free 0 -o json {options}"
    ));
    command.env("PATH", format!("{}:{}", bin.display(), std::env::var("PATH").unwrap()));
    command
}

/// Writes the git repository, the candidates, the state and the work list. `services` are the options for signing.
pub(crate) fn make_files(release: &Path, services: &str) {
    let workspace = Workspace::open(release, true);
    let origin = workspace.path("origin");
    run_git(&workspace.path(""), &["init", "--quiet", "origin"]);
    for (tag, published) in [("v1.0.0", "v1.0.0"), ("v1.1.0", "other"), ("v1.2.0", "v1.2.0")] {
        copy_recursively(&workspace.path(&write_image(&workspace, "amd64", tag)), &origin.join("image.tar"));
        if tag == "v1.2.0" {
            fs::write(origin.join("broken"), "").unwrap();
        }
        run_git(&origin, &["add", "--all"]);
        run_git(&origin, &["commit", "--quiet", "--message", tag]);
        run_git(&origin, &["tag", tag]);
        let (commit, image) =
            (run_git(&origin, &["rev-parse", "HEAD"]), write_image(&workspace, "amd64", published));
        workspace.run(&format!("push {image} {LIB}:git-{commit}")).exits(0);
        let vote = format!(
            "attest {LIB}:git-{commit} --policy {POLICY} --commit {commit} --sequence 1763700000 --source-uri {SOURCE} \
             --ref refs/tags/{tag} --target lib --no-infer --result {image} --builder garnix --key garnix.key {services}"
        );
        workspace.run(&vote).exits(0);
    }
    run_git(&origin, &["bundle", "create", "--quiet", "../source.bundle", "--tags"]);
    let signing = format!("--key basement.key {services}");
    let whole = format!("{signing} --state rebuild --notify-program bin/notify");
    let run = ProgramOutput::from_command(&mut rebuild_command(&workspace, &whole)).exits(1);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 voted", "v1.1.0 differs", "v1.2.0 failed"]);
    let half = format!("{signing} --state signing --sign-only builds --work work.json");
    ProgramOutput::from_command(&mut rebuild_command(&workspace, &half)).exits(0);

    workspace.save_layout("acme/lib", &release.join("acme/lib"));
    fs::create_dir_all(release.join("rebuild")).unwrap();
    for name in ["source.bundle", "rebuild/state.json", "work.json"] {
        copy_recursively(&workspace.path(name), &release.join(name));
    }
}

/// Checks that the stored state keeps its count of identical images, and that no finding is sent again.
///
/// The stored results of 680d4ad name no ref, so the image that differs is built twice again.
pub(crate) fn check_state(release: &Path) {
    let workspace = Workspace::open(release, true);
    let run = rebuild_with_stored_state(&workspace).exits(1);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 already", "v1.1.0 differs", "v1.2.0 failed"]);
    assert_eq!(run.json()["identical"], 1);
    assert!(!workspace.path("notifications").exists());
    if release.ends_with("680d4ad") {
        assert_eq!(fs::read_to_string(workspace.path("builds.log")).unwrap().lines().count(), 2);
    }
}

/// Checks that the stored state opens on a clock that is earlier than the votes, and that `rebuild` rejects these votes.
pub(crate) fn check_state_before_votes(release: &Path) {
    let run = rebuild_with_stored_state(&Workspace::open(release, true)).exits(3);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 rejected", "v1.1.0 rejected", "v1.2.0 rejected"]);
    assert!(run.stdout.contains(TIME_IN_FUTURE), "{}", run.stdout);
    assert_eq!(run.json()["identical"], 1);
}

fn rebuild_with_stored_state(workspace: &Workspace) -> ProgramOutput {
    workspace.load_layout("acme/lib");
    let options =
        "--key basement.key --signing-config signing_config.json --state rebuild --notify-program bin/notify";
    ProgramOutput::from_command(&mut rebuild_command(workspace, options))
}

/// Checks that `--build-only` takes its jobs and their expected results from the stored work list.
pub(crate) fn check_work_list(release: &Path) {
    let workspace = Workspace::open(release, true);
    for key in ["garnix", "basement", "gate", "releases"] {
        fs::remove_file(workspace.path(&format!("{key}.key"))).unwrap();
    }
    let mut half =
        rebuild_command(&workspace, "--state building --build-only builds --work work.json --build");
    let run =
        ProgramOutput::from_command(half.arg("cp image.tar \"$RESULT\"; git describe --tags >>~/built"));
    assert_eq!(list_build_statuses(&run.exits(0)), ["v1.1.0 built", "v1.2.0 built"]);
    // Only a result that differs is built twice.
    let built = fs::read_to_string(workspace.path("built")).unwrap();
    assert_eq!(["v1.1.0", "v1.2.0"].map(|tag| built.matches(tag).count()), [2, 1]);
    assert!(workspace.registry.requests().is_empty());
}
