//! `rebuild --platform all`, and the warning of a builder that checks no source.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use quorate_support::upstream::UpstreamProject;
use quorate_support::{ProgramOutput, SOURCE, build_image};

use super::fake_nix::{IMAGE, new_project, publish_and_vote};

const ARM_IMAGE: &str = "origin/aarch64-linux.tar";
const ALL: [&str; 2] = ["--platform", "all"];
const SOURCE_WARNING: &str = "warning: this builder checks no source, so a stolen token that can push a git tag also gets this \
    vote. Add `--signed-by FILE`, `--on-branch BRANCH`, or both";

/// A candidate with the first vote for amd64, and for arm64, which is optional in the policy.
fn publish_both_platforms(project: &UpstreamProject, tag: &str) {
    project.env.write(IMAGE, build_image("amd64", tag).docker_archive());
    project.env.write(ARM_IMAGE, build_image("arm64", tag).docker_archive());
    let commit = project.commit_and_tag(tag);
    project.publish(&commit, &[IMAGE, ARM_IMAGE]);
    for image in [IMAGE, ARM_IMAGE] {
        project.vote(&commit, &format!("refs/tags/{tag}"), image, &[]);
    }
}

/// The git tag, platform and status of each row, sorted.
fn list_rows(run: &ProgramOutput) -> Vec<String> {
    let report = run.json();
    let rows = report["builds"].as_array().unwrap().iter();
    let rows = rows
        .map(|row| ["ref", "platform", "status"].map(|field| row[field].as_str().unwrap_or("-")).join(" "));
    let mut rows: Vec<String> = rows.map(|row| row.replace("refs/tags/", "")).collect();
    rows.sort();
    rows
}

#[test]
fn all_builds_the_platforms_that_each_candidate_has() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    publish_both_platforms(&project, "v1.1.0");

    assert_eq!(
        list_rows(&project.rebuild(&ALL).exits(0)),
        ["v1.0.0 linux/amd64 voted", "v1.1.0 linux/amd64 voted", "v1.1.0 linux/arm64 voted"]
    );

    project.env.edit_policy("optional = [\"linux/arm64\"]", "since = { \"linux/arm64\" = 1763700001 }");
    assert_eq!(
        list_rows(&project.rebuild(&ALL).exits(0)),
        ["v1.0.0 linux/amd64 already", "v1.1.0 linux/amd64 already", "v1.1.0 linux/arm64 already"]
    );
}

#[test]
fn all_leaves_out_a_platform_for_which_the_builder_may_not_vote() {
    let project = new_project();
    publish_both_platforms(&project, "v1.0.0");
    project.env.edit_policy("name = \"basement\"", "name = \"basement\"\nsystems = [\"x86_64-linux\"]");

    assert_eq!(list_rows(&project.rebuild(&ALL).exits(0)), ["v1.0.0 linux/amd64 voted"]);
    project.rebuild(&["--platform", "all,arm64"]).exits(2).fails_with("system-not-allowed");
}

#[test]
fn all_does_not_give_an_image_the_platforms_of_another_image() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    let other = format!(
        "\n[[image]]\nrepository = \"{}/acme/arm\"\nplatforms = [\"linux/arm64\"]\nquorum = 2\nsources = [\"{SOURCE}\"]\n",
        project.env.host()
    );
    project.env.write_policy(project.env.read_policy() + &other);

    let run = project.rebuild(&ALL).exits(0);
    assert_eq!(list_rows(&run), ["v1.0.0 - waiting", "v1.0.0 linux/amd64 voted"]);
    assert!(!run.stderr.contains("does not build"), "{}", run.stderr);
}

#[test]
fn a_platform_that_fails_stops_no_other() {
    let project = new_project();
    publish_both_platforms(&project, "v1.0.0");
    project.env.write("hook", "case $4 in *aarch64*) exit 1 ;; esac");

    let run = project.rebuild(&ALL).exits(3).notes("error: 1 build could not be finished");
    assert_eq!(list_rows(&run), ["v1.0.0 linux/amd64 voted", "v1.0.0 linux/arm64 failed"]);
}

#[test]
fn the_building_half_takes_all_listed_builds() {
    let project = new_project();
    publish_both_platforms(&project, "v1.0.0");
    let options = ["--platform", "all", "--work", "work.json"];
    let sign = || project.rebuild(&[&options[..], &["--sign-only", "builds"]].concat()).exits(0);

    sign();
    project
        .build_only(&[&options[..], &["--state", "other", "--build", "cp $SYSTEM.tar \"$RESULT\""]].concat())
        .exits(0);
    assert_eq!(list_rows(&sign()), ["v1.0.0 linux/amd64 voted", "v1.0.0 linux/arm64 voted"]);
}

#[test]
fn all_needs_a_policy() {
    let project = new_project();
    let mut rebuild =
        project.rebuild_command(&[&project.env.repository(), "--source", SOURCE, "--platform", "all"]);
    ProgramOutput::from_command(rebuild.env_remove("QUORATE_POLICY"))
        .exits(2)
        .notes("error: `--platform all` needs a policy");
}

fn count_source_warnings(stderr: &str) -> usize {
    stderr.split_whitespace().collect::<Vec<_>>().join(" ").matches(SOURCE_WARNING).count()
}

#[test]
fn a_builder_of_git_tags_warns_if_it_checks_no_source() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let count = |options: &[&str]| count_source_warnings(&project.rebuild(options).exits(0).stderr);

    assert_eq!(count(&["--quiet"]), 1);
    assert!(project.is_approved(&commit));
    assert_eq!(count(&["--ref", "refs/*"]), 1);
    assert_eq!(count_source_warnings(&project.build_only(&["--state", "other"]).exits(0).stderr), 1);
    for options in [&["--on-branch", "main"][..], &["--ref", "main"], &["--dry-run"]] {
        assert_eq!(count(options), 0, "{options:?}");
    }

    project.env.edit_policy("targets", "refs = [\"main\"]\ntargets");
    assert_eq!(count(&["--ref", "refs/*"]), 0);
    project.env.edit_policy("[\"main\"]", "[\"main\", \"v*\"]");
    assert_eq!(count(&["--ref", "refs/*"]), 1);
}

#[test]
fn a_service_warns_once() {
    let project = new_project();
    let mut command = project.rebuild_command(&["--every", "1s"]);
    let mut service = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();

    // Each round prints one line of JSON.
    let lines = BufReader::new(service.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(lines.take(2).count(), 2);
    service.kill().unwrap();

    let stderr = service.wait_with_output().unwrap().stderr;
    assert_eq!(count_source_warnings(&String::from_utf8(stderr).unwrap()), 1);
}

#[test]
fn a_git_tag_without_a_candidate_gets_no_advice() {
    let project = new_project();
    let commit = project.commit_and_tag("v1.0.0");
    assert_eq!(
        project.rebuild(&[]).exits(0).json()["builds"][0]["detail"],
        format!("waiting for its candidate; looked for git-{commit}, 1.0.0, v1.0.0, git-v1.0.0")
    );
}
