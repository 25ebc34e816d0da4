//! The state folder of `rebuild`: what an earlier version has left, and what is removed if space is missing.
//! `tests/peers/builds/rebuild/disk_space.rs` fills real disks.

use std::fs;

use quorate_bed::Fault;
use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use quorate_support::{ProgramOutput, build_image, run_git};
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

fn count_builds(project: &UpstreamProject) -> usize {
    project.read("builds.log").lines().count()
}

/// Runs the building half without free space, and with a new state folder, as the container of the manual has.
fn build_without_space(project: &UpstreamProject, more: &[&str]) -> ProgramOutput {
    run_shell(project, "rm -rf building");
    project.build_only(&[&["--state", "building"], &NO_SPACE[..], more].concat())
}

/// The folder that the building half has for a commit.
fn find_job_folder(project: &UpstreamProject, commit: &str) -> Option<String> {
    let names = run_shell(project, "ls builds");
    names.lines().find(|name| name.starts_with(&commit[..12])).map(|name| format!("builds/{name}"))
}

/// A release with both votes, whose result is still in the folder `builds`.
fn release_with_two_halves(project: &UpstreamProject, tag: &str) -> String {
    let commit = publish_and_vote(project, tag);
    project.build_only(&["--state", tag]).exits(0);
    project.rebuild(&["--sign-only", "builds"]).exits(0);
    assert!(project.is_approved(&commit));
    commit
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
    project.env.write("state/quorate-nix/caches.json", project.read("state/quorate-nix/checked-caches.json"));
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
    assert_eq!(count_builds(&project), 2);

    // After a build has started, the next shortage is a new finding.
    project.rebuild(&["--ref", "v1.1.0"]).exits(0);
    project.rebuild(&[NO_SPACE, NOTIFY].concat()).exits(1);
    assert_eq!(count_notifications(), 3);
}

#[test]
fn a_difference_whose_folder_is_lost_is_built_again_before_a_dissent() {
    for clean_up in ["rm -r state/builds/*", "rm -r state/builds/*/1", "rm state/builds/*/2/complete"] {
        let project = new_project();
        publish_other_image(&project, "v1.0.0");
        project.rebuild(&[]).exits(1);

        run_shell(&project, clean_up);
        let run = project.rebuild(&["--record-dissent"]).exits(0);
        assert_eq!(list_build_statuses(&run), ["v1.0.0 dissented"]);
        assert_eq!(count_builds(&project), 4, "{clean_up}");
    }
}

#[test]
fn images_that_rebuild_has_freed_need_no_build_before_a_dissent() {
    let project = new_project();
    publish_other_image(&project, "v1.0.0");
    project.rebuild(&[]).exits(1);
    publish_and_vote(&project, "v1.1.0");
    project.rebuild(&NO_SPACE).exits(1).notes("the images of an earlier difference are removed");

    let run = project.rebuild(&["--record-dissent", "--ref", "v1.0.0"]).exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 dissented"]);
    assert_eq!(count_builds(&project), 2);
}

#[test]
fn results_that_wait_for_the_signing_half_are_never_removed() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.build_only(&["--state", "building"]).exits(0);

    publish_and_vote(&project, "v1.1.0");
    let known = project.build_only(&[["--state", "building"], NO_SPACE].concat());
    let unknown = build_without_space(&project, &[]).notes("v1.0.0 for linux/amd64 keeps the result");
    for run in [known, unknown] {
        assert_eq!(list_build_statuses(&run.exits(3)), ["v1.0.0 built", "v1.1.0 failed"]);
    }

    project.rebuild(&["--sign-only", "builds"]).exits(0);
    assert!(project.is_approved(&commit));
    assert_eq!(count_builds(&project), 1);
}

#[test]
fn a_differing_result_that_cannot_be_built_again_gets_no_dissent() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.env.write("wrong.tar", build_image("amd64", "wrong").docker_archive());
    let wrong_command = format!("--build=cp '{}' \"$RESULT\"", project.env.path("wrong.tar").display());
    let wrong = project.build_only(&["--state", "building", &wrong_command]).exits(0);
    assert_eq!(first_build_detail(&wrong), "built twice, because the first result differs");
    let sign =
        || list_build_statuses(&project.rebuild(&["--sign-only", "builds", "--record-dissent"]).exits(0));

    let corrected = build_without_space(&project, &[]).exits(3);
    assert_eq!(list_build_statuses(&corrected), ["v1.0.0 failed"]);
    assert!(first_build_detail(&corrected).contains("MB are free"), "{}", corrected.stdout);
    assert_eq!(sign(), ["v1.0.0 unbuilt"]);

    project.build_only(&["--state", "building"]).exits(0);
    assert_eq!(sign(), ["v1.0.0 voted"]);
    assert!(project.is_approved(&commit));
}

#[test]
fn the_building_half_replaces_a_result_that_is_unknown_or_lacks_its_image() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.build_only(&["--state", "first"]).exits(0);
    project.build_only(&["--state", "second"]).exits(0);
    assert_eq!(count_builds(&project), 2);

    run_shell(&project, "rm -r builds/*/1/out");
    project.build_only(&["--state", "second"]).exits(0);
    project.rebuild(&["--sign-only", "builds"]).exits(0);
    assert!(project.is_approved(&commit));
}

#[test]
fn the_building_half_frees_only_its_own_old_folders() {
    let project = new_project();
    let [signed, former] = ["v1.0.0", "v1.1.0"].map(|tag| release_with_two_halves(&project, tag));
    let failed = publish_and_vote(&project, "v1.2.0");
    project.build_only(&["--state", "failing", "--build", "false"]).exits(3);
    let [signed, former, failed] =
        [signed, former, failed].map(|commit| find_job_folder(&project, &commit).unwrap());

    // Version 0.13.0 only marked complete builds.
    run_shell(
        &project,
        &format!(
            r#"rm {former}/quorate-job; cp -r {signed} outside; ln -s ~/outside {signed}/link
            name() {{ printf 'builds/%012d-amd64-%032d' "$1" 0; }}
            cp -r outside builds/notes
            ln -s ~/outside "$(name 1)"
            mkdir -p "$(name 2)/1" "$(name 3)" "$(name 4)/1"
            ln -s ~/outside/1 "$(name 3)"
            ln -s ~/outside/quorate-job "$(name 4)"; ln -s ~/outside/1/complete "$(name 4)/1""#
        ),
    );
    let list_files = || run_shell(&project, "find builds outside | sort");
    let before = list_files();
    let is_old = |line: &&str| [&signed, &former, &failed].iter().any(|folder| line.starts_with(*folder));

    publish_and_vote(&project, "v2.0.0");
    build_without_space(&project, &["--ref", "v2.0.0", "--dry-run"]).exits(0);
    assert_eq!(list_files(), before);
    build_without_space(&project, &["--ref", "v2.0.0"]).exits(3);
    let kept: Vec<&str> = before.lines().filter(|line| !is_old(line)).collect();
    assert_eq!(list_files().lines().collect::<Vec<_>>(), kept);
}

#[test]
fn a_result_stays_while_its_commit_or_project_cannot_be_read() {
    let project = new_project();
    let commit = release_with_two_halves(&project, "v1.0.0");
    publish_and_vote(&project, "v1.1.0");
    let registry = &project.env.bed.registry;

    registry.add_fault(Fault::status(403).path(&format!("git-{commit}")));
    let run = build_without_space(&project, &[]).exits(3);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 failed", "v1.1.0 failed"]);
    registry.clear_faults();

    // The registry lacks the first image, so that project is unread.
    let candidate = project.candidate(&project.git(&["rev-parse", "HEAD"]));
    let run = build_without_space(&project, &[&project.env.reference("absent"), &candidate]);
    assert_eq!(run.json()["builds"][0]["ref"], json!(null));
    assert!(run.stdout.contains("MB are free"), "{}", run.stdout);
    assert!(find_job_folder(&project, &commit).is_some());

    build_without_space(&project, &[]).exits(3);
    assert_eq!(find_job_folder(&project, &commit), None);
}

#[test]
fn a_result_stays_while_the_work_list_has_its_job() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    project.build_only(&["--state", "first"]).exits(0);
    publish_and_vote(&project, "v1.1.0");
    let sign =
        |more: &[&str]| project.rebuild(&[&["--sign-only", "builds", "--work", "work.json"], more].concat());
    let build_newer = || build_without_space(&project, &["--work", "work.json", "--ref", "v1.1.0"]).exits(3);

    sign(&["--dry-run"]).exits(0);
    build_newer();
    assert_eq!(list_build_statuses(&sign(&[]).exits(0)), ["v1.0.0 voted", "v1.1.0 unbuilt"]);

    build_newer();
    assert_eq!(find_job_folder(&project, &commit), None);
}
